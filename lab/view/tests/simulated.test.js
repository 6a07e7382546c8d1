// The page of a simulated run: while it is computed, as a recording, and as an exported file.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { assertRaceAgrees, Bench, MARKUP, press, saved, sees } from "./harness.js";

const SCENARIO = `
name = "clicked"
about = ${JSON.stringify(MARKUP)}
peers = 10
topology = { kind = "random-regular", degree = 4 }
chain = { block-time = "10 s" }
links = { delay = "80 ms" }
load = { rate = 0.2 }
overlays = { kinds = ["chord", "flood", "index", "kademlia", "superpeer"] }
searches = { count = 0 }
stop = { time = "1000 h" }
`;

const bench = new Bench();
let recording, server;

/** The time of the recording's first block with a payment. */
function firstConfirmationMs() {
  const lines = readFileSync(join(bench.folder, "run.jsonl"), "utf8").trim().split("\n");
  return lines.map((line) => JSON.parse(line)).find((it) => it.event === "block" && it.payments?.length).time_ms;
}

before(() => writeFileSync(join(bench.folder, "clicked.toml"), SCENARIO));
after(() => bench.close());

test("a run takes a partition, a transaction, a search, an attack and a behaviour, and is recorded", async () => {
  server = await bench.serve("sim", "run", "clicked.toml", "--view", "--record", "run.jsonl");
  const page = await bench.open(server.url);
  await page.selectOption("#speed", "50");
  await sees(page, "#story", "Block 2");
  await press(page, "p3");
  await press(page, "Cut off");
  await sees(page, "#facts", "p3 cut off");
  await press(page, "Heal all");
  await sees(page, "#facts", "all connected");
  await press(page, "Transactions");
  await press(page, "Send");
  await sees(page, "#payment-rows tr", /yours.*confirmation/);
  await press(page, "Search");
  await press(page, "Search by each overlay");
  await page.locator("#searches button").nth(4).waitFor();
  await press(page, "Attacks");
  await page.fill("#share", "80");
  await press(page, "Start");
  await sees(page, "#merchant", "its payment is gone");
  await page.waitForSelector("#curve .try");
  await assertRaceAgrees(page);
  await press(page, "p5");
  await page.selectOption("#behaviour", "mute");
  await press(page, "Behave");
  await sees(page, "#nodes button", "p5 mute");
  assert.match(await saved(page, "#save-scenario"), /do = "partition"\n.*sides = \[\[3\]\].*behaviour = "mute"/s);
  await page.close();
  assert.deepEqual(await server.stop(), [0, null]);
  await bench.synod("view", "run.jsonl", "--export", "run.html");
  recording = {
    served: (await bench.serve("view", "run.jsonl")).url,
    exported: pathToFileURL(join(bench.folder, "run.html")).href,
  };
});

for (const form of ["served", "exported"]) {
  test(`the ${form} recording shows all views, and takes no commands`, async () => {
    const page = await bench.openAtEnd(recording[form]);
    await sees(page, "#story", "p5: behaviour “mute”");
    await sees(page, "#about", MARKUP);
    await press(page, "Faults");
    assert.equal(await page.locator("img, [data-fault]:visible").count(), 0);
    await sees(page, "#pressed", 'do = "partition"');
    await press(page, "Chord");
    await press(page, "p1");
    await sees(page, "#node", "finger");
    await page.locator("#tree .tip").last().click();
    await sees(page, "#block", /hashes expected; found by p\d/);
    await sees(page, "#diagram", "→ block");
    await press(page, "Attacks");
    await sees(page, "#race", /pays the merchant.*Secret.*pays the attacker/);
    await press(page, "Search");
    await sees(page, "#searches [data-key=flood]", /Found at p\d/);

    await page.locator("#story button", { hasText: "Cut off from the others: p3." }).click();
    await sees(page, "#facts", "p3 cut off");
    const place = page.url();
    await press(page, "Step ›");
    await page.waitForURL((url) => url.href !== place);
    const linked = await bench.open(place);
    await sees(linked, "#facts", "p3 cut off");
    await sees(linked, ".tools [aria-pressed=true]", "Search");

    // Only the latest payments are listed, and at the end all of them may wait for a block.
    const paid = await bench.open(`${recording[form]}#time=${firstConfirmationMs() + 1000}`);
    await press(paid, "Transactions");
    await sees(paid, "#payment-rows", "confirmation");
    await Promise.all([page.close(), linked.close(), paid.close()]);
  });
}

test("a narrow, dark screen holds the page, and the keyboard chooses a node", async () => {
  const page = await bench.openAtEnd(recording.served, { viewport: { width: 360, height: 700 }, colorScheme: "dark" });
  await page.getByRole("button", { name: "p2", exact: true }).press("Enter");
  await sees(page, "#chosen", /^p2$/);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
  await page.close();
});

test("a stored recording of pBFT shows certificates, phases, and the causes of a message", async () => {
  const page = await bench.openAtEnd((await bench.serve("view", join(import.meta.dirname, "format-1.jsonl"))).url);
  await sees(page, "#block", /[34] of 4 validators in view 0/);
  await sees(page, "#diagram", /→ pre-prepare→ prepare→ commit/);
  const commits = await page.getAttribute("#diagram path[stroke='#56b4e9']", "d");
  const [x1, y1, x2, y2] = commits.match(/[\d.]+/g).map(Number);
  await page.click("#diagram svg", { position: { x: (x1 + 3 * x2) / 4, y: (y1 + 3 * y2) / 4 } });
  await sees(page, "#diagram-hint", /^commit about .* what led to it/);
  await page.close();
});

