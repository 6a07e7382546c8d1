// The explorer's view of a wallet or an address: balance, stake, history and UTXOs at each group of nodes.

import { html } from "./dom.js";
import {
  absences,
  agreement,
  amount,
  answer,
  ask,
  dateAndTime,
  details,
  exactCoins,
  hadBeenConfirmed,
  heightLink,
  hint,
  listed,
  nameOf,
  olderPager,
  ownerLink,
  pager,
  sideBySide,
  span,
  summary,
  table,
  utxoLink,
} from "./explorer-parts.js";
import { txLink } from "./links.js";
import { number } from "./words.js";

/** @import { Place, View } from "./explorer-parts.js" */
/** @import * as Ledger from "./ledger.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function addressView(place) {
  const { skip, before } = place.pages;
  /** @type {Ledger.AddressReport} */
  const report = await ask(place, ["addresses", place.id], { skip, before });
  const { groups } = report;
  const side = (/** @type {Ledger.Group<Ledger.Holdings>} */ group) =>
    answer(group, ...balance(group), sideBySide([history(place, group, groups), utxos(place, group.utxos)]));
  const balances = groups.map((group) =>
    html("li", {}, html("b", {}, exactCoins(group.balance)), ` at ${group.nodes.join(", ")}`),
  );
  return {
    title: `${report.wallet === null ? "Address" : "Wallet"} ${nameOf(report)}`,
    body: [
      html("code", {}, report.address),
      agreement(groups),
      absences(report.absent),
      report.conflicted.length > 0 && conflicted(report),
      report.has_more_conflicted &&
        hint("Not all stale blocks were searched, so reversed or conflicted transactions may be missing."),
      groups.length > 1 && html("ul", { class: "if-narrow" }, ...balances),
      sideBySide(groups.map(side)),
    ],
  };
}

/** The transactions that cannot be confirmed, and so are in no history. @param {Ledger.AddressReport} report */
function conflicted({ conflicted }) {
  const lines = conflicted.map((row) => {
    const fate = row.status === "reversed" ? "Reversed" : "Conflicted";
    const where = row.status === "reversed" ? `: it ${hadBeenConfirmed(row)}.` : ` at ${row.nodes.join(", ")}.`;
    return html(
      "li",
      { "data-key": row.id },
      txLink(row.id),
      ": ",
      summary(row),
      ". ",
      html("b", { class: "loss" }, fate),
      where,
    );
  });
  return html(
    "div",
    { class: "conflicted" },
    html("b", {}, "Not part of the balance. "),
    "Each of these needs a UTXO that another transaction has spent, or that is not on this chain:",
    html("ul", {}, ...lines),
  );
}

/** @param {Ledger.Holdings} holdings */
function balance({ balance, spendable, immature, pending_in, pending_out, stake }) {
  const ifAny = (units = "0") => units !== "0" && exactCoins(units);
  return [
    html("p", { class: "balance" }, exactCoins(balance)),
    details([
      ["Spendable", exactCoins(spendable)],
      ["Immature rewards", ifAny(immature)],
      ["Pending in", ifAny(pending_in)],
      ["Pending out", ifAny(pending_out)],
      ["Stake", ifAny(stake?.locked)],
      ["Unlocking", ifAny(stake?.unlocking)],
      ["Slashed", stake !== null && stake.slashed_at !== null && span("in block ", heightLink(stake.slashed_at))],
    ]),
  ];
}

/** @param {Place} place @param {Ledger.Holdings} holdings @param {Ledger.Holdings[]} groups */
function history(place, { history }, groups) {
  const heading = html("h4", {}, "History");
  if (!history) return html("div", {}, heading, hint("These nodes cannot tell, for the reason above."));
  // On a later page, other nodes may have the transaction in a newer block.
  const mark = (/** @type {Ledger.HistoryRow} */ row) =>
    !place.pages.before &&
    groups.some((other) => lacks(other.history, row)) &&
    html("small", { class: "loss" }, "only at some nodes");
  return html(
    "div",
    {},
    heading,
    table("history", history.rows, ({ id }) => id, [
      { title: "Transaction", cell: (row) => span(txLink(row.id), " ", mark(row)) },
      { title: "Block", cell: ({ height }) => (height === null ? "pending" : heightLink(height)) },
      { title: "Time", cell: ({ time_unix_ms }) => time_unix_ms !== null && dateAndTime(time_unix_ms) },
      { title: "From or to", cell: counterparties },
      {
        title: "Coins, with fee",
        cell: (row) => (BigInt(row.amount) > 0n ? "+" : "") + amount(row.amount),
        isFigure: true,
      },
    ]),
    olderPager(place, history.next),
    history.pruned_up_to !== null &&
      hint(`Blocks up to ${number(history.pruned_up_to)} are pruned, so the history may be incomplete.`),
  );
}

/** Whether the first page of a history reaches down to a row, and does not have it.
 * @param {Ledger.Holdings["history"]} history @param {Ledger.HistoryRow} row
 */
function lacks(history, { id, height }) {
  if (!history || history.rows.some((row) => row.id === id)) return false;
  const lowest = history.next === null ? -1 : (history.rows.at(-1)?.height ?? Infinity);
  return (height ?? Infinity) > Math.max(lowest, history.pruned_up_to ?? -1);
}

/** @param {Ledger.HistoryRow} row */
function counterparties({ amount, height, is_coinbase, others, others_total }) {
  if (is_coinbase) return height === 0 ? "genesis" : "new coins";
  if (others_total === 0) return "to itself";
  return span(BigInt(amount) < 0n ? "to " : "from ", listed(others.map(ownerLink), others_total));
}

/** @param {Place} place @param {Ledger.Page<Ledger.Utxo>} page */
function utxos(place, page) {
  return html(
    "div",
    {},
    html("h4", {}, `UTXOs (${number(page.total)})`),
    table("utxos", page.rows, ({ tx, index }) => `${tx}:${index}`, [
      { title: "UTXO", cell: utxoLink },
      { title: "Block", cell: ({ height }) => height !== null && heightLink(height) },
      { title: "State", cell: stateOf },
      { title: "Coins", cell: (utxo) => amount(utxo.amount), isFigure: true },
    ]),
    pager(place, "skip", page),
  );
}

/** @param {Ledger.Utxo} utxo */
function stateOf({ height, kind, is_mature, is_spent_by_pending }) {
  if (is_spent_by_pending) return "being spent";
  if (height === null) return "pending";
  if (kind === "stake") return "stake";
  if (is_mature) return "spendable";
  return kind === "unbonding" ? "unlocking" : "immature";
}
