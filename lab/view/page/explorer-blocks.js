// The explorer's views of the main chains and of one block.

import { html } from "./dom.js";
import {
  absences,
  agreement,
  answer,
  ask,
  dateAndTime,
  details,
  exactCoins,
  hint,
  joined,
  listed,
  namedBlockLink,
  olderPager,
  ownerLink,
  pager,
  sideBySide,
  span,
  table,
  transactionTable,
  whyLost,
} from "./explorer-parts.js";
import { addressLink, blockLink, txLink } from "./links.js";
import { count, engineName, number, short } from "./words.js";

/** @import { Child } from "./dom.js" */
/** @import { Place, View } from "./explorer-parts.js" */
/** @import * as Ledger from "./ledger.js" */

/** @typedef {import("./explorer-parts.js").Column<Ledger.BlockRow>} Column */

/** @param {Place} place @returns {Promise<View>} */
export async function homeView(place) {
  /** @type {Ledger.Overview} */
  const { wallets, groups, splits, absent } = await ask(place, [], { before: place.pages.before });
  const load = (/** @type {Ledger.BlockRow} */ { transaction_count }) =>
    transaction_count > 0 ? html("b", {}, number(transaction_count)) : html("small", {}, "empty");
  const hasEras = groups.some(({ blocks }) => blocks.some(({ era }) => era !== null));
  /** @type {Column[]} */
  const columns = [
    { title: "Main chain", cell: namedBlockLink },
    { title: "Time", cell: ({ time_unix_ms }) => dateAndTime(time_unix_ms) },
    { title: "Producer", cell: producer },
    { title: "Transactions", cell: load, isFigure: true },
    { title: "Bytes", cell: ({ bytes }) => number(bytes), isFigure: true },
  ];
  if (hasEras) columns.push({ title: "Era", cell: ({ era }) => number(era ?? 1), isFigure: true });
  const forks = splits.map(({ nodes, common }) =>
    html("p", { class: "split" }, `The chains of ${nodes.join(" and ")} part after `, namedBlockLink(common), "."),
  );
  const chains = groups.map((group) =>
    answer(
      group,
      group.blocks.length === 0
        ? html("p", {}, "The main chain ends with ", namedBlockLink(group.tip), ". Its blocks cannot be listed.")
        : table("blocks", group.blocks, ({ id }) => id, columns),
      olderPager(place, group.next),
    ),
  );
  const owners = details([["Wallets", wallets.length > 0 && listed(wallets.map(ownerLink))]]);
  return {
    title: "Blocks and wallets",
    body: [owners, agreement(groups), ...forks, absences(absent), sideBySide(chains)],
  };
}

/** @param {Place} place @returns {Promise<View>} */
export async function blockView(place) {
  /** @type {Ledger.BlockReport} */
  const { header, block, groups, absent } = await ask(place, ["blocks", place.id], { skip: place.pages.skip });
  // Nodes that have the same other block at this height agree, whether or not they have seen this one.
  const isReplaced =
    groups.length > 0 && groups.every(({ instead }) => instead !== null && instead === groups[0].instead);
  const sides = isReplaced ? agreement([joined(groups)], "it is not in the main chain") : agreement(groups);
  const standings = [sides, absences(absent), sideBySide(groups.map(standing))];
  if (!header) {
    const missing = html("p", {}, "No node that answers has this block.");
    return { title: `Block ${short(place.id)}`, body: [missing, ...standings] };
  }
  const { validity, fork } = header;
  const has = (/** @type {Ledger.BlockStanding["status"]} */ status) => groups.some((it) => it.status === status);
  const claim = header.is_validated && !has("invalid") ? "Why it is valid" : "Its seal";
  const rule = `${claim} under ${engineName(validity.engine)}${validity.era > 1 ? `, in era ${validity.era}` : ""}`;
  return {
    title: `Block ${number(header.height)}`,
    body: [
      ...standings,
      fork !== null && whyLost(fork),
      sideBySide([
        html("div", {}, html("h4", {}, "Header"), facts(header, block, has("main") || has("final"))),
        html("div", { class: "validity" }, html("h4", {}, rule), ...reasons(header, block?.miner)),
      ]),
      ...(block ? content(place, block) : [html("p", {}, "No node that answers has this block's content.")]),
    ],
  };
}

/** @param {Place} place @param {Ledger.Block} block @returns {Child[]} */
const content = (place, { transactions }) => [
  html("h4", {}, `Transactions (${number(transactions.total)}, besides the coinbase)`),
  transactionTable("transactions", transactions.rows),
  pager(place, "skip", transactions),
];

/** @param {Ledger.BlockRow} block */
const producer = ({ producer, miner }) => producer ?? (miner !== null && ownerLink(miner));

