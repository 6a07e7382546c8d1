// The page of a scenario with a schedule, such as `synod attack search` saves.

import { match } from "node:assert/strict";
import { after, test } from "node:test";
import { Bench, sees } from "./harness.js";

const scenario = (faults) => `
name = "scheduled"
peers = 4
topology.kind = "complete"
links.delay = "20 ms"
chain.engine = { kind = "pbft", validators = 4 }
load.rate = 10.0
stop.time = "8 s"
${faults}
`;

const bench = new Bench();
after(() => bench.close());

test("a live run tells the move of twins, and ends at their fork", async () => {
  const faults = `adversaries = [{ peers = [0, 1], behaviour = "twins" }]
schedule = [{ do = "split", peers = [0, 1, 2], rounds = 99 }]`;
  const server = await bench.serve("sim", "run", bench.write("fork.toml", scenario(faults)), "--view");
  const page = await bench.open(server.url);
  await page.selectOption("#speed", "20");
  await sees(page, "#story", "Move 1 begins in round 1");
  await sees(page, "#story", "two blocks are final");
});

test("a recording tells each move at its time, although they are written last", async () => {
  const faults = `schedule = [{ do = "mute", peers = [3], messages = ["commit"], round = 2 }]`;
  const url = await bench.exported("moves", "sim", "run", bench.write("moves.toml", scenario(faults)));
  const page = await bench.open(`${url}#time=4000`);
  await sees(page, "#story", /Move 1 begins in round 2.*`commit` messages of p3/);
  await sees(page, "#story", "Move 1 ends in round 3");
});

test("the page of a replay opens at the fork", async () => {
  const server = await bench.serve("sim", "replay", "pbft-colluders", "--seed", "1", "--view");
  match(server.url, /#time=\d+$/);
  await sees(await bench.open(server.url), "#story", "two blocks are final");
});
