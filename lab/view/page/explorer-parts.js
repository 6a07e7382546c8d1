// What the explorer's views share: requests, amounts, owners, the nodes' answers, tables and pages.

import { html } from "./dom.js";
import { addressLink, blockLink, ledgerUrl, txLink } from "./links.js";
import { count, number, short } from "./words.js";

/** @import { Child } from "./dom.js" */
/** @import * as Ledger from "./ledger.js" */

/**
 * What the page's address names. `pages` says where the lists begin, and `signal` that the reader has left.
 * @typedef {{ view: string, id: string, pages: Record<string, string>, signal: AbortSignal }} Place
 */
/** @typedef {{ title: string, body: Child[], redirect?: string }} View */

/** Asks a route below `/v1/ledger`. Throws an error that the reader can be shown.
 * @param {Place} place @param {string[]} path @param {Record<string, string | undefined>} query
 */
export async function ask({ signal }, path, query) {
  // A browser resolves these, and would ask another route.
  if (path.some((name) => /^\.{0,2}$/.test(name)))
    throw new Error("The page's address has no id. Use the search field");
  const values = Object.entries(query).flatMap(([name, value]) => (value ? [[name, value]] : []));
  const url = `${["v1/ledger", ...path.map(encodeURIComponent)].join("/")}?${new URLSearchParams(values)}`;
  const response = await fetch(url, { signal }).catch(() => {
    throw new Error("The page's server does not answer");
  });
  if (response.ok) return response.json();
  const refusal = await response.json().catch(() => ({}));
  throw new Error(refusal.error?.message ?? `The request was refused with status ${response.status}`);
}

const UNITS_PER_COIN = 100_000_000n;

/** An amount in coins, with all its digits. @param {Ledger.Units} units @returns {string} */
export function amount(units) {
  if (units.startsWith("-")) return `−${amount(units.slice(1))}`;
  const whole = (BigInt(units) / UNITS_PER_COIN).toLocaleString("en");
  const fraction = units.padStart(8, "0").slice(-8).replace(/0+$/, "");
  return fraction ? `${whole}.${fraction}` : whole;
}

/** @param {Ledger.Units} units */
export const exactCoins = (units) => `${amount(units)}\u00a0${BigInt(units) === UNITS_PER_COIN ? "coin" : "coins"}`;

/** Compares the names of nodes, so that peer2 comes before peer10. */
export const byName = new Intl.Collator("en", { numeric: true }).compare;

/** @param {Ledger.Owner} owner */
export const nameOf = ({ address, wallet }) => wallet ?? `${address.slice(0, 10)}…`;

/** @param {Ledger.Owner} owner */
export const ownerLink = (owner) => addressLink(owner.address, nameOf(owner));

/** A link to a UTXO shows at most this many outputs before it, so that it is in sight. */
const OUTPUTS_BEFORE_MAX = 4;

/** A link to the transaction that created a UTXO, with that output marked. @param {Ledger.UtxoId} utxo */
export function utxoLink({ tx, index }, prefix = "") {
  const outputs = index > OUTPUTS_BEFORE_MAX ? String(index - OUTPUTS_BEFORE_MAX) : "";
  const href = ledgerUrl("tx", tx, { outputs, marked: String(index) });
  return html("a", { href, "data-key": `utxo ${tx}:${index}` }, `${prefix}${short(tx)}:${index}`);
}

/** Two blocks can have one height, so the link has the id too. @param {Ledger.BlockName} block */
export const namedBlockLink = ({ id, height }) => blockLink(id, `block ${number(height)} (${short(id)})`);

/** A link to the blocks at a height. @param {number} height */
export const heightLink = (height) =>
  html(
    "a",
    { href: ledgerUrl("find", String(height), { only: "height" }), "data-key": `height ${height}` },
    number(height),
  );

/** A block's time in the reader's time zone. @param {number} unixMs @param {"long" | "medium"} timeStyle */
export const dateAndTime = (unixMs, timeStyle = "medium") =>
  new Date(unixMs).toLocaleString("en", { dateStyle: "medium", timeStyle, hourCycle: "h23" });

/** @param {Child[]} children */
export const span = (...children) => html("span", {}, ...children);

