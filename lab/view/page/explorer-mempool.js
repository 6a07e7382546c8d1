// The explorer's view of the mempools, with the transactions that the nodes refused as conflicts.

import { html } from "./dom.js";
import {
  absences,
  agreement,
  answer,
  ask,
  hint,
  listed,
  pager,
  sideBySide,
  table,
  transactionTable,
  utxoLink,
} from "./explorer-parts.js";
import { mempoolLink, txLink } from "./links.js";
import { count, number } from "./words.js";

/** @import { Place, View } from "./explorer-parts.js" */

/** @param {Place} place @returns {Promise<View>} */
export async function mempoolView(place) {
  const { skip, conflicts } = place.pages;
  /** @type {import("./ledger.js").MempoolReport} */
  const { groups, absent } = await ask(place, ["mempool"], { node: place.id, skip, conflicts });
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
      html("h4", {}, `Conflicts (${number(group.conflicts.total)})`),
      table("conflicts", group.conflicts.rows, ({ refused }) => refused, [
        { title: "Shared UTXO", cell: ({ utxo }) => utxoLink(utxo) },
        { title: "Kept", cell: ({ kept }) => txLink(kept) },
        { title: "Refused", cell: ({ refused }) => txLink(refused) },
      ]),
      pager(place, "conflicts", group.conflicts),
    ),
  );
  if (place.id) {
    return {
      title: `Mempool of ${place.id}`,
      body: [hint(mempoolLink("", "All nodes")), absences(absent), sideBySide(sides)],
    };
  }
  const nodes = groups.flatMap((group) => group.nodes).sort(new Intl.Collator("en", { numeric: true }).compare);
  const choice = nodes.length > 1 && hint("One node: ", listed(nodes.map((node) => mempoolLink(node))));
  return { title: "Mempool", body: [choice, agreement(groups), absences(absent), sideBySide(sides)] };
}
