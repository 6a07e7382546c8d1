// What has happened, in sentences.

import { fill, html, options } from "./dom.js";
import { blockLink, hasLedger, txLinks } from "./links.js";
import { isMember } from "./model.js";
import { tellEngine, tellHops, tellLeader } from "./protocol-story.js";
import { hasNotRun, messagesOf } from "./search.js";
import { entry, Timeline } from "./timeline.js";
import { capitalised, caption, coins, count, duration, engineName, isMinor, number, percent, short } from "./words.js";

/** The most lines that are shown. */
const LINES_MAX = 200;

/** Nodes that do the same within this time share a line, in runs with a chain and without. */
const JOIN_MS = { chain: 2000, classic: 1 };
/** The diagram shows at least this much around a line that is clicked. */
const AROUND_MS = 100;

/** @param {import("./model.js").Model} model @param {Line} line */
export const sentence = (model, line) =>
  model.inEraAt(line.time, () => line.text(model.names(line.nodes.toSorted((one, other) => one - other))));

const STATES = new Map([
  ["stopped", "crashed"],
  ["paused", "froze"],
  ["running", "came back"],
]);

export class Story {
  /** What the panel tells. @type {Timeline<Line>} */ lines = new Timeline();
  /** What a lecture tells. @type {Timeline<Line>} */ steps = new Timeline();
  /** The number of lines so far. */
  count = 0;
  /** When the first engine has remarked on something since the last new leader. @type {number | undefined} */
  troubledSince;
  /** @type {Map<string, { line?: Line, nodes: Set<number> }>} */ #byKey = new Map();
  /** @type {Map<string, Line>} */ #byBlock = new Map();
  /** By the block that came first. @type {Map<string, Line>} */ #forks = new Map();

  /** @param {import("./model.js").Model} model */
  constructor(model) {
    this.model = model;
  }

  /** @param {Line} line */
  tell(line) {
    this.count++;
    if (line.level !== "detail") this.lines.add(line.time, line);
    if (line.level !== "routine") this.steps.insert(line.time, line);
  }

