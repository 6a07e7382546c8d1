// The picture of a DHT: its nodes with their ids or zones, and a lookup's key and numbered hops.

import { svg, text } from "./dom.js";
import { layOut, onCircle } from "./layout.js";
import { Ids, layoutFor, routeOf } from "./route.js";
import { arrow } from "./spacetime.js";
import { caption, clipped, isMinor } from "./words.js";

/** With more nodes, only those that take part are named. */
const NAMED_MAX = 24;
const LINES_MAX = 8;
/** The least distance between two names beside a ring. */
const NAME_HEIGHT = 23;
/** The key stands among these names, as if it were this node. */
const KEY = -1;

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

/** The hops in words. @param {Hop[]} hops @param {(node: number) => string} name @param {number} left */
const hopList = (hops, name, left) =>
  hops
    .slice(0, 2 * LINES_MAX - 2)
    .map(({ from, to, via }, index) =>
      text(
        [left, 72 + 29 * index],
        "large",
        svg("tspan", { class: "strong way" }, `${index + 1}  `),
        `${name(from)} → ${name(to)}  `,
        svg("tspan", { class: "strong" }, clipped(via, 20)),
      ),
    );

/** A bar for each node on the way, as long as its distance to the key. @param {number[]} way @param {Ids} ids @param {(node: number) => string} name @param {number} left */
function distances(way, ids, name, left) {
  const bars = way.map((node, index) => {
    const length = (340 * ids.toKey(node)) / 2 ** ids.bits;
    return svg(
      "g",
      { class: "distance", transform: `translate(${left},${100 + 28 * index})` },
      text([130, 0], "end", name(node)),
      svg("rect", { x: 140, y: -17, width: length, height: 20 }),
      text([148 + length, 0], "strong", String(ids.toKey(node))),
    );
  });
  return [text([left, 70], "strong", "The distance that is left, clockwise"), ...bars];
}

/** @param {number} chooser @param {number[]} fingers @param {Hop[]} hops @param {Ids} ids @param {(node: number) => string} name @param {Point} corner */
function fingerTable(chooser, fingers, hops, ids, name, [left, top]) {
  const entries = fingers.slice(-LINES_MAX + 1).map((finger, index) => {
    const isTaken = hops.some(({ from, to }) => from === chooser && to === finger);
    const classes = isTaken ? "strong way" : "";
    return svg(
      "g",
      { class: "finger", transform: `translate(${left},${top + 26 * (index + 1)})` },
      text([70, 0], `end ${classes}`, `+${ids.finger(chooser, finger)}`),
      text([80, 0], classes, `→ ${name(finger)}${isTaken ? "  ◀ taken" : ""}`),
    );
  });
  return [text([left, top], "strong", `The fingers of ${name(chooser)}`), ...entries];
}

