// The explorer on real nodes. The tests share one network, and each goes on where the last has ended.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Bench, MARKUP, sees, until } from "./harness.js";

const bench = new Bench();
const synod = (line) => bench.synod(...line.split(" "));
let url;
let nodes;
let page;
/** The two transactions of the tutorial's double spend, and the block that has confirmed the first. */
let honest;
let back;
let staleBlock;

before(async () => {
  ({ url } = await bench.serve("up", "--with-parent", "--mine", "on-demand"));
  [page, { peers: nodes }] = await Promise.all([bench.open(url), synod("status")]);
});
after(() => bench.close());

const card = ({ id }) => `.transaction[data-id="${id}"]`;
/** The panels know only this much of an id. */
const beginning = (id) => id.slice(0, 16);
const linkTo = ({ id }) => `a[href*="${beginning(id)}"]`;
const click = (selector, hasText) => page.locator(selector, { hasText }).first().click();
const title = (text) => sees(page, "#explorer-title", text);
const says = (transaction, status, nodes) => sees(page, `${card(transaction)} [data-status=${status}] .nodes`, nodes);

/** Lets one node make blocks, and returns the first. */
async function mine(name, blocks) {
  const { api } = nodes.find((node) => node.name === name);
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ blocks }) };
  return (await (await fetch(`http://${api}/v1/mine`, request)).json()).blocks[0];
}

async function lookUp(text) {
  await page.keyboard.press("/");
  await page.keyboard.insertText(text);
  await page.keyboard.press("Enter");
}

/** Presses Tab until an element has the focus, and then Enter. */
async function enter(selector) {
  await page.locator(selector).first().waitFor();
  // One key at a time is slow. So they go in batches, and those after the goal have no effect.
  await page.evaluate((wanted) => {
    window.onkeydown = ({ key, target }) => !(key === "Tab" && target.matches(wanted));
  }, selector);
  await until(`Tab reaches ${selector}`, async () => {
    await Promise.all(Array.from({ length: 8 }, () => page.keyboard.press("Tab")));
    return page.evaluate((wanted) => document.activeElement.matches(wanted), selector);
  });
  await page.keyboard.press("Enter");
}

test("clicks lead from a wallet's name to both sides of a double spend, and to its end", async () => {
  honest = await synod("tx sign --from alice --to bob --amount 5 --out honest.tx");
  const [utxo] = honest.spends;
  back = await synod(`tx sign --from alice --spend ${utxo.tx}:${utxo.index} --to alice --amount 5 --out back.tx`);
  await synod("fault partition peer1,peer2|rest");
  await Promise.all([synod("tx submit honest.tx --peer peer1"), synod("tx submit back.tx --peer peer5")]);
  const onward = await synod(`tx sign --from bob --spend ${honest.id}:0 --to erin --amount 4 --peer peer1 --out on.tx`);
  await synod("tx submit on.tx --peer peer1");
  [staleBlock] = await Promise.all([mine("peer1", 1), mine("peer5", 2)]);

  await click("#ledger-links a", "alice");
  await sees(page, ".disagreement", "The nodes disagree");
  await sees(page, ".answer", /^peer1, peer2 say994\.99999\scoins/);
  await sees(page, ".answer", /^peer3, peer4, peer5 say999\.99999\scoins/);
  await sees(page, `.history [data-key="${back.id}"]`, "only at some nodes");
  await click(`.history ${linkTo(back)}`);
  await sees(page, card(back), /alice pays 9\.99999\scoins back to alice/);
  await page.goBack();
  await click(`.history ${linkTo(honest)}`);
  await sees(page, card(honest), /alice pays 5\scoins to bob/);
  await sees(page, ".double-spend", new RegExp(`${utxo.tx.slice(0, 6)}\\w*:${utxo.index} \\(10\\scoins of alice`));
  await says(honest, "confirmed", /^peer1, peer2 say/);
  await says(honest, "conflicted", /^peer3, peer4, peer5 say/);
  await says(back, "confirmed", /^peer3, peer4, peer5 say/);
  await says(back, "conflicted", /^peer1, peer2 say/);
  const [left, right] = await Promise.all([honest, back].map((it) => page.locator(card(it)).boundingBox()));
  assert.ok(left.x + left.width <= right.x, "they stand side by side");

  await synod("fault heal");
  await says(honest, "reversed", /^peer1, peer2/);
  await says(back, "confirmed", "peer1, peer2, peer3, peer4, peer5");
  await sees(page, ".double-spend", /bob lost the 5\scoins/);
  await sees(page, ".why-lost", /this branch has 1 block since then, and the main chain has 2\. .* more work/);
  await click(`${card(honest)} ${linkTo(staleBlock)}`);
  await sees(page, ".answer[data-status=stale]", "peer1");
  await sees(page, ".validity", /Why it is valid.*target/);
  await sees(page, ".terms", "would have paid");
  await click("table.transactions a", "bob");
  await sees(page, ".balance", /^1,000\scoins/);
  await sees(page, ".conflicted", /alice pays 5\scoins to bob.*Reversed: it had been confirmed at peer1, peer2\./);

  // Bob has passed the coins on, which is no double spend of his.
  await click(`.conflicted ${linkTo(onward)}`);
  await sees(page, "[data-status=reversed]", "is spent, or is not on this chain");
  await sees(page, ".agreement", "The 5 nodes that answer agree");
  assert.equal(await page.locator(".double-spend").count(), 0);
});

