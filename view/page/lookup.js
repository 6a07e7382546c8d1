// The picture of a DHT: its nodes with their ids or zones, and a lookup's key and numbered hops.

import { svg, text } from "./dom.js";
import { layOut } from "./layout.js";
import { Ids, layoutFor, routeOf } from "./route.js";
import { arrow } from "./spacetime.js";
import { caption, clipped, isMinor } from "./words.js";

/** With more nodes, only those that take part are named. */
const NAMED_MAX = 24;
/** With more nodes, ids would overlap at the top of the ring. The list of hops still has them. */
const WITH_IDS_MAX = 16;
const LINES_MAX = 8;

/** @typedef {import("./route.js").Hop} Hop */

/** A classic's last messages, as hops. @param {Page} page @returns {Hop[]} */
function lastMessages({ model, moment }) {
  const since = model.told.last(2, moment.time)[0]?.time_ms ?? moment.time;
  const messages = model.messages.all
    .between(Math.max(since, moment.time - 500), moment.time)
    .filter((it) => !isMinor(it));
  return messages
    .slice(-LINES_MAX)
    .map((it) => ({ from: it.from, to: it.to, time: it.arrived, via: caption(model, it) }));
}

/** The hops in words, and below them the fingers among which the last one was chosen. @param {Page} page @param {Hop[]} hops @param {Ids | undefined} ids @param {number[]} fingers @param {number} owner @param {number} left */
function table({ model }, hops, ids, fingers, owner, left) {
  const name = (/** @type {number} */ node) => clipped(model.name(node), 9) + (ids ? ` (${ids.of(node)})` : "");
  const shown = hops.slice(0, fingers.length > 0 ? LINES_MAX : 2 * LINES_MAX - 2);
  const lines = shown.map(({ from, to, via }, index) =>
    text(
      [left, 72 + 29 * index],
      "large",
      svg("tspan", { class: "strong way" }, `${index + 1}  `),
      `${name(from)} → ${name(to)}  `,
      svg("tspan", { class: "strong" }, clipped(via, 20)),
    ),
  );
  if (!ids || fingers.length === 0) return lines;
  const top = 92 + 29 * shown.length;
  const entries = fingers.slice(-LINES_MAX).map((finger, index) => {
    const isTaken = hops.some(({ from, to }) => from === owner && to === finger);
    const classes = isTaken ? "large strong way" : "large soft";
    const y = top + 28 * (index + 1);
    return [
      text([left + 90, y], `end ${classes}`, `+${ids.finger(owner, finger)}`),
      text([left + 110, y], classes, `→ ${name(finger)}${isTaken ? "  ◀ taken" : ""}`),
    ];
  });
  return [...lines, text([left, top], "large strong", `The fingers of ${name(owner)}`), ...entries.flat()];
}

