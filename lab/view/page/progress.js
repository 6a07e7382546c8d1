// Says what has become of a transaction. On a real network, the server asks a node and records its answer. Simulated
// runs and earlier recordings have no such records, so there the blocks tell.

import { blockLink, txLinks } from "./links.js";
import { count, duration, number } from "./words.js";

/** @import { Child } from "./dom.js" */

/** @param {Page} page @param {Payment} payment @returns {Child[]} */
export function progress(page, payment) {
  const { model, moment } = page;
  const status = payment.statuses?.at(moment.time);
  const submitted = model.submission(payment, moment.time)?.time_ms ?? -Infinity;
  // An answer from before a revert says nothing about a transaction that was sent again.
  if (status && status.time_ms >= submitted) return answered(page, payment, status);
  const blocks = payment.blocks.filter((it) => it.time_ms <= moment.time && !model.tree.isDropped(it.id, moment.time));
  const block = blocks.find((it) => moment.main.has(it));
  if (block) return confirmed(page, payment.id, block, moment.confirmations(payment.id, moment.tip));
  const isStale = blocks.some((it) => it.height >= moment.lowest);
  return [isStale ? "not in the main chain: its block is on another branch" : spread(page, payment)];
}

/** @param {Page} page @param {Payment} payment @param {TransactionStatus} status @returns {Child[]} */
function answered(page, payment, { node, outcome, block, confirmations, conflicts }) {
  const rivals = txLinks(conflicts.map(({ id }) => id));
  const replacements = conflicts.filter((it) => it.pays_the_same).map(({ id }) => id);
  switch (outcome) {
    case "confirmed":
    case "final":
      return block ? confirmed(page, payment.id, block, confirmations) : [outcome];
    case "conflicted":
      if (replacements.length > 0) return ["replaced by ", ...txLinks(replacements)];
      return conflicts.length > 0 ? ["in conflict with ", ...rivals] : ["conflicted"];
    case "pending":
      return [spread(page, payment)];
    case "reversed":
      return conflicts.length > 0 ? ["reversed; in conflict with ", ...rivals] : ["reversed"];
    case "unknown":
      return [`unknown to ${page.model.name(node)}`];
  }
}

/** @param {Page} page @param {string} id @param {{ id: string, height: number }} block @param {number} confirmations */
function confirmed({ model, moment }, id, block, confirmations) {
  const seen = model.blockById.get(block.id);
  const latency = seen && model.latency(id, seen, moment.time);
  const isAside = seen !== undefined && seen.height >= moment.lowest && !moment.main.has(seen);
  return [
    `${count(confirmations, "confirmation")}; in `,
    blockLink(block.id, `block ${number(block.height)}`),
    latency !== undefined && ` after ${duration(latency)}`,
    isAside && ", on another branch",
  ];
}

/** @param {Page} page @param {Payment} payment */
function spread({ model, moment }, payment) {
  const since = model.submission(payment, moment.time)?.time_ms;
  if (since === undefined) return "pending";
  const reached = new Set(
    [...payment.accepted, ...payment.submissions].flatMap(({ node, time_ms }) =>
      time_ms >= since && time_ms <= moment.time ? [node] : [],
    ),
  );
  return reached.size > 1 ? `spread to ${count(reached.size, "node")}` : "accepted";
}
