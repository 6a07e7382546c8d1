import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { ApiError, Network, Node, Wallet, coins, decodeAddress, encodeAddress } from "../src/index.js";

test("the example of the manual is reproduced", async () => {
  const page = await readFile(new URL("../../../docs/how-to/write-a-wallet.md", import.meta.url), "utf8");
  const example = JSON.parse(/```json\n(.*?)```/s.exec(page)[1]);
  const wallet = new Wallet(Buffer.from(example.secret, "hex"));
  assert.deepEqual([wallet.public.toString("hex"), wallet.address], [example.public, example.address]);
  const coin = { ...example.coin, amount: BigInt(example.coin.amount) };
  const payment = wallet.pay(example.chain, [coin], example.to, BigInt(example.amount), BigInt(example.fee));
  assert.deepEqual(payment, { id: example.id, transaction: example.transaction });
});

test("amounts and addresses are checked", () => {
  assert.equal(coins("12.5"), 1_250_000_000n);
  assert.throws(() => coins("0.123456789"), RangeError);
  const { address } = new Wallet();
  assert.equal(encodeAddress(decodeAddress(address)), address);
  assert.equal(encodeAddress(decodeAddress(address.toUpperCase())), address);
  assert.throws(() => decodeAddress(`syn1${address.slice(4).toUpperCase()}`), RangeError);
  assert.throws(() => decodeAddress(encodeAddress(Buffer.alloc(25))), RangeError);
  assert.throws(() => decodeAddress(address.replace(/.$/, (last) => (last === "q" ? "p" : "q"))), RangeError);
});

test("a payment survives a reorganisation", async (context) => {
  const network = await Network.forTest(context);
  const { node } = network;
  const shop = new Wallet();
  const events = node.events({ address: shop.address, signal: AbortSignal.timeout(20_000) });
  const payment = await node.pay(network.wallet("alice"), shop.address, coins("1.5"));
  const [block] = await node.mine();
  assert.equal((await node.transaction(payment)).block, block.id);
  assert.deepEqual((await events.next()).value.transactions, [payment]);
  await node.reorganise(1);
  assert.equal((await node.transaction(payment)).confirmations, 0);
  assert.equal((await events.next()).value.event, "disconnected");
  await events.return(undefined);
  await node.mine();
  assert.equal(await node.balance(shop.address), coins("1.5"));
  assert.equal((await node.history(shop.address).next()).value.id, payment);
});

test("events begin at the call, whoever makes the next block", async (context) => {
  const network = await Network.forTest(context);
  await network.node.mine();
  const events = network.node.events({ signal: AbortSignal.timeout(20_000) });
  // Synchronous, so that a request which `events` has only begun would come too late.
  execFileSync(process.env.SYNOD ?? "synod", ["mine", "--dir", network.dir]);
  await network.node.mine();
  assert.equal((await events.next()).value?.height, 2);
  assert.equal((await events.next()).value?.height, 3);
  await events.return(undefined);
});

test("a node is reached after a restart that blocked this process", async (context) => {
  const network = await Network.forTest(context);
  for (let round = 0; round < 3; round++) {
    await network.node.status();
    await network.synod("status");
    execFileSync(process.env.SYNOD ?? "synod", ["fault", "restart", "peer1", "--dir", network.dir]);
    await network.node.mine();
  }
});

test("events fail at the call if the tip cannot be read", async (context) => {
  const network = await Network.forTest(context);
  assert.throws(() => new Node(`${network.node.url}/wrong`).events(), { status: 404 });
  await network.close();
  assert.throws(() => network.node.events(), /did not answer/);
});

for (const consensus of ["pow", "pos", "pbft"]) {
  test(`four nodes with ${consensus} confirm a payment`, async (context) => {
    const network = await Network.forTest(context, { nodes: 4, consensus });
    const payment = await network.node.pay(network.wallet("alice"), network.wallet("bob").address, coins(2));
    await network.node.mine();
    for (const node of network.nodes) await node.wait(payment);
  });
}

test("the reason why a network does not start is told", async () => {
  const expected = { message: /did not start: .*validators/, code: "setting", exitCode: 3 };
  await assert.rejects(Network.start({ nodes: 2, consensus: "pbft" }), expected);
});

test("equal payments at the same time are all made", async (context) => {
  const network = await Network.forTest(context);
  const pay = () => network.node.pay(network.wallet("alice"), network.wallet("bob").address, 77n);
  assert.equal(new Set(await Promise.all(Array.from({ length: 8 }, pay))).size, 8);
});

test("refusals have a code", async (context) => {
  const network = await Network.forTest(context);
  const alice = network.wallet("alice");
  const { chain } = await network.node.status();
  const coin = { tx: "00".repeat(32), index: 0, amount: 1_000n };
  const payment = alice.pay(chain.id, [coin], alice.address, 1n, 999n);
  assert.equal((await network.node.check(payment)).reason.code, "tx_missing_coin");
  await assert.rejects(network.node.submit(payment), (error) => {
    return error instanceof ApiError && error.code === "tx_missing_coin";
  });
});

test("a transaction that is submitted again is known", async (context) => {
  const network = await Network.forTest(context);
  const { node } = network;
  const alice = network.wallet("alice");
  const { chain } = await node.status();
  const [coin] = await node.coins(alice.address);
  const payment = alice.pay(chain.id, [coin], alice.address, 1n, BigInt(chain.fee_min));
  assert.deepEqual(await node.submitWithReceipt(payment), { id: payment.id, known: false });
  await node.mine();
  assert.deepEqual(await node.submitWithReceipt(payment), { id: payment.id, known: true });
});
