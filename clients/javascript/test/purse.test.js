/** Tests of `pay` with the UTXOs that it remembers, when these are out of date. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, Node, Wallet, coins } from "../src/index.js";

test("remembered UTXOs give the payments of a new client", async (context) => {
  const network = await Network.forTest(context);
  const shop = new Wallet();
  // More UTXOs than a client remembers, and larger than its change.
  await network.node.payMany(network.wallet("bob"), Array(600).fill([shop.address, coins(1)]));
  await network.mine();
  await network.save("start");
  async function payAll(forgets) {
    const ids = [];
    for (const count of [1, 250, 250, 20, 30, 1]) {
      ids.push(await network.node.pay(shop, network.wallet("alice").address, coins(count) - 500_000n));
      if (forgets) network.node.forgetCoins();
    }
    await network.revert("start");
    return ids;
  }
  assert.deepEqual(await payAll(false), await payAll(true));
});

test("pay is right after another program's payment and a revert", async (context) => {
  const network = await Network.forTest(context, { replaceByFee: true });
  const [node, alice, payer, shop] = [new Node(network.node.url), network.wallet("alice"), new Wallet(), new Wallet()];
  await node.pay(alice, payer.address, coins(1));
  await network.node.pay(alice, shop.address, 1n);
  await node.pay(alice, shop.address, 10n, coins(1));
  assert.deepEqual((await node.send("GET", "/v1/mempool")).conflicts, []);
  await network.mine();
  await network.save("funded");
  await node.pay(payer, shop.address, 100n);
  await network.revert("funded");
  await node.pay(payer, shop.address, 1000n);
  await node.mine();
  assert.equal(await node.balance(shop.address), 1011n);
});
