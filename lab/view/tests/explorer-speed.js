// Measures a balance on a long chain, what the nodes' indexes cost under load, and how fast a full block opens.
// Usage, on an idle machine:
//   SYNOD=$PWD/target/release/synod CHROMIUM=$(scripts/support/chromium) node lab/view/tests/explorer-speed.js [PART...]
// The parts are `balance`, `load` and `block`. `--baseline FILE` compares the load with another build of synod.
// `--transactions`, `--rounds` and `--seconds` set the sizes. The exit code is 1 if a ratio is beyond its limit.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { Node, Wallet } from "../../../clients/javascript/src/index.js";
import { Bench } from "./harness.js";

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    baseline: { type: "string" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "6" },
    transactions: { type: "string", default: "500000" },
  },
});
const PROGRAM = process.env.SYNOD ?? "synod";
const SMALL_WALLET = Wallet.seeded(1, "small").address;
const bench = new Bench();

/** A balance of one UTXO, on a short chain and on a long one. They take turns, since a machine's speed drifts. */
async function balance() {
  const withChain = (count, load, work) =>
    withNetwork(PROGRAM, "--nodes 1 --block-time 250ms", async (synod, [node]) => {
      await synod(`tx send --from alice --to ${SMALL_WALLET} --amount 1 --wait 1`);
      let confirmed = 0;
      while (confirmed < count) {
        const report = await synod(`load ${load}`);
        assert.ok(report.confirmed > 0, "the load has confirmed no transaction");
        confirmed += report.confirmed;
      }
      await work({ confirmed, times: [], ask: () => node.send("GET", `/v1/addresses/${SMALL_WALLET}`) });
    });
  await withChain(Number(options.transactions), "--rate max --duration 4s", (long) =>
    withChain(1, "--rate 2500 --duration 2s", async (short) => {
      for (let round = 0; round < 3001; round++) {
        for (const { ask, times } of [short, long]) times.push(await milliseconds(ask));
      }
      for (const { confirmed, times } of [short, long]) {
        console.log(`balance after ${confirmed} tx: ${median(times).toFixed(2)} ms, first ${times[0].toFixed(1)} ms`);
      }
      judge("the long chain against the short one", median(long.times) / median(short.times), { max: 2 });
    }),
  );
}

/** The throughput of new networks, in turns: of the baseline, with nobody asking, and with the indexes in use. */
async function load() {
  const cases = [
    { name: "unasked", program: PROGRAM, isAsked: false, min: 0.95, rates: [] },
    { name: "asked", program: PROGRAM, isAsked: true, min: 0.85, rates: [] },
  ];
  if (options.baseline) cases.unshift({ name: "baseline", program: resolve(options.baseline), rates: [] });
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { program, isAsked, rates } of cases) {
      await withNetwork(program, "--nodes 4 --consensus pbft", async (synod, nodes) => {
        await synod(`tx send --from alice --to ${SMALL_WALLET} --amount 1 --wait 1`);
        const ended = new AbortController();
        const loading = synod(`load --rate max --duration ${options.seconds}s`).finally(() => ended.abort());
        const readers = isAsked ? nodes.map((node) => keepAsking(node, ended.signal)) : [];
        const [report] = await Promise.all([loading, ...readers]);
        rates.push(Math.round(report.confirmed_rate));
      });
    }
  }
  for (const { name, rates } of cases) console.log(`load, ${name}: ${median(rates)} tx/s (${rates.join(", ")})`);
  const [reference, ...others] = cases;
  for (const { name, rates, min } of others) {
    judge(`${name} against ${reference.name}`, median(rates) / median(reference.rates), { min });
  }
}

/** Asks as often as an open page does, which keeps both indexes of a node up to date. */
async function keepAsking(node, signal) {
  while (!signal.aborted) {
    await node.send("GET", `/v1/addresses/${SMALL_WALLET}`);
    await node.send("GET", `/v1/addresses/${SMALL_WALLET}/transactions`);
    await sleep(1000);
  }
}