/** The heights of names on both sides of a ring, moved apart where they would overlap. @param {Map<number, Point>} wanted @param {number} middle @param {number} bottom */
function spreadOut(wanted, middle, bottom) {
  /** @type {Map<number, number>} */
  const heights = new Map();
  for (const isLeft of [true, false]) {
    const side = [...wanted].filter(([, [x]]) => x < middle === isLeft).sort(([, one], [, other]) => one[1] - other[1]);
    let last = -Infinity;
    for (const [index, [node, [, y]]] of side.entries()) {
      last = Math.min(Math.max(y, last + NAME_HEIGHT), bottom - NAME_HEIGHT * (side.length - 1 - index));
      heights.set(node, last);
    }
  }
  return heights;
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
  const isRing = name === "chord" && ids !== undefined;
  const label = (/** @type {number} */ node) => clipped(model.name(node), 9) + (ids ? ` (${ids.of(node)})` : "");
  const chooser = line ? line.chooser : hops.findLast(({ via }) => via.startsWith("finger"))?.from;
  const fingers = isRing && search && chooser !== undefined ? model.tables(chooser, search.time_ms)?.roles.finger : [];
  const layout = layOut(page, moment.present, { layout: name, nodes: [] }, search?.key);
  const radius = height / 2 - (ids ? 44 : 8);
  const middle = height / 2 + 95;
  /** @param {Point} place @returns {Point} */
  const pixel = ([x, y], extra = 0) => [middle + x * (radius + extra), height / 2 + y * (radius + extra)];
  // Chord's ring is drawn to scale, so that its distances can be seen.
  const turnOf = (/** @type {bigint | undefined} */ id) => Number(id ?? 0n) / 2 ** 64;
  /** @param {number} node @returns {Point} */
  const placeOf = (node) => (isRing ? onCircle(turnOf(ids.ofNode[node])) : (layout.places.get(node) ?? [0, 0]));

  const isOver = route !== undefined && hops.length === route.hops.length;
  // The step after the last hop is that from the record to the file.
  const holders = search && line?.hops === undefined ? search.holders.filter((node) => node !== search.node) : [];
  const involved = new Set([search?.node, ...hops.flatMap(({ from, to }) => [from, to])]);
  const named = moment.present.filter(
    (node) => involved.has(node) || holders.includes(node) || moment.present.length <= NAMED_MAX,
  );
  const keyPlace = isRing && search ? onCircle(turnOf(ids.ofKey)) : layout.key;
  const wanted = new Map(named.map((node) => [node, pixel(placeOf(node), 24)]));
  if (keyPlace) wanted.set(KEY, pixel(keyPlace, 24));
  const heights = spreadOut(wanted, middle, height - 14);
  /** Where the name of a dot stands, and how it is anchored. @param {number} node @param {Point} dot */
  const nameAt = (node, [cx, cy]) => {
    if (!ids) return { x: cx, y: cy + 24, anchor: "middle" };
    const y = heights.get(node) ?? cy;
    const reach = Math.max(6, Math.sqrt(Math.max(0, (radius + 24) ** 2 - (y - height / 2) ** 2)));
    return cx < middle ? { x: middle - reach, y, anchor: "end" } : { x: middle + reach, y, anchor: "" };
  };
  const dots = moment.present.map((node) => {
    const [cx, cy] = pixel(placeOf(node));
    const { x, y, anchor } = nameAt(node, [cx, cy]);
    const isOwner = isOver && node === route.owner;
    const part = holders.includes(node) ? "holding" : involved.has(node) ? "asked" : "";
    const role = node === search?.node ? "asking" : isOwner ? "owning" : part;
    return svg(
      "g",
      { class: `dot ${role}` },
      ids && heights.has(node) && svg("path", { d: `M${cx},${cy}L${x},${y}`, class: "tie" }),
      svg("circle", { cx, cy, r: heights.has(node) ? 10 : 4 }),
      heights.has(node) && text([x, y + 7], `${anchor} value ${role ? "strong" : "soft"}`, label(node)),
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
  const ray = (/** @type {number} */ from, /** @type {number} */ to) =>
    `M${pixel(placeOf(from))}L${pixel(placeOf(to))}`;
  const borders = (layout.tree ?? []).map(([from, to]) => `M${pixel(from)}L${pixel(to)}`);
  const left = middle + radius + 160;
  const key = keyPlace && pixel(keyPlace);
  const keyName = key && nameAt(KEY, key);
  const range = ids ? `in brackets: ids from 0 to ${2 ** ids.bits - 1}${isRing ? ", clockwise and to scale" : ""}` : "";
  const title = search ? `“${clipped(search.words, 14)}” has the key ${ids ? ids.key : "◆"}` : "";

  /** What stands beside Chord's ring, and the arc that is left to go. @param {Search} search @param {Ids} ids */
  const progress = (search, ids) => {
    const way = [search.node, ...hops.map(({ to }) => to).filter((node) => node !== route?.owner)].slice(
      -LINES_MAX + 2,
    );
    const last = way[way.length - 1];
    const isLong = Number(ids.toKey(last) > 2 ** (ids.bits - 1));
    const top = 120 + 28 * way.length;
    const has = search.holders.length > 0 ? `is at ${model.names(search.holders, 2)}` : "is unknown";
    const record = `${model.name(route?.owner)} has the record: “${clipped(search.words, 14)}” ${has}`;
    return [
      svg("path", { d: `M${pixel(placeOf(last))}A${radius},${radius} 0 ${isLong} 1 ${key}`, class: "left-over" }),
      ...distances(way, ids, label, left),
      ...(chooser === undefined ? [] : fingerTable(chooser, fingers ?? [], hops, ids, label, [left, top])),
      line && isOver && route.owner !== undefined && text([left, top + 10], "large strong alarm", record),
      line &&
        holders.length > 0 &&
        text([left, top + 46], "large strong file", `${model.name(holders[0])} has the file`),
    ];
  };
  return [
    isRing && svg("circle", { cx: middle, cy: height / 2, r: radius, class: "tie" }),
    ...(isRing && search ? progress(search, ids) : hopList(hops, label, Math.min(left, width - 400))),
    svg("path", { d: borders.join(""), class: "tie" }),
    svg("path", { d: (fingers ?? []).map((finger) => ray(chooser ?? 0, finger)).join(""), class: "tie dashed" }),
    search && svg("path", { d: holders.map((holder) => ray(search.node, holder)).join(""), class: "fetch" }),
    ...arrows,
    ...dots,
    key && svg("path", { d: `M${key}m0,-13l13,13l-13,13l-13,-13z`, class: "key" }),
    keyName && text([keyName.x, keyName.y + 7], `${keyName.anchor} strong value alarm`, ids ? `key ${ids.key}` : "key"),
    text([left, 30], "large strong", title),
    text([width - 10, height - 6], "end soft", range),
  ];
}