/** @param {Page} page @param {Scene} scene @param {Point} size @param {Search} [search] */
export function lookup(page, { line }, [width, height], search) {
  const { model, moment } = page;
  const name = search
    ? layoutFor(model, search.mode)
    : model.hasZones
      ? "zones"
      : layoutFor(model, model.header.modes[0]);
  const route = search && routeOf(model, search);
  const hops = route?.hops.slice(0, line?.hops) ?? (model.hasChain ? [] : lastMessages(page));
  const ids = name === "zones" ? undefined : (route?.ids ?? new Ids(model, moment.time));
  // The node whose fingers are shown: that which has chosen the last finger.
  const chooser = hops.findLast(({ via }) => via.startsWith("finger"))?.from ?? search?.node ?? -1;
  const fingers = name === "chord" && search ? (model.tables(chooser, search.time_ms)?.roles.finger ?? []) : [];
  const layout = layOut(page, moment.present, { layout: name, nodes: [] }, search?.key);
  const radius = height / 2 - (ids ? 48 : 8);
  const middle = height / 2 + 95;
  /** @param {Point} place @returns {Point} */
  const pixel = ([x, y], extra = 0) => [middle + x * (radius + 2.5 * extra), height / 2 + y * (radius + extra)];
  const placeOf = (/** @type {number} */ node) => layout.places.get(node) ?? /** @type {Point} */ ([0, 0]);

  const involved = new Set([search?.node, ...hops.flatMap(({ from, to }) => [from, to])]);
  const isOver = route !== undefined && hops.length === route.hops.length;
  const dots = moment.present.map((node) => {
    const [cx, cy] = pixel(placeOf(node));
    const isNamed = involved.has(node) || moment.present.length <= NAMED_MAX;
    const [x, y] = ids ? pixel(placeOf(node), 29) : [cx, cy + 24];
    const role =
      node === search?.node ? "asking" : isOver && node === route.owner ? "owning" : involved.has(node) ? "asked" : "";
    return svg(
      "g",
      { class: `dot ${role}` },
      svg("circle", { cx, cy, r: isNamed ? 11 : 4 }),
      isNamed &&
        text(
          [x, y + 7],
          `middle value ${role ? "strong" : "soft"}`,
          model.name(node) + (ids && moment.present.length <= WITH_IDS_MAX ? ` (${ids.of(node)})` : ""),
        ),
    );
  });
  const arrows = hops.map(({ from, to }, index) => {
    const [[x1, y1], [x2, y2]] = [from, to].map((node) => pixel(placeOf(node)));
    // On a ring, a hop bends towards the middle, around the nodes that it skips.
    const [x, y] = [(x1 + x2) / 2, (y1 + y2) / 2];
    const pull = ids ? Math.min(1, 110 / (Math.hypot(middle - x, height / 2 - y) || 1)) : 0;
    const bend = /** @type {Point} */ ([x + pull * (middle - x), y + pull * (height / 2 - y)]);
    /** @param {number} gap @returns {Point} */
    const before = (gap) => {
      const share = Math.min(1, gap / (Math.hypot(bend[0] - x2, bend[1] - y2) || 1));
      return [x2 + share * (bend[0] - x2), y2 + share * (bend[1] - y2)];
    };
    const [cx, cy] = [(x + bend[0]) / 2, (y + bend[1]) / 2];
    return svg(
      "g",
      { class: "hop" },
      svg("path", { d: `M${x1},${y1}Q${bend} ${before(15)}${arrow([before(15), before(13)], 16)}` }),
      svg("circle", { cx, cy, r: 15 }),
      text([cx, cy + 7], "middle strong inside", String(index + 1)),
    );
  });
  const rays = fingers.map((finger) => `M${pixel(placeOf(chooser))}L${pixel(placeOf(finger))}`);
  const borders = (layout.tree ?? []).map(([from, to]) => `M${pixel(from)}L${pixel(to)}`);
  const left = middle + radius + 140;
  const key = layout.key && [
    pixel(layout.key),
    ids ? pixel(layout.key, -92) : pixel([layout.key[0], layout.key[1] - 0.1]),
  ];
  const rule = name === "chord" ? ", clockwise; +n: the first node n or more ahead" : "";
  const range = ids ? `in brackets: ids from 0 to ${2 ** ids.bits - 1}${rule}` : "";
  const title = search ? `“${clipped(search.words, 14)}” has the key ${ids ? ids.key : "◆"}` : "";
  return [
    name === "chord" && svg("circle", { cx: middle, cy: height / 2, r: radius, class: "tie" }),
    svg("path", { d: borders.join(""), class: "tie" }),
    svg("path", { d: rays.join(""), class: "tie dashed" }),
    ...arrows,
    ...dots,
    key && svg("path", { d: `M${key[0]}m0,-13l13,13l-13,13l-13,-13z`, class: "key" }),
    key && text([key[1][0], key[1][1] + 7], "middle strong value alarm", ids ? `key ${ids.key}` : "key"),
    text([left, 30], "large strong", title),
    text([width - 10, height - 2], "end soft", range),
    ...table(page, hops, ids, fingers, chooser, Math.min(left, width - 400)),
  ];
}