  /** Tells a line whose record may come after later ones. @param {Line} line */
  #insert(line) {
    this.count++;
    for (const list of [this.lines, this.steps]) list.insert(line.time, line);
  }

  /** Tells a record, before the model has it. @param {Entry} record */
  add(record) {
    const { model } = this;
    const [time, node] = [record.time_ms, model.nodes[record.node]];
    /** @param {string} text @param {Partial<Line>} rest */
    const tell = (text, rest = {}) => this.tell({ time, nodes: [], text: () => text, ...rest });
    const isAttacker = model.header.nodes[record.node]?.role === "attacker";
    switch (record.event) {
      case "attack":
        return tell(`${capitalised(record.text)}.`, { nodes: model.attackers(record), tone: "loud", attack: record });
      case "behaviour":
        return this.join(record, record.name, (who) => `${who}: behaviour “${record.name}”.`, { tone: "loud" });
      case "block":
        return this.#block(record);
      case "command":
        return tell(`Pressed: ${record.text}.`);
      case "conflict": {
        const pair = [record.kept, record.seen].sort().map(short).join(" and ");
        return this.join(record, pair, (who) => `${who} saw the transactions ${pair} spend the same UTXO.`, {
          transactions: () => [record.kept, record.seen].sort(),
          tone: "quiet",
        });
      }
      case "dropped": {
        const { from, to } = record;
        const text =
          from === to
            ? `Block ${number(to)} was dropped: no running node has it any more.`
            : `Blocks ${number(from)} to ${number(to)} were dropped: no running node has them any more.`;
        return this.#insert({ time, nodes: [], text: () => text, tone: "loud" });
      }
      case "end":
        return tell(`${record.text}.`, { level: model.header.lesson && "routine" });
      case "engine":
        return tellEngine(this, record);
      case "era":
        return this.#era(record);
      case "fault":
        // The steps of the attack tell why its node is cut off.
        return isAttacker ? undefined : this.#fault(record, node.fault.values.at(-1));
      case "move":
        return this.#insert({
          time,
          nodes: record.nodes,
          text: () => record.text,
          tone: record.begins ? "loud" : undefined,
        });
      case "nodes":
        return this.#members(time, record.nodes);
      case "partition":
        return this.#partition(record);
      case "payment": {
        if (!record.submitted || model.validators === 1) return;
        // It comes before what the engine does about it at the same time.
        const before = { node: record.node, time_ms: time - 0.002 };
        return this.join(before, "payment", (who) => `A client sent a transaction to ${who}.`, { level: "detail" });
      }
      case "search":
        return this.#search(record);
      case "state": {
        if ((node.state.values.at(-1) ?? (isAttacker ? "stopped" : "running")) === record.state) return;
        if (isAttacker) return tell(`The attacker's own node has ${record.state === "running" ? "joined" : "left"}.`);
        const verb = record.is_shut_down ? "stopped" : (STATES.get(record.state) ?? record.state);
        return this.join(record, verb, (who) => `${who} ${verb}.`, {
          // A simulated switch restarts all nodes at one instant.
          isRedundant: () => model.eras.times.includes(time),
        });
      }
      case "story":
        return tell(`${record.text}.`, { nodes: node ? [record.node] : [] });
      case "tip": {
        const line = this.#byBlock.get(record.id);
        // A fork has settled when both of its blocks have spread.
        for (const it of [line, this.#forks.get(record.id)]) if (it) it.until = time;
        return record.depth > 0 ? this.#reorganisation(record) : undefined;
      }
      case "view":
        return tellLeader(this, record);
    }
  }

  /** @param {Search} search */
  #search(search) {
    const { model } = this;
    tellHops(this, search);
    const others = [...new Set(search.holders)].filter((holder) => holder !== search.node);
    const own = search.holders.length > 0 ? "only it has the file itself" : "nothing found";
    const found = others.length > 0 ? `found at ${model.names(others, 2)}` : own;
    const cost = `${messagesOf(search)} in ${duration(search.latency_ms)}`;
    const what = `for “${search.words}” by ${search.mode}`;
    const text = hasNotRun(search)
      ? `${model.name(search.node)} could not search ${what}: ${search.failure}.`
      : `${model.name(search.node)} searched ${what}: ${found}, with ${cost}.`;
    this.tell({ time: search.time_ms, nodes: [search.node], text: () => text, search });
  }

  /** @param {At & EraFacts} record */
  #era({ time_ms: time, nodes, engine }) {
    const { model } = this;
    this.troubledSince = undefined;
    this.#byKey.clear();
    this.#members(time, nodes);
    const before = model.era;
    const text = () => {
      const { number: era, height, validators } = model.era;
      const what =
        era > before.number ? `Era ${era} begins at block ${number(height)}` : `The chain is back in era ${era}`;
      return `${what}: ${engineName(engine)}${validators.length > 0 ? `, validated by ${model.names(validators)}` : ""}.`;
    };
    this.tell({ time, nodes: [], text, tone: "loud" });
  }

  /** @param {number} time @param {NodeFacts[]} all */
  #members(time, all) {
    const before = this.model.nodesAt(Infinity);
    for (const [node, facts] of all.entries()) {
      if (isMember(facts) === isMember(before[node])) continue;
      const verb = isMember(facts) ? "joined" : "left";
      this.join({ time_ms: time, node }, verb, (who) => `${who} ${verb} the network.`);
    }
  }

  /** Tells a record that the model has. @param {Entry} record */
  addLast(record) {
    if (record.event === "receive" && !this.model.hasChain) this.#message(record);
  }

  /** Tells what a node does, in one line with others that do the same. @param {At} at @param {string} key @param {Line["text"]} text @param {Partial<Line>} rest */
  join({ time_ms: time, node }, key, text, rest = {}) {
    const same = entry(this.#byKey, key, () => ({ line: undefined, nodes: new Set() }));
    if (!same.line || time - same.line.time >= JOIN_MS[this.model.hasChain ? "chain" : "classic"]) {
      same.line = { time, nodes: [], text, ...rest };
      same.nodes.clear();
      this.tell(same.line);
    }
    if (!same.nodes.has(node)) same.line.nodes.push(node);
    same.nodes.add(node);
    same.line.until = time;
  }

  /** @param {Block} block */
  #block(block) {
    const { model } = this;
    const maker = model.maker(block);
    const text = () => {
      // The record that a revert has dropped the sibling can come after this block.
      const sibling = model.tree.earlierSibling(block);
      const start = model.eraStarts.get(block.id);
      if (start) return `Block ${number(block.height)} is the first of era ${start.number}, and final.`;
      const step = model.attackAt(block.time_ms);
      const made = `Block ${number(block.height)}${maker === undefined ? "" : ` by ${model.name(maker)}`}`;
      const price = step?.price ? coins(step.price) : "the coins";
      const secret = model.isSecret(block) ? ", kept secret" : "";
      if (step && block.payments.includes(step.payment)) return `${made}${secret} pays ${price} to the merchant.`;
      if (step && block.payments.includes(step.rival))
        return `${made}${secret && `${secret},`} pays the same ${price} back to the attacker.`;
      if (step) return `${made}${secret}.`;
      const voters = block.seal.kind === "votes" ? block.seal.validators : [];
      const certified = voters.length > 1 ? `, has the votes of ${model.names(voters)}` : "";
      if (!sibling && block.payments.length > 0)
        return `${made}, with ${count(block.payments.length, "transaction")}${certified}.`;
      const parent = model.blockById.get(block.parent);
      const by = parent && model.maker(parent);
      const base =
        parent && ` builds on block ${number(parent.height)}${by === undefined ? "" : ` by ${model.name(by)}`}`;
      if (!sibling) return `${made}${base ?? ""}.`;
      const isHonest = maker !== undefined && (model.nodes[maker].behaviour.at(block.time_ms) ?? "honest") === "honest";
      const other = `block ${number(block.height)} by ${model.name(model.maker(sibling))}`;
      return `${made} forks the chain: ${isHonest ? `${other} had not reached it` : `it competes with ${other}`}.`;
    };
    /** @type {Line} */
    const line = { time: block.time_ms, nodes: [], text, block: block.id, tone: "quiet" };
    const sibling = model.tree.earlierSibling(block);
    if (sibling) entry(this.#forks, sibling.id, () => line);
    if (block.height === 0) line.level = "routine";
    if (model.tree.isDropped(block.id, Infinity)) this.#byBlock.delete(block.id);
    if (entry(this.#byBlock, block.id, () => line) === line) this.tell(line);
  }

  /** @param {{ time_ms: number, groups: number[][] }} partition */
  #partition({ time_ms: time, groups }) {
    const { model } = this;
    // The steps of an attack tell that the attacker hides and comes back.
    const isRedundant = () => {
      const step = model.attackAt(time + 1) ?? model.attackAt(time - 1);
      return step !== undefined && groups.flat().every((node) => model.attackers(step).includes(node));
    };
    if (groups.length === 0)
      return this.tell({ time, nodes: [], text: () => "The partition has healed.", isRedundant });
    const sides = [...new Set(groups.map((group) => model.names([...new Set(group)])))];
    const text = () => `Cut off from the others: ${sides.join("; ")}.`;
    this.tell({ time, nodes: [...new Set(groups.flat())], text, tone: "loud", isRedundant });
  }

  /** A classic's message is a step, once the model has it. @param {Receive} record */
  #message({ time_ms: time, node, from }) {
    const { model } = this;
    const message = model.messages.all.at(time);
    if (!message || isMinor(message)) return;
    const sender = model.name(from) + (model.isTraitor(from) ? ` (${model.traitorLabel})` : "");
    const text = () => `${sender} tells ${model.name(node)}: ${caption(model, message)}.`;
    this.tell({ time, nodes: [from], text, level: "detail", message });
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
      this.join(fault, text, (who) => `${who}: ${text}.`, text === "healed" ? {} : { tone: "loud" });
  }

  /** @param {At & { id: string, depth: number }} record */
  #reorganisation(record) {
    const { model } = this;
    const [old, tip] = [model.tip(record.node, Infinity), model.blockById.get(record.id)];
    if (!old || !tip) return;
    const fork = old.height - record.depth;
    const [dropped, adopted] = [old, tip].map((block) => model.branch(block, fork));
    const transactions = () => {
      const kept = new Set(adopted.flatMap((block) => block.payments));
      return dropped.flatMap((block) => block.payments).filter((id) => !kept.has(id));
    };
    const text = (/** @type {string} */ who) => {
      const lost = transactions();
      const makers = model.names([...new Set(adopted.flatMap((block) => model.maker(block) ?? []))], 3);
      const isMerchants = model.attacks.values.some((step) => lost.includes(step.payment));
      const payments = ` That reversed ${count(lost.length, "transaction")}${isMerchants ? ", the merchant's included" : ""}.`;
      const isSwitch = adopted.some((block) => model.eraStarts.has(block.id));
      const branch = isSwitch ? "the new era" : `a heavier branch${makers && ` by ${makers}`}`;
      return `${who} dropped ${count(record.depth, "block")} for ${branch}.${lost.length > 0 ? payments : ""}`;
    };
    this.join(record, `from ${old.id}`, text, { block: old.id, transactions, tone: "loud" });
  }
}

/** @param {Page} page @param {Story} story */
export function storyPanel(page, story) {
  return () => {
    const { model, moment, choice } = page;
    const recent = story.lines
      .last(15 * LINES_MAX, moment.time)
      .filter((line) => !line.isRedundant?.())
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
          const during = [line.since ?? line.time - AROUND_MS, (line.until ?? line.time) + AROUND_MS];
          page.choose({ block: line.block ?? "", nodes: line.nodes.slice(0, 100), during });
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
          html("button", attributes, html("time", {}, model.stamp(line.time)), sentence(model, line)),
          hasLedger() && linksOf(line),
        );
      }),
    );
  };
}

/** The links beside a line: to its transactions, or else to its block. @param {Line} line */
function linksOf({ block, transactions }) {
  const ids = transactions?.() ?? [];
  if (ids.length > 0) return html("small", {}, "tx ", ...txLinks(ids, 2));
  return block && html("small", {}, "block ", blockLink(block));
}
