// The panel with the space-time diagram: its window, its axis, and the causes of a message.

import { download, field, fill, part, svg } from "./dom.js";
import { blockLink, txLink } from "./links.js";
import { nearest } from "./network.js";
import { arrow, happenings, inOrder, lineOf, spaceTime } from "./spacetime.js";
import { CLASSES, caption, classOf, count, duration, isMinor, short } from "./words.js";

const LINES_MAX = 25;
const ARROWS_MAX = 1500;
const [LEFT, TOP, BOTTOM] = [80, 40, 36];
/** The diagram of a classic has one of its last messages or lines for so many pixels of its width. */
const STEP_PIXELS = 48;

/** The first and last time that is drawn. @param {Page} page @param {number} width @returns {number[]} */
function windowOf({ model, moment, choice, clock }, width) {
  if (choice.span !== "block") return [moment.time - Number(choice.span), moment.time];
  if (!model.hasChain) {
    const steps = Math.ceil(width / STEP_PIXELS);
    const messages = model.messages.all.last(50 * steps, moment.time).filter((it) => !isMinor(it));
    const times = [...messages.map((it) => it.sent), ...model.told.last(steps, moment.time).map((it) => it.time_ms)];
    return [(times.sort((one, other) => one - other).slice(-steps)[0] ?? 0) - 1e-6, moment.time];
  }
  const [first, last] = choice.during;
  const isChosen = !choice.block && !clock.isPlaying && first <= moment.time && moment.time <= last;
  const spreads = [choice.block, moment.tip?.id, moment.tip?.parent].map((id) => model.messages.spreads.get(id ?? ""));
  // The newest block may still be on its way.
  const spread = isChosen
    ? choice.during
    : (spreads[0] ?? spreads.find((it) => it && it[1] <= moment.time) ?? spreads[1]);
  if (!spread) return [moment.time - 1000, moment.time];
  const margin = 0.04 * (spread[1] - spread[0]) + 0.05;
  return [spread[0] - margin, spread[1] + margin];
}

/** @param {number} x @param {number} y @param {string} text */
const label = (x, y, text, anchor = "start", fill = "currentColor") =>
  svg("text", { x, y, fill, "text-anchor": anchor }, text);

/** @param {Message[]} messages */
function legend(messages) {
  let left = LEFT;
  const classes = Object.entries(CLASSES).filter(([name]) => messages.some((it) => classOf(it) === name));
  return classes.map(([name, colour]) => {
    left += 7 * name.length + 26;
    return label(left - 7 * name.length - 26, 12, `→ ${name}`, "start", colour);
  });
}

