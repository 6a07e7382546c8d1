/** Tests that `wait` tells late payments from lost ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, Node } from "../src/index.js";
import { SILENCE, answer, refusal, serve } from "./mock.js";

const UNKNOWN = refusal(404, "unknown_transaction");
const PENDING = answer({ state: "waiting", transaction: { id: "aa", confirmations: 0 } });
const CONFIRMED = answer({ state: "done", transaction: { id: "aa", confirmations: 1 } });

test("a late payment is awaited", async (context) => {
  const late = [UNKNOWN, refusal(404, "unread"), PENDING, "", "", "", refusal(503, "unsettled")];
  const { address } = await serve(context, ...late, CONFIRMED);
  assert.equal((await new Node(address).wait("aa")).confirmations, 1);
});

test("the time ends", async (context) => {
  for (const [last, more] of [[PENDING], [SILENCE], [UNKNOWN, { code: "unknown_transaction" }]]) {
    const { address } = await serve(context, last);
    const waiting = new Node(address, { timeoutMs: Infinity }).wait("aa", 1, 0);
    await assert.rejects(waiting, { name: "TimeoutError", ...more });
  }
});

test("a dropped payment is awaited only after a restart", async (context) => {
  // Each request takes three seconds on this clock.
  const waitAt = async (uptimeMs) => {
    const status = answer({ uptime_ms: uptimeMs });
    const { address, received } = await serve(context, PENDING, UNKNOWN, status, CONFIRMED);
    const clock = context.mock.method(performance, "now", () => 3000 * received.length);
    return new Node(address).wait("aa").finally(() => clock.mock.restore());
  };
  assert.equal((await waitAt(1)).confirmations, 1);
  await assert.rejects(waitAt(60_000), /has dropped it/);
});

test("a payment is awaited at another peer until it is replaced", async (context) => {
  const network = await Network.forTest(context, { nodes: 2, mine: "payments" });
  await network.fault("delay", "all", "200ms");
  const payment = await network.node.pay(
    network.wallet("alice"),
    network.wallet("bob").address,
    5n,
  );
  await network.nodes[1].wait(payment);
  await network.synod("reorg", "--depth", 1, "--replace", payment);
  for (const node of network.nodes) {
    await assert.rejects(node.wait(payment, 1, Infinity), { code: "tx_conflict" });
  }
});

test("a payment that a snapshot lacks is lost", async (context) => {
  const network = await Network.forTest(context);
  const alice = network.wallet("alice");
  await network.save("start");
  const payment = await network.node.pay(alice, alice.address, 5n);
  await network.revert("start");
  await assert.rejects(network.node.wait(payment, 1, Infinity), /has dropped it/);
});

test("a height is awaited through a restart", async (context) => {
  const late = [answer({ height: 1 }), "", "", "", refusal(503, "unsettled")];
  const { address } = await serve(context, ...late, answer({ height: 3 }));
  assert.deepEqual(await new Node(address).waitHeight(2), { height: 3 });
});

test("finality is awaited only where blocks become final", async (context) => {
  const network = await Network.forTest(context, { nodes: 4, consensus: "pbft" });
  await assert.rejects(network.node.waitFinal(1, 0), { name: "TimeoutError" });
  const { id } = await network.synod("fund", "alice", 1);
  assert.equal((await network.node.wait(id, 6)).outcome, "final");
  assert.equal((await network.node.waitFinal(1)).height, 1);
  await network.synod("switch", "pow");
  await assert.rejects(network.node.waitFinal(9), RangeError);
});

test("a payment to several is awaited through a bump", async (context) => {
  const network = await Network.forTest(context, { replaceByFee: true });
  const [bob, carol] = ["bob", "carol"].map((name) => network.wallet(name).address);
  const payment = await network.node.payMany(network.wallet("alice"), [
    [bob, 2n],
    [carol, 3n],
  ]);
  const bump = await network.synod("tx", "bump", payment);
  await network.node.mine();
  assert.equal((await network.node.wait(payment)).id, bump.id);
  assert.equal(bump.recipients.length, 2);
});
