// The picture of a chain's last blocks: its branches, who is on which, and who has the coins of a double spend.

import { balances } from "./attacks.js";
import { svg, text } from "./dom.js";
import { RING, ring } from "./ring.js";
import { arrow } from "./spacetime.js";
import { branchWeights, weightLabel } from "./weights.js";
import { clipped, coins, count, percent } from "./words.js";

const HEIGHTS_MAX = 6;
const HEIGHTS_MIN = 4;
const ROWS_MAX = 3;
const BOX = { width: 156, height: 88 };
const BALANCES_HEIGHT = 122;

/** A block stays in its row, so that a reorganisation changes only colours. @param {Page["model"]} model @param {Block[]} blocks */
function rowsOf(model, blocks) {
  /** @type {Map<string, number>} */
  const rows = new Map();
  const taken = new Set();
  for (const block of blocks) {
    let row = Math.max(rows.get(block.parent) ?? 0, Number(model.isSecret(block)));
    while (taken.has(`${block.height} ${row}`)) row++;
    taken.add(`${block.height} ${row}`);
    rows.set(block.id, row);
  }
  return rows;
}

/** @param {Page} page @param {NonNullable<ReturnType<balances>>} have @param {number} width */
function purses({ model }, { merchant, attacker, state, isCheated, step }, width) {
  const power = `${percent(step.share)} of the ${model.era.power}`;
  const sides = [
    { who: `Merchant (${model.name(step.merchant)})`, has: merchant, note: state, isBad: isCheated },
    {
      who: `Attacker (${model.names(model.attackers(step), 3) || "no node"})`,
      has: attacker,
      note: power,
      isBad: false,
    },
  ];
  return sides.map(({ who, has, note, isBad }, index) =>
    svg(
      "g",
      { class: `card purse${isBad ? " troubled" : ""}`, transform: `translate(${(index * width) / 2},0)` },
      svg("rect", { x: 6, y: 3, width: width / 2 - 12, height: BALANCES_HEIGHT - 10, rx: 10 }),
      text([24, 32], "large strong", who),
      text([24, 72], `huge strong${isBad ? " alarm" : ""}`, has),
      text([24, 102], "soft", note),
    ),
  );
}

/** Whether votes weigh a block beside the main chain that the picture would show. @param {Page} page */
export function hasWeighedFork(page) {
  const { model, moment } = page;
  const blocks = [...branchWeights(page).byBlock.keys()].flatMap((id) => model.blockById.get(id) ?? []);
  return blocks.some((block) => !moment.main.has(block) && block.height > (moment.tip?.height ?? 0) - HEIGHTS_MIN);
}

