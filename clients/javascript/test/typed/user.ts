/** A program that `scripts/suites/clients` compiles against the installed package. */
import { Network, Node, ProgramError, coins } from "synod-client";

export async function pay(network: Network): Promise<string> {
  const [alice, bob] = [network.wallet("alice"), network.wallet("bob")];
  // @ts-expect-error: amounts are BigInts.
  await network.node.pay(alice, bob.address, 12.5);
  return network.node.pay(alice, bob.address, coins("12.5"));
}

export const connect = (token: string) => new Node("127.0.0.1:8001", { token, timeoutMs: 5000 });

export const copy = (network: Network) => Network.start({ copyOf: network.dir });

export async function replaceFirst(network: Network): Promise<Node> {
  const added = await network.addNode({ miner: "alice" });
  await network.removeNode(network.node);
  return added;
}

export async function mineAlone(network: Network): Promise<number> {
  await network.fault("partition", [network.node, "peer2"]);
  await network.fault("delay", "all", "50ms", { jitter: "10ms" });
  // @ts-expect-error: the receiver is an option.
  await network.mine(1, "alice");
  const [block] = await network.mine(1, { peer: network.node, transactions: [] });
  return block.height;
}

export const codeOf = (error: unknown): string | undefined =>
  error instanceof ProgramError ? error.code : undefined;
