// The page of a network of five real nodes.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { assertRaceAgrees, Bench, MARKUP, press, saved, sees, until } from "./harness.js";

const bench = new Bench();
let page, url;

before(async () => {
  const mining = ["--block-time", "1s"];
  ({ url } = await bench.serve("up", "--with-parent", ...mining, "--dht", "all", "--search", "all"));
  page = await bench.open(url);
});
after(() => bench.close());

test("network: each overlay has its layout, and a node opens with its peers, tables, store and log", async () => {
  await press(page, "peer2");
  for (const text of ["peer1, peer3, peer4, peer5", "successor", /\d MB/]) await sees(page, "#node", text);
  await page.click("#log-box summary");
  await sees(page, "#log", /\S/);
  for (const [layout, hint] of Object.entries({ Chord: "ring", Kademlia: "prefixes", Superpeers: "leaves" })) {
    await press(page, layout);
    await sees(page, "#network-hint", hint);
    assert.equal(await page.locator("#nodes button").count(), 5);
  }
  await press(page, "Connections");
  await press(page, "peer2");
});

test("transactions: one that is made on the page is confirmed, and is in the wallet's balance", async () => {
  const balance = async () => Number((await bench.synod("wallet", "balance", "guest")).peers[0].balance);
  await bench.synod("wallet", "new", "guest");
  await press(page, "Transactions");
  await page.fill("#payee", "guest");
  await page.fill("#amount", "12.5");
  await press(page, "Send");
  await sees(page, "#payment-rows tr", /yours.*confirmation/);
  await until("the balance has the payment", async () => (await balance()) === 12.5e8);
  await page.fill("#amount", MARKUP);
  await press(page, "Send");
  await sees(page, "#refusal", MARKUP);
});

test("faults and chain: a partition by clicks is seen in the status, forks the chain, and heals", async () => {
  const connections = async () => (await bench.synod("status")).peers.map((peer) => peer.status.peers).join();
  await press(page, "peer4");
  await press(page, "peer5", { modifiers: ["Shift"] });
  await press(page, "Cut off");
  await until("the sides are apart", async () => (await connections()) === "2,2,2,1,1");
  await sees(page, "#facts", "peer4, peer5 cut off");
  await sees(page, "#pressed", "synod fault partition 'peer4,peer5'");
  await page.locator("#tree .fork").nth(1).waitFor();
  await press(page, "Heal all");
  await sees(page, "#story", /dropped \d+ blocks? for a heavier branch/);
  await sees(page, "#facts", "all connected");
  await sees(page, "#block", "hashes expected");
  writeFileSync(join(bench.folder, "pressed.toml"), await saved(page, "#save-scenario"));
  await bench.synod("sim", "run", "pressed.toml");
});

test("time and diagram: the past is shown again, and its messages are saved as SVG", async () => {
  // New blocks come while the button is down.
  await page.locator("#story button", { hasText: "Pressed: Heal the network" }).click({ delay: 3000 });
  await sees(page, "#facts", "peer4, peer5 cut off");
  await page.selectOption("#span", "10000");
  await sees(page, "#diagram", "→ block");
  assert.match(await saved(page, "#save-diagram"), /^<svg xmlns=.*peer5.*stroke="#0072b2"/);
  await press(page, "Live");
  await sees(page, "#facts", "all connected");
});

test("faults: a link is cut, and a node is paused, killed and restarted", async () => {
  await press(page, "peer1");
  await press(page, "peer3", { modifiers: ["Shift"] });
  await press(page, "Cut link");
  await sees(page, "#story", "peer1: cut from peer3");
  await press(page, "Heal all");
  await press(page, "peer3");
  for (const [button, state] of Object.entries({ "Pause node": "paused", Kill: "stopped", Restart: "running" })) {
    await press(page, button);
    await sees(page, "#node dd", new RegExp(`^${state}$`));
  }
  await sees(page, "#node", "peer1, peer2, peer4, peer5");
});

