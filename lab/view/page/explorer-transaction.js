// The explorer's view of a transaction, beside those that spend one of the same UTXOs.

import { html } from "./dom.js";
import {
  absences,
  agreement,
  amount,
  answer,
  ask,
  details,
  exactCoins,
  hadBeenConfirmed,
  hint,
  joined,
  listed,
  namedBlockLink,
  ownerLink,
  pager,
  receiver,
  sideBySide,
  span,
  summary,
  utxoLink,
  whyLost,
} from "./explorer-parts.js";
import { mempoolLink, txLink } from "./links.js";
import { capitalised, count, number, short } from "./words.js";

/** @import { Child } from "./dom.js" */
/** @import { Place, View } from "./explorer-parts.js" */
/** @import * as Ledger from "./ledger.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function transactionView(place) {
  const { inputs, outputs } = place.pages;
  /** @type {Ledger.TransactionView} */
  const { transaction, rivals, rivals_total, has_more_rivals, losses, absent } = await ask(
    place,
    ["transactions", place.id],
    {
      inputs,
      outputs,
    },
  );
  const title = `Transaction ${short(place.id)}`;
  if (!transaction)
    return { title, body: [html("p", {}, "No node that answers has this transaction."), absences(absent)] };
  const shared = new Map(rivals.flatMap((rival) => rival.shared).map((input) => [keyOf(input), input]));
  const rivalCards = rivals.map((rival) => card({ ...place, id: rival.id, pages: {} }, rival, shared));
  return {
    title,
    body: [
      sides(transaction.groups),
      absences(absent),
      rivals.length > 0 && doubleSpend([transaction, ...rivals], rivals_total + 1, [...shared.values()], losses),
      rivals.length === 0 && transaction.fork !== null && whyLost(transaction.fork),
      sideBySide([card(place, transaction, shared), ...rivalCards]),
      has_more_rivals &&
        !transaction.is_coinbase &&
        hint("Not all stale blocks were searched, so a transaction that lost against this one may be missing."),
    ],
  };
}

/** Nodes that do not accept a transaction agree, seen or not, unless they believe different rivals.
 * @param {Ledger.Group<Ledger.Verdict>[]} groups
 */
function sides(groups) {
  const against = groups.filter(({ status }) => ["conflicted", "reversed", "unknown"].includes(status));
  const rivals = new Set(against.map((group) => group.rivals.join()).filter(Boolean));
  if (against.length < 2 || rivals.size > 1) return agreement(groups);
  return agreement([joined(against), ...groups.filter((it) => !against.includes(it))], "it is not in the main chain");
}

/** @param {Ledger.Input} input */
const keyOf = ({ utxo }) => `${utxo.tx}:${utxo.index}`;

/** The maximum number of shared UTXOs that a sentence names. */
const SHARED_MAX = 3;

/** @param {Ledger.Transaction[]} transactions @param {number} total @param {Ledger.Input[]} shared
 * @param {Ledger.TransactionView["losses"]} losses
 */
function doubleSpend(transactions, total, shared, losses) {
  const utxos = shared
    .slice(0, SHARED_MAX)
    .map((it) =>
      span(utxoLink(it.utxo), " (", it.amount !== null && `${exactCoins(it.amount)} of `, ownerLink(it), ")"),
    );
  const line = (/** @type {Ledger.Transaction} */ it) =>
    html("li", {}, txLink(it.id), ": ", summary(it), ". ", outcome(it, losses), it.fork !== null && whyLost(it.fork));
  const paid = (/** @type {Ledger.Transaction} */ it) =>
    JSON.stringify([it.amount, it.to_total, it.to.map(({ address, amount }) => [address, amount])]);
  const isBump = transactions.every((it) => paid(it) === paid(transactions[0]));
  return html(
    "div",
    { class: "double-spend" },
    html("b", {}, isBump ? "Replacement. They pay the same, and only one counts. " : "Double spend. "),
    `${count(total, "transaction")} spend the same ${shared.length > 1 ? "UTXOs" : "UTXO"}, `,
    listed(utxos, shared.length),
    ". A chain can spend a UTXO only once.",
    html("ul", {}, ...transactions.map(line)),
    total > transactions.length && hint(`The first ${transactions.length} are shown.`),
  );
}

/** Which nodes believe a transaction, or what it means that none does.
 * @param {Ledger.Transaction} transaction @param {Ledger.TransactionView["losses"]} losses
 */
function outcome(transaction, losses) {
  const { id, groups } = transaction;
  const nodes = (/** @type {Ledger.Verdict["status"][]} */ ...statuses) =>
    groups.flatMap((group) => (statuses.includes(group.status) ? group.nodes : [])).join(", ");
  const confirmed = nodes("confirmed", "final");
  const pending = nodes("pending");
  if (confirmed || pending)
    return html("b", {}, confirmed && `Confirmed at ${confirmed}. `, pending && `Pending at ${pending}.`);
  if (groups.length === 0) return false;
  if (!nodes("reversed")) return html("b", {}, "No node that answers accepts it.");
  const lost = losses
    .filter(({ tx }) => tx === id)
    .map((it) =>
      span(ownerLink(it), " lost ", it.amount !== it.paid && `${amount(it.amount)} of `, `the ${exactCoins(it.paid)}`),
    );
  const reversal = `It ${hadBeenConfirmed(transaction)}, and was reversed when another branch won`;
  return html("b", { class: "loss" }, reversal, lost.length > 0 && ": ", listed(lost), ".");
}