/** @param {Page} page @param {Scene} scene @param {Point} size */
export function branches(page, scene, [width, height]) {
  const { model, moment } = page;
  const have = balances(page);
  const top = have ? BALANCES_HEIGHT : 0;
  // A few nodes have room beside the chain, with the blocks that travel between them. A long race needs it all.
  const isShort = (model.blocks.values.at(-1)?.height ?? 0) < HEIGHTS_MIN;
  const hasRing = (!have || isShort) && moment.present.length <= RING.nodesMax;
  const [left, heightsMax] = hasRing ? [RING.width, HEIGHTS_MIN] : [0, HEIGHTS_MAX];
  const known = model.tree.last(20 * HEIGHTS_MAX, scene.end);
  const lowest = Math.max(0, Math.max(0, ...known.map((block) => block.height)) - heightsMax + 1);
  const rows = rowsOf(
    model,
    known.filter((block) => block.height >= lowest),
  );
  const blocks = known.filter((block) => block.time_ms <= moment.time && (rows.get(block.id) ?? ROWS_MAX) < ROWS_MAX);
  // A short run gets more room for each block.
  const columns = Math.min(
    heightsMax,
    Math.max(HEIGHTS_MIN, (model.blocks.values.at(-1)?.height ?? 0) + 1, ...known.map((it) => it.height + 1)),
  );
  const rowCount = Math.min(ROWS_MAX, Math.max(1, ...rows.values()) + 1);
  const row = Math.min(200, (height - top - 24) / rowCount);
  const first = top + (height - top - 24 - row * rowCount) / 2 + row / 2 - 16;
  /** @param {Block} block @returns {Point} */
  const place = (block) => [
    left + ((block.height - lowest + 0.5) * (width - left)) / columns,
    first + row * (rows.get(block.id) ?? 0),
  ];

  const followed = new Set([...moment.holders.keys()].flatMap((tip) => model.branch(tip, lowest - 1)));
  // Of equally long branches the first counts as the main one, so that colours do not change while blocks spread.
  const isEqual = (/** @type {Block} */ it) => it.height === moment.tip?.height && moment.holders.has(it);
  const weights = branchWeights(page).byBlock;
  const main =
    have || model.era.hasWeights ? moment.main : new Set(model.branch(known.find(isEqual) ?? moment.tip, lowest - 1));
  /** @param {Block} block */
  const standingOf = (block) => {
    if (main.has(block)) return "tip";
    if (!followed.has(block)) return "stale";
    return model.isSecret(block) && moment.attack ? "secret" : "fork";
  };
  const edges = blocks.map((block) => {
    const parent = model.blockById.get(block.parent);
    if (!parent || !blocks.includes(parent)) return undefined;
    const [[x1, y1], [x2, y2]] = [place(block), place(parent)];
    const from = /** @type {Point} */ ([x1 - BOX.width / 2, y1]);
    return svg("path", {
      class: "tie bold",
      d: arrow([from, [x2 + BOX.width / 2 + 2, y2 + Math.sign(y1 - y2) * 30]], 12),
    });
  });
  const boxes = blocks.map((block) => {
    const holders = moment.holders.get(block) ?? [];
    const standing = standingOf(block);
    const { payment = "", rival = "", price = 0 } = have?.step ?? {};
    const payee = block.payments.includes(payment) ? "merchant" : block.payments.includes(rival) && "attacker";
    const maker = model.maker(block);
    const notes = { tip: "", fork: "", stale: "dropped", secret: "secret" };
    const weight = weights.get(block.id);
    const note = payee ? `${coins(price)} to the ${payee}` : weight && `votes: ${weightLabel(weight)}`;
    // The arrow to a parent in another row passes on the left.
    const shift = rows.get(block.id) ? Math.min(48, width - 125 - place(block)[0]) : 0;
    const who = holders.length > 3 ? count(holders.length, "node") : model.names(holders);
    return svg(
      "g",
      {
        class: `box ${standing}${scene.line?.block === block.id ? " meant" : ""}`,
        transform: `translate(${place(block)})`,
      },
      svg("rect", { x: -BOX.width / 2, y: -BOX.height / 2, ...BOX, rx: 10 }),
      text([0, -6], "middle large strong inside", `block ${block.height}`),
      text(
        [0, 24],
        "middle inside",
        [maker !== undefined && `by ${clipped(model.name(maker), 8)}`, notes[standing]].filter(Boolean).join(", "),
      ),
      note && text([shift, -BOX.height / 2 - 10], "middle strong value", note),
      who && text([0, BOX.height / 2 + 28], "middle large value", `▲ ${who}`),
    );
  });
  const best = model.era.hasWeights ? "the branch of most nodes" : "the longest chain, or the first of two";
  const colours = have
    ? "blue: what the honest nodes follow · purple: the secret branch"
    : `blue: ${best} · orange: another branch`;
  const key = `${hasRing ? "#: height · white: lags behind · " : ""}${colours} · ▲ who builds on a block`;
  return [
    ...(have ? purses(page, have, width) : []),
    ...(hasRing ? ring(page, top + 4, height - 32, standingOf) : []),
    ...edges,
    ...boxes,
    text([width - 10, height - 6], "end soft", key),
  ];
}
