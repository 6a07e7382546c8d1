// The explorer's search: lists what a text can mean, or goes to the only match.

import { html } from "./dom.js";
import { absences, ask, hint, nameOf, table } from "./explorer-parts.js";
import { ledgerUrl } from "./links.js";
import { clipped, number } from "./words.js";

/** @import { Place, View } from "./explorer-parts.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function findView(place) {
  /** @type {import("./ledger.js").Matches} */
  const { node, addresses, blocks, transactions, absent } = await ask(place, ["search"], { text: place.id });
  const atHeight = blocks.flatMap(({ id, height, nodes }) =>
    height === null ? [] : [{ view: "block", id, nodes, what: `Block ${number(height)}` }],
  );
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

/** @param {NonNullable<import("./ledger.js").Matches["node"]>} node */
function ofNode({ name, miner }) {
  const mempool = { view: "mempool", id: name, nodes: [name], what: `Mempool of ${name}` };
  if (!miner) return [mempool];
  return [{ view: "address", id: miner.address, nodes: [], what: `Rewards of ${name}: ${nameOf(miner)}` }, mempool];
}
