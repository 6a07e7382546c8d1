// The explorer's search: lists what a text can mean, or goes to the only match.

import { html } from "./dom.js";
import { absences, ask, byName, hint, nameOf, table } from "./explorer-parts.js";
import { ledgerUrl } from "./links.js";
import { clipped, number } from "./words.js";

/** @import { Place, View } from "./explorer-parts.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function findView(place) {
  /** @type {import("./ledger.js").Matches} */
  const { node, addresses, blocks, transactions, absent } = await ask(place, ["search"], { text: place.id });
  const atHeight = byHeight(blocks);
  const others = [
    ...(node ? ofNode(node) : []),
    ...addresses.map(({ address, wallet }) => ({
      view: "address",
      id: address,
      nodes: [],
      what: wallet === null ? "Address" : `Wallet ${wallet}`,
    })),
    ...blocks
      .filter(({ height }) => height === null)
      .map(({ id, nodes }) => ({ view: "block", id, nodes, what: "Block" })),
    ...transactions.map(({ id, nodes }) => ({ view: "tx", id, nodes, what: "Transaction" })),
  ];
  // A height can also be the beginning of an id, but not in a link to that height.
  const matches = place.pages.only === "height" ? atHeight : [...atHeight, ...others];
  const title = `Search for “${clipped(place.id, 80)}”`;
  if (matches.length === 1) return { title, body: [], redirect: ledgerUrl(matches[0].view, matches[0].id) };
  if (matches.length === 0) {
    const advice = hint("Type a height, an id or its beginning, an address, or the name of a wallet or a node.");
    return { title, body: [html("p", {}, "Nothing was found."), advice, absences(absent)] };
  }
  const list = table("matches", matches, ({ id }) => id, [
    {
      title: "Match",
      cell: ({ view, id, what }) => html("a", { href: ledgerUrl(view, id), "data-key": `${view} ${id}` }, what),
    },
    { title: "Id", cell: ({ id }) => html("code", {}, id) },
    { title: "Known to", cell: ({ nodes }) => nodes.join(", ") },
  ]);
  return { title, body: [absences(absent), list] };
}

/** The blocks that were found by their height, each once. The one that most nodes follow comes first.
 * @param {import("./ledger.js").Matches["blocks"]} groups
 */
function byHeight(groups) {
  const heights = new Map(groups.flatMap(({ id, height }) => (height === null ? [] : [[id, height]])));
  const matches = [...heights].map(([id, height]) => {
    const own = groups.filter((group) => group.id === id && group.height !== null);
    const followers = own.find((group) => group.is_main)?.nodes ?? [];
    const nodes = own.flatMap((group) => group.nodes).sort(byName);
    const standing = followers.length > 0 ? `in the main chain of ${followers.join(", ")}` : "stale";
    return { view: "block", id, nodes, what: `Block ${number(height)}, ${standing}`, followers };
  });
  return matches.sort((one, other) => other.followers.length - one.followers.length);
}

/** @param {NonNullable<import("./ledger.js").Matches["node"]>} node */
function ofNode({ name, miner }) {
  const mempool = { view: "mempool", id: name, nodes: [name], what: `Mempool of ${name}` };
  if (!miner) return [mempool];
  return [{ view: "address", id: miner.address, nodes: [], what: `Rewards of ${name}: ${nameOf(miner)}` }, mempool];
}
