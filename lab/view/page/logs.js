// The replicated logs of some nodes, side by side: a row for each node, and a column for each index.

import { svg, text } from "./dom.js";

const COLUMNS = 4;
const CELL = 96;
/** The colours that terms take in turn. */
const COLOURS = ["secret", "tip", "fork"];

export const LOGS_WIDTH = COLUMNS * CELL + 16;

/** A node's entries from an index on. Its record leaves out committed ones. @param {Page} page @param {number} node @param {number} first @returns {LogEntry[]} */
function entriesOf({ model, moment }, node, first) {
  const log = model.nodes[node].engine.at(moment.time)?.log ?? [];
  const earlier = [];
  for (let index = first; index < Math.min(log[0]?.index ?? 0, first + COLUMNS); index++)
    earlier.push(model.era.committed.get(index) ?? []);
  return [...earlier.flat(), ...log].filter(({ index }) => index >= first && index < first + COLUMNS);
}

/** @param {Page} page @param {Scene} scene @param {import("./spacetime.js").Frame} frame @param {number} row */
export function logs(page, scene, { nodes, y, box: [left, , , bottom] }, row) {
  const { model } = page;
  const last = Math.max(...nodes.map((node) => model.nodes[node].engine.at(scene.end)?.log?.at(-1)?.index ?? 0));
  const first = Math.max(1, last - COLUMNS + 1);
  const x = (/** @type {number} */ index) => left + (index - first + 0.5) * CELL;
  const height = Math.min(56, row - 10);
  const indices = Array.from({ length: COLUMNS }, (_, column) => first + column);
  /** @param {number} node @param {number} index @param {LogEntry | undefined} entry */
  const cell = (node, index, entry) => {
    const state = entry?.is_committed ? "committed" : "open";
    return svg(
      "g",
      {
        class: entry ? `${COLOURS[entry.term % COLOURS.length]} entry ${state}` : "entry empty",
        transform: `translate(${x(index)},${y(node)})`,
      },
      svg("title", {}, `${model.name(node)}, entry ${index}`),
      svg("rect", { x: 4 - CELL / 2, y: -height / 2, width: CELL - 8, height, rx: 6 }),
      entry && text([0, 7], `middle strong${entry.is_committed ? " inside" : ""}`, `${model.era.round} ${entry.term}`),
    );
  };
  const rows = nodes.flatMap((node) => {
    const entries = new Map(entriesOf(page, node, first).map((entry) => [entry.index, entry]));
    return indices.map((index) => cell(node, index, entries.get(index)));
  });
  return [
    ...indices.map((index) => text([x(index), 24], "middle soft", `entry ${index}`)),
    ...rows,
    text([left + 4, bottom - 6], "soft", "filled: known to be committed"),
  ];
}
