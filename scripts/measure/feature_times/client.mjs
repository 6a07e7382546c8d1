/** Runs each line of its input with the JavaScript client, and prints the milliseconds it took. */
import { createInterface } from "node:readline";
import { Node, Wallet } from "../../../clients/javascript/src/index.js";

const [address, seed] = process.argv.slice(2);
const node = new Node(address);
const wallet = (name) => Wallet.seeded(BigInt(seed), name);
const AsyncFunction = (async () => {}).constructor;

for await (const line of createInterface({ input: process.stdin })) {
  const run = new AsyncFunction("node", "wallet", line);
  const start = performance.now();
  await run(node, wallet);
  console.log(performance.now() - start);
}
