// The explorer's view of the mempools, and of the double spends that the nodes have noticed.

import { html } from "./dom.js";
import {
  absences,
  agreement,
  answer,
  ask,
  byName,
  hint,
  listed,
  pager,
  sideBySide,
  span,
  table,
  transactionTable,
  utxoLink,
} from "./explorer-parts.js";
import { mempoolLink, txLink } from "./links.js";
import { count, number } from "./words.js";

/** @import { Place, View } from "./explorer-parts.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function mempoolView(place) {
  /** @type {import("./ledger.js").MempoolReport} */
  const { groups, conflicts, absent } = await ask(place, ["mempool"], {
    node: place.id,
    skip: place.pages.skip,
    conflicts: place.pages.conflicts,
  });
  const sides = groups.map((group) =>
    answer(
      group,
      html(
        "h4",
        {},
        `Waiting for a block: ${count(group.transactions.total, "transaction")}, ${count(group.bytes, "byte")}`,
      ),
      transactionTable("mempool", group.transactions.rows),
      pager(place, "skip", group.transactions),
    ),
  );
  /** @type {import("./dom.js").Child[]} */
  const doubleSpends = [
    html("h4", {}, `Conflicts (${number(conflicts.total)})`),
    table("conflicts", conflicts.rows, (row) => row.sides.map(({ id }) => id).join(), [
      { title: "Shared UTXO", cell: ({ utxo }) => utxoLink(utxo) },
      { title: "Transaction", cell: (row) => side(row.sides[0]) },
      { title: "Conflicts with", cell: (row) => side(row.sides[1]) },
    ]),
    pager(place, "conflicts", conflicts),
  ];
  if (place.id) {
    return {
      title: `Mempool of ${place.id}`,
      body: [hint(mempoolLink("", "All nodes")), absences(absent), sideBySide(sides), ...doubleSpends],
    };
  }
  const nodes = groups.flatMap((group) => group.nodes).sort(byName);
  const choice = nodes.length > 1 && hint("One node: ", listed(nodes.map((node) => mempoolLink(node))));
  return { title: "Mempool", body: [choice, agreement(groups), absences(absent), sideBySide(sides), ...doubleSpends] };
}

/** @param {import("./ledger.js").ConflictSide} side */
const side = ({ id, kept_by }) =>
  span(txLink(id), kept_by.length > 0 ? `, kept by ${kept_by.join(", ")}` : ", refused");
