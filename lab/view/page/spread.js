// How a block spreads over a large network: a dot for each node, and the share that has the block over time.

import { html, svg } from "./dom.js";
import { CLASSES, count, duration, number, percent } from "./words.js";

/** From early to late: steps of viridis, which differ in lightness, too. */
const BANDS = ["#f0d722", "#8fd744", "#35b779", "#21918c", "#3b6ea5", "#7a4fa3"];
const CURVE = { height: 86, left: 44, bottom: 18 };
/** The angle between the seeds of a sunflower, which fill a disc evenly. */
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

/** The chosen block, or else the newest that most nodes have. @param {Page} page */
export function spreadingBlock({ model, moment, choice }) {
  const holders = (/** @type {Block} */ block) =>
    [...moment.holders].reduce((sum, [tip, nodes]) => sum + (tip.height >= block.height ? nodes.length : 0), 0);
  const recent = model.branch(moment.tip, Math.max(0, (moment.tip?.height ?? 0) - 3));
  return model.blockById.get(choice.block) ?? recent.find((it) => 2 * holders(it) > moment.present.length) ?? recent[0];
}

/** How long after its making each node had a block in its chain. @param {Page["model"]} model @param {Block} block */
function delays(model, block) {
  /** @type {Map<string, boolean>} */
  const descends = new Map();
  const hasBlock = (/** @type {string} */ id) => {
    if (!descends.has(id)) descends.set(id, model.branch(model.blockById.get(id), block.height - 1).at(-1) === block);
    return descends.get(id);
  };
  return model.nodes.map(({ tip }) => {
    const first = tip.count(block.time_ms - 1e-3);
    const found = tip.values.slice(first, first + 4).findIndex(hasBlock);
    return found < 0 ? Infinity : Math.max(0, tip.times[first + found] - block.time_ms);
  });
}

/** @type {WeakMap<object, number[][]>} */
const neighboursByTopology = new WeakMap();

/** @param {Page["moment"]} moment */
function neighboursOf({ topology, states }) {
  const known = neighboursByTopology.get(topology);
  if (known) return known;
  /** @type {number[][]} */
  const neighbours = states.map(() => []);
  for (const { from, to } of topology.links.filter((link) => link.state !== "cut")) {
    neighbours[from].push(to);
    neighbours[to].push(from);
  }
  neighboursByTopology.set(topology, neighbours);
  return neighbours;
}

/** The nodes by the least number of links between them and the first. @param {Page["moment"]} moment @param {number} first */
function rings(moment, first) {
  const neighbours = neighboursOf(moment);
  const seen = new Set([first]);
  const all = [[first]];
  for (const ring of all) {
    const next = ring.flatMap((node) => neighbours[node].filter((other) => !seen.has(other) && seen.add(other)));
    if (next.length > 0) all.push(next);
  }
  return [...all, moment.present.filter((node) => !seen.has(node))];
}

/**
 * Draws the dots on a canvas. Returns the curve, which is also the legend, and a sentence.
 * @param {Page} page @param {Block | undefined} block @param {CanvasRenderingContext2D} canvas @param {Point} size
 */
export function drawSpread({ model, moment }, block, canvas, [width, height]) {
  const waits = block ? delays(model, block) : [];
  const sorted = waits.filter(Number.isFinite).sort((one, other) => one - other);
  // A few stragglers must not squeeze all others into one colour.
  const longest = sorted[Math.floor(0.995 * (sorted.length - 1))] || 1;
  const band = (/** @type {number} */ wait) =>
    BANDS[Math.min(BANDS.length - 1, Math.floor((BANDS.length * wait) / longest))];
  const maker = block && (model.maker(block) ?? block.node);
  const groups = maker === undefined ? [moment.present] : rings(moment, maker);
  const total = moment.present.length;
  const radius = Math.max(10, Math.min(width, height - CURVE.height) / 2 - 4);
  const dot = Math.ceil((1.5 * radius) / Math.sqrt(total));
  const order = groups.flatMap((ring) => ring.sort((one, other) => waits[one] - waits[other] || 0));
  for (const [index, node] of order.entries()) {
    const hasIt = Number.isFinite(waits[node]);
    canvas.globalAlpha = hasIt ? 1 : moment.states[node] === "running" ? 0.7 : 0.25;
    canvas.fillStyle = hasIt ? band(waits[node]) : CLASSES.other;
    const [distance, angle] = [radius * Math.sqrt(index / total), index * GOLDEN_ANGLE];
    const [x, y] = [width / 2 + distance * Math.sin(angle), radius + 4 + distance * Math.cos(angle)];
    canvas.fillRect(Math.round(x - dot / 2), Math.round(y - dot / 2), dot, dot);
  }
  if (!block || sorted.length === 0) {
    const running = moment.states.filter((state) => state === "running").length;
    const text = `${number(running)} of ${count(total, "node")} have started, and no block is found yet.`;
    return { curve: html("p", { class: "spread" }, text), hint: "Each dot is a node." };
  }
  const reach = (/** @type {number} */ share) => sorted[Math.ceil(share * total) - 1];
  const marks = [0.5, 0.9].filter((share) => reach(share) !== undefined);
  const reached = marks.map((share) => `${percent(share)} after ${duration(reach(share))}`).join(" and ");
  return {
    curve: curve(sorted, total, longest, width, band),
    hint: `Block ${number(block.height)} by ${model.name(maker)} reached ${reached || count(sorted.length, "node")}. Each dot is a node; the outer ones are more links away from the maker.`,
  };
}

/** @param {number[]} sorted @param {number} total @param {number} longest @param {number} width @param {(wait: number) => string} band */
function curve(sorted, total, longest, width, band) {
  const [columns, base] = [60, CURVE.height - CURVE.bottom];
  const step = (width - CURVE.left - 8) / columns;
  let reached = 0;
  const bars = Array.from({ length: columns }, (_, column) => {
    while (sorted[reached] <= (longest * (column + 1)) / columns) reached++;
    const height = ((base - 8) * reached) / total;
    const fill = band((longest * (column + 0.5)) / columns);
    return svg("rect", { x: CURVE.left + column * step, y: base - height, width: step + 0.5, height, fill });
  });
  return svg(
    "svg",
    {
      class: "spread",
      width,
      height: CURVE.height,
      role: "img",
      "aria-label": "The nodes that have the block, over time",
    },
    ...bars,
    svg("path", { class: "edge", d: `M${CURVE.left},8V${base}H${width - 8}` }),
    ...[0, 1].map((it) =>
      svg("text", { x: CURVE.left - 4, y: base - it * (base - 12), "text-anchor": "end" }, percent(it)),
    ),
    ...["start", "middle", "end"].map((anchor, index) =>
      svg(
        "text",
        { x: CURVE.left + (index * columns * step) / 2, y: CURVE.height - 3, "text-anchor": anchor },
        duration((index * longest) / 2),
      ),
    ),
  );
}
