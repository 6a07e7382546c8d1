/** Tests that `events` has no gaps and no repetitions, whatever happens to its connection. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "../src/events.js";
import { Network, Node } from "../src/index.js";
import { SILENCE, STREAM, answer, refusal, serve } from "./mock.js";

const FIRST = 'id: b1\nevent: connected\ndata: {"height":1}\n\n';
const SECOND = 'id: b2\nevent: connected\ndata: {"height":2}\n\n';

/** @type {(values: AsyncIterable<any>, count?: number) => Promise<any[]>} */
async function take(values, count = Infinity) {
  const taken = [];
  for await (const value of values) {
    if (taken.push(value) === count) break;
  }
  return taken;
}

test("a stream may arrive in any parts", async () => {
  const text =
    "\ufeffid: 1\n: comment\ndata: é\u2028\ndata:b:c\n\n:\n\nretry: 5\ndata\n\nid: 3\ndata: cut\n";
  const expected = [
    { id: "1", data: "é\u2028\nb:c" },
    { id: "", data: "" },
  ];
  for (const newline of ["\n", "\r\n", "\r"]) {
    const stream = Buffer.from(text.replaceAll("\n", newline));
    for (const at of stream.keys()) {
      assert.deepEqual(await take(parse([stream.subarray(0, at), stream.subarray(at)])), expected);
    }
    assert.deepEqual(await take(parse([...stream].map((byte) => Buffer.of(byte)))), expected);
  }
});

test("a stream may break at any byte", async (context) => {
  const head = `${STREAM.slice(0, -2)}transfer-encoding: chunked\r\n\r\n`;
  for (const stream of [STREAM + FIRST, `${head}${FIRST.length.toString(16)}\r\n${FIRST}`]) {
    const cut = async (_, length) => {
      const { address, lines } = await serve(context, stream.slice(0, length), STREAM + SECOND);
      assert.deepEqual(await take(new Node(address).events({ after: 0 }), 1), [{ height: 2 }]);
      assert.equal(lines()[1], "GET /v1/events?after=0");
    };
    await Promise.all(Array.from(stream, cut));
  }
});

test("events go on after silence and refusals", async (context) => {
  const halfOpen = STREAM + SECOND.slice(0, -1) + SILENCE;
  for (const failure of [SILENCE, halfOpen, refusal(503, "stopping"), answer("<html>", 502)]) {
    const { address, lines } = await serve(context, STREAM + FIRST, failure, STREAM + SECOND);
    const events = new Node(address, { timeoutMs: 1000 }).events({ after: 0 });
    assert.deepEqual(await take(events, 2), [{ height: 1 }, { height: 2 }]);
    assert.deepEqual(lines().slice(1), ["GET /v1/events?after=b1", "GET /v1/events?after=b1"]);
  }
});

test("a block that cannot be read is not skipped", async (context) => {
  for (const [failure, error] of [
    [refusal(410, "pruned"), { code: "pruned" }],
    [answer("<html>", 200, "content-type: text/html\r\n"), { code: "foreign_answer" }],
    [`${STREAM}id: b1\ndata: {\n\n${SECOND}`, SyntaxError],
  ]) {
    const { address } = await serve(context, failure);
    await assert.rejects(new Node(address).events({ after: 0 }).next(), error);
  }
});

test("a height is replaced by its block", async (context) => {
  const { address, lines } = await serve(context, answer({ id: "b1" }), STREAM, STREAM + SECOND);
  await take(new Node(address).events({ after: 1 }), 1);
  const stream = "GET /v1/events?after=b1";
  assert.deepEqual(lines(), ["GET /v1/blocks/1", stream, stream]);
});

test("a signal ends the events", async (context) => {
  const { address } = await serve(context, STREAM + FIRST + SILENCE);
  const controller = new AbortController();
  const events = new Node(address).events({ after: 0, signal: controller.signal });
  await events.next();
  const next = events.next();
  controller.abort();
  assert((await next).done);
});

test("events go on across restarts and reorganisations", async (context) => {
  const network = await Network.forTest(context);
  const { node } = network;
  await node.mine();
  await network.save("one");
  await node.mine();
  const events = node.events({ after: 1 });
  const expect = async (...steps) => {
    for (const step of steps) {
      const { event, height } = (await events.next()).value;
      assert.equal(`${event} ${height}`, step);
    }
  };
  await expect("connected 2");
  await network.fault("restart", "peer1");
  await node.reorganise(1);
  await expect("disconnected 2", "connected 2", "connected 3");
  await network.revert("one");
  await expect("disconnected 3", "disconnected 2");
  await events.return(undefined);
});
