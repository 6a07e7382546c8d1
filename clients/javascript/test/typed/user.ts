/** A program that `scripts/clients-test` compiles against the installed package. */
import { Network, coins } from "synod-client";

export async function pay(network: Network): Promise<string> {
  const [alice, bob] = [network.wallet("alice"), network.wallet("bob")];
  // @ts-expect-error: amounts are BigInts.
  await network.node.pay(alice, bob.address, 12.5);
  return network.node.pay(alice, bob.address, coins("12.5"));
}