/** @param {Page} page */
export function diagram(page) {
  const { model } = page;
  /** The message that was clicked, and its causes. @type {Message[]} */
  let causes = [];
  if (!model.hasChain) part("span").children[0].textContent = "The last steps, in order";
  field("span").value = page.choice.span;
  part("span").onchange = () => page.choose({ span: field("span").value });
  part("all-messages").onchange = () => page.choose({});
  part("save-diagram").onclick = () =>
    download("diagram.svg", "image/svg+xml", new XMLSerializer().serializeToString(part("diagram").children[0]));
  return () => {
    const { moment, choice } = page;
    const width = part("diagram").clientWidth;
    const [from, to] = windowOf(page, width);
    const hasAll = field("all-messages").checked;
    const wanted = model.messages.all.between(from, to).filter((it) => it.sent >= from && (hasAll || !isMinor(it)));
    // Of many nodes, those that are chosen and those that take part first.
    const early = wanted.slice(0, ARROWS_MAX).flatMap((it) => [it.from, it.to]);
    const nodes = [...new Set([...choice.nodes, ...early, ...moment.present.slice(0, LINES_MAX)])]
      .slice(0, LINES_MAX)
      .sort((one, other) => one - other);
    const row = model.hasChain ? Math.max(11, Math.min(60, 220 / nodes.length)) : Math.max(36, 280 / nodes.length);
    const height = Math.round(TOP + BOTTOM + row * (nodes.length - 1) + 8);
    const all = wanted.filter((it) => nodes.includes(it.from) && nodes.includes(it.to));
    const messages = all.slice(-ARROWS_MAX);
    const marked = causes.filter((it) => messages.includes(it));
    const events = happenings(model, nodes, from, to);
    const isInOrder = !model.hasChain && choice.span === "block";

    fill("diagram", [from, isInOrder || to, width, nodes, messages.length, events.length, marked], () => {
      const times = [...messages.flatMap((it) => [it.sent, it.arrived]), ...events.map((it) => it.time)];
      const { x, sorted } = inOrder(
        isInOrder ? times : [from, to],
        LEFT + (isInOrder ? 24 : 0),
        width - (isInOrder ? 40 : 16),
      );
      const y = (/** @type {number} */ node) => Math.round(TOP + row * nodes.indexOf(node));
      /** @type {import("./spacetime.js").Frame} */
      const frame = { nodes, x, y, box: [LEFT, 18, width - 16, height - 16], size: 11 };
      const click = (/** @type {MouseEvent} */ event) => {
        const box = part("diagram").getBoundingClientRect();
        const lines = messages.map((it) => lineOf(frame, it));
        const message = messages[nearest(lines, [event.clientX - box.left, event.clientY - box.top])];
        causes = message ? model.messages.causes(message) : [];
        if (message) page.clock.goTo(page.moment.time);
        page.choose({});
      };
      const ticks = (width < 600 ? [0, 1] : [0, 0.25, 0.5, 0.75, 1]).map((share) => {
        const time = isInOrder ? (sorted[Math.round(share * (sorted.length - 1))] ?? 0) : from + share * (to - from);
        const text = share && !isInOrder ? `+${duration(time - from)}` : model.stamp(time);
        return label(x(time), height - 4, text, share ? "end" : "start");
      });
      const timers = hasAll ? model.timers.between(from, to).filter((it) => nodes.includes(it.node)) : [];
      const strokes = timers.slice(-ARROWS_MAX).map((it) => `M${x(it.time_ms)},${y(it.node) - 3}v6`);
      const opacity = marked.length > 0 ? 0.25 : messages.length > 150 ? 0.55 : 0.9;
      const names = nodes.flatMap((node) => [
        label(LEFT - 8, y(node) + 4, model.name(node), "end"),
        model.isTraitor(node) && label(LEFT - 8, y(node) + 16, model.traitorLabel, "end", CLASSES["view change"]),
      ]);
      const about = count(messages.length, "message");
      return [
        svg(
          "svg",
          { width, height, "font-family": "sans-serif", "font-size": 11, role: "img", "aria-label": about, click },
          ...names,
          svg("path", { d: strokes.join(""), stroke: CLASSES.other }),
          ...spaceTime(model, frame, messages, events, () => opacity),
          svg("path", {
            d: marked.map((it) => arrow(lineOf(frame, it))).join(""),
            stroke: "currentColor",
            fill: "none",
            "stroke-width": 2,
            class: "causes",
          }),
          ...legend(messages),
          ...ticks,
        ),
      ];
    });
    const limits = [
      nodes.length < moment.present.length && `${nodes.length} of ${count(moment.present.length, "node")}`,
      all.length > messages.length && `the last ${ARROWS_MAX} messages`,
    ].filter(Boolean);
    const shown = limits.length > 0 ? ` Shown: ${limits.join(", ")}.` : "";
    const usual = `${model.hasChain ? "A square is a new tip. " : ""}Click an arrow for its causes.${shown}`;
    const hint = marked[0] ? [...facts(model, marked[0]), ", and what led to it."] : [usual];
    fill("diagram-hint", hint, () => hint);
  };
}

/** @param {Page["model"]} model @param {Message} message */
function facts(model, message) {
  const { kind, text, about, bytes, from, to, sent, arrived } = message;
  const what = text ? caption(model, message) : `${kind}${about ? ` about ${short(about)}` : ""}`;
  const size = bytes > 0 ? `, ${count(bytes, "byte")}` : "";
  const block = about && model.blockById.has(about) && blockLink(about, what);
  const transaction = about && model.payments.has(about) && txLink(about, what);
  return [
    block || transaction || what,
    `${size}, from ${model.name(from)} to ${model.name(to)} in ${duration(arrived - sent)}`,
  ];
}
