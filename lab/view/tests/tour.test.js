// The written lessons: each step must find its event, and say what its picture shows.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Bench, sees } from "./harness.js";
import { PROJECTOR, smallestType, walk } from "./slides.js";

const LESSONS = ["fork", "double-spend", "paxos", "raft", "view-change", "twins", "dag-commit", "flood", "lookup"];

const bench = new Bench();
const address = (file) => pathToFileURL(join(bench.folder, file)).href;
/** The written texts, by lesson. */
const texts = new Map();

before(async () => {
  await bench.synod("tour", "--export", "tour.html");
  for (const [line] of bench.read("tour.html").matchAll(/(?<=^|id="recording">)\{.*"event":"network".*/gm)) {
    const { name, lesson } = JSON.parse(line);
    texts.set(name, lesson.text);
  }
});
after(() => bench.close());

/** Whether a part of the picture has a claim's words, in which `…` stands for any. */
function isShown(claim, parts) {
  const pieces = claim.split("…").map((piece) => piece.trim().replace(/[$()*+.?[\\\]^{|}]/g, "\\$&"));
  return parts.some((part) => new RegExp(`${pieces.join(".*")}(?!(?<=\\d)\\d)`).test(part));
}

/** The fingers of a picture that are not the first node from their aim on, by the ids that it shows. */
function wrongFingers(parts) {
  const all = parts.join("\n");
  const from = Number(/The fingers of \S+ \((\d+)\)/.exec(all)?.[1]);
  const size = Number(/ids from 0 to (\d+)/.exec(all)?.[1]) + 1;
  const ids = [...all.matchAll(/p\d+ \((\d+)\)/g)].map(([, id]) => Number(id));
  const past = (aim, id) => (id - from - aim + 2 * size) % size;
  return [...all.matchAll(/^finger: \+(\d+) → \S+ \((\d+)\)/gm)]
    .filter(([, aim, to]) => ids.some((id) => past(aim, id) < past(aim, to)))
    .map(([finger]) => finger);
}

/** What a step claims or names, but its picture does not show. A claim that begins with `!` must not be shown. */
function disagreements({ shows }, { sentence, parts }) {
  const named = sentence.match(/\bp\d+( \(\d+\))?|\b(ballot|block|entry|round|term|view) \d+/gi) ?? [];
  const isNamed = (name) => [name, name.replace(" ", ": ")].some((it) => isShown(it.toLowerCase(), parts));
  const holds = (claim) => (claim.startsWith("!") ? !isShown(claim.slice(1), parts) : isShown(claim, parts));
  return [...shows.filter((claim) => !holds(claim)), ...named.filter((name) => !isNamed(name)), ...wrongFingers(parts)];
}

test("the tour has these lessons", () => assert.deepEqual([...texts.keys()], LESSONS));

for (const name of LESSONS) {
  test(`${name}: each step has its event, and agrees with its picture`, async () => {
    const { question, steps, command } = texts.get(name);
    const page = await bench.open(`${address("tour.html")}#lesson=${name}`, PROJECTOR);
    assert.equal(await page.textContent("#refusal"), "");
    const slides = await walk(page);
    await page.close();
    assert.equal(slides.length, steps.length + 1);
    assert.ok(slides[0].sentence.startsWith(question));
    assert.ok(slides.at(-1).picture.includes(command));
    const wrong = steps.flatMap((step, index) =>
      disagreements(step, slides[index]).map((it) => `step ${index + 1} does not show “${it}”`),
    );
    assert.deepEqual(wrong, []);
  });
}

test("on a phone in dark mode, a lesson is readable and has the colours that it names", async () => {
  const phone = { viewport: { width: 400, height: 800 }, colorScheme: "dark", reducedMotion: "reduce" };
  for (const [name, words, selector, colour] of [
    ["fork", "the white nodes", ".holder.waiting circle", "rgb(255, 255, 255)"],
    ["view-change", "the black squares", ".decided", "rgb(0, 0, 0)"],
  ]) {
    const step = texts.get(name).steps.findIndex(({ text }) => text.replace(/\s+/g, " ").includes(words)) + 1;
    const page = await bench.open(`${address("tour.html")}#lesson=${name}&step=${step}`, phone);
    await sees(page, "#sentence", words);
    const shape = page.locator(`#slide ${selector}`).first();
    assert.equal(await shape.evaluate((it) => getComputedStyle(it).fill), colour);
    for (const [key, shown] of [
      ["Home", "svg"],
      ["End", ".summary"],
    ]) {
      await page.keyboard.press(key);
      await page.waitForSelector(`#slide ${shown}`);
      assert.ok((await page.evaluate(smallestType)) >= 12, `${name}: ${key}`);
      assert.ok(await page.evaluate(() => document.querySelector("#lecture").scrollWidth <= innerWidth));
    }
    await page.close();
  }
});

test("a claim that the picture does not bear out is found", () => {
  const slide = { sentence: "p1 has block 2, and p2 (7) has not.", parts: ["box tip: block 21 by p1", "dot: p2 (70)"] };
  const shows = ["box tip: … by p1", "box secret", "!dot", "!box stale"];
  assert.deepEqual(disagreements({ shows }, slide), ["box secret", "!dot", "block 2", "p2 (7)"]);
  const ring = [": ids from 0 to 127", ": The fingers of p2 (1)", "dot: p7 (65)", "finger: +64 → p0 (76)"];
  assert.deepEqual(wrongFingers(ring), ["finger: +64 → p0 (76)"]);
});

test("a text whose event is gone gives way to generated sentences, and says so", async () => {
  const file = bench.write(
    "gone.html",
    bench.read("tour.html").replace('"event":"Block 1 by p5"', '"event":"Block 9"'),
  );
  const page = await bench.open(address(file), PROJECTOR);
  await sees(page, "#refusal", "no event “Block 9”");
  await sees(page, "#sentence", "6 nodes run proof of work");
  await page.close();
});

test("the keys choose a lesson, and go back, to both ends, and to the panels", async () => {
  const server = await bench.serve("tour");
  const page = await bench.open(server.url, PROJECTOR);
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("9")]);
  await sees(page, "#sentence", texts.get("lookup").question);
  await page.keyboard.press("End");
  await sees(page, "#slide", "Try it");
  await page.keyboard.press("ArrowLeft");
  await sees(page, "#sentence", "for the file itself");
  await page.keyboard.press("Escape");
  await page.waitForSelector("#nodes button");
  await sees(page, "#play", "Play");
  await page.keyboard.press("l");
  await sees(page, "#sentence", "for the file itself");
  await page.keyboard.press("Home");
  await sees(page, "#step", "Step 1 of");
  await page.close();
  assert.deepEqual(await server.stop(), [0, null]);
});

test("one lesson is exported, and moves from step to step", async () => {
  const { lessons, page: file } = await bench.synod("tour", "view-change", "--export", "one.html");
  assert.deepEqual([lessons.map(({ name, seed }) => [name, seed]), file], [[["view-change", 1]], "one.html"]);
  const page = await bench.open(address(file), { colorScheme: "dark" });
  for (const _ of [2, 3, 4, 5]) await page.keyboard.press("ArrowRight");
  await sees(page, "#sentence", "Phase two");
  await sees(page, "#slide[aria-busy=false]", "3 of 3 votes to prepare block 1");
  await page.close();
  await assert.rejects(bench.synod("tour", "forks"), (error) => error.code === 2 && /double-spend/.test(error.stdout));
});
