/** A program that `scripts/suites/clients` compiles against the installed package. */
import { Network, Node, coins } from "synod-client";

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
