/** Tests of single requests: what is sent, what is sent again, and when the client gives up. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import { test } from "node:test";
import { inspect, promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { Node, Wallet } from "../src/index.js";
import { SILENCE, STREAM, answer, refusal, serve } from "./mock.js";

const ALICE = Wallet.seeded(1, "alice");
const STATUS = answer({ height: 3, chain: { id: "00".repeat(8), fee_min: 1 } });
const COIN = { tx: "11".repeat(32), index: 0, amount: 100, mature: true };
const COINS = answer({ coins: [COIN] });
const MINED = answer({ blocks: [] });

test("a question is asked again", async (context) => {
  for (const failure of [
    refusal(503, "indexing"),
    refusal(503, "stopping"),
    refusal(503, "unsettled"),
    refusal(429, "busy", "retry-after: 0\r\n"),
    answer("<html>", 502),
    answer("<html>", 503, "retry-after: Thu, 01 Jan 1970 00:00:00 GMT\r\n"),
  ]) {
    const { address } = await serve(context, failure, failure, failure, STATUS);
    assert.equal((await new Node(address).status()).height, 3);
  }
});

test("an answer may be cut at any byte", async (context) => {
  const cut = async (_, length) => {
    const { address } = await serve(context, STATUS.slice(0, length), STATUS);
    assert.equal((await new Node(address).status())?.height, 3, `${length}`);
  };
  await Promise.all(Array.from(STATUS, cut));
});

test("other refusals are thrown at once", async (context) => {
  for (const [failure, code] of [
    [refusal(503, "halted"), "halted"],
    [refusal(429, "too_many_pending"), "too_many_pending"],
    [refusal(503, "unsettled", "retry-after: 3600\r\n"), "unsettled"],
    [answer("<html>", 404), "foreign_answer"],
    [answer("", 307, "location: /other\r\n"), "foreign_answer"],
  ]) {
    const { address } = await serve(context, failure, STATUS);
    await assert.rejects(new Node(address).status(), { code });
  }
});

test("Retry-After is respected", async (context) => {
  const { address } = await serve(context, refusal(503, "unsettled", "retry-after: 1\r\n"), STATUS);
  const start = performance.now();
  await new Node(address).status();
  assert(performance.now() - start > 900);
});

test("asking again ends with the refusal", async (context) => {
  const { address } = await serve(context, refusal(503, "indexing"));
  await assert.rejects(new Node(address, { timeoutMs: 2000 }).status(), { code: "indexing" });
});

test("a silent node is given up", async (context) => {
  for (const beginning of ["", STATUS.slice(0, 20), STATUS.slice(0, -5)]) {
    const { address } = await serve(context, beginning + SILENCE);
    await assert.rejects(new Node(address, { timeoutMs: 200 }).status(), { name: "TimeoutError" });
  }
});

test("blocks that may exist are not made again", async (context) => {
  const failures = ["", refusal(503, "stopping"), refusal(503, "undecided"), answer("", 504)];
  for (const failure of failures) {
    const { address, lines } = await serve(context, refusal(503, "unsettled"), failure, MINED);
    await assert.rejects(new Node(address).mine());
    assert.deepEqual(lines(), ["POST /v1/mine", "POST /v1/mine"]);
  }
});

test("a payment whose answer is lost is paid once", async (context) => {
  for (const failure of ["", refusal(503, "unknown_result")]) {
    const known = answer({ id: "aa", known: true }, 202);
    const { address, received } = await serve(context, STATUS, COINS, failure, known);
    await new Node(address).pay(ALICE, ALICE.address, 5n);
    assert.deepEqual(received.slice(3), [received[2]]);
  }
});

test("a payment in doubt comes with the error", async (context) => {
  const { address, received } = await serve(
    context,
    STATUS,
    COINS,
    "",
    refusal(409, "tx_conflict"),
  );
  const error = await new Node(address).pay(ALICE, ALICE.address, 5n).catch((error) => error);
  assert(received[2].body.includes(error.payment.transaction));
  assert.equal(received.length, 4);
});

test("every request has the token", async (context) => {
  process.env.SYNOD_API_TOKEN = "inherited\n";
  context.after(() => delete process.env.SYNOD_API_TOKEN);
  for (const [token, sent] of [
    [undefined, "Bearer inherited"],
    ["own", "Bearer own"],
    ["", undefined],
  ]) {
    const { address, received } = await serve(context, MINED, STREAM, `${STREAM}data: {}\n\n`);
    const node = new Node(address, { token });
    await node.mine();
    for await (const _ of node.events({ after: 0 })) break;
    const tokens = received.map(({ headers }) => headers.authorization);
    assert.deepEqual(tokens, [sent, sent, sent]);
  }
});

test("the request for the tip has the token, and is asked again", async (context) => {
  const script = [refusal(503, "unsettled"), answer({ tip: "aa" })];
  const { address, received } = await serve(context, ...script);
  // `events` blocks its thread, so it needs another one than the server.
  const client = JSON.stringify(new URL("../src/index.js", import.meta.url));
  const call = `new Node("${address}", { token: "own" }).events()`;
  await once(new Worker(`import(${client}).then(({ Node }) => ${call})`, { eval: true }), "exit");
  const tokens = received.map(({ headers }) => headers.authorization);
  assert.deepEqual(tokens, ["Bearer own", "Bearer own"]);
});

test("the token is not shown", async (context) => {
  const { address } = await serve(context, "");
  const isHidden = (value) => !inspect(value, { depth: null }).includes("hunter2");
  assert.throws(() => new Node(address, { token: "hunter2\nhunter2" }), isHidden);
  const node = new Node(address, { token: "hunter2" });
  assert(isHidden(node));
  await assert.rejects(node.status(), isHidden);
});

test("text stays in its part of the URL", async (context) => {
  const body = '{"balance":1152921504606846977,"transactions":[],"state":"done"}';
  const { address, lines } = await serve(context, answer(body));
  const node = new Node(`http://${address}/peer/`);
  const text = "a/b?c#d é";
  assert.equal(await node.balance(text), 2n ** 60n + 1n);
  await node.history(text).next();
  await node.transaction(text);
  await node.wait(text);
  const paths = lines().map((line) => line.replace("a%2Fb%3Fc%23d%20%C3%A9", "TEXT"));
  assert.deepEqual(paths, [
    "GET /peer/v1/addresses/TEXT?coins=0",
    "GET /peer/v1/addresses/TEXT/transactions",
    "GET /peer/v1/transactions/TEXT",
    "GET /peer/v1/transactions/TEXT/progress?confirmations=1",
  ]);
});

test("coins are read from all pages", async (context) => {
  const page = (first, length) =>
    answer({ coins: Array.from({ length }, (_, at) => ({ ...COIN, index: first + at })) });
  const { address, lines } = await serve(context, page(0, 10_000), page(9_999, 3));
  assert.equal((await new Node(address).coins("a")).length, 10_002);
  assert.equal(lines()[1], "GET /v1/addresses/a?coins=10000&skip=10000");
});

test("a partial history says so", async (context) => {
  const { address } = await serve(context, answer({ transactions: [1], pruned_up_to: 9 }));
  const whole = new Node(address).history("a");
  assert.equal((await whole.next()).value, 1);
  await assert.rejects(whole.next(), { code: "pruned" });
  const partial = new Node(address).history("a", { partial: true });
  assert.equal((await partial.next()).value, 1);
  assert((await partial.next()).done);
});

test("a refused connection is reported at once, with its cause", async () => {
  const server = http.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const node = new Node(`127.0.0.1:${server.address().port}`);
  await once(server.close(), "close");
  const isRefusal = (error) => error instanceof TypeError && error.cause.code === "ECONNREFUSED";
  await assert.rejects(node.status(), isRefusal);
});

test("proxies of the environment are not used", async (context) => {
  const proxy = await serve(context, answer("", 403));
  const { address, lines } = await serve(context, STATUS);
  const client = JSON.stringify(new URL("../src/index.js", import.meta.url));
  const script = `import(${client}).then(({ Node }) => new Node("${address}").status())`;
  const env = { NODE_USE_ENV_PROXY: "1", HTTP_PROXY: `http://${proxy.address}` };
  await promisify(execFile)(process.execPath, ["--eval", script], { env });
  assert.deepEqual([lines(), proxy.lines()], [["GET /v1/status"], []]);
});

// Node.js 20 ignores `NODE_USE_ENV_PROXY`. Later ones give the proxy to these two.
test("neither fetch nor the global agent is used", async (context) => {
  const { address } = await serve(context, STATUS);
  context.mock.method(globalThis, "fetch", () => assert.fail("fetch was used"));
  context.mock.method(http.globalAgent, "addRequest", () => assert.fail("the agent was used"));
  assert.equal((await new Node(address).status()).height, 3);
});
