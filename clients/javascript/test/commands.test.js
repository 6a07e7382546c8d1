/** Tests of blocks, faults and snapshots through `Network`, and of its errors. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, ProgramError, Wallet } from "../src/index.js";

test("blocks are mined across slow links and partitions", async (context) => {
  const network = await Network.forTest(context, { nodes: 3 });
  const [first, , third] = network.nodes;
  const miner = new Wallet().address;
  const slow = await network.fault("delay", [first, "peer3"], "200ms", { jitter: "10ms" });
  assert.deepEqual(slow, { fault: "delay", peers: ["peer1", "peer3"] });
  const payment = await third.pay(network.wallet("alice"), network.wallet("bob").address, 5n);
  const [block] = await network.mine(1, { to: miner });
  for (const node of network.nodes) assert.equal((await node.transaction(payment)).block, block.id);
  assert.equal((await first.send("GET", `/v1/addresses/${miner}`)).coins_total, 1);

  await network.fault("heal");
  const { sides } = await network.fault("partition", third);
  assert.deepEqual(sides, [["peer3"], ["peer1", "peer2"]]);
  assert.equal((await network.mine(2, { peer: third })).length, 2);
  await network.mine(1, { peer: "peer2" });
  const heights = network.nodes.map(async (node) => (await node.status()).height);
  assert.deepEqual(await Promise.all(heights), [2, 2, 3]);
  await network.fault("heal");
  await first.waitHeight(3);
});

test("only the chosen transactions are mined", async (context) => {
  const network = await Network.forTest(context);
  const { node } = network;
  const shop = new Wallet().address;
  const { chain } = await node.status();
  const pending = await node.pay(network.wallet("alice"), shop, 1n);
  const [block] = await network.mine(1, { transactions: [] });
  assert.deepEqual([block.height, await node.balance(shop)], [1, 0n]);

  const sign = async (payer) => {
    const [coin] = await node.coins(payer.address);
    return payer.pay(chain.id, [coin], shop, 10n, BigInt(chain.fee_min));
  };
  const bobs = await sign(network.wallet("bob"));
  const carols = await sign(network.wallet("carol"));
  await network.mine(1, { transactions: [bobs, carols.transaction] });
  assert.equal(await node.balance(shop), 20n);
  assert.equal((await node.transaction(pending)).confirmations, 0);
});

test("a snapshot is restored and failures have a code", async (context) => {
  const network = await Network.forTest(context);
  assert.equal((await network.save("-start")).height, 0);
  const { id } = await network.synod("fund", "bob", 1);
  assert.deepEqual((await network.revert("-start")).dropped, [id]);
  assert.equal((await network.node.status()).height, 0);

  const error = await network.revert("--help").catch((error) => error);
  assert(error instanceof ProgramError);
  assert.deepEqual([error.code, error.exitCode], ["unknown_snapshot", 2]);
  assert.match(error.message, /no snapshot called --help/);
  await assert.rejects(network.fault("pause", "--help"), { code: "fault_spec" });
  await assert.rejects(network.fault("flood"), { hint: /synod help/, message: /synod help/ });
});
