// The picture of searches that spread from node to node: a flood and superpeers, side by side and hop by hop.

import { svg, text } from "./dom.js";
import { layOut } from "./layout.js";
import { arrow } from "./spacetime.js";
import { clipped, count } from "./words.js";

const TITLES = new Map([
  ["flood", "Flood"],
  ["superpeer", "Superpeers"],
]);
const NODES_MAX = 60;
/** With more nodes, they are dots without names. */
const NAMED_MAX = 24;

/** Whether this picture can show a mode of search. @param {Page["model"]} model @param {string} mode */
export const hasWaves = (model, mode) => TITLES.has(mode) && model.nodes.length <= NODES_MAX;

/** The queries of a search, each with the number of its hop, and whether its receiver had it already. @param {Search} search */
export function queriesOf(search) {
  const depths = new Map([[search.node, 0]]);
  const queries = search.path.filter(([, , kind]) => /_(query|walk)$/.test(kind));
  return queries.map(([from, to]) => {
    const [hop, isDuplicate] = [(depths.get(from) ?? 0) + 1, depths.has(to)];
    if (!isDuplicate) depths.set(to, hop);
    return { from, to, hop, isDuplicate };
  });
}

/** The nodes in columns, by their distance from the searcher. @param {Page} page @param {number} searcher */
function inColumns({ model, moment }, searcher) {
  const neighbours = (/** @type {number} */ node) => model.tables(node, moment.time)?.roles.neighbour ?? [];
  const left = new Set(moment.present.filter((node) => node !== searcher));
  const columns = [[searcher]];
  while (left.size > 0) {
    const next = columns[columns.length - 1].flatMap(neighbours).filter((node) => left.delete(node));
    columns.push(next.length > 0 ? next : [...left].filter((node) => left.delete(node)));
  }
  /** @type {Map<number, Point>} */
  const places = new Map();
  for (const [x, column] of columns.entries()) {
    for (const [y, node] of column.entries())
      places.set(node, [(2 * x) / Math.max(1, columns.length - 1) - 1, 1.15 * ((2 * y + 1) / column.length - 1)]);
  }
  return { places, links: moment.present.flatMap((from) => neighbours(from).map((to) => ({ from, to }))) };
}

/** @param {Page} page @param {Search} search @param {number} hops How far it has got. After the last come the answers. @param {Point} size */
function panel(page, search, hops, [width, height]) {
  const { model, moment } = page;
  const isFlood = search.mode === "flood";
  const { places, links } = isFlood
    ? inColumns(page, search.node)
    : layOut(page, moment.present, { layout: "superpeer", nodes: [] });
  const radius = moment.present.length > NAMED_MAX ? 7 : 23;
  /** @param {number} node @returns {Point} */
  const place = (node) => {
    const [x, y] = places.get(node) ?? [0, 0];
    return [width / 2 + x * (width / 2 - 55), height / 2 - 12 + y * (height / 2 - 82)];
  };
  /** A line between two nodes. In a column, it bends around those between them. @param {number} from @param {number} to */
  const way = (from, to, side = 0) => {
    const [[x1, y1], [x2, y2]] = [place(from), place(to)];
    const length = Math.hypot(x2 - x1, y2 - y1) || 1;
    const [nx, ny] = [(y1 - y2) / length, (x2 - x1) / length];
    const bend = (isFlood && x1 === x2 ? 70 : 0) * Math.sign(y1 - y2) + side;
    /** @type {Point} */
    const middle = [(x1 + x2) / 2 + bend * nx, (y1 + y2) / 2 + bend * ny];
    /** @param {number} gap @returns {Point} */
    const before = (gap) => {
      const share = gap / (Math.hypot(middle[0] - x2, middle[1] - y2) || 1);
      return [x2 + share * (middle[0] - x2), y2 + share * (middle[1] - y2)];
    };
    const line = `M${x1},${y1}Q${middle} ${before(radius + 2)}`;
    return side === 0 ? line : line + arrow([before(radius + 4), before(radius + 2)], 12);
  };
  const queries = queriesOf(search).filter(({ hop }) => hop <= hops);
  const isOver = hops === Infinity;
  const others = isOver ? search.path.filter(([, , kind]) => !/_(query|walk)$/.test(kind)) : [];
  const checked = others.filter(([, , kind]) => kind === "content_ask").map(([, to]) => to);
  const asked = new Set([...queries.map(({ to }) => to), ...checked].filter((node) => node !== search.node));
  // Messages on the same way bend apart, so that each can be counted.
  const lastArrows = others.map(([from, to, kind], index) => {
    const earlier = others.slice(0, index).filter((it) => it[0] === from && it[1] === to).length;
    return svg(
      "path",
      { d: way(from, to, 24 + 36 * earlier), class: `query ${kind === "content_ask" ? "check" : "answer"}` },
      svg("title", {}, `from ${model.name(from)} to ${model.name(to)}${earlier > 0 ? " again" : ""}`),
    );
  });
  const dots = moment.present.map((node) => {
    const isHub = !isFlood && model.tables(node, moment.time)?.is_superpeer;
    const isHolder = search.holders.includes(node);
    const role = node === search.node ? "asking" : isHolder ? "owning" : asked.has(node) ? "asked" : "";
    return svg(
      "g",
      { class: `dot ${role}${isHub ? " hub" : ""}`, transform: `translate(${place(node)})` },
      svg("circle", { r: isHub ? radius + 2 : radius }),
      radius > 7 && text([0, 7], `middle${role ? " strong inside" : ""}`, clipped(model.name(node), 4)),
    );
  });
  const arrows = queries.map(({ from, to, hop, isDuplicate }) =>
    svg("path", { d: way(from, to, 8), class: `query${isDuplicate ? " duplicate" : ""}${hop < hops ? " past" : ""}` }),
  );
  const duplicates = queries.filter((it) => it.isDuplicate).length;
  const costs = isOver
    ? `${count(search.messages, "message")} in all; ${count(asked.size, "node")} asked`
    : `queries: ${queries.length}; duplicates: ${duplicates}; nodes asked: ${asked.size}`;
  return [
    text([width / 2, 24], "middle large strong", TITLES.get(search.mode)),
    svg("path", { d: links.map(({ from, to }) => way(from, to)).join(""), class: "tie faint" }),
    ...arrows,
    ...lastArrows,
    ...dots,
    hops > 0 && text([width / 2, height - 34], "middle large strong", costs),
  ];
}

/** The search of a step, and beside it the same search by the other mode. @param {Page} page @param {Scene} scene @param {Point} size @param {Search} search */
export function waves(page, { line }, [width, height], search) {
  const { header, searches } = page.model;
  const isSame = (/** @type {Search} */ it) => it.node === search.node && it.words === search.words;
  const shown = header.modes
    .filter((mode) => TITLES.has(mode))
    .flatMap((mode) =>
      mode === search.mode ? search : (searches.values.find((it) => it.mode === mode && isSame(it)) ?? []),
    );
  const panels = shown.map((it, index) => {
    const isEarlier = index < shown.indexOf(search);
    const hops = it === search && line?.search ? (line.hops ?? Infinity) : isEarlier ? Infinity : 0;
    return svg(
      "g",
      { class: it.mode, transform: `translate(${(index * width) / shown.length},0)` },
      ...panel(page, it, hops, [width / shown.length, height]),
    );
  });
  const key =
    "blue: the searcher, and answers · red: has the file · green: queries, and who was asked · dashed: duplicates";
  return [...panels, text([width / 2, height - 6], "middle soft", key)];
}