test("a search for a height says which block has won, and takes the usual ways to write one", async () => {
  for (const text of ["1", "block 1", "#1"]) {
    await lookUp(text);
    await title(`Search for “${text}”`);
    await sees(
      page,
      ".matches tbody tr:first-child",
      "Block 1, in the main chain of peer1, peer2, peer3, peer4, peer5",
    );
    await sees(page, `.matches tbody tr[data-key="${staleBlock.id}"]`, "Block 1, stale");
  }
  await lookUp(`0x${honest.id.slice(0, 12)}`);
  await title(`Transaction ${honest.id.slice(0, 12)}`);
});

test("a transaction that loses to two others names both, and its loss is the same in all three views", async () => {
  const sign = async (name, options) => synod(`tx sign --from carol ${options} --out ${name}.tx`);
  const loser = await sign("loser", "--to bob --amount 15");
  const [one, other] = loser.spends.map(({ tx, index }) => `--spend ${tx}:${index}`);
  const winners = [
    await sign("one", `${one} --to bob --amount 1`),
    await sign("other", `${other} --to erin --amount 1`),
  ];
  await synod("fault partition peer1,peer2|rest");
  for (const line of ["loser.tx --peer peer1", "one.tx --peer peer5", "other.tx --peer peer5"]) {
    await synod(`tx submit ${line}`);
  }
  await Promise.all([mine("peer1", 1), mine("peer5", 2)]);
  await synod("fault heal");
  for (const { id } of [loser, ...winners]) {
    await page.goto(`${url}#view=tx&id=${id}`);
    await title(id.slice(0, 12));
    await sees(page, ".double-spend", /bob lost 14 of the 15\scoins/);
    for (const winner of winners) await sees(page, `${card(loser)} [data-status=reversed] ${linkTo(winner)}`, "");
  }
});

test("the mempool lists each double spend once, and nodes that noticed others do not disagree", async () => {
  // Only peer1 notices this one.
  const kept = await synod("tx sign --from erin --to bob --amount 1 --out kept.tx");
  const [{ tx, index }] = kept.spends;
  const refused = await synod(`tx sign --from erin --spend ${tx}:${index} --to carol --amount 1 --out refused.tx`);
  await synod("tx submit kept.tx --peer peer1");
  await assert.rejects(synod("tx submit refused.tx --peer peer1"));
  await mine("peer1", 1);
  const { conflicts } = await synod("mempool --peer peer1");
  const pairs = async () => {
    const keys = await page.locator(".conflicts tbody tr").evaluateAll((all) => all.map((it) => it.dataset.key));
    return keys.map((key) => key.split(",").sort().join());
  };
  await page.goto(`${url}#view=mempool`);
  await sees(page, ".agreement", "The 5 nodes that answer agree");
  await sees(page, `.conflicts tr:has(${linkTo(refused)})`, /kept by peer1.*refused/);
  const shown = await pairs();
  assert.deepEqual(shown, [...new Set(shown)]);
  await page.goto(`${url}#view=mempool&id=peer1`);
  await title("Mempool of peer1");
  assert.deepEqual(
    await pairs(),
    conflicts.map(({ kept, seen }) => [kept, seen].sort().join()),
  );
});

