import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { Network } from "../src/index.js";

const network = await Network.forFile({ seed: 7 });
process.once("exit", () => assert(!existsSync(network.dir), "the network is gone after the last test"));

test("the network of a file has its options", async () => {
  assert.equal(network.wallet("alice").address, "syn1ceuwy6u7j9j889w90hnxgx7tjk35mnegk9dtrw");
  await network.node.mine(2);
});

test("the network of a file keeps the blocks of earlier tests", async () => {
  await network.node.mine();
  assert.equal((await network.node.status()).height, 3);
});