test("a thousand nodes are groups, which open on a click", async () => {
  const large = SCENARIO.replace("peers = 10", "peers = 1000").replace("stop = {", "stop = { blocks = 3,");
  writeFileSync(join(bench.folder, "large.toml"), large);
  await bench.synod("sim", "run", "large.toml", "--record", "large.jsonl");
  const page = await bench.openAtEnd((await bench.serve("view", "large.jsonl")).url);
  await sees(page, "#story", "The run has ended");
  await press(page, "Connections");
  await press(page, "p900 and the next 99");
  await press(page, "p950");
  await sees(page, "#node", "the main chain's tip");
  await page.close();
});

test("the report of a comparison links to the recording of a run", async () => {
  const only = ["peers=4", "engine=pbft", "load=1.0"].flatMap((values) => ["--only", values]);
  await bench.synod("compare", "consensus", ...only, "--repetitions", "1", "--record-pages");
  const report = pathToFileURL(join(bench.folder, "runs/consensus/latest/report.html"));
  const [, link] = /<a href="([^"]+)">[^<]*engine = pbft/.exec(readFileSync(report, "utf8"));
  const page = await bench.openAtEnd(new URL(link, report).href);
  await sees(page, "#block", "of 4 validators");
  await page.close();
});

test("a run goes on for a new page after a paused one, and healing ends its attack", async () => {
  const run = await bench.serve("sim", "run", "clicked.toml", "--view");
  const paused = await bench.open(run.url);
  const isPause = (answer) => answer.request().postData()?.includes('"speed":0');
  await Promise.all([paused.waitForResponse(isPause), press(paused, "Pause")]);
  await paused.close();
  const page = await bench.open(run.url);
  await sees(page, "#story", /Block [2-9]/);
  await press(page, "Attacks");
  await page.fill("#confirmations", "12");
  await press(page, "Start");
  await sees(page, "#steps", "private branch");
  await press(page, "Faults");
  await press(page, "Heal all");
  await sees(page, "#story", "the attack has failed");
  await page.close();
  await run.stop();
});

test("a scenario's oracles end a run that is watched", async () => {
  const run = await bench.serve("sim", "run", "pbft-colluders", "--view");
  const page = await bench.open(run.url);
  await page.selectOption("#speed", "2");
  await sees(page, "#story", "A check has failed: unsafe");
  await page.close();
  assert.deepEqual(await run.stop(), [5, null]);
});

test("commands need the address that synod has printed, and a reload keeps its token", async () => {
  const run = await bench.serve("sim", "run", "clicked.toml", "--view");
  const stranger = await bench.open(run.url.split("?")[0]);
  await press(stranger, "p3");
  await press(stranger, "Cut off");
  await sees(stranger, "#refusal", "no valid token");
  await stranger.close();
  const page = await bench.open(run.url);
  await page.waitForURL(/#/);
  await page.reload();
  await press(page, "p2");
  await press(page, "Cut off");
  await sees(page, "#facts", "p2 cut off");
  await page.close();
  await run.stop();
});

test("the maker of Raft's blocks is its leader, whatever the term is", async () => {
  for (const seed of ["1", "2", "3"]) {
    const raft = ["--set", "chain.engine.kind=raft", "--set", "load.rate=1", "--set", "stop.time=20s"];
    const run = ["--set", "searches.from=10s", "--nodes", "5", "--seed", seed, "--record", "raft.jsonl"];
    await bench.synod("sim", "run", "clicked.toml", ...raft, ...run);
    const viewer = await bench.serve("view", "raft.jsonl");
    const page = await bench.openAtEnd(viewer.url);
    await sees(page, "#chain-hint", /leads term/);
    const [leader] = (await page.locator("#chain-hint").textContent()).split(" ");
    await sees(page, "#block", new RegExp(`Made by\\s*${leader}`));
    await page.close();
    await viewer.stop();
  }
});

test("a recording stays if the command that would replace it fails", async () => {
  const read = () => readFileSync(join(bench.folder, "run.jsonl"), "utf8");
  const [earlier, port] = [read(), new URL(recording.served).port];
  await assert.rejects(bench.synod("sim", "run", "clicked.toml", "--view", "--record", "run.jsonl", "--port", port));
  assert.ok(read() === earlier);
});

test("the run of a classic has its story and its messages, and skips its pauses", async () => {
  const { url } = await bench.serve("classic", "two-phase-commit", "--seeds", "0", "--view");
  const page = await bench.open(url);
  await sees(page, "#story", "coordinator has all votes");
  await sees(page, "#diagram", "→ prepare");
  assert.equal(await page.locator("#tree").isVisible(), false);
  await page.selectOption("#speed", "0.2");
  // 30 s later, which at this speed would be beyond the test's time limit.
  await sees(page, "#story", "p1 aborts");
  await sees(page, "#diagram", "→ decision");
  await page.close();
});
