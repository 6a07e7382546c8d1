// A few nodes on a circle, each with its newest block, and the blocks that are on their way between them.

import { svg, text } from "./dom.js";
import { onCircle } from "./layout.js";
import { arrow } from "./spacetime.js";
import { classOf, clipped } from "./words.js";

export const RING = { width: 470, nodesMax: 10 };
const RADIUS = { ring: 170, node: 34 };
/** Blocks that arrive later than this are not drawn on their way. */
const FLIGHT_MS_MAX = 60_000;

/** @param {Page} page @param {number} top @param {number} bottom @param {(block: Block) => string} standingOf */
export function ring({ model, moment }, top, bottom, standingOf) {
  const { present, time } = moment;
  /** @param {number} node @returns {Point} */
  const place = (node) => {
    const [x, y] = onCircle(
      present.indexOf(node) / present.length,
      Math.min(RADIUS.ring, (bottom - top) / 2 - RADIUS.node),
    );
    return [RING.width / 2 + x, (top + bottom) / 2 + y];
  };
  const links = moment.topology.links.map(({ from, to, state }) =>
    svg("path", { d: `M${place(from)}L${place(to)}`, class: state === "cut" ? "tie dashed" : "tie bold" }),
  );
  const isHidden = (/** @type {number} */ node) => moment.attackers.has(node) && moment.topology.isCutOff[node];
  const highest = Math.max(...present.filter((node) => !isHidden(node)).map((node) => moment.tips[node]?.height ?? 0));
  const nodes = present.map((node) => {
    const tip = moment.tips[node];
    const standing = !tip ? "waiting" : isHidden(node) ? "secret" : standingOf(tip);
    const isBehind = standing === "tip" && (tip?.height ?? 0) < highest;
    const isPlain = !tip || isBehind || moment.states[node] !== "running";
    const inside = isPlain ? "" : " inside";
    return svg(
      "g",
      { class: `holder ${isPlain ? "waiting" : standing}`, transform: `translate(${place(node)})` },
      svg("circle", { r: RADIUS.node }),
      text([0, -3], `middle strong${inside}`, clipped(model.name(node), 6)),
      text([0, 19], `middle${inside}`, moment.states[node] === "running" ? `#${tip?.height ?? 0}` : "down"),
    );
  });
  const underWay = model.messages.all.between(time, time + FLIGHT_MS_MAX).filter((it) => it.sent <= time);
  const flights = underWay.map((message) => {
    const { from, to, sent, arrived, about = "" } = message;
    const block = model.blockById.get(about);
    if (!block || classOf(message) !== "block" || ![from, to].every((it) => present.includes(it))) return undefined;
    const [[x1, y1], [x2, y2]] = [place(from), place(to)];
    const length = Math.hypot(x2 - x1, y2 - y1);
    const [dx, dy] = [(x2 - x1) / length, (y2 - y1) / length];
    // It keeps to the right of its link, so that two blocks can pass each other.
    const along = RADIUS.node + 16 + ((length - 2 * RADIUS.node - 50) * (time - sent)) / (arrived - sent);
    return svg(
      "g",
      {
        class: `flying ${standingOf(block)}`,
        transform: `translate(${x1 + along * dx - 22 * dy},${y1 + along * dy + 22 * dx})`,
      },
      svg("title", {}, `from ${model.name(from)} to ${model.name(to)}`),
      svg("path", {
        d: arrow(
          [
            [0, 0],
            [42 * dx, 42 * dy],
          ],
          12,
        ),
      }),
      svg("rect", { x: -19, y: -15, width: 38, height: 30, rx: 5 }),
      text([0, 7], "middle strong inside", `#${block.height}`),
    );
  });
  return [...links, ...nodes, ...flights];
}
