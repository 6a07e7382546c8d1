// What has happened, in sentences.

import { fill, html, options } from "./dom.js";
import { messagesOf } from "./search.js";
import { entry, Timeline } from "./timeline.js";
import { count, duration, number, percent, short } from "./words.js";

/** The most lines that are shown. */
const LINES_MAX = 200;

/**
 * A line. Nodes that do the same soon after each other share one. A quiet line gives way to the next quiet one.
 * @typedef {{ time: number, nodes: number[], text: (who: string) => string, block?: string, tone?: "quiet" | "loud" }} Line
 */

export class Story {
  /** @type {Timeline<Line>} */ lines = new Timeline();
  /** @type {Map<string, Line[]>} */ #byKey = new Map();

  /** @param {import("./model.js").Model} model */
  constructor(model) {
    this.model = model;
  }

  /** Tells a record, before the model has it. @param {Entry} record */
  add(record) {
    const { model } = this;
    const [time, node] = [record.time_ms, model.nodes[record.node]];
    /** @param {string} text @param {Partial<Line>} rest */
    const tell = (text, rest = {}) => this.lines.add(time, { time, nodes: [], text: () => text, ...rest });
    const isAttacker = model.header.nodes[record.node]?.role === "attacker";
    switch (record.event) {
      case "attack":
        return tell(`Attack: ${record.text}.`, { nodes: model.attackers(record), tone: "loud" });
      case "behaviour":
        return this.#join(record, record.name, (who) => `${who}: behaviour “${record.name}”.`, { tone: "loud" });
      case "block": {
        const maker = model.maker(record);
        const text = `Block ${number(record.height)}${maker === undefined ? "" : ` by ${model.name(maker)}`}`;
        return tell(`${text}, with ${count(record.payments.length, "payment")}.`, { block: record.id, tone: "quiet" });
      }
      case "command":
        return tell(`Pressed: ${record.text}.`);
      case "conflict": {
        const pair = [record.kept, record.seen].sort().map(short).join(" and ");
        return this.#join(record, pair, (who) => `${who} saw the payments ${pair} spend the same coin.`, {
          tone: "quiet",
        });
      }
      case "end":
        return tell(`${record.text}.`);
      case "fault":
        // The steps of the attack tell why its node is cut off.
        return isAttacker ? undefined : this.#fault(record, node.fault.values.at(-1));
      case "partition": {
        if (record.groups.length === 0) return tell("The partition has healed.");
        const text = record.groups.map((group) => model.names(group)).join("; ");
        return tell(`Cut off from the others: ${text}.`, { nodes: record.groups.flat(), tone: "loud" });
      }
      case "search": {
        const cost = `${messagesOf(record)} in ${duration(record.latency_ms)}`;
        return tell(`${model.name(record.node)} searched for “${record.words}” by ${record.mode}: ${cost}.`, {
          nodes: [record.node],
        });
      }
      case "state":
        if ((node.state.values.at(-1) ?? (isAttacker ? "stopped" : "running")) === record.state) return;
        if (isAttacker) return tell(`The attacker's own node has ${record.state === "running" ? "joined" : "left"}.`);
        return this.#join(record, record.state, (who) => `${who}: ${record.state}.`);
      case "story":
        return tell(`${record.text}.`, { nodes: node ? [record.node] : [] });
      case "tip":
        return record.depth > 0 ? this.#reorganisation(record) : undefined;
      case "view":
        return this.#join(
          record,
          `view ${record.view} ${record.primary}`,
          () => `${model.name(record.primary)} leads ${model.round} ${record.view}.`,
        );
    }
  }

  /** @param {At} at @param {string} key @param {Line["text"]} text @param {Partial<Line>} rest */
  #join({ time_ms: time, node }, key, text, rest = {}) {
    const same = entry(this.#byKey, key, () => []);
    if (same[0] && time - same[0].time < (this.model.hasChain ? 2000 : 1)) return void same[0].nodes.push(node);
    same[0] = { time, nodes: [node], text, ...rest };
    this.lines.add(time, same[0]);
  }

  /** @param {At & Fault} fault @param {Fault | undefined} earlier */
  #fault(fault, earlier) {
    /** @param {Fault | undefined} it */
    const describe = (it) =>
      [
        it?.cut.length && `cut from ${this.model.names(it.cut.toSorted((one, other) => one - other))}`,
        it?.delay_ms && `delayed by ${duration(it.delay_ms)}`,
        it?.loss && `${percent(it.loss)} of the messages lost`,
        it?.links.length && `slow or lossy links to ${this.model.names(it.links.map(([to]) => to))}`,
      ]
        .filter(Boolean)
        .join(", ") || "healed";
    const text = describe(fault);
    if (text !== describe(earlier))
      this.#join(fault, text, (who) => `${who}: ${text}.`, text === "healed" ? {} : { tone: "loud" });
  }

  /** @param {At & { id: string, depth: number }} record */
  #reorganisation(record) {
    const { model } = this;
    const [old, tip] = [model.tip(record.node, Infinity), model.blockById.get(record.id)];
    if (!old || !tip) return;
    const fork = old.height - record.depth;
    const [dropped, adopted] = [old, tip].map((block) => model.branch(block, fork));
    const text = (/** @type {string} */ who) => {
      const kept = new Set(adopted.flatMap((block) => block.payments));
      const lost = dropped.flatMap((block) => block.payments).filter((id) => !kept.has(id));
      const makers = model.names([...new Set(adopted.flatMap((block) => model.maker(block) ?? []))], 3);
      const isMerchants = model.attacks.values.some((step) => lost.includes(step.payment));
      const payments = ` That took back ${count(lost.length, "payment")}${isMerchants ? ", the merchant's included" : ""}.`;
      const branch = `a heavier branch${makers && ` by ${makers}`}`;
      return `${who} dropped ${count(record.depth, "block")} for ${branch}.${lost.length > 0 ? payments : ""}`;
    };
    this.#join(record, `from ${old.id}`, text, { block: old.id, tone: "loud" });
  }
}

