/** Tests of chains whose consensus is switched. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, Wallet } from "../src/index.js";

test("a pending transaction is confirmed in the next era", async (context) => {
  const network = await Network.forTest(context);
  const node = network.node;
  await node.mine();
  assert.equal(await node.era(), 1);
  const payment = await node.pay(network.wallet("alice"), new Wallet().address, 5n);

  const report = await network.switch("raft", { validators: 1 });
  assert.deepEqual([report.era, await node.era()], [2, 2]);
  await node.mine();
  assert.equal((await node.wait(payment)).is_final, true);
  const eras = (await node.eras()).map((era) => `${era.engine} from ${era.height}`);
  assert.deepEqual(eras, ["pow from 0", "raft from 2"]);
});
