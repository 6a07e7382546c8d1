// Measures the page: the time to its first picture, its frames a second, and what it costs the nodes and its server.
// Usage, on Linux: SYNOD=target/release/synod CHROMIUM=$(scripts/support/chromium) node lab/view/tests/speed.js

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Bench, press, until } from "./harness.js";

const [SECONDS, PAIRS] = [15, 4];
const bench = new Bench();

/** Opens a page, and prints how soon it has a picture and how many frames it draws. */
async function watch(what, url, prepare = async () => {}) {
  const page = await bench.open(url);
  await prepare(page);
  await sleep(5000);
  const first = await page.evaluate(() => performance.getEntriesByName("picture")[0].startTime);
  const gaps = await page.evaluate(async (seconds) => {
    const times = [await new Promise(requestAnimationFrame)];
    while (times.at(-1) - times[0] < 1000 * seconds) times.push(await new Promise(requestAnimationFrame));
    return times.slice(1).map((time, index) => time - times[index]);
  }, SECONDS);
  const frames = `${(gaps.length / SECONDS).toFixed(1)} frames/s, longest ${Math.round(Math.max(...gaps))} ms`;
  console.log(`${what}: first picture after ${Math.round(first)} ms, ${frames}`);
  await page.close();
}

/** Takes two steps of a lecture in each second, and begins again at its end. */
const stepOn = (page) =>
  page.evaluate(() => {
    setInterval(() => {
      const key = /Step (\d+) of \1,/.test(document.getElementById("step").textContent) ? "Home" : "ArrowRight";
      document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
    }, 500);
  });

/** The percent of a core that each of these groups of processes takes during `SECONDS`. */
async function load(groups) {
  // User and system time, in hundredths of a second.
  const ticks = (pid) => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15);
  const read = () => groups.map((pids) => pids.flatMap(ticks).reduce((sum, value) => sum + Number(value), 0));
  const before = read();
  await sleep(1000 * SECONDS);
  return read().map((after, index) => (after - before[index]) / SECONDS);
}

try {
  for (const [peers, blocks] of [
    [100, 60],
    [10_000, 30],
  ]) {
    const scenario = `name = "speed"\npeers = ${peers}\nchain = { block-time = "10 s" }\nlinks = { delay = "80 ms" }
      topology = { kind = "random-regular", degree = 6 }\nstop = { blocks = ${blocks}, time = "1 h" }`;
    writeFileSync(join(bench.folder, "speed.toml"), peers > 100 ? scenario : `${scenario}\nload = { rate = 1.0 }`);
    await bench.synod("sim", "run", "speed.toml", "--record", "speed.jsonl");
    const server = await bench.serve("view", "speed.jsonl");
    await watch(`a recording of ${peers} nodes`, server.url);
    if (peers > 100) {
      await watch("one group of them", server.url, async (page) => {
        await press(page, "Connections");
        await press(page, "p0 and the next 99");
      });
    }
    await server.stop();
  }
  await bench.synod(
    "sim",
    "run",
    "pbft",
    "--set",
    "chain.engine.kind=bullshark",
    "--set",
    "stop.blocks=60",
    "--record",
    "speed.jsonl",
  );
  const dag = await bench.serve("view", "speed.jsonl");
  await watch("a DAG of 12 validators", dag.url);
  await watch("its lecture", `${dag.url}#step=1`, stepOn);
  await dag.stop();
  const lesson = await bench.serve("tour", "view-change");
  await watch("the lesson on a view change", lesson.url, stepOn);
  await lesson.stop();
  const network = await bench.serve("up", "--with-parent", "--nodes", "25");
  await until("the chain has blocks", async () => (await bench.synod("status")).height_max >= 3);
  const paying = bench.synod("load", "--rate", "20", "--duration", `${SECONDS * (2 * PAIRS + 1) + 8 * PAIRS + 15}s`);
  await watch("25 real nodes at 20 tx/s", network.url);
  const groups = [(await bench.synod("status")).peers.map((peer) => peer.pid), [network.pid]];
  for (let pair = 0; pair < PAIRS; pair++) {
    await sleep(5000);
    const alone = await load(groups);
    const page = await bench.open(network.url);
    await sleep(2000);
    const watched = await load(groups);
    await page.close();
    const [node, server] = [25, 1].map((count, index) => [alone, watched].map((it) => (it[index] / count).toFixed(2)));
    console.log(
      `percent of a core without and with a page: a node ${node.join(" and ")}, the server ${server.join(" and ")}`,
    );
  }
  await paying;
} finally {
  await bench.close();
}
