// The tree of blocks, who is on which tip, and the facts of one block.

import { fill, part, say, svg, terms } from "./dom.js";
import { blockLink, hasLedger, ledgerUrl, txLinks } from "./links.js";
import { branchWeights, weightLabel, weightText } from "./weights.js";
import { clipped, count, engineName, number, percent, stopwatch } from "./words.js";

/** The most heights that are drawn, and the size of a block's cell. */
const HEIGHTS_MAX = 40;
const [COLUMN, ROW] = [54, 54];
/** The height of the link below a block. */
const LINK = 12;

/**
 * Gives the main chain the row 0, and each other branch the first row that is free at its heights.
 * @param {Page} page @param {Block[]} blocks
 */
function rowsOf({ model, moment }, blocks) {
  const rows = new Map(blocks.filter((block) => moment.main.has(block)).map((block) => [block, 0]));
  const lowest = Math.min(...blocks.map((block) => block.height));
  /** By row, the lowest height that is taken. */
  const takenDownTo = [-Infinity];
  for (const tip of blocks.toSorted((one, other) => other.height - one.height)) {
    if (rows.has(tip)) continue;
    const branch = model.branch(tip, lowest - 1).filter((block) => !rows.has(block));
    const free = takenDownTo.findIndex((height) => height > tip.height + 1);
    const row = free < 0 ? takenDownTo.length : free;
    takenDownTo[row] = (branch.at(-1) ?? tip).height;
    for (const block of branch) rows.set(block, row);
  }
  return rows;
}

/** @param {Page} page @param {Block} block @returns {import("./dom.js").Term[]} */
function factsOf(page, block) {
  const { model, moment } = page;
  const weights = branchWeights(page);
  const weight = weights.byBlock.get(block.id);
  const { seal } = block;
  const [maker, step] = [model.maker(block), model.attacks.at(moment.time)];
  const [era, start] = [model.eraOf(block), model.eraStarts.get(block.id)];
  const share = era?.facts.nodes[maker ?? -1]?.share;
  const withShare = (/** @type {string} */ what) =>
    share ? `, which began with ${percent(share)} of the ${what}` : "";
  const having = [...moment.holders]
    .filter(([tip]) => model.branch(tip, block.height - 1).at(-1) === block)
    .flatMap(([, nodes]) => nodes);
  const lost = moment.main.has(block) ? [] : block.payments.filter((id) => moment.confirmations(id, moment.tip) === 0);
  // A proposer's own signature names no round, and certifies nothing.
  const isOnlySigned = seal.kind === "votes" && seal.view === 0 && seal.validators.length === 1;
  const absence = model.tree.isDropped(block.id, moment.time) ? "it was dropped" : "it is stale";
  const by = maker === undefined ? "" : ` by ${model.name(maker)}`;
  return [
    [
      `Block ${number(block.height)}`,
      [
        blockLink(block.id),
        `${by}, seen at ${stopwatch(block.time_ms)}; ${count(block.payments.length, "transaction")}`,
        ...(hasLedger() && block.payments.length > 0 ? [" (", ...txLinks(block.payments, 2), ")"] : []),
        `, ${count(block.bytes, "byte")}`,
      ],
    ],
    [
      "Era",
      start !== undefined &&
        `it begins era ${start.number}, of ${engineName(start.engine)}; a switch has made it final`,
    ],
    [
      "Work",
      seal.kind === "work" &&
        `${number(seal.hashes)} hashes expected${maker === undefined ? "" : `; found${by}${withShare("hash rate")}`}`,
    ],
    ["Draw", seal.kind === "stake" && `won${by}${withShare("stake")}, at a difficulty of ${number(seal.difficulty)}`],
    ["Weight", weight && `${weightText(weight)}, as ${model.name(weights.node)} sees it`],
    ["Made by", seal.kind === "votes" && model.name(maker)],
    [
      "Certificate",
      seal.kind === "votes" &&
        seal.validators.length > 0 &&
        !isOnlySigned &&
        `${seal.validators.length} of ${era?.validators.length} validators in ${era?.round} ${seal.view}: ${model.names(seal.validators)}`,
    ],
    [
      "In the chain of",
      having.length === moment.present.length ? "all nodes" : model.names(having) || `no node: ${absence}`,
    ],
    ["Not in the main chain", lost.length > 0 && [`${count(lost.length, "transaction")}: `, ...txLinks(lost)]],
    ["Attack", block.payments.includes(step?.payment ?? "") && "it holds the payment to the merchant"],
    [
      "Attack",
      block.payments.includes(step?.rival ?? "") &&
        "it holds the double spend, which pays the same UTXO back to the attacker",
    ],
  ];
}

