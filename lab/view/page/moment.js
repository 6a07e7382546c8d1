// The network at one time: who is there, who reaches whom, and who is on which branch.

/** How far below its tip the main chain is followed. */
const DEPTH = 1000;

/** @typedef {{ from: number, to: number, state: "open" | "slow" | "cut" }} Link */
/** @typedef {{ key: string, links: Link[], isCutOff: boolean[] }} Topology */
/** @typedef {"tip" | "behind" | "fork" | "secret" | "down"} Standing */

export class Moment {
  /** @param {import("./model.js").Model} model @param {number} time @param {Moment} [earlier] */
  constructor(model, time, earlier) {
    this.model = model;
    this.time = time;
    const facts = model.nodesAt(time);
    this.states = model.nodes.map((node, index) => {
      if (!facts[index] || facts[index].role === "removed") return "absent";
      const state = node.state.at(time) ?? (model.header.is_simulated ? "stopped" : "running");
      return facts[index].role === "attacker" && node.state.at(time) !== "running" ? "absent" : state;
    });
    this.present = [...facts.keys()].filter((node) => this.states[node] !== "absent");
    this.attack = model.attackAt(time);
    this.attackers = new Set(this.attack ? model.attackers(this.attack) : []);
    const key = `${model.topology.count(time)} ${model.topology.times[0]} ${[...this.attackers]}`;
    /** @type {Topology} */
    this.topology = earlier?.topology.key === key ? earlier.topology : this.#topology(key);
    this.tips = model.nodes.map((_, node) => model.tip(node, time));
    /** Whether no node runs. The chain is then the one that they have stored. */
    this.isStopped = this.present.every((node) => this.states[node] === "stopped");
    /** The nodes by their tip, without stopped ones as long as others run. @type {Map<Block, number[]>} */
    this.holders = new Map();
    for (const node of this.present) {
      const tip = this.tips[node];
      if (!tip || (this.states[node] === "stopped" && !this.isStopped)) continue;
      this.holders.get(tip)?.push(node) ?? this.holders.set(tip, [node]);
    }
    this.tip = this.#mainTip() ?? model.tree.last(1, time).at(0);
    const main = model.branch(this.tip, (this.tip?.height ?? 0) - DEPTH);
    this.main = new Set(main);
    /** The height from which on the main chain is known. */
    this.lowest = main.at(-1)?.height ?? Infinity;
  }

  /**
   * The highest tip in the largest part of the network. Of equally high ones, that of most nodes. Where votes
   * choose among branches, the branch with most nodes comes first.
   */
  #mainTip() {
    const isPublic = (/** @type {number} */ node) => !this.topology.isCutOff[node] && !this.attackers.has(node);
    const isHonest = (/** @type {number} */ node) => !this.attackers.has(node);
    const tips = [...this.holders].sort(([a, these], [b, those]) => b.height - a.height || those.length - these.length);
    if (this.model.eraAt(this.time).hasWeights) tips.sort(([a], [b]) => this.#followers(b) - this.#followers(a));
    return (tips.find(([, nodes]) => nodes.some(isPublic)) ?? tips.find(([, nodes]) => nodes.some(isHonest)))?.[0];
  }

