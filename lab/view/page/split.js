// The picture of an attack with twins: the validators on both sides of its partition, and the block that each side has made final.

import { svg, text } from "./dom.js";
import { arrow } from "./spacetime.js";
import { clipped, coins, count, number } from "./words.js";

/** With more validators on a side, they are counted and not drawn. */
const CARDS_MAX = 5;
const BOX = { width: 330, height: 92 };
const [CARDS_Y, FINAL_Y, COMMON_Y] = [48, 268, 440];

/** @param {Page["model"]} model @param {AttackStep} step @param {Split} split @param {Side} side @param {number} width */
function validators(model, step, { twins, culprits }, side, width) {
  const honest = side.honest.map((node) => ({
    name: clipped(model.name(node), 8),
    kind: "honest",
    note: node === step.merchant ? "merchant" : "honest",
  }));
  const doubled = twins.map((node) => ({
    name: clipped(model.name(node), 8),
    kind: "twin",
    note: culprits.includes(node) ? "signed both" : "attacker",
  }));
  const counted = [
    { name: `${honest.length} nodes`, kind: "honest", note: "honest" },
    { name: `${doubled.length} nodes`, kind: "twin", note: culprits.length > 0 ? "signed both" : "attacker" },
  ];
  const cards = honest.length + doubled.length > CARDS_MAX ? counted : [...honest, ...doubled];
  const each = Math.min(180, (width - 40) / cards.length);
  return cards.map(({ name, kind, note }, index) =>
    svg(
      "g",
      { class: `card ${kind}`, transform: `translate(${(index - (cards.length - 1) / 2) * each},${CARDS_Y})` },
      svg("rect", { x: 4 - each / 2, y: 0, width: each - 8, height: 72, rx: 10 }),
      text([0, 31], "middle large strong", name),
      text([0, 58], "middle", note),
    ),
  );
}

/** @param {Page} page @param {AttackStep} step @param {Split} split @param {Point} size */
export function sides({ model }, step, split, [width, height]) {
  const { quorum, has_transactions, is_healed, is_weighted } = split;
  const price = step.price ? coins(step.price) : "the coins";
  const halves = split.sides.map((side, index) => {
    const [title, payee] = index === 0 ? ["The merchant's side", "merchant"] : ["The other side", "attacker"];
    const isFinal = side.final_height !== null;
    const present = is_weighted ? `${number(side.votes)} units of stake` : count(side.votes, "voter");
    const votes = `${present} here, ${number(quorum)} needed`;
    const standing = !isFinal ? "stale" : index === 0 ? "tip" : "fork";
    const towards = index === 0 ? 1 : -1;
    /** @type {[Point, Point]} */
    const toParent = [
      [towards * 60, FINAL_Y + BOX.height / 2],
      [towards * (width / 4 - BOX.width / 2 + 20), COMMON_Y - 36],
    ];
    return svg(
      "g",
      { class: "side", transform: `translate(${((index + 0.5) * width) / 2},0)` },
      text([0, 30], "middle large strong", title),
      ...validators(model, step, split, side, width / 2),
      text([0, 156], `middle large strong ${side.votes >= quorum ? "way" : "alarm"}`, votes),
      side.has_halted && text([0, 200], "middle large strong alarm", "halted: it has seen both final blocks"),
      isFinal && svg("path", { class: "tie bold", d: arrow(toParent, 12) }),
      has_transactions &&
        svg(
          "g",
          { class: `box ${standing}`, transform: `translate(0,${FINAL_Y})` },
          svg("rect", { x: -BOX.width / 2, y: -BOX.height / 2, ...BOX, rx: 10 }),
          text([0, -6], "middle large strong inside", isFinal ? `block ${side.final_height}, final` : "not final"),
          text([0, 24], "middle inside", `${price} to the ${payee}`),
        ),
    );
  });
  const [near, far] = split.sides.map((side) => side.final_height !== null);
  const merchant = near ? (far ? "is cheated" : "has delivered") : "waits for a final block";
  return [
    !is_healed && svg("path", { class: "partition", d: `M${width / 2},34V${COMMON_Y - 50}` }),
    text([width / 2, 22], `middle ${is_healed ? "soft" : "strong alarm"}`, is_healed ? "healed" : "partition"),
    ...halves,
    svg(
      "g",
      { class: "box behind", transform: `translate(${width / 2},${COMMON_Y})` },
      svg("rect", { x: -BOX.width / 2, y: -32, width: BOX.width, height: 64, rx: 10 }),
      text([0, 8], "middle large strong inside", "the chain so far"),
    ),
    text([14, COMMON_Y + 8], near && far ? "strong alarm" : "", `The merchant ${merchant}.`),
    step.is_on_copy && !model.header.lesson && text([width - 10, height - 6], "end soft", "on a copy of the network"),
  ];
}