test("the keyboard alone follows a UTXO across a switch of the engine", async () => {
  await synod("switch pbft");
  const later = await synod(`tx sign --from alice --spend ${back.id}:0 --to carol --amount 2 --out later.tx`);
  await synod("tx submit later.tx");
  await synod("mine");
  const { block } = await synod("tx submit later.tx --wait 1");
  await lookUp(back.id.slice(0, 12));
  await enter(`${card(back)} .outputs ${linkTo(later)}`);
  await says(later, "final", "peer1, peer2, peer3, peer4, peer5");
  await enter(`${card(later)} .merkle summary`);
  await sees(page, ".merkle dt", "Root");
  await enter(`.answer ${linkTo({ id: block })}`);
  await sees(page, ".validity", /pBFT, in era 2.*of 5 validators/);
  await enter(`table.transactions ${linkTo(later)}`);
  await enter(`.inputs ${linkTo(back)}`);
  await enter(`${card(back)} [data-status=final] a[href*="view=block"]`);
  await sees(page, ".validity", "proof of work");

  await page.keyboard.press("Escape");
  await page.locator(`#tree .block:not(.empty)[data-key="${beginning(block)}"]`).waitFor();
  await page.locator("#tree .block.empty").first().waitFor();
  for (const link of [`#tree ${linkTo({ id: block })}`, `#block ${linkTo(later)}`, `#story ${linkTo({ id: block })}`]) {
    await click(link);
    await title(/^(Block|Transaction) /);
    await page.keyboard.press("Escape");
  }
});

test("a search that begins while the explorer closes keeps its text and the focus", async () => {
  await lookUp("alice");
  await title("Wallet alice");
  await page.evaluate(() => {
    const closed = new Promise((resolve) => addEventListener("hashchange", resolve));
    document.querySelector("#leave-explorer").click();
    document.querySelector("#find").focus();
    document.querySelector("#find").value = "da";
    return closed.then(() => {});
  });
  assert.equal(await page.inputValue("#find:focus"), "da");
  await page.keyboard.press("Escape");
});

test("a list keeps its page and the focus while the ledger changes, and a node that is down is named", async () => {
  await lookUp("dave");
  await title("Wallet dave");
  assert.equal(await page.inputValue("#find"), "");
  await enter('.pager [data-key="skip Next"]');
  await sees(page, ".pager", "26 to 50 of 100");
  await synod("tx send --from erin --to dave --amount 1");
  await synod("mine");
  await synod("fault crash peer5");
  await sees(page, ".absent", "Down: peer5");
  await sees(page, ".pager", "26 to 50 of 101");
  assert.equal(await page.textContent(":focus"), "Next");
  await page.reload();
  await sees(page, ".pager", "26 to 50 of 101");
});

test("every view has an address, and fits a narrow screen", async () => {
  await page.setViewportSize({ width: 400, height: 800 });
  for (const [address, heading] of [
    ["home", "Blocks and wallets"],
    [`tx&id=${honest.id}`, "Transaction"],
    [`block&id=${staleBlock.id}`, "Block"],
    ["address&id=alice", "Wallet alice"],
    ["mempool", "Mempool"],
    ["find&id=miner", "Search"],
  ]) {
    await page.goto(`${url}#view=${address}`);
    await title(heading);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), address);
  }
});

test("markup in the search field or the page's address stays text", async () => {
  await lookUp(`${MARKUP}\u202e`);
  await title(`${MARKUP}\\u202e`);
  const places = ["address", "block", "mempool", "tx", MARKUP, "constructor"].map((view) => ({ view, id: MARKUP }));
  for (const place of [...places, { view: "tx", id: ".." }, { view: "address", id: "bob", skip: MARKUP }]) {
    await page.goto(`${url}#view=mempool`);
    await title("Mempool");
    await page.goto(`${url}#${new URLSearchParams(place)}`);
    await title(/Nothing to show|No such view/);
    assert.equal(await page.locator("img").count(), 0);
  }
  assert.deepEqual(bench.problems, []);
});

test("a recording of real nodes says that it has no ledger, and has no links to one", async () => {
  const recording = await fetch(new URL("v1/recording", url));
  await page.close();
  const replay = await bench.serve("view", bench.write("run.jsonl", await recording.text()));
  page = await bench.openAtEnd(replay.url);
  await sees(page, "#no-ledger", "A recording holds no ledger");
  assert.equal(await page.locator('a[href*="view="]').count(), 0);
  await page.goto(`${replay.url}#view=tx&id=${honest.id}`);
  await title("No ledger");
});