/** @param {Page} page */
export function chain(page) {
  const scroller = part("tree");
  let isAtEnd = true;
  let lastLeft = 0;
  part("live").addEventListener("click", () => {
    isAtEnd = true;
    scroller.scrollLeft = scroller.scrollWidth;
  });
  return () => {
    const { model, moment, choice } = page;
    const chosen = model.blockById.get(choice.block);
    const known = model.tree.last(20 * HEIGHTS_MAX, moment.time);
    const highest = Math.min(
      Math.max(0, ...known.map((block) => block.height)),
      (chosen?.height ?? Infinity) + HEIGHTS_MAX / 2,
    );
    const blocks = known.filter((block) => block.height > highest - HEIGHTS_MAX && block.height <= highest);
    const step = model.attacks.at(moment.time);
    const tips = [...moment.holders].map(([tip, nodes]) => [tip.id, nodes.length]);
    const weights = branchWeights(page);
    // Scroll events come late, and also when the tree changes, so they do not tell what the reader did.
    const { scrollLeft, clientWidth, scrollWidth } = scroller;
    if (scrollLeft !== lastLeft) isAtEnd = scrollLeft + clientWidth > scrollWidth - COLUMN;
    const isRedrawn = fill(
      "tree",
      [
        blocks.length,
        blocks.at(-1)?.id,
        moment.tip?.id,
        moment.lowest,
        tips,
        [...weights.byBlock.values()],
        model.eraStarts.size,
        choice.block,
        choice.nodes,
        step?.text,
        scroller.clientWidth,
      ],
      () => [tree(page, blocks, weights.byBlock)],
    );
    if (isRedrawn) scroller.scrollLeft = isAtEnd ? scroller.scrollWidth : scrollLeft;
    lastLeft = scroller.scrollLeft;
    const block = chosen ?? moment.tip;
    terms("block", block ? factsOf(page, block) : []);
    const view = model.era.views.at(moment.time);
    const votes = weights.node === undefined ? "" : `%: the votes that ${model.name(weights.node)} counts. `;
    say(
      "chain-hint",
      view
        ? `${votes}${model.name(view.primary)} leads ${model.era.round} ${view.view}.`
        : `${votes}The main chain is the top row. Pale blocks are empty.`,
    );
  };
}

/** @param {Page} page @param {Block[]} blocks @param {Map<string, BranchWeight>} weights */
function tree(page, blocks, weights) {
  const { model, moment, choice } = page;
  const rows = rowsOf(page, blocks);
  const lowest = Math.min(...blocks.map((block) => block.height));
  const linkHeight = hasLedger() ? LINK : 0;
  const place = (/** @type {Block} */ block) => [
    (block.height - lowest) * COLUMN + 30,
    (rows.get(block) ?? 0) * (ROW + linkHeight) + 30,
  ];
  const step = model.attacks.at(moment.time);
  /** @type {Map<Block, string>} */
  const standings = new Map();
  for (const [tip, nodes] of moment.holders) {
    const standing = nodes.every((node) => moment.attackers.has(node)) ? "secret" : "fork";
    for (const block of model.branch(tip, lowest - 1)) standings.set(block, standing);
  }
  const edges = blocks.map((block) => {
    const parent = model.tree.below(block);
    return parent && rows.has(parent) ? `M${place(parent)}L${place(block)}` : "";
  });
  const boxes = blocks.map((block) => {
    const holders = moment.holders.get(block) ?? [];
    const standing = moment.main.has(block) ? "tip" : (standings.get(block) ?? "stale");
    const isMarked = block.id === choice.block || holders.some((node) => choice.nodes.includes(node));
    const click = () => page.choose({ block: block.id === choice.block ? "" : block.id });
    const keydown = (/** @type {Event} */ event) => /** @type {KeyboardEvent} */ (event).key === "Enter" && click();
    const mark = block.payments.includes(step?.payment ?? "")
      ? "payment"
      : block.payments.includes(step?.rival ?? "") && "double spend";
    // The name of an era stands above its first block.
    const weight = model.eraStarts.has(block.id) ? undefined : weights.get(block.id);
    const above = [mark, weight && weightLabel(weight)].filter(Boolean).join(", ");
    const classes = `block ${standing}${block.payments.length === 0 ? " empty" : ""}${isMarked ? " marked" : ""}`;
    const maker = model.eraStarts.has(block.id) ? "a switch" : model.name(model.maker(block));
    const title = `Block ${block.height} by ${maker}, with ${count(block.payments.length, "transaction")}${holders.length > 0 ? `, the tip of ${model.names(holders)}` : ""}`;
    return svg(
      "g",
      {
        class: classes,
        transform: `translate(${place(block)})`,
        tabindex: 0,
        role: "button",
        "data-key": block.id,
        click,
        keydown,
      },
      svg("title", {}, title),
      svg("rect", { x: -20, y: -13, width: 40, height: 26, rx: 5 }),
      svg("text", { y: 4, class: "height" }, String(block.height)),
      above && svg("text", { y: -17, class: "above" }, above),
      holders.length > 0 &&
        svg(
          "text",
          { y: 26 + linkHeight },
          holders.length === 1 ? model.name(holders[0]) : count(holders.length, "node"),
        ),
    );
  });
  const [width, height] = [0, 1].map((axis) => Math.max(0, ...blocks.map((block) => place(block)[axis])) + 40);
  const eras = blocks.map((block) => {
    const start = model.eraStarts.get(block.id);
    if (!start) return undefined;
    const x = place(block)[0] - COLUMN / 2;
    const isShort = model.eraStarts.has(model.tree.children.get(block.id)?.[0].id ?? "");
    return svg(
      "g",
      { class: "era" },
      svg("path", { d: `M${x},2V${height}` }),
      svg("text", { x: x + 4, y: 11 }, `era ${start.number}${isShort ? "" : `: ${clipped(start.engine, 11)}`}`),
    );
  });
  // The name of an era takes two columns.
  const size = { width: width + (eras.some(Boolean) ? COLUMN : 0), height: height + linkHeight / 2 };
  const links = hasLedger() ? blocks.map((block) => linkBelow(block, place(block))) : [];
  return svg("svg", size, svg("path", { class: "edge", d: edges.join("") }), ...eras, ...boxes, ...links);
}

/** A click on a block chooses it, and one on this link opens it. @param {Block} block @param {number[]} place */
function linkBelow({ id, height, payments }, [x, y]) {
  return svg(
    "a",
    { href: ledgerUrl("block", id), "data-key": `block ${id}` },
    svg("title", {}, `Open block ${height}`),
    svg("text", { x, y: y + 25 }, payments.length > 0 ? `${number(payments.length)} tx` : "empty"),
  );
}
