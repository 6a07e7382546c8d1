// Links to the explorer's views. A page without a ledger gets plain text in their place.

import { html } from "./dom.js";
import { short } from "./words.js";

/** @typedef {import("./dom.js").Child} Child */

/** Whether there are running nodes that the explorer can ask. */
export const hasLedger = () => document.body.matches(".live.real:not(.chainless)");

/** Whether the page's address names a view of the explorer. */
export const isExploring = () => Boolean(new URLSearchParams(location.hash.slice(1)).get("view"));

/** The address of a view. @param {string} view @param {Record<string, string>} pages Where its lists begin. */
export function ledgerUrl(view, id = "", pages = {}) {
  const values = Object.entries({ view, id, ...pages }).filter(([, value]) => value);
  return `#${new URLSearchParams(values)}`;
}

/** @param {string} id @param {Child[]} children */
export const blockLink = (id, ...children) => link("block", id, children, short(id));

/** @param {string} id @param {Child[]} children */
export const txLink = (id, ...children) => link("tx", id, children, short(id));

/** Links to the first of some transactions, with commas. @param {string[]} ids @returns {Child[]} */
export function txLinks(ids, countMax = 6) {
  const links = ids.slice(0, countMax).flatMap((id, index) => [index > 0 && ", ", txLink(id)]);
  return [...links, ids.length > countMax && ", …"];
}

/** @param {string} owner An address or a wallet's name. @param {Child[]} children */
export const addressLink = (owner, ...children) => link("address", owner, children, owner);

/** @param {string} node A node's name. @param {Child[]} children */
export const mempoolLink = (node, ...children) => link("mempool", node, children, node);

/** @param {string} view @param {string} id @param {Child[]} children @param {string} usual */
function link(view, id, children, usual) {
  const content = children.length > 0 ? children : [usual];
  if (!hasLedger()) return html("span", {}, ...content);
  return html("a", { href: ledgerUrl(view, id), "data-key": `${view} ${id}` }, ...content);
}
