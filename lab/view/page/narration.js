// Ties the written text of a lesson to the events of its run.

import { html } from "./dom.js";
import { sentence } from "./story.js";

/**
 * The steps of a text, and a last one with what to remember. Each takes its time and its picture from the
 * generated line that it names. Throws if the run has no such line.
 * @param {Page["model"]} model @param {Narration} narration @param {Line[]} lines The opening comes first.
 * @returns {Line[]}
 */
export function narrate(model, narration, lines) {
  const sentences = lines.map((line) => sentence(model, line));
  const names = model.header.nodes.map((node) => node.name);
  let index = 0;
  let clearedAt = -Infinity;
  const steps = narration.steps.map(({ event, after_ms, history_ms, text }) => {
    if (event !== undefined) {
      const later = sentences.findIndex((it, other) => other > index && it.includes(event));
      // A text may tell one search to its end, and then go back to another.
      index = later < 0 ? sentences.findIndex((it) => it.includes(event)) : later;
      if (index < 0) throw new Error(`the run has no event “${event}”`);
    }
    const line = lines[index];
    const time = after_ms === undefined ? (line.until ?? line.time) : line.time + after_ms;
    if (history_ms !== undefined) clearedAt = time - history_ms;
    const words = text.toLowerCase().split(/\W+/);
    const nodes = [...names.keys()].filter((node) => words.includes(names[node]));
    return { ...line, time, until: undefined, nodes, clearedAt, text: () => text };
  });
  return [...steps, { time: steps.at(-1)?.time ?? 0, nodes: [], text: () => narration.command_hint }];
}

/** A text on one line, with its `**terms**` in bold. @param {string} text */
export const marked = (text) =>
  text
    .trim()
    .replace(/\s+/g, " ")
    .split("**")
    .map((piece, index) => (index % 2 === 1 ? html("b", {}, piece) : piece));

/** The last slide of a lesson. @param {Narration} narration */
export const summary = ({ question, remember, command }) =>
  html(
    "div",
    { class: "summary" },
    html("h3", {}, ...marked(question)),
    html("ul", {}, ...remember.map((point) => html("li", {}, ...marked(point)))),
    html("p", {}, "Try it: ", html("code", {}, command)),
  );
