// How figures, lists and messages are put into words and colours.

const NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** Three digits, or all of a whole number. @param {number} value */
export const number = (value) => (value >= 1000 ? Math.round(value).toLocaleString("en") : NUMBER.format(value));

/** @param {number} share */
export const percent = (share) => `${number(100 * share)} %`;

/** @param {number} value @param {string} noun */
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;

const ENGINES = new Map([
  ["pow", "proof of work"],
  ["pos", "proof of stake"],
  ["pbft", "pBFT"],
  ["none", "no ledger"],
]);

/** @param {string} engine */
export const engineName = (engine) => ENGINES.get(engine) ?? engine;

/** An amount of units, in whole coins if it has many. @param {number} units */
export const coins = (units) => count(Number((units / 1e8).toPrecision(4)), "coin");

/** The name of a node, such as p2, stays as it is. @param {string} text */
export const capitalised = (text) => text.replace(/^[a-z](?![a-z]*\d)/, (letter) => letter.toUpperCase());

/** @param {string} text @param {number} max */
export const clipped = (text, max) => (text.length > max ? `${text.slice(0, max - 1)}…` : text);

/** The beginning of an id, as the command line shows it. @param {string} id */
export const short = (id) => id.slice(0, 12);

/** @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${number(ms)}\u00a0ms`;
  return ms < 180_000 ? `${number(ms / 1000)} s` : `${number(ms / 60_000)} min`;
}

/** A time as on a stopwatch. @param {number} ms */
export function stopwatch(ms) {
  const tenths = Math.floor(Math.max(0, ms) / 100);
  const [minutes, seconds] = [Math.floor(tenths / 600), ((tenths % 600) / 10).toFixed(1).padStart(4, "0")];
  if (minutes < 60) return `${minutes}:${seconds}`;
  return `${Math.floor(minutes / 60)}:${String(minutes % 60).padStart(2, "0")}:${seconds}`;
}

/** The classes of messages, with the colours of Okabe and Ito, which the colour-blind can tell apart. @type {Record<string, string>} */
export const CLASSES = {
  block: "#0072b2",
  "pre-prepare": "#cc79a7",
  prepare: "#e69f00",
  commit: "#56b4e9",
  "view change": "#d55e00",
  transaction: "#009e73",
  control: "#b8742a",
  other: "#8a929c",
};

/** @type {Map<string, string>} */
const CLASS_OF_KIND = new Map([
  ["block", "block"],
  ["push_block", "block"],
  ["pre_prepare", "pre-prepare"],
  ["prepare", "prepare"],
  ["commit", "commit"],
  ["view_change", "view change"],
  ["new_view", "view change"],
  ["batch", "transaction"],
  ["push_payment", "transaction"],
  ["request", "transaction"],
]);

const PALETTE = Object.values(CLASSES).slice(0, -2);
/** @type {Set<string>} */
const learnt = new Set();

/** Gives a classic's kind of message a class and a colour of its own. @param {string} kind */
export function learnKind(kind) {
  if (kind === "upkeep") return;
  // A message that is a bare value has no name.
  const name = /^[a-z-]+$/.test(kind) && kind !== "other" ? kind : "message";
  CLASS_OF_KIND.set(kind, name);
  if (!learnt.has(name)) CLASSES[name] = PALETTE[learnt.size % PALETTE.length];
  learnt.add(name);
}

/** Gives an engine's votes the colours of pBFT's. @param {string[]} kinds */
export function learnVotes(kinds) {
  const colours = [CLASSES["pre-prepare"], CLASSES.prepare, CLASSES.commit];
  for (const [index, kind] of kinds.filter((it) => /^[a-z_]+$/.test(it) && !CLASS_OF_KIND.has(it)).entries()) {
    const name = kind.replaceAll("_", " ");
    CLASSES[name] = colours[index % colours.length];
    CLASS_OF_KIND.set(kind, name);
  }
}

/** A message with values matters to its engine, even if it is no vote for a block. @param {Message} message */
export function classOf({ kind, text }) {
  return CLASS_OF_KIND.get(kind) ?? (text && learnt.size === 0 && kind !== "upkeep" ? "control" : "other");
}

/** Whether a message is a transaction or maintenance traffic. A classic may give its own these names. @param {Message} message */
export const isMinor = (message) =>
  classOf(message) === "other" || (classOf(message) === "transaction" && learnt.size === 0);

/** A message with its values. @param {import("./model.js").Model} model @param {Message} message */
export function caption(model, { kind, text, about }) {
  // A classic's messages have Rust's `Some` around optional values.
  if (!model.hasChain) return text?.replace(/\bsome\((\([^()]*\)|[^()]*)\)/g, "$1") ?? kind;
  const block = model.blockById.get(about ?? "");
  const values = text ?? (block && `block ${block.height}`);
  const name = kind.replace(/^push_/, "").replaceAll("_", "-");
  if (!values) return name;
  return values.startsWith(`${name} `) ? values : `${name}(${values})`;
}