/** @param {Child[]} children */
export const hint = (...children) => html("p", { class: "hint" }, ...children);

/** The first items of a list, with commas. @param {Child[]} items */
export function listed(items, total = items.length) {
  const rest = total > items.length && ` and ${number(total - items.length)} more`;
  return span(...items.flatMap((item, index) => [index > 0 && ", ", item]), rest);
}

/** A list of terms, without those that have no value. @param {[string, Child][]} rows */
export function details(rows) {
  const pair = (/** @type {[string, Child]} */ [term, value]) =>
    value ? [html("dt", { "data-key": term }, term), html("dd", { "data-key": term }, value)] : [];
  return html("dl", { class: "terms" }, ...rows.flatMap(pair));
}

/** What a group of nodes says. @param {{ nodes: string[], status?: string }} group @param {Child[]} children */
export function answer({ nodes, status }, ...children) {
  const names = html("p", { class: "nodes" }, html("b", {}, nodes.join(", ")), nodes.length > 1 ? " say" : " says");
  return html("div", { class: "answer", "data-key": nodes[0], "data-status": status }, names, ...children);
}

/** @param {Child[]} children */
export const sideBySide = (children) => html("div", { class: "sides" }, ...children);

/** @type {Record<Ledger.Absent["reason"], string>} */
const ABSENCES = {
  busy: "Too busy to answer",
  down: "Down",
  failed: "Failed",
  indexing: "Still building the index",
  light: "Light, with headers only",
  paused: "Paused",
  pruned: "Pruned, without old blocks",
};

/** Names the nodes whose answer is missing or incomplete. @param {Ledger.Absent[]} absent */
export function absences(absent) {
  const why = (/** @type {Ledger.Absent} */ { reason, message }) => ABSENCES[reason] + (message ? ` (${message})` : "");
  const sentences = [...new Set(absent.map(why))].map((reason) => {
    const nodes = absent.filter((it) => why(it) === reason).map(({ node }) => node);
    return `${reason}: ${nodes.join(", ")}.`;
  });
  return absent.length > 0 && html("p", { class: "absent" }, sentences.join(" "));
}

/** Says whether the nodes agree. It always takes a line, so that a passing difference moves nothing below it.
 * @param {{ nodes: string[] }[]} groups @param {string} [claim] What they agree on, if their answers look different.
 */
export function agreement(groups, claim) {
  if (groups.length === 0) return html("p", { class: "absent" }, "No node gives an answer.");
  if (groups.length > 1)
    return html("p", { class: "disagreement" }, `The nodes disagree: ${groups.length} different answers.`);
  const { length } = groups[0].nodes;
  const agree = `The ${length} nodes that answer agree${claim ? ` that ${claim}` : ""}.`;
  return html("p", { class: "agreement" }, length > 1 ? agree : "One node answers.");
}

/** Makes one group of several. @param {{ nodes: string[] }[]} groups */
export const joined = (groups) => ({ nodes: groups.flatMap(({ nodes }) => nodes) });

/** @param {{ was_confirmed_at: string[] }} transaction */
export const hadBeenConfirmed = ({ was_confirmed_at }) => `had been confirmed at ${was_confirmed_at.join(", ")}`;

/** What a branch's weight is, by engine. */
const WEIGHTS = new Map([
  ["pos", "total difficulty"],
  ["pow", "work"],
]);

/** Why the main chain has won against a stale block's branch. @param {Ledger.Fork} fork */
export function whyLost({ node, engine, common_height, blocks, main_blocks, lead }) {
  const weight = WEIGHTS.get(engine) ?? "weight";
  const reasons = {
    choice: "The engine's fork choice prefers the winner, which need not be the longer branch.",
    final: "The winner has a final block after the fork, so no node can leave it.",
    tie: `Both have the same ${weight}, so a node stays with the branch that it had first.`,
    weight: `The winner has more ${weight}, and nodes follow the branch with the most.`,
  };
  return html(
    "p",
    { class: "why-lost" },
    lead && html("b", {}, "Why its branch lost. "),
    "The chain forked after block ",
    heightLink(common_height),
    `. As ${node} sees it now, this branch has ${count(blocks, "block")} since then, and the main chain has ${number(main_blocks)}. `,
    lead && reasons[lead],
  );
}

