// What all space-time diagrams share: a line for each node, arrows with their values, and what happens on the lines.

import { svg } from "./dom.js";
import { CLASSES, caption, classOf, clipped } from "./words.js";

/** With more different messages, none shows its values. */
const CAPTIONS_MAX = 60;
export const LETTERS_MAX = 46;
/** The mean width of a letter, as a share of the type's size. */
const LETTER = 0.56;

/**
 * @typedef {{ time: number, node: number, text: string, kind: "crash" | "lost" | "note" | "tip" }} Happening
 * @typedef {object} Frame
 * @property {number[]} nodes
 * @property {(time: number) => number} x
 * @property {(node: number) => number} y
 * @property {[number, number, number, number]} box The left, top, right and bottom of the room for text.
 * @property {number} size The size of the type.
 */

/** What happens on the lines of some nodes. @param {Page["model"]} model @param {number[]} nodes @param {number} from @param {number} to */
export function happenings(model, nodes, from, to) {
  /** @type {Happening[]} */
  const all = [];
  for (const node of nodes) {
    const { state, tip, engine } = model.nodes[node];
    /** @template T @param {import("./timeline.js").Timeline<T>} line @param {(value: T, time: number, last: T | undefined) => unknown} take */
    const each = (line, take) => {
      const end = line.count(to);
      for (let index = Math.max(line.count(from), end - 100); index < end; index++)
        take(line.values[index], line.times[index], line.values[index - 1]);
    };
    each(state, (value, time) => value === "stopped" && all.push({ time, node, text: "crashes", kind: "crash" }));
    each(tip, (id, time) =>
      all.push({ time, node, text: `block ${model.blockById.get(id)?.height ?? ""}`, kind: "tip" }),
    );
    each(
      engine,
      (state, time, last) =>
        state?.remark &&
        state.remark !== last?.remark &&
        all.push({ time, node, text: state.remark.split(",")[0], kind: "note" }),
    );
  }
  for (const { time_ms: time, node, text, label = text, from: sender } of model.told.between(from, to).slice(-100)) {
    if (node === null || !nodes.includes(node)) continue;
    const isLost = typeof sender === "number";
    all.push({ time, node, text: isLost ? text : label, kind: isLost ? "lost" : "note" });
  }
  return all.sort((one, other) => one.time - other.time);
}

/**
 * A scale on which some times are equally far apart, whatever lies between them.
 * @param {number[]} times @param {number} left @param {number} right
 * @param {number} stagger Every second time is later by this share of a step, so that a broadcast's arrows fan out.
 */
export function inOrder(times, left, right, stagger = 0) {
  const sorted = [...new Set(times)].sort((one, other) => one - other);
  const step = (right - left) / Math.max(1, sorted.length - 1);
  const place = (/** @type {number} */ index) =>
    left + step * (index + (index % 2 === 1 && index < sorted.length - 1 ? stagger : 0));
  const x = (/** @type {number} */ time) => {
    const next = sorted.findIndex((it) => it >= time);
    if (next <= 0) return next < 0 ? right : left;
    const early = (sorted[next] - time) / (sorted[next] - sorted[next - 1]);
    return place(next) - early * (place(next) - place(next - 1));
  };
  return { x, sorted };
}

/** @param {[Point, Point]} line */
export function arrow([[x1, y1], [x2, y2]], head = 6) {
  const angle = Math.atan2(y2 - y1, x2 - x1);
  const barb = (/** @type {number} */ turn) =>
    [x2 - head * Math.cos(angle + turn), y2 - head * Math.sin(angle + turn)].map((value) => value.toFixed(1));
  const end = `${x2.toFixed(1)},${y2.toFixed(1)}`;
  return `M${x1.toFixed(1)},${y1.toFixed(1)}L${end}M${barb(0.35)}L${end}L${barb(-0.35)}`;
}

/** @param {Frame} frame @param {Message} message @returns {[Point, Point]} */
export const lineOf = ({ x, y }, { from, to, sent, arrived }) => [
  [x(sent), y(from)],
  [x(arrived), y(to)],
];

/** Places texts so that none covers another. One that finds no room is left out. @param {Frame} frame @param {boolean} isOnce Whether to leave repetitions out, too. */
function writer({ box: [left, top, right, bottom], size }, isOnce) {
  /** @type {number[][]} */
  const taken = [];
  const written = new Set();
  /** @param {string} whole @param {Point[]} places @param {string} fill */
  return (whole, places, fill) => {
    if (isOnce && written.has(whole)) return;
    const text = clipped(whole, LETTERS_MAX);
    const half = (LETTER * size * text.length) / 2;
    for (const [wanted, y] of places) {
      const x = Math.max(left + half, Math.min(right - half, wanted));
      const isFree = taken.every(
        ([other, line, room]) => Math.abs(other - x) > half + room + 4 || Math.abs(line - y) > 1.1 * size,
      );
      if (!isFree || y - size / 2 < top || y + size / 2 > bottom) continue;
      taken.push([x, y, half]);
      written.add(whole);
      return svg(
        "text",
        { x, y: y + 0.35 * size, fill, "font-size": size, "text-anchor": "middle", class: "value" },
        text,
      );
    }
  };
}

