// A double spend against real validators, as `attack double-spend --view` shows it.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Bench, sees } from "./harness.js";

const bench = new Bench();
after(() => bench.close());

test("the page shows both final blocks, in its panel and in lecture mode", async () => {
  await bench.serve("up", "--with-parent", "--consensus", "pbft", "--nodes", "4");
  const attack = await bench.serve("attack", "double-spend", "--view");
  const page = await bench.open(attack.url);
  const branches = /block \d+, final.*to the merchant.*block \d+, final.*to the attacker/;
  await sees(page, "#story", "The attack has succeeded");
  await sees(page, "#protocol", branches);
  await page.keyboard.press("l");
  await sees(page, "#sentence", "The attack has succeeded");
  await sees(page, "#slide", branches);
  await page.close();
  assert.deepEqual(await attack.stop(), [0, null]);
});
