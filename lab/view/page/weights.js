// The weight of votes on each branch, where an engine chooses the head by them.

import { number, percent } from "./words.js";

/**
 * Nodes have seen different votes, so these are the weights of one: the chosen node, or else one on the main tip.
 * @param {Page} page
 */
export function branchWeights({ model, moment, choice }) {
  const of = (/** @type {number} */ node) => model.nodes[node]?.engine.at(moment.time)?.weights ?? [];
  const onTip = model.era.validators.filter((node) => moment.tips[node] === moment.tip);
  const node = [...choice.nodes, ...onTip].find((it) => moment.states[it] === "running" && of(it).length > 0);
  const weights = node === undefined ? [] : of(node);
  return { node, byBlock: new Map(weights.map((weight) => [weight.block, weight])) };
}

/** Short enough to stand above a block: `25+5 %`. @param {BranchWeight} weight */
export function weightLabel({ votes, boost, total }) {
  const parts = boost > 0 ? [votes, boost] : [votes];
  return `${parts.map((part) => number(Number(((100 * part) / total).toPrecision(2)))).join("+")} %`;
}

/** @param {BranchWeight} weight */
export function weightText({ votes, boost, total }) {
  const boosted = boost > 0 ? `, and a boost adds ${percent(boost / total)}` : "";
  return `${percent(votes / total)} of the stake votes for this branch${boosted}`;
}
