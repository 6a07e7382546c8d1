// What protocols tell about themselves, lecture mode, and the lessons of the tour.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Bench, press, sees } from "./harness.js";

const PROJECTOR = { viewport: { width: 1280, height: 720 }, reducedMotion: "reduce" };

const bench = new Bench();
let server, tour;

before(async () => {
  server = await bench.serve("tour");
  tour = await bench.open(server.url, PROJECTOR);
});
after(() => bench.close());

/** What is wrong with a slide: what does not fit the screen, and type that is too small. */
function flaws() {
  const found = [];
  const { scrollWidth, scrollHeight } = document.documentElement;
  if (scrollWidth > innerWidth || scrollHeight > innerHeight) found.push("the page scrolls");
  const sentence = document.getElementById("sentence");
  if (sentence.scrollHeight > sentence.clientHeight) found.push("the sentence is cut off");
  if (Number.parseFloat(getComputedStyle(sentence).fontSize) < 26) found.push("the sentence is small");
  for (const text of document.querySelectorAll("#slide text")) {
    const { left, right, top, bottom } = text.getBoundingClientRect();
    if (left < 0 || top < 0 || right > innerWidth || bottom > innerHeight) found.push(`outside: ${text.textContent}`);
    const size = Number.parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().a;
    if (size < 18) found.push(`small: ${text.textContent}`);
  }
  return found;
}

/** Goes through a lecture with the space bar. Returns the sentence and the picture's text of each step. */
async function walk(page) {
  const slides = [];
  await sees(page, "#step", /of \d+, at/);
  for (let step = 1; ; step++) {
    await sees(page, "#step", `Step ${step} of`);
    const [sentence, picture, counter] = await Promise.all(
      ["#sentence", "#slide", "#step"].map((it) => page.textContent(it)),
    );
    assert.deepEqual(await page.evaluate(flaws), [], sentence);
    slides.push({ sentence, picture });
    if (counter.includes(`of ${step},`)) return slides;
    await page.keyboard.press("Space");
  }
}

async function lesson(key, title) {
  await Promise.all([tour.waitForEvent("load"), tour.keyboard.press(key)]);
  await sees(tour, "#lecture-title", title);
  await tour.waitForSelector("#slide[aria-busy=false]");
  return walk(tour);
}

/** Asserts that these sentences come in this order, and returns the picture of the last. */
function tells(slides, ...sentences) {
  let index = -1;
  for (const pattern of sentences) {
    index = slides.findIndex(({ sentence }, other) => other > index && pattern.test(sentence));
    assert.ok(index >= 0, `${pattern} in ${slides.map((slide) => slide.sentence).join("\n")}`);
  }
  return slides[index].picture;
}

test("a fork: two blocks of one height, and the nodes that drop one", async () => {
  const slides = await lesson("1", "A fork");
  tells(slides, /forks the chain: block \d by p\d had not reached it/, /dropped 1 block/);
  assert.match(slides.at(-1).picture, /dropped.*▲ 6 nodes/);
});

test("a double spend: the balances before, at the delivery, and after", async () => {
  const slides = await lesson("2", "A double spend");
  assert.match(tells(slides, /private branch/), /Merchant \(p0\)0 coins, the goods.*Attacker.*100 coins, no goods/);
  assert.match(
    tells(slides, /The merchant delivers/),
    /Merchant \(p0\)100 coins, no goods.*Attacker.*0 coins, the goods/,
  );
  tells(slides, /kept secret, pays the same 100 coins back/, /The attacker publishes/, /the merchant's included/);
  assert.match(slides.at(-1).picture, /Merchant \(p0\)0 coins, no goods.*Attacker.*100 coins, the goods/);
});

test("a view change: the votes, the crash, the wait, and the new leader", async () => {
  const slides = await lesson("3", "A view change");
  const leader = /p1 leads view 1 in place of p0, which has crashed; p1 has the view changes to view 1 from p1, p2, p3/;
  const picture = tells(
    slides,
    /p0 leads view 0/,
    /Block 1 by p0, .* has the votes of/,
    /p0 crashed/,
    /waited in vain/,
    leader,
  );
  assert.match(picture, /p0 crashed.*p1 leader of view 1.*3 of 3 view changes/);
});

test("a DAG's commit: the anchor, and the vertices that are its votes", async () => {
  const slides = await lesson("4", "A DAG's commit");
  const commit =
    /As p\d sees it, the anchor of round 2, by p1, is committed, because \d certified vertices of round 3 point to it/;
  assert.match(tells(slides, /vertex of round 1/, /vertex of round 3/, commit), /committedanchor/);
  assert.ok((await tour.locator("#slide .tie").count()) >= 18);
});

test("a lookup: each finger comes closer to the key, and the next node stores it", async () => {
  const slides = await lesson("5", "A lookup");
  assert.match(
    tells(slides, /whose key is/, /Hop 1: of the fingers/, /Hop 2: of the fingers/),
    /The fingers of.*◀ taken/,
  );
  const [key, last] = /the key (\d+)in brackets: ids from 0 to (\d+)/.exec(slides.at(-1).picture).slice(1).map(Number);
  const clockwise = (from, to) => (to - from + last + 1) % (last + 1);
  const hops = [...slides.at(-1).picture.matchAll(/p\d+ \((\d+)\) → p\d+ \((\d+)\) +(finger|successor)/g)];
  assert.ok(hops.length >= 3);
  for (const [, from, to, via] of hops) assert.equal(clockwise(+from, +to) < clockwise(+from, key), via === "finger");
});

test("the keys go back, to both ends, and to the panels, and a step stands still", async () => {
  await tour.keyboard.press("Home");
  await sees(tour, "#step", "Step 1 of");
  await tour.keyboard.press("End");
  await sees(tour, "#sentence", "found at");
  await tour.keyboard.press("ArrowLeft");
  await sees(tour, "#sentence", "stores it");
  await tour.keyboard.press("Escape");
  await tour.waitForSelector("#nodes button");
  await sees(tour, "#play", "Play");
  await tour.keyboard.press("l");
  await sees(tour, "#sentence", "stores it");
  await tour.close();
  assert.deepEqual(await server.stop(), [0, null]);
});

test("one lesson is exported, and moves from step to step", async () => {
  const { lessons, page: file } = await bench.synod("tour", "view-change", "--seed", "5", "--export", "one.html");
  assert.deepEqual([lessons.map(({ name, seed }) => [name, seed]), file], [[["view-change", 5]], "one.html"]);
  const page = await bench.open(pathToFileURL(join(bench.folder, file)).href, { colorScheme: "dark" });
  for (const _ of [2, 3]) await page.keyboard.press("ArrowRight");
  await sees(page, "#sentence", "prepares for block 1");
  await sees(page, "#slide[aria-busy=false]", "2 of 2 prepares for block 1");
  await page.close();
  await assert.rejects(bench.synod("tour", "forks"), (error) => error.code === 2 && /double-spend/.test(error.stdout));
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
    hotstuff: [/votes for round/, /QC of/, /three certified blocks/, /"locked"/],
    jolteon: [/votes for round/, /QC of/, /very next round/, /"locked"/],
    mysticeti: [/blocks of round/, /edges/, /each see 3 blocks/],
    raft: [/pre-votes/, /term 1, yes/, /copies of entry/],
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