test("search: each overlay's path and cost, and words stay text", async () => {
  writeFileSync(join(bench.folder, "notes.txt"), "to be found");
  await bench.synod("put", "notes.txt", "--keywords", "otter", "--peer", "peer2");
  await press(page, "Search");
  await page.fill("#words", "otter");
  // A peer that has been restarted needs a moment to find its neighbours.
  await until("the flood reaches all", async () => {
    await page.waitForSelector("#search:not([aria-busy])");
    await press(page, "Search by each overlay");
    await page.locator("#searches button").nth(5).waitFor();
    const flood = await page.textContent("#searches [data-key=flood]");
    return /\d+ messages.*Found at peer2; it reached 4 other nodes/.test(flood);
  });
  await page.click("#searches [data-key=chord]");
  await sees(page, "#network-hint", "search by chord");
  await page.waitForSelector("#search:not([aria-busy])");
  await page.fill("#words", MARKUP);
  await press(page, "Search by each overlay");
  await sees(page, "#search-progress", /is searching by .* of 6 done/);
  await sees(page, "#search-hint", MARKUP);
  await page.waitForSelector("#search:not([aria-busy])");
  assert.equal(await page.locator("img").count(), 0);
});

test("search: a node that is down gives an error, and no result among the old ones", async () => {
  await page.goto(`${url}#tab=search&nodes=2`);
  await bench.synod("fault", "crash", "peer3");
  await sees(page, "#facts", "peer3 down");
  await press(page, "Search by each overlay");
  await sees(page, "#search-hint", "peer3 could not search");
  await sees(page, "#refusal", "peer3");
  assert.match((await page.locator("#searches b").allTextContents()).join(), /^[\w-]+: failed$/);
  assert.doesNotMatch(await page.locator("#story li", { hasText: "search" }).first().textContent(), /0 messages/);
  await bench.synod("fault", "restart", "peer3");
});

test("attacks: the branches race, the merchant loses the payment, and the try is a point", async () => {
  await press(page, "Attacks");
  await page.fill("#share", "90");
  await page.fill("#confirmations", "1");
  await press(page, "Start");
  await sees(page, "#race", /pays the merchant.*Secret.*pays the attacker/);
  await sees(page, "#merchant", "its payment is gone");
  await page.waitForSelector("#curve .try");
  await sees(page, "#story", "the merchant's included");
  await page.waitForSelector("#attack:not([aria-busy])");
  await assertRaceAgrees(page);
});

test("attacks: the rows of a repeated attack have the blocks that its steps count", async () => {
  await page.fill("#share", "70");
  await press(page, "Start");
  await page.locator("#curve .try").nth(1).waitFor();
  await assertRaceAgrees(page);
  await page.waitForSelector("#attack:not([aria-busy])");
});

test("the server refuses other pages, and commands without the token", async () => {
  const post = (headers) => fetch(new URL("v1/commands", url), { method: "POST", headers, body: '{"do":"heal"}' });
  const authorization = `Bearer ${new URL(url).searchParams.get("token")}`;
  const answers = await Promise.all(
    [{}, { authorization, origin: "http://example.test" }, { authorization }].map(post),
  );
  assert.deepEqual(
    answers.map((answer) => answer.status),
    [401, 403, 200],
  );
});

for (const [engine, seal] of Object.entries({ pos: /Draw.*won by peer\d/, pbft: /[34] of 4 validators/ })) {
  test(`${engine}: a block shows its seal, and the saved scenario runs`, async () => {
    const network = await bench.serve("up", "--with-parent", "--dir", engine, "--nodes", "4", "--consensus", engine);
    const other = await bench.open(network.url);
    await press(other, "Transactions");
    await press(other, "Send");
    await sees(other, "#block", seal);
    if (engine === "pbft") {
      await sees(other, "#protocol .leading", /peer\d leader of view \d+.*last decided: block [1-9]/);
      await sees(other, "#diagram", /prepare\(view \d+, block \d/);
    }
    await press(other, "peer2");
    await press(other, "Kill");
    await sees(other, "#pressed", `synod --dir ${engine} fault crash peer2`);
    writeFileSync(join(bench.folder, "pressed.toml"), await saved(other, "#save-scenario"));
    await bench.synod("sim", "run", "pressed.toml");
    await other.close();
    await network.stop();
  });
}
