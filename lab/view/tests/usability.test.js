// What a person at the page relies on: keys that work, a layout that stands still, and words that fit the picture.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Bench, press, saved, sees } from "./harness.js";

const LIVE = `
name = "live"
peers = 10
topology = { kind = "random-regular", degree = 4 }
chain = { block-time = "10 s" }
links = { delay = "80 ms" }
overlays = { kinds = ["flood", "index"] }
searches = { count = 0 }
stop = { time = "1000 h" }
`;

const bench = new Bench();
let live;

before(async () => {
  const { url } = await bench.serve("sim", "run", bench.write("live.toml", LIVE), "--view");
  live = await bench.open(url, { viewport: { width: 1120, height: 800 } });
  await sees(live, "#facts", "all connected");
});
after(() => bench.close());

/** Starts an attack in the live run. */
async function attack(strategy, share, confirmations) {
  await press(live, "Attacks");
  await live.selectOption("#strategy", strategy);
  await live.fill("#share", share);
  await live.fill("#confirmations", confirmations);
  await press(live, "Start");
}

test("a simulation says that it has no ledger, and has no links to one", async () => {
  await sees(live, "#no-ledger", "A simulation holds no ledger");
  await live.locator("#tree .block").first().waitFor();
  assert.equal(await live.locator('a[href*="view="]').count(), 0);
});

test("Live brings the chain back from a line of the story to its tip", async () => {
  const { url, stop } = await bench.serve("sim", "run", "live.toml", "--view");
  const page = await bench.open(url, { viewport: { width: 1120, height: 800 } });
  await page.selectOption("#speed", { index: 6 });
  await sees(page, "#story", /Block \d\d/);
  await press(page, "Pause");
  await page
    .locator("#story button", { hasText: /Block \d\d/ })
    .first()
    .click();
  const chosen = Number(await page.textContent("#tree .marked .height"));
  await page.locator("#tree .block").first().scrollIntoViewIfNeeded();
  await press(page, "Live");
  // The chain ends 20 heights above a chosen block.
  await page.waitForFunction((height) => {
    const tip = [...document.querySelectorAll("#tree .tip .height")].at(-1);
    const edge = document.querySelector("#tree").getBoundingClientRect().right;
    return Number(tip?.textContent) > height + 20 && tip.getBoundingClientRect().right < edge;
  }, chosen);
  await page.close();
  await stop();
});

test("a tile with a long text moves nothing", async () => {
  const top = async () => (await live.locator("main").boundingBox()).y;
  const usual = await top();
  for (const node of ["p2", "p3", "p4"]) await press(live, node, { modifiers: ["Shift"] });
  await press(live, "Cut off");
  await press(live, "p5");
  for (const node of ["p6", "p7", "p8", "p9"]) await press(live, node, { modifiers: ["Shift"] });
  await press(live, "Pause node");
  await sees(live, "#facts", /cut off; p5, p6, p7, p8, p9 down/);
  assert.equal(await top(), usual);
  await press(live, "Resume");
  await press(live, "Heal all");
  await sees(live, "#facts", "all connected");
});

test("after a click, the space bar pauses and does not press the button again, and the arrows step", async () => {
  await press(live, "p1");
  await press(live, "Kill");
  await sees(live, "#facts", "p1 down");
  await live.keyboard.press("Space");
  await live.waitForURL(/time=/);
  const paused = live.url();
  await live.keyboard.press("ArrowLeft");
  await live.waitForURL((url) => url.href !== paused);
  await press(live, "Restart");
  await sees(live, "#story", "Pressed: Restart p1");
  assert.equal(await live.locator("#story button", { hasText: "Pressed: Kill p1" }).count(), 1);
  await sees(live, "#facts", "all connected");
});

test("a long search shows its progress", async () => {
  await press(live, "Search");
  const isSlowdown = (answer) => answer.request().postData()?.includes('"speed":0.005');
  await Promise.all([live.waitForResponse(isSlowdown), live.selectOption("#speed", "0.005")]);
  await press(live, "Search by each overlay");
  await sees(live, "#search-progress", /is searching by flood, index, for .* so far; 0 of 2 done/);
  await live.selectOption("#speed", "50");
  await live.locator("#searches button").nth(1).waitFor();
  await live.locator("#search-progress progress").waitFor({ state: "detached" });
});