/** The time until the page shows a block of 100 transactions, and one of 5,000. */
async function block() {
  await withNetwork(PROGRAM, "--nodes 1 --seed 1 --mine on-demand", async (synod, [node], dir) => {
    const alice = Wallet.seeded(1, "alice");
    while ((await node.coins(alice.address)).length < 5000) await mineSplits(node, alice, 5000);
    const blocks = [await mineSplits(node, alice, 100), await mineSplits(node, alice, 5000)];
    const server = await bench.serve("view", "--dir", dir);
    const page = await bench.open(server.url);
    const compare = async (age) => {
      const times = [[], []];
      for (let round = 0; round < 21; round++) {
        for (const [index, mined] of blocks.entries()) times[index].push(await page.evaluate(openBlock, mined));
      }
      const [small, full] = times.map(median);
      console.log(`${age} blocks: ${small.toFixed(1)} ms with 100 tx, ${full.toFixed(1)} ms with 5,000`);
      judge("the full block against the small one", full / small, { max: 3 });
    };
    await compare("new");
    await synod("mine 1000");
    await compare("old");
    await page.close();
    await server.stop();
  });
}

/** Mines a block whose transactions each halve one UTXO of `wallet`. */
async function mineSplits(node, wallet, countMax) {
  const { chain } = await node.status();
  const coins = (await node.coins(wallet.address)).slice(0, countMax);
  const split = (coin) => wallet.pay(chain.id, [coin], wallet.address, coin.amount / 2n, BigInt(chain.fee_min));
  for (let first = 0; first < coins.length; first += 1000) {
    const transactions = coins.slice(first, first + 1000).map((coin) => split(coin).transaction);
    await node.send("POST", "/v1/transactions/batch", { transactions });
  }
  await node.mine();
  const [mined] = await node.send("GET", "/v1/chain?limit=1");
  assert.equal(mined.payments, coins.length);
  return mined;
}

/** Runs in the page. Returns the milliseconds from a change of its address until the block is laid out. */
function openBlock({ id, height }) {
  return new Promise((shown) => {
    const start = performance.now();
    const observer = new MutationObserver(() => {
      const title = document.getElementById("explorer-title").textContent;
      const table = document.querySelector('#explorer-body:not([aria-busy="true"]) table.transactions');
      if (title !== `Block ${height}` || !table?.offsetHeight) return;
      observer.disconnect();
      shown(performance.now() - start);
    });
    observer.observe(document.getElementById("explorer"), { attributes: true, childList: true, subtree: true });
    location.hash = `view=block&id=${id}`;
  });
}

/** Runs `work` beside a new network, which is deleted afterwards. */
async function withNetwork(program, settings, work) {
  const dir = join(mkdtempSync(join(bench.folder, "run")), "net");
  const synod = async (command) => {
    const { stdout } = await promisify(execFile)(program, [...command.split(" "), "--json", "--dir", dir]);
    return JSON.parse(stdout);
  };
  const { peers } = await synod(`up --detach ${settings}`);
  const nodes = peers.map((peer) => new Node(peer.api));
  try {
    await work(synod, nodes, dir);
  } finally {
    await synod("down");
    rmSync(dir, { recursive: true });
  }
}

async function milliseconds(work) {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

function median(values) {
  return values.toSorted((left, right) => left - right)[values.length >> 1];
}

function judge(what, ratio, { min = 0, max = Number.POSITIVE_INFINITY }) {
  const isWithin = min <= ratio && ratio <= max;
  console.log(`  ${what}: ${ratio.toFixed(2)}${isWithin ? "" : ", which is beyond the limit"}`);
  if (!isWithin) process.exitCode = 1;
}

const parts = { balance, load, block };
try {
  for (const name of positionals.length ? positionals : Object.keys(parts)) {
    assert.ok(Object.hasOwn(parts, name), `unknown part \`${name}\`; expected balance, load or block`);
    await parts[name]();
  }
} finally {
  await bench.close();
}