  /** The number of nodes whose tip is a block or one of its ancestors. @param {Block} tip */
  #followers(tip) {
    const branch = this.model.branch(tip, tip.height - DEPTH);
    return branch.reduce((sum, block) => sum + (this.holders.get(block)?.length ?? 0), 0);
  }

  /** @param {string} key @returns {Topology} */
  #topology(key) {
    const { model, time, states } = this;
    const sides = states.map(() => "");
    for (const [index, group] of (model.partition.at(time) ?? []).entries()) {
      for (const node of group) sides[node] += ` ${index}`;
    }
    const faults = model.nodes.map((node) => node.fault.at(time));
    /** @param {number} from @param {number} to */
    const isSlow = (from, to) => {
      const fault = faults[from];
      const [, delay, loss] = fault?.links.find(([node]) => node === to) ?? [to, fault?.delay_ms, fault?.loss];
      return Boolean(delay || loss);
    };
    /** @param {number} from @param {number} to */
    const isCut = (from, to) =>
      sides[from] !== sides[to] || faults[from]?.cut.includes(to) || faults[to]?.cut.includes(from);
    const isGone = (/** @type {number} */ node) => states[node] === "stopped" || states[node] === "absent";
    /** @type {Map<number, Link>} */
    const links = new Map();
    const roots = [...states.keys()];
    const root = (/** @type {number} */ node) => {
      while (roots[node] !== node) node = roots[node] = roots[roots[node]];
      return node;
    };
    for (const from of this.present) {
      for (const [to, connected] of model.nodes[from].peers) {
        const isWhole = !isCut(from, to);
        if (isGone(from) || isGone(to) || connected.count(time) === 0 || (isWhole && !connected.at(time))) continue;
        const state = !isWhole ? "cut" : isSlow(from, to) || isSlow(to, from) ? "slow" : "open";
        links.set(Math.min(from, to) * states.length + Math.max(from, to), { from, to, state });
        if (isWhole) roots[root(from)] = root(to);
      }
    }
    // A simulated attack links each side to its first node. The nodes learn of that a moment after the cut.
    if (this.attack && model.header.is_simulated && sides.some(Boolean)) {
      for (const node of this.present) {
        const hub = sides.indexOf(sides[node]);
        if (!isGone(node) && !isGone(hub) && !isCut(node, hub)) roots[root(node)] = root(hub);
      }
    }
    const sizes = states.map(() => 0);
    // The attacker is the one who hides, however many nodes it has.
    for (const node of this.present) if (states[node] === "running" && !this.attackers.has(node)) sizes[root(node)]++;
    const largest = sizes.reduce((best, size, node) => (size > sizes[best] ? node : best), 0);
    const isCutOff = states.map((state, node) => state === "running" && sizes[largest] > 0 && root(node) !== largest);
    // Before the first connection, nobody is cut off.
    return { key, links: [...links.values()], isCutOff: links.size > 0 ? isCutOff : states.map(() => false) };
  }

  /** @param {number} node @returns {Standing} */
  standing(node) {
    const tip = this.tips[node];
    if (this.states[node] !== "running") return "down";
    if (this.model.isTraitor(node)) return "fork";
    if (tip === this.tip) return "tip";
    if (!tip || this.main.has(tip) || tip.height < this.lowest) return "behind";
    return this.attackers.has(node) ? "secret" : "fork";
  }

  /** What is unusual about a node, in a word or two each. @param {number} node */
  badges(node) {
    const { model, time } = this;
    const [fault, behaviour] = [model.nodes[node].fault.at(time), model.nodes[node].behaviour.at(time)];
    return [
      this.states[node] !== "running" && this.states[node],
      this.attackers.has(node) && model.header.nodes[node].role !== "attacker" && "attacker",
      model.isTraitor(node) && model.traitorLabel,
      this.attack?.merchant === node && "merchant",
      this.topology.isCutOff[node] && (this.attackers.has(node) ? "in secret" : "cut off"),
      behaviour !== "honest" && behaviour,
      fault?.delay_ms ? `+${fault.delay_ms} ms` : false,
      fault?.loss ? `loses ${Math.round(100 * fault.loss)} %` : false,
      model.era.views.at(time)?.primary === node && "leader",
    ].filter((badge) => typeof badge === "string");
  }

  /** The number of blocks from the one with a transaction to a tip; 0 if the tip's chain lacks it. @param {string} id @param {Block | undefined} tip */
  confirmations(id, tip) {
    for (const block of this.model.payments.get(id)?.blocks ?? []) {
      if (tip && this.model.branch(tip, block.height - 1).at(-1) === block) return tip.height - block.height + 1;
    }
    return 0;
  }
}