/** @param {Place} place @param {Ledger.Transaction} transaction @param {Map<string, Ledger.Input>} shared */
function card(place, transaction, shared) {
  const { id, inputs, outputs, groups, fee, bytes, is_coinbase } = transaction;
  const nodeCount = groups.flatMap((group) => group.nodes).length;
  const sources = html(
    "div",
    { class: "inputs" },
    html("h4", {}, `Inputs (${number(inputs.total)})`),
    is_coinbase && html("div", { class: "utxo" }, "None: a coinbase creates its coins."),
    ...inputs.rows.map((input) => inputBox(input, shared.has(keyOf(input)))),
    pager(place, "inputs", inputs),
  );
  const targets = html(
    "div",
    { class: "outputs" },
    html("h4", {}, `Outputs (${number(outputs.total)})`),
    ...outputs.rows.map((output) => outputBox(output, nodeCount, String(output.index) === place.pages.marked)),
    pager(place, "outputs", outputs),
  );
  return html(
    "article",
    { class: "transaction", "data-id": id, "data-key": id },
    html("h3", {}, summary(transaction)),
    details([
      ["Id", html("code", {}, txLink(id, id))],
      ["Fee", !is_coinbase && fee !== null && exactCoins(fee)],
      ["Size", count(bytes, "byte")],
    ]),
    html("div", { class: "flow" }, sources, html("span", { class: "arrow", "aria-hidden": "true" }, "→"), targets),
    html("h4", {}, "What each node says"),
    ...groups.map((group) => verdict(group, transaction)),
  );
}

/** @param {Ledger.Input} input @param {boolean} isShared */
function inputBox(input, isShared) {
  return html(
    "div",
    { class: isShared ? "utxo shared" : "utxo", "data-key": keyOf(input) },
    ownerLink(input),
    html("b", {}, input.amount === null ? "unknown amount" : amount(input.amount)),
    hint(utxoLink(input.utxo, "from "), isShared && html("b", { class: "loss" }, " · the shared UTXO")),
  );
}

/** @param {Ledger.Output} output @param {number} nodeCount @param {boolean} isMarked */
function outputBox(output, nodeCount, isMarked) {
  const at = (/** @type {string[]} */ nodes) => nodes.length < nodeCount && ` at ${nodes.join(", ")}`;
  const states = output.spent_by.map(({ id, is_pending, nodes }) =>
    hint(txLink(id, `spent by ${short(id)}`), is_pending && ", pending", at(nodes)),
  );
  // A stake can also have been slashed.
  const unspent = output.kind === "plain" ? "unspent" : "spent by no transaction";
  if (output.unspent_at.length > 0) states.push(hint(unspent, at(output.unspent_at)));
  return html(
    "div",
    { class: isMarked ? "utxo marked" : "utxo", "data-key": output.index },
    span(html("small", {}, `#${output.index} `), receiver(output), output.is_change && " (change)"),
    html("b", {}, amount(output.amount)),
    ...(states.length > 0 ? states : [hint("no node reports this output")]),
  );
}

/** @param {Ledger.Group<Ledger.Verdict>} group @param {Ledger.Transaction} transaction */
function verdict(group, transaction) {
  const { status, block, confirmations, rivals, conflicted_parent, taken_back, merkle, nodes } = group;
  const where = block !== null && span(" in ", namedBlockLink(block), `, ${count(confirmations, "confirmation")}`);
  let obstacle = "a UTXO that it spends is spent, or is not on this chain";
  if (rivals.length === 1) obstacle = "another transaction spends the same UTXO";
  if (rivals.length > 1) obstacle = `${count(rivals.length, "other transaction")} spend its UTXOs`;
  if (transaction.is_coinbase) obstacle = "its block is stale, so these coins do not exist";
  /** @type {Record<Ledger.Verdict["status"], Child[]>} */
  const meanings = {
    confirmed: [where, ". A reorganisation could still reverse it."],
    conflicted: [`: ${obstacle}.`],
    final: [where, "."],
    pending: [": it waits in the ", mempoolLink(nodes[0], "mempool"), "."],
    reversed: [`: it ${hadBeenConfirmed(transaction)} until a reorganisation. Now ${obstacle}.`],
    unknown: [": it is neither in the main chain nor in the mempool."],
  };
  return answer(
    group,
    html("p", {}, html("b", { class: "status" }, capitalised(status)), ...meanings[status]),
    details([
      ["Believed instead", rivals.length > 0 && listed(rivals.map((id) => txLink(id)))],
      ["Conflicted parent", conflicted_parent !== null && txLink(conflicted_parent)],
      ["Was in", taken_back.length > 0 && listed(taken_back.map(namedBlockLink))],
    ]),
    merkle !== null && merklePath(merkle),
  );
}

/** @param {Ledger.MerklePath} path */
function merklePath({ index, leaves, leaf, siblings, root }) {
  /** @type {(name: string, hash: string) => [string, Child]} */
  const row = (name, hash) => [name, html("code", {}, hash)];
  return html(
    "details",
    { class: "merkle" },
    html("summary", {}, `Merkle path: leaf ${number(index + 1)} of ${number(leaves)}, counting the coinbase`),
    hint(
      "The leaf, hashed with each sibling and then with the number of leaves, gives the root in the block's header.",
    ),
    details([
      row("Leaf", leaf),
      ...siblings.map((hash, level) => row(`Sibling ${level + 1}`, hash)),
      row("Root", root),
    ]),
  );
}