/** @param {Page} page @param {Story} story */
export function storyPanel(page, story) {
  return () => {
    const { model, moment, choice } = page;
    const recent = story.lines
      .last(15 * LINES_MAX, moment.time)
      .sort((one, other) => one.time - other.time)
      .reverse();
    const isShown = (/** @type {Line} */ line, /** @type {number} */ index) =>
      line.tone !== "quiet" || index < 3 || recent[index - 1].tone !== "quiet";
    const lines = recent.filter(isShown).slice(0, LINES_MAX);
    const { start, end } = model;
    const marks = story.lines
      .last(15 * LINES_MAX, end)
      .filter((line) => line.tone === "loud")
      .slice(-LINES_MAX);
    const places = [...new Set(marks.map((line) => ((line.time - start) / (end - start || 1)).toFixed(2)))];
    options(
      "marks",
      places.map((place) => [place, ""]),
    );
    fill("story", [lines.map((line) => [line.time, line.nodes.length]), choice.block, choice.nodes], () =>
      lines.map((line, index) => {
        const click = () => {
          page.clock.goTo(line.time);
          page.choose({ block: line.block ?? "", nodes: line.nodes.slice(0, 100) });
        };
        const isMarked = line.block === choice.block || line.nodes.some((node) => choice.nodes.includes(node));
        const attributes = {
          class: `${line.tone ?? ""}${isMarked ? " marked" : ""}`,
          title: "Go to this time",
          "data-key": index,
          click,
        };
        return html(
          "li",
          {},
          html(
            "button",
            attributes,
            html("time", {}, model.stamp(line.time)),
            line.text(model.names(line.nodes.toSorted((one, other) => one - other))),
          ),
        );
      }),
    );
  };
}