/** @param {string} text */
const code = (text) => html("code", {}, text);

/** @param {string} digits */
const whole = (digits) => BigInt(digits).toLocaleString("en");

/** @param {Ledger.Group<Ledger.BlockStanding>} group */
function standing(group) {
  const depth = `, ${count(group.confirmations, "confirmation")}.`;
  const [status, meaning] = {
    final: ["Final", depth],
    invalid: ["Invalid", ": it breaks a rule, or follows a block that does."],
    main: ["In the main chain", depth],
    stale: ["Stale", ": it is not in the main chain, so it confirms nothing."],
    unknown: ["Unknown", ": it has not arrived there."],
  }[group.status];
  const instead = group.instead !== null && span(" The main chain has ", blockLink(group.instead), " at this height.");
  return answer(group, html("p", {}, html("b", { class: "status" }, status), meaning, instead));
}

/** @param {Ledger.TransactionRow} coinbase @param {boolean} isPaid */
function reward({ id, amount, to, to_total }, isPaid) {
  if (to_total === 0) return txLink(id);
  const verb = isPaid ? "pays" : "would have paid";
  return span(txLink(id), ` ${verb} ${exactCoins(amount)} to `, listed(to.map(ownerLink), to_total));
}

/** @param {Ledger.BlockHeader} header @param {Ledger.Block | null} block @param {boolean} isInMainChain */
function facts(header, block, isInMainChain) {
  const { height } = header;
  const links = (/** @type {string[]} */ ids, /** @type {number} */ height) =>
    ids.length > 0 && listed(ids.map((id) => namedBlockLink({ id, height })));
  return details([
    ["Id", code(header.id)],
    ["Producer", block !== null && producer(block)],
    ["Time", dateAndTime(header.time_unix_ms, "long")],
    ["Era", header.validity.era > 1 && number(header.validity.era)],
    ["Coinbase", block !== null && reward(block.coinbase, isInMainChain)],
    ["Slashes", block !== null && block.slashed.length > 0 && listed(block.slashed.map(ownerLink))],
    ["Parent", height > 0 && links([header.parent], height - 1)],
    ["Children", links(header.children, height + 1) || "none"],
    ["Same height", links(header.siblings, height)],
    ["Merkle root", code(header.root)],
    ["Size", block !== null && count(block.bytes, "byte")],
  ]);
}

/** What a seal shows. @param {Ledger.BlockHeader} header @param {Ledger.Owner | null} [miner] @returns {Child[]} */
function reasons({ validity, id, height }, miner) {
  switch (validity.kind) {
    case "genesis":
      return [
        height === 0
          ? "It is the genesis block, which every node begins with."
          : "It begins the era. The switch of the engine has made it final.",
      ];
    case "signed":
      if (validity.signers.length === 0)
        return ["The engine accepts it by a rule of its own. The header names no signers."];
      return [
        `Its header is signed by ${validity.signers.join(", ")}.`,
        hint("This engine keeps no votes in the header."),
      ];
    case "stake": {
      const { staker, second, difficulty, draw } = validity;
      return [
        html(
          "p",
          {},
          "Its producer won the draw. ",
          "The kernel is a hash of seed, staker and second. A lower one needs less stake to win.",
        ),
        details([
          ["Staker", miner?.address === staker ? ownerLink(miner) : addressLink(staker)],
          ["Second", String(second)],
          ["Difficulty", whole(difficulty)],
          ["Seed", draw && code(draw.seed)],
          ["Kernel", draw && code(draw.kernel)],
          ["Wins with", draw && `a stake of at least ${exactCoins(draw.stake_min)}`],
        ]),
      ];
    }
    case "votes": {
      const { validators, view, quorum } = validity;
      const voters = validators.filter(({ voted }) => voted);
      const names = (/** @type {typeof validators} */ some) =>
        some.map(({ name, stake }) => (stake ? `${name} (stake ${whole(stake)})` : name)).join(", ");
      const isWeighted = validators.some(({ stake }) => stake);
      return [
        html("p", {}, `Its certificate has the votes of ${voters.length} of ${count(validators.length, "validator")}.`),
        details([
          ["Voted", names(voters)],
          ["Not in the certificate", names(validators.filter(({ voted }) => !voted))],
          ["Quorum", quorum && (isWeighted ? `a stake of ${whole(quorum)}` : count(Number(quorum), "vote"))],
          ["View", view !== undefined && number(view)],
        ]),
      ];
    }
    case "work":
      return [
        html(
          "p",
          {},
          "Its hash is not above the target. ",
          `Finding such a nonce takes ${whole(validity.expected_hashes)} hashes on average.`,
        ),
        details([
          ["Hash", code(id)],
          ["Target", code(validity.target)],
          ["Nonce", validity.nonce],
        ]),
      ];
  }
}
