/** Tests of the options of networks. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { Network } from "../src/index.js";

test("a copy has the state and the wallets of a snapshot", async (context) => {
  const original = await Network.forTest(context, { nodes: 2, seed: 7 });
  await original.mine(2);
  await original.save("two");
  await original.mine();
  for (const name of ["copyOf", "copy_of", "from"]) {
    const copy = await Network.forTest(context, { [name]: join(original.dir, "snapshots", "two") });
    assert.deepEqual([copy.nodes.length, copy.seed, (await copy.node.status()).height], [2, 7, 2]);
    const payment = await copy.node.pay(copy.wallet("alice"), copy.wallet("bob").address, 5n);
    await copy.node.mine();
    await copy.node.wait(payment);
  }
});

test("options of a copy must agree with the original", async (context) => {
  const { dir } = await Network.forTest(context, { seed: 7 });
  await Network.forTest(context, { nodes: 1, seed: 7, consensus: "pow", copyOf: dir });
  await assert.rejects(Network.start({ seed: 8, copyOf: dir }), /does not have seed=8/);
});

test("a network has its wallets even if no number can hold its seed", async (context) => {
  const network = await Network.forTest(context, { seed: 2n ** 60n + 1n });
  assert((await network.node.balance(network.wallet("alice").address)) > 0n);
});

test("an option may be a flag", async (context) => {
  const { dir } = await Network.forTest(context, {
    consensus: "pos",
    noSlasher: true,
    open: false,
  });
  assert.match(await readFile(join(dir, "net.toml"), "utf8"), /slasher = false/);
});
