// What belongs to one engine with one list of validators. A switch of the consensus begins it anew.

import { Graph } from "./graph.js";
import { entry, Timeline } from "./timeline.js";
import { learnVotes } from "./words.js";

export class Era {
  /** The committed entries of replicated logs, by index. @type {Map<number, LogEntry>} */ committed = new Map();
  graph = new Graph();
  hasLogs = false;
  /** Whether votes choose among branches, so that the highest need not win. */
  hasWeights = false;
  /** @type {Timeline<{ view: number, primary: number }>} */ views = new Timeline();

  /** @param {EraFacts} facts */
  constructor(facts) {
    this.facts = facts;
    this.number = facts.eras?.at(-1)?.number ?? 1;
    /** The height of its first block. */
    this.height = facts.eras?.at(-1)?.height ?? 0;
    /** The node of each validator. */
    this.validators = [...facts.nodes.keys()].filter((node) => facts.nodes[node].role === "validator");
    /** What the engine calls a period with one leader. */
    this.round = facts.engine === "pbft" ? "view" : "round";
    /** What a node has a share of. */
    this.power = facts.engine === "pos" ? "stake" : "hash rate";
    learnVotes(facts.votes ?? []);
  }

  /** @param {EngineState} state */
  add(state) {
    this.graph.add(state);
    this.round = state.round?.[0] ?? this.round;
    this.hasWeights ||= state.weights !== undefined;
    this.hasLogs ||= state.log !== undefined;
    for (const it of state.log ?? []) if (it.is_committed) entry(this.committed, it.index, () => it);
  }

  /** Engines number their validators, and the page its nodes. Changes a record to the latter. @param {Entry} record */
  renumber(record) {
    const node = (/** @type {number} */ validator) => this.validators[validator] ?? validator;
    if (record.event === "view") record.primary = node(record.primary);
    if (record.event === "block" && record.seal.kind === "votes")
      record.seal.validators = record.seal.validators.map(node);
    if (record.event !== "engine") return;
    if (record.leader !== undefined) record.leader = node(record.leader);
    for (const tally of record.tallies ?? []) tally.voters = tally.voters.map(node);
    for (const vertex of record.vertices ?? []) vertex.author = node(vertex.author);
  }
}