test("a race shows who got which payment, and cites no line that is not drawn", async () => {
  await attack("race", "20", "0");
  await live.waitForSelector("#curve .try");
  assert.match(await live.textContent("#race"), /^Paymentaccepted by p0.*Rivalaccepted by p1, p2.*Chain/);
  assert.doesNotMatch(await live.textContent("#curve"), /line/);
  assert.equal(await live.locator("#curve polyline").count(), 0);
});

test("an attacker with most of the nodes is in secret, and nobody else is cut off", async () => {
  await live.selectOption("#speed", "5");
  await attack("majority", "70", "12");
  await sees(live, "#curve", "The line is Rosenfeld's");
  await sees(live, "#nodes button", /p9\s+attacker\s+in secret/);
  const records = (await saved(live, "#save-recording")).trim().split("\n").map(JSON.parse);
  const cut = records.findLast((record) => record.groups?.[0]?.length === 7);
  // Right after the cut, the honest nodes have not heard of their new links yet.
  const page = await bench.open(`${live.url().split("#")[0]}#time=${cut.time_ms + 10}`);
  await sees(page, "#nodes button", /p9\s+attacker\s+in secret/);
  assert.doesNotMatch(await page.textContent("#nodes"), /cut off/);
  assert.doesNotMatch(await page.textContent("#facts"), /cut off/);
  await page.close();
  await live.close();
});

test("the story names each node once", async () => {
  const scenario = `name = "conflicts"\npeers = 20\ntopology = { kind = "random-regular", degree = 6 }
    links = { delay = "80 ms" }\nload = { rate = 1.0, conflicts = 1.0 }\nstop = { time = "8 s" }`;
  const page = await bench.openAtEnd(await bench.exported("conflicts", "sim", "run", bench.write("c.toml", scenario)));
  await sees(page, "#story", "spend the same UTXO");
  for (const line of await page.locator("#story button", { hasText: "same UTXO" }).allTextContents()) {
    const names = line.match(/p\d+(?=[, ])/g);
    assert.equal(new Set(names).size, names.length, line);
    assert.ok(names.length + Number(/and (\d+) more/.exec(line)?.[1] ?? 0) <= 20, line);
  }
  await page.close();
});

test("the diagram shows the view change that is chosen in the story", async () => {
  const scenario = `name = "crash"\npeers = 4\nchain.engine = { kind = "pbft", validators = 4 }\ntopology.kind = "complete"
    links.delay = "50 ms"\nload.rate = 2.0\nactions = [{ do = "crash", at = "5 s", peers = [0] }]\nstop.time = "20 s"`;
  const page = await bench.openAtEnd(await bench.exported("crash", "sim", "run", bench.write("v.toml", scenario)));
  await page.locator("#story button", { hasText: "p1 leads view 1" }).click();
  await sees(page, "#diagram", "→ view change");
  await sees(page, "#diagram", "view-change(to view 1)");
  await page.close();
});

test("ten thousand nodes say that they start, and then show how a block spreads", async () => {
  const scenario = `name = "large"\npeers = 10000\nchain.block-time = "1 min"\nlinks.delay = "80 ms"\nchecks = []
    topology = { kind = "random-regular", degree = 3 }\nstop = { blocks = 1, time = "1 h" }`;
  await bench.synod("sim", "run", bench.write("large.toml", scenario), "--record", "large.jsonl");
  const [header] = bench.read("large.jsonl").split("\n", 1);
  const starting = await bench.open((await bench.serve("view", bench.write("header.jsonl", header))).url);
  await sees(starting, "#stage", "0 of 10,000 nodes have started");
  await starting.close();

  const page = await bench.openAtEnd((await bench.serve("view", "large.jsonl")).url);
  await sees(page, "#network-hint", /Block 1 by p\d+ reached 50 % after .* and 90 % after/);
  const colours = await page.evaluate(() => {
    const canvas = document.getElementById("links");
    const pixels = new Uint32Array(canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.buffer);
    return [...new Set(pixels)].map((pixel) => pixel.toString(16));
  });
  // The first and the last band, as alpha, blue, green and red.
  for (const band of ["ff22d7f0", "ffa34f7a"]) assert.ok(colours.includes(band), band);
  await page.close();
});
