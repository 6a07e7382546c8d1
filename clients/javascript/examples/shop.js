/** A shop: it waits for two confirmations, refunds, and notices when a reorganisation takes a payment back. */
import assert from "node:assert/strict";
import { Network, Wallet, coins } from "../src/index.js";

const CONFIRMATIONS = 2;

/** The orders of a shop. Each has an address of its own, so that payments cannot be mistaken. */
class Shop {
  #orders = new Map();

  /** @param {import("../src/index.js").Node} node */
  constructor(node) {
    this.node = node;
  }

  /** Takes an order, and returns the address to pay. */
  order(name, price) {
    const wallet = new Wallet();
    this.#orders.set(name, { wallet, price });
    return wallet.address;
  }

  /** The state of an order: `open`, `seen` in a block or the mempool, or `paid`. */
  async state(name) {
    const { wallet, price } = this.#orders.get(name);
    let [received, settled] = [0n, 0n];
    const { height } = await this.node.status();
    for await (const entry of this.node.history(wallet.address)) {
      if (entry.amount < 0) continue;
      received += BigInt(entry.amount);
      if (entry.height && height - entry.height + 1 >= CONFIRMATIONS) settled += BigInt(entry.amount);
    }
    if (settled >= price) return "paid";
    return received >= price ? "seen" : "open";
  }

  /** Pays an order back, less the fee. */
  async refund(name, to) {
    const { wallet, price } = this.#orders.get(name);
    const { chain } = await this.node.status();
    return this.node.pay(wallet, to, price - BigInt(chain.fee_min));
  }
}

const network = await Network.start();
try {
  const { node } = network;
  const [shop, alice] = [new Shop(node), network.wallet("alice")];

  console.log("Alice orders a book and pays.");
  const book = await node.pay(alice, shop.order("book", coins(20)), coins(20));
  assert.equal(await shop.state("book"), "seen");
  await network.mine();
  assert.equal(await shop.state("book"), "seen", "one confirmation is not enough");
  await network.mine();
  assert.equal(await shop.state("book"), "paid");
  console.log(`  the shop delivers after ${CONFIRMATIONS} confirmations of ${book}`);

  console.log("She sends it back, and gets her money.");
  const before = await node.balance(alice.address);
  await shop.refund("book", alice.address);
  await network.mine();
  console.log(`  ${(await node.balance(alice.address)) - before} base units`);

  console.log("She orders a lamp and pays, but the chain reorganises.");
  const lamp = await node.pay(alice, shop.order("lamp", coins(50)), coins(50));
  await network.mine(2);
  assert.equal(await shop.state("lamp"), "paid");
  await network.synod("reorg", "--depth", 2, "--replace", lamp);
  assert.equal(await shop.state("lamp"), "open");
  console.log("  the payment was replaced by a double spend: two confirmations were too few");
} finally {
  await network.close();
}
