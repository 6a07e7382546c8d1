/** Tests of networks whose nodes come and go. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, Wallet } from "../src/index.js";

test("an added node takes the place of the first", async (context) => {
  const network = await Network.forTest(context);
  const first = network.node;
  await first.mine(2);
  const added = await network.addNode();
  assert.equal(network.nodes[1], added);
  assert.equal((await added.status()).height, 2);

  const payment = await first.pay(network.wallet("alice"), network.wallet("bob").address, 5n);
  await network.removeNode(first);
  assert.equal(network.node, added);
  const miner = new Wallet().address;
  await network.setNode("peer2", { miner });
  await added.mine();
  await added.wait(payment);
  assert.equal((await added.send("GET", `/v1/addresses/${miner}`)).coins_total, 1);

  await assert.rejects(network.removeNode("peer1"), /no node peer1; it has peer2/);
  await assert.rejects(network.removeNode(added));
  await Promise.all([network.addNode(), network.synod("node", "add")]);
  assert.deepEqual(network.names, ["peer2", "peer3", "peer4"]);
});

test("nodes and wallets work after a reset", async (context) => {
  const network = await Network.forTest(context);
  const [node, alice, guest] = [network.node, network.wallet("alice"), new Wallet().address];
  await node.pay(alice, guest, 5n);
  await node.mine(2);
  await network.reset();
  await node.pay(alice, guest, 7n);
  await node.mine();
  assert.deepEqual([(await node.status()).height, await node.balance(guest)], [1, 7n]);
});
