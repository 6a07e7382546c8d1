// The page when the nodes' chain is not the one that it has seen: after a revert, a break, or the network's end. The
// tests share one network, and each goes on where the last has ended.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Bench, sees, until } from "./harness.js";

const bench = new Bench();
const synod = (line) => bench.synod(...line.split(" "));
let page, url;

before(async () => {
  ({ url } = await bench.serve("up", "--with-parent", "--nodes", "2", "--mine", "on-demand"));
  page = await bench.open(`${url}#tab=payments`);
});
after(() => bench.close());

const recording = async () => (await fetch(new URL("v1/recording", url))).text();
const heights = async () => (await page.locator("#tree .height").allTextContents()).map(Number);
const allAt = (height) => sees(page, "#facts", new RegExp(`Height${height}On the tip(\\d) of \\1`));
const row = ({ id }) => `#payment-rows tr:has(a[href*="${id.slice(0, 16)}"])`;

/** Mines blocks, and returns the height that the page then shows. */
async function mine(blocks = 1) {
  await synod(blocks > 1 ? `mine ${blocks}` : "mine");
  const { height } = await synod("wait agreement");
  await allAt(height);
  return height;
}

/** Makes a block with a transaction of its own. On demand, an equal block would have the same id. */
async function pay(amount) {
  await synod(`tx send --from dave --to erin --amount ${amount}`);
  return mine();
}

/** Reverts what `extend` adds to the chain, and checks the page before and after a reload. */
async function checkRevert(name, extend) {
  const saved = await pay(1);
  await synod(`snapshot save ${name}`);
  const last = await extend();
  await synod(`snapshot revert ${name}`);
  const line = `Blocks ${saved + 1} to ${last} were dropped`;
  await sees(page, "#story", line);
  await page.reload();
  await sees(page, "#story", line);
  await allAt(saved);
  assert.equal(Math.max(...(await heights())), saved);
  await pay(2);
  assert.doesNotMatch(await page.textContent("#story"), /forks the chain/);
  await sees(page, "#facts", /Other branches0 of/);
}

test("a revert shows the restored chain, names the dropped blocks, and forks nothing", async () => {
  await checkRevert("start", () => mine(40));
  assert.deepEqual(await heights(), [1, 2]);
});

test("a transaction that is sent again after a revert has its new latency", async () => {
  await synod("snapshot save unpaid");
  const payment = await synod("tx sign --from alice --to bob --amount 5 --out pay.tx");
  await synod("tx submit pay.tx");
  await mine();
  await sees(page, row(payment), /1 confirmation; in block 3 after/);
  await synod("snapshot revert unpaid");
  await sees(page, row(payment), "unknown to peer1");
  await allAt(2);

  const began = performance.now();
  await synod("tx submit pay.tx");
  await mine();
  const passedMs = performance.now() - began;
  await sees(page, row(payment), /1 confirmation; in block 3 after/);
  await sees(page, "#story li:first-child", "Block 3 by");
  const [, value, unit] = /after ([\d.]+)\s(ms|s)/.exec(await page.textContent(row(payment)));
  assert.ok(value * (unit === "s" ? 1000 : 1) <= passedMs, `${value} ${unit} in ${passedMs} ms`);
});

test("transactions have their confirmations after blocks that no page has seen", async () => {
  const early = await synod("tx send --from alice --to bob --amount 1");
  const height = await mine();
  const late = await synod("tx send --from carol --to bob --amount 1");
  await sees(page, row(late), "spread to 2 nodes");
  await page.close();
  // While the server follows the nodes, it records the time ten times a second.
  let last = { length: 0, at: 0 };
  await until("the server leaves the nodes alone", async () => {
    const { length } = await recording();
    if (length !== last.length) last = { length, at: Date.now() };
    return Date.now() - last.at > 500;
  });
  await synod("mine 33");
  page = await bench.open(`${url}#tab=payments`);
  await sees(page, row(early), `34 confirmations; in block ${height} after`);
  await sees(page, row(late), `33 confirmations; in block ${height + 1}`);
  await until("the blocks before the gap are in the main chain", async () => {
    const [all, main] = [await heights(), await page.locator("#tree .block.tip").count()];
    return all.includes(height) && all.length === main;
  });
});

test("a revert forks nothing under pBFT either", async () => {
  await synod("node add --count 2");
  await synod("switch pbft --validators 4");
  await checkRevert("voted", async () => {
    await pay(3);
    return pay(4);
  });
});

test("`synod down` stops the nodes, and their tip stays", async () => {
  const { height } = await synod("wait agreement");
  await synod("down");
  await sees(page, "#facts", "all nodes stopped");
  await sees(page, "#story", "peer1, peer2, peer3, peer4 stopped.");
  await sees(page, "#block", new RegExp(`^Block ${height}.*In the chain ofall nodes`));
  assert.doesNotMatch(await page.textContent("#story"), /crashed/);
});