/** @template Row @typedef {{ title: string, cell: (row: Row) => Child, isFigure?: boolean }} Column */

/** A table, or a word that says that it is empty. @template Row
 * @param {string} name @param {Row[]} rows @param {(row: Row) => string} key @param {Column<Row>[]} columns
 */
export function table(name, rows, key, columns) {
  if (rows.length === 0) return hint("None.");
  const titles = columns.map((it) => html("th", { scope: "col", class: it.isFigure && "figure" }, it.title));
  const line = (/** @type {Row} */ row) =>
    html(
      "tr",
      { "data-key": key(row) },
      ...columns.map((it) => html("td", { class: it.isFigure && "figure" }, it.cell(row))),
    );
  return html(
    "table",
    { class: name },
    html("thead", {}, html("tr", {}, ...titles)),
    html("tbody", {}, ...rows.map(line)),
  );
}

/** @param {string} name @param {Ledger.TransactionRow[]} rows */
export const transactionTable = (name, rows) =>
  table(name, rows, ({ id }) => id, [
    { title: "Transaction", cell: ({ id }) => txLink(id) },
    { title: "From", cell: (row) => (row.is_coinbase ? "new coins" : listed(row.from.map(ownerLink), row.from_total)) },
    { title: "To", cell: (row) => listed(row.to.map(receiver), row.to_total) },
    { title: "Coins", cell: (row) => amount(row.amount), isFigure: true },
    { title: "Fee", cell: ({ fee }) => fee !== null && amount(fee), isFigure: true },
  ]);

/** @param {Ledger.Owner & { kind: Ledger.OutputKind }} output */
export const receiver = (output) => span(ownerLink(output), output.kind !== "plain" && ` (${output.kind})`);

/** Who pays whom how much. @param {Ledger.TransactionRow} transaction */
export function summary({ is_coinbase, from, from_total, to, to_total }) {
  const isPayer = (/** @type {Ledger.Owner} */ { address }) => from.some((payer) => payer.address === address);
  const payments = to.map((it) =>
    span(exactCoins(it.amount), isPayer(it) && it.kind === "plain" ? " back to " : " to ", receiver(it)),
  );
  const payers = is_coinbase ? "The block" : listed(from.map(ownerLink), from_total);
  return span(payers, from_total > 1 ? " pay " : " pays ", to_total > 0 ? listed(payments, to_total) : "nothing");
}

/** Links to the other pages of a list. @param {Place} place @param {string} name @param {Ledger.Page<unknown>} page */
export function pager(place, name, { rows, skip, size, total }) {
  if (skip === 0 && total <= size) return false;
  const last = Math.max(0, Math.ceil(total / size) - 1) * size;
  const range = rows.length > 0 ? `${number(skip + 1)} to ${number(skip + rows.length)}` : "Past the end";
  return html(
    "p",
    { class: "pager", "data-key": name },
    pageLink(place, name, "First", skip > 0 ? "" : null),
    pageLink(place, name, "Previous", skip > 0 ? Math.max(0, Math.min(last, skip - size)) : null),
    pageLink(place, name, "Next", skip + size < total ? skip + size : null),
    pageLink(place, name, "Last", skip < last ? last : null),
    span(`${range} of ${number(total)}`),
  );
}

/** The same for a list that grows at its top. @param {Place} place @param {string | number | null} next */
export function olderPager(place, next) {
  if (!place.pages.before && next === null) return false;
  const newest = pageLink(place, "before", "Newest", place.pages.before ? "" : null);
  return html("p", { class: "pager" }, newest, pageLink(place, "before", "Older", next));
}

/** Without a `start`, it leads nowhere but keeps the focus.
 * @param {Place} place @param {string} name @param {string} label @param {string | number | null} start
 */
function pageLink({ view, id, pages }, name, label, start) {
  const target = start === null ? { tabindex: -1 } : { href: ledgerUrl(view, id, { ...pages, [name]: String(start) }) };
  return html("a", { ...target, "data-key": `${name} ${label}` }, label);
}
