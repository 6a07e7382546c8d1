// The page of a network whose nodes come and go.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Bench, press, sees } from "./harness.js";

const bench = new Bench();
after(() => bench.close());

const shown = (page) => page.locator("#nodes button").evaluateAll((all) => all.map((it) => it.ariaLabel));

test("nodes join and leave an open page and its recording, and a reset begins the page anew", async () => {
  const { url } = await bench.serve("up", "--with-parent", "--nodes", "2", "--mine", "on-demand");
  const recorder = await bench.serve("view", "--record", "changes.jsonl");
  const page = await bench.open(url);

  await bench.synod("node", "add");
  await sees(page, "#story", "peer3 joined the network");
  await sees(page, "#about", "3 real nodes");
  await press(page, "peer3");
  await sees(page, "#node", "peer1, peer2");
  const { api } = (await bench.synod("status")).peers[2];
  await sees(page, "#node", api);
  await press(page, "Cut off");
  await sees(page, "#pressed", "synod fault partition peer3");
  await sees(page, "#facts", "peer3 cut off");
  await press(page, "Heal all");
  await sees(page, "#facts", "all connected");

  await press(page, "peer1");
  await bench.synod("node", "remove", "peer1");
  await sees(page, "#story", "peer1 left the network");
  await sees(page, "#chosen", "Choose a node");
  assert.deepEqual(await shown(page), ["peer2", "peer3"]);
  assert.doesNotMatch(await page.textContent("#story"), /crashed/);
  const headers = { "content-type": "application/json" };
  assert.ok((await fetch(`http://${api}/v1/mine`, { method: "POST", headers, body: '{"blocks":1}' })).ok);
  await sees(page, "#block", /Block 1.*by peer3/);

  await bench.synod("reset", "--yes");
  await sees(page, "#facts", /Height0On the tip2 of 2 nodes/);
  assert.deepEqual(await shown(page), ["peer2", "peer3"]);
  await page.close();

  assert.deepEqual(await recorder.ended, [0, null]);
  const replay = await bench.openAtEnd((await bench.serve("view", "changes.jsonl")).url);
  await sees(replay, "#story", "The network was reset");
  assert.deepEqual(await shown(replay), ["peer2", "peer3"]);
  await replay.locator("#story button", { hasText: "peer3 joined the network" }).click();
  await sees(replay, "#about", "3 real nodes");
  assert.deepEqual(await shown(replay), ["peer1", "peer2", "peer3"]);
});
