// The buttons that control a devnet, and what the explorer shows of its blocks.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Bench, press, sees } from "./harness.js";

const bench = new Bench();
after(() => bench.close());

async function order(page, name) {
  await press(page, name);
  await sees(page, "#devnet-progress", `${name}: done.`);
}

test("the buttons fund, save, mine, revert, and add and remove a node", async () => {
  const { url } = await bench.serve("up", "--with-parent", "--nodes", "2", "--consensus", "pow", "--block-time", "1s");
  const page = await bench.open(url);
  await press(page, "Devnet");
  await press(page, "Mine");
  await sees(page, "#refusal", "synod switch --mine on-demand");
  await order(page, "Set pace");

  await page.fill("#funds", "2500");
  await order(page, "Fund");
  const height = async () => (await bench.synod("wait", "agreement")).height;
  const saved = await height();
  await order(page, "Save snapshot");
  await page.fill("#mined", "3");
  await order(page, "Mine");
  await sees(page, "#facts", `Height${saved + 3}`);
  await order(page, "Revert");
  await sees(page, "#facts", `Height${saved}On the tip2 of 2`);
  assert.equal(await height(), saved);

  await order(page, "Add node");
  await sees(page, "#about", "3 real nodes");
  await press(page, "peer2");
  await press(page, "Devnet");
  await order(page, "Remove node");
  await sees(page, "#story", "peer2 left the network");
  await press(page, "Faults");
  await sees(page, "#pressed", "synod fund bob 2500");

  await bench.synod("fault", "partition", "peer3");
  await bench.synod("mine", "2");
  await bench.synod("mine", "3", "--peer", "peer3");
  await page.getByRole("link", { name: "Blocks and wallets" }).click();
  await sees(page, ".split", `The chains of peer1 and peer3 part after block ${saved} (`);
  await sees(page, "table.blocks thead", "Main chainTimeProducerTransactionsBytesEra");
  for (const name of await page.locator("table.blocks td:first-child").allTextContents()) {
    assert.match(name, /^block \d+ \([\da-f]{12}\)$/);
  }
  await page.fill("#find", "peer3");
  await press(page, "Look up");
  await page.getByRole("link", { name: "Rewards of peer3: miner-peer3" }).click();
  await sees(page, "table.history", /\d\d:\d\d:\d\d/);
});