/**
 * The lines, arrows, marks and texts of a diagram.
 * @param {Page["model"]} model @param {Frame} frame @param {Message[]} messages @param {Happening[]} events
 * @param {(message: Message) => number} opacity
 */
export function spaceTime(model, frame, messages, events, opacity) {
  const { nodes, x, y, size, box } = frame;
  const scale = size / 11;
  /** @param {string} d @param {string} stroke */
  const path = (d, stroke, rest = {}) => svg("path", { d, stroke, fill: "none", "stroke-width": scale, ...rest });
  const colourOf = (/** @type {Message} */ it) =>
    model.isTraitor(it.from) ? CLASSES["view change"] : CLASSES[classOf(it)];

  /** @type {Map<string, Message[]>} */
  const styles = new Map();
  /** @type {Map<string, Message[]>} */
  const broadcasts = new Map();
  for (const it of messages) {
    const [style, broadcast] = [
      `${colourOf(it)} ${opacity(it)} ${it.isUnderWay}`,
      `${it.from} ${it.sent} ${caption(model, it)}`,
    ];
    styles.get(style)?.push(it) ?? styles.set(style, [it]);
    broadcasts.get(broadcast)?.push(it) ?? broadcasts.set(broadcast, [it]);
  }
  const arrows = [...styles.values()].map((group) =>
    path(group.map((it) => arrow(lineOf(frame, it), 6 * scale)).join(""), colourOf(group[0]), {
      opacity: opacity(group[0]),
      "stroke-dasharray": group[0].isUnderWay && "7 5",
    }),
  );

  const marks = events.map(({ time, node, kind }) => {
    const [left, top, half] = [x(time), y(node), 3 * scale];
    if (kind === "note") return svg("circle", { cx: left, cy: top, r: half, fill: "currentColor" });
    if (kind === "tip")
      return svg("path", {
        d: `M${left - half},${top - half}h${2 * half}v${2 * half}h${-2 * half}z`,
        class: "decided",
        fill: "currentColor",
      });
    const cross = `M${left - 2 * half},${top - 2 * half}l${4 * half},${4 * half}m0,${-4 * half}l${-4 * half},${4 * half}`;
    return path(cross, CLASSES["view change"], { "stroke-width": 2 * scale });
  });

  // Those that matter most choose their places first: Byzantine messages, what stands out, and then the newest.
  const write = writer(frame, model.hasChain);
  const rank = (/** @type {Message[]} */ group) =>
    Math.max(...group.map(opacity)) + Number(model.isTraitor(group[0].from));
  const groups = broadcasts.size > CAPTIONS_MAX ? [] : [...broadcasts.values()].reverse();
  const captions = groups
    .sort((one, other) => rank(other) - rank(one))
    .filter((group) => rank(group) > 0.3)
    .map((group) => () => {
      /** @type {Point[]} */
      const places = [0.5, 0.3, 0.7, 0.15, 0.85].flatMap((share) =>
        group.map((it) => {
          const [[x1, y1], [x2, y2]] = lineOf(frame, it);
          // In the gap next to the sender's line, where it is clear whose it is.
          const along = share / Math.max(1, Math.abs(nodes.indexOf(it.to) - nodes.indexOf(it.from)));
          return /** @type {Point} */ ([x1 + along * (x2 - x1), y1 + along * (y2 - y1)]);
        }),
      );
      return write(
        caption(model, group[0]),
        places,
        model.isTraitor(group[0].from) ? CLASSES["view change"] : "currentColor",
      );
    });
  const notes = (events.length > CAPTIONS_MAX ? [] : events.toReversed())
    .filter(({ text }) => text)
    .map(({ time, node, text, kind }) => () => {
      /** @type {Point[]} */
      const places = [-1, 1].map((side) => [x(time), y(node) + side * size]);
      return write(text, places, ["crash", "lost"].includes(kind) ? CLASSES["view change"] : "currentColor");
    });
  const lanes = path(nodes.map((node) => `M${box[0]},${y(node)}H${box[2]}`).join(""), CLASSES.other, { opacity: 0.5 });
  const texts = model.hasChain ? [...captions, ...notes] : [...notes, ...captions];
  return [lanes, ...arrows, ...marks, ...texts.map((place) => place())];
}
