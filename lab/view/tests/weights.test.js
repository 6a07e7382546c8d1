// The weight of votes on each branch, under an engine that chooses the head.

import { after, test } from "node:test";
import { Bench, press, sees } from "./harness.js";

const bench = new Bench();
after(() => bench.close());

const SCENARIO = `name = "split"
  peers = 5
  topology.kind = "complete"
  links.delay = "20 ms"
  chain = { block-time = "1 s", engine = { kind = "gasper", epoch-slots = 4 } }
  actions = [{ at = "2500 ms", do = "partition", sides = [[3, 4]] }, { at = "16500 ms", do = "heal" }]
  checks = []
  stop.time = "19 s"`;

test("both branches of a healed partition show their votes, as the chosen node counts them", async () => {
  const page = await bench.openAtEnd(await bench.exported("split", "sim", "run", bench.write("split.toml", SCENARIO)));
  await sees(page, "#tree .tip .above", /^(60|80|100)(\+10)? %/);
  await sees(page, "#tree .stale .above", /^(0|20|40) %/);
  await press(page, "p3");
  await sees(page, "#chain-hint", "the votes that p3 counts");
  await page.locator("#tree .stale", { hasText: "%" }).first().click();
  await sees(page, "#block", /% of the stake votes for this branch, as p3 sees it/);
  await page.close();
});
