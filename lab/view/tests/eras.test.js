// The page of a chain that switches its consensus.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Bench, press, sees } from "./harness.js";

const bench = new Bench();
after(() => bench.close());

async function switchTo(page, engine) {
  await page.selectOption("#engine", engine);
  await press(page, "Switch to");
}

test("a page and its recording follow a network through its eras, each with its own validators", async () => {
  const { url } = await bench.serve("up", "--with-parent", "--nodes", "5", "--block-time", "1s");
  const recorder = await bench.serve("view", "--record", "eras.jsonl");
  const page = await bench.open(url);
  await sees(page, "#block", "hashes expected");

  await switchTo(page, "raft");
  await sees(page, "#pressed", "synod switch raft");
  await sees(page, "#about", "raft in era 2");
  await sees(page, "#protocol-picture", "known to be committed");

  await bench.synod("switch", "pbft", "--validators", "peer2,peer3,peer4,peer5");
  await sees(page, "#story", /Era 3 begins at block \d+: pBFT, validated by peer2, peer3, peer4, peer5/);
  await bench.synod("tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--wait", "1");
  await sees(page, "#block", /of 4 validators in view \d+: peer[23], /);
  await sees(page, "#tree .era", "era 3: pbft");
  await sees(page, "#protocol-picture", "peer5");
  assert.doesNotMatch(await page.textContent("#protocol-picture"), /peer1|entry/);
  assert.doesNotMatch(await page.textContent("#story"), /crashed/);
  assert.equal(await page.textContent("#refusal"), "");
  await page.close();

  await recorder.stop();
  const replay = await bench.openAtEnd((await bench.serve("view", "eras.jsonl")).url);
  await sees(replay, "#about", "pBFT in era 3");
  await replay.locator("#story button", { hasText: "Era 2 begins" }).click();
  await sees(replay, "#about", "raft in era 2");
  await replay.close();
});

test("the button switches a simulated run", async () => {
  const { url } = await bench.serve("sim", "run", "pow-small", "--set=peers=4", "--set=stop.blocks=9999", "--view");
  const page = await bench.open(url);
  await sees(page, "#block", "hashes expected");
  await switchTo(page, "pbft");
  await sees(page, "#story", /Era 2 begins at block \d+: pBFT, validated by p0, p1, p2, p3/);
  await sees(page, "#pressed", 'do = "switch"');
  await sees(page, "#block", "of 4 validators");
  assert.doesNotMatch(await page.textContent("#story"), /crashed/);
  assert.equal(await page.textContent("#refusal"), "");
});
