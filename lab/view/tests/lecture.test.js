// What protocols tell about themselves, and lecture mode with generated sentences.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Bench, press, sees } from "./harness.js";
import { PROJECTOR, tells, walk } from "./slides.js";

const bench = new Bench();
after(() => bench.close());

/** The slides of a lesson's network at a seed for which no text is written. */
async function generated(name, seed) {
  await bench.synod("tour", name, "--seed", String(seed), "--export", `${name}.html`);
  const page = await bench.open(pathToFileURL(join(bench.folder, `${name}.html`)).href, PROJECTOR);
  const slides = await walk(page);
  await page.close();
  return slides;
}

test("a fork: two blocks of one height, and the nodes that drop one", async () => {
  const slides = await generated("fork", 20);
  tells(slides, /forks the chain: block \d by p\d had not reached it/, /dropped 1 block/);
  assert.match(slides.at(-1).picture, /dropped.*▲ 6 nodes/);
});

test("a view change: the votes, the crash, the wait, and the new leader", async () => {
  const leader = /p1 leads view 1 in place of p0, which has crashed; p1 has the view changes to view 1 from p1, p2, p3/;
  const picture = tells(
    await generated("view-change", 5),
    /p0 leads view 0/,
    /collected 3 votes to prepare block 1/,
    /Block 1 by p0, .* has the votes of/,
    /p0 crashed/,
    /waited in vain/,
    leader,
  );
  assert.match(picture, /p0 crashed.*p1 leader of view 1.*3 of 3 view changes/);
});

test("a lookup: nodes keep their ids, and each finger comes closer to the key", async () => {
  const slides = await generated("lookup", 171);
  assert.equal(new Set(slides.map(({ picture }) => /ids from 0 to \d+/.exec(picture)[0])).size, 1);
  tells(slides, /whose key is/, /Hop 1: of the fingers/, /keeps the record/, /searched for/);
  const left = slides.at(-1).parts.flatMap((part) => /^distance: .* (\d+)$/.exec(part)?.slice(1).map(Number) ?? []);
  assert.ok(left.length > 1 && left.every((distance, index) => index === 0 || distance < left[index - 1]), `${left}`);
});

test("the cards of a classic show the state of each process", async () => {
  const slides = await generated("paxos", 1);
  assert.match(slides[0].picture, /p2 acceptorpromised: none; accepted: none/);
  assert.match(slides.at(-1).picture, /p2 acceptorpromised: \d+; accepted: (apple|banana) in ballot/);
});

test("a classic shows its traitor, and what it told whom", async () => {
  const page = await bench.open(
    `${await bench.exported("oral", "classic", "oral-messages", "--seeds", "0")}#step=1`,
    PROJECTOR,
  );
  const slides = await walk(page);
  assert.match(tells(slides, /p3 may lie/, /p3 \(traitor\) tells p\d: .*retreat/), /p3 traitor.*retreat/);
  await page.keyboard.press("Escape");
  await sees(page, "#nodes button", /p3\s+traitor/);
  await sees(page, "#diagram", /traitor.*retreat/);
  await page.close();
});

test("classics show their vectors and their zones", async () => {
  const clocks = await bench.openAtEnd(await bench.exported("clocks", "classic", "vector-clocks", "--seeds", "0"));
  await sees(clocks, "#diagram", /\(\d+,\d+,\d+\).*\(\d+,\d+,\d+\)/);
  await clocks.close();
  const can = await bench.openAtEnd(await bench.exported("can", "classic", "can", "--seeds", "0", "--nodes", "8"));
  await sees(can, "#layouts [aria-pressed=true]", "Zones");
  await sees(can, "#story", "The run is over");
  const places = await can.locator("#nodes button").evaluateAll((all) => all.map((it) => it.style.cssText));
  assert.equal(new Set(places).size, 8);
  await can.close();
});

test("each engine describes its votes, its messages, and why it commits", async () => {
  const scenario = `name = "engine"\npeers = 4\nchain.block-time = "200 ms"\ntopology.kind = "complete"\nlinks.delay = "20 ms"
    load = { rate = 4.0, from = "1 s" }\nchecks = []\nstop.time = "3 s"`;
  const engines = {
    gasper: [/"weights"/, /"justified"/, /"text":"[^"]*slot/],
    hotstuff: [/votes for round/, /QC of/, /three certified blocks/, /"locked"/],
    jolteon: [/votes for round/, /QC of/, /very next round/, /"locked"/],
    mysticeti: [/blocks of round/, /edges/, /each see 3 blocks/],
    raft: [/"is_committed":true/, /pre-votes/, /term 1, yes/, /copies of entry/],
    simplex: [/votes to notarize/, /"round 1"/, /voted to finalize/],
    slots: [/votes for checkpoint/, /checkpoint 0 to 1/],
    snowman: [/polls won in a row/, /prefers height/, /polls in a row/],
    tendermint: [/prevotes for block/, /round 0, block 1/, /"lock"/],
  };
  for (const [kind, patterns] of Object.entries(engines)) {
    const file = bench.write("engine.toml", `${scenario}\nchain.engine = { kind = "${kind}", validators = 4 }`);
    const watched = await bench.synod("sim", "run", file, "--record", `${kind}.jsonl`);
    const recording = bench.read(`${kind}.jsonl`);
    for (const pattern of patterns) assert.ok(pattern.test(recording), `${kind}: ${pattern}`);
    assert.match(watched.outcome.trace_hash, /^[0-9a-f]{16}$/);
    assert.equal(watched.outcome.trace_hash, (await bench.synod("sim", "run", file)).outcome.trace_hash, kind);
  }
  const page = await bench.openAtEnd((await bench.serve("view", "hotstuff.jsonl")).url);
  await sees(page, "#protocol", /is committed, because it begins three.*highest QC.*locked/s);
  await press(page, "p1");
  await press(page, "Faults");
  await sees(page, "#node", /round \d+.*lock: round/s);
  await page.close();
});
