// All that the records have told, kept so that it can be read at any time.

import { BlockTree } from "./block-tree.js";
import { Era } from "./era.js";
import { Messages } from "./messages.js";
import { entry, Timeline } from "./timeline.js";
import { duration, learnKind, stopwatch } from "./words.js";

/** The most names in a list. */
const NAMED_MAX = 6;

/** The events that change who can reach whom. */
const TOPOLOGY_EVENTS = ["connection", "era", "fault", "nodes", "partition", "state", "watch"];

/** Whether a node belongs to the network. @param {NodeFacts | undefined} facts */
export const isMember = (facts) => facts !== undefined && facts.role !== "attacker" && facts.role !== "removed";

class NodeHistory {
  /** @type {Timeline<string>} */ behaviour = new Timeline();
  /** @type {Timeline<EngineState | undefined>} */ engine = new Timeline();
  /** @type {Timeline<Fault>} */ fault = new Timeline();
  /** Whether it is connected, by peer. @type {Map<number, Timeline<boolean>>} */ peers = new Map();
  /** @type {Timeline<string>} */ state = new Timeline();
  /** @type {Timeline<Tables>} */ tables = new Timeline();
  /** @type {Timeline<string>} */ tip = new Timeline();
  /** Has a value for each time that a real node was followed anew, after a break. @type {Timeline<null>} */
  watches = new Timeline();
  /** Whether it is listing the blocks that it had before it was followed. Its tip ends that list. */
  isGreeting = false;
}

export class Model {
  /** How often each block has become a tip. @type {Map<string, { count: number }>} */ adoptions = new Map();
  /** @type {Timeline<AttackStep>} */ attacks = new Timeline();
  tree = new BlockTree();
  blockById = this.tree.byId;
  blocks = this.tree.all;
  /** @type {Timeline<Era>} */ eras = new Timeline();
  /** By the id of its block. @type {Map<string, EraStart>} */ eraStarts = new Map();
  /** All nodes after each change of a real network. @type {Timeline<NodeFacts[]>} */ memberships = new Timeline();
  messages = new Messages();
  /** Has a value for each message and line of a run without a chain. @type {Timeline<null>} */ moves = new Timeline();
  /** @type {Timeline<number[][]>} */ partition = new Timeline();
  /** @type {Map<string, Payment>} */ payments = new Map();
  /** @type {Pressed[]} */ pressed = [];
  /** @type {Timeline<Search>} */ searches = new Timeline();
  /** @type {Timeline<Searching>} */ searchesBegun = new Timeline();
  /** @type {Timeline<Payment>} */ submitted = new Timeline();
  /** @type {Timeline<At & { name: string }>} */ timers = new Timeline();
  /** @type {Timeline<Told>} */ told = new Timeline();
  /** Has a value for each change in who can reach whom. @type {Timeline<null>} */ topology = new Timeline(2_000_000);
  start = Infinity;
  end = 0;
  /** The time up to which a live source has told everything. */
  present = 0;
  hasEnded = false;
  hasZones = false;
  /** The number of bits with which ids are shown. It only grows, so that a node keeps its id. */
  idBits = 0;

  /** @param {Header} header */
  constructor(header) {
    /** Its list of nodes grows by those that are added. */
    this.header = { ...header, nodes: [...header.nodes] };
    this.firstNodes = header.nodes;
    /** The run of a classic has none: its nodes tell their own story, within milliseconds. */
    this.hasChain = header.engine !== "none";
    /** The era that is shown, or that of the record which is being read. */
    this.era = this.#addEra(-Infinity, header);
    this.nodes = header.nodes.map(() => new NodeHistory());
    this.nodeByAddress = new Map(header.nodes.map((node, index) => [node.address, index]));
  }

  /** @param {number} time @param {EraFacts} facts */
  #addEra(time, facts) {
    const era = new Era(facts);
    this.eras.add(time, era);
    for (const start of facts.eras ?? []) this.eraStarts.set(start.block, start);
    return era;
  }

  /** @param {number} time */
  eraAt(time) {
    return this.eras.at(time) ?? this.eras.values[0];
  }

  /** A block's era, unless that had ended before the first record. @param {Block} block */
  eraOf(block) {
    return this.eras.last(Infinity, block.time_ms).findLast((era) => era.height <= block.height);
  }

  /** Does something in the era of a time. @template T @param {number} time @param {() => T} work */
  inEraAt(time, work) {
    const shown = this.era;
    this.era = this.eraAt(time);
    const result = work();
    this.era = shown;
    return result;
  }

  /** Makes a record name nodes in place of validators. Returns whether it still counts. @param {Entry} record */
  admit(record) {
    const era = record.event === "block" ? this.eraOf(record) : this.eraAt(record.time_ms);
    if (era) era.renumber(record);
    else if (record.event === "block" && record.seal.kind === "votes") record.seal.validators = [];
    // The last state of an old engine can come after the record of the switch.
    return record.event !== "engine" || era === this.eraAt(Infinity);
  }

  /** @param {Entry} record */
  add(record) {
    const [time, node] = [record.time_ms, this.nodes[record.node]];
    this.start = Math.min(this.start, time);
    this.end = Math.max(this.end, time);
    if (TOPOLOGY_EVENTS.includes(record.event)) this.topology.add(time, null);
    // Messages to a crashed node would keep a long pause from being skipped.
    const isLost = record.event === "story" && record.from !== undefined;
    if (!this.hasChain && !isLost && record.event !== "engine") this.moves.add(time, null);
    switch (record.event) {
      case "attack":
        return this.attacks.add(time, record);
      case "behaviour":
        return node.behaviour.add(time, record.name);
      case "block":
        return this.#addBlock(record);
      case "clock":
        this.present = time;
        return;
      case "command":
        return void this.pressed.push(record);
      case "connection":
        return entry(node.peers, record.peer, () => new Timeline()).add(time, record.up);
      case "dropped":
        return this.tree.drop(time, record.blocks);
      case "end":
        this.hasEnded = true;
        return;
      case "engine":
        this.era.add(record);
        return node.engine.add(time, record);
      case "era":
        for (const { engine } of this.nodes) if (engine.times.length > 0) engine.add(time, undefined);
        this.#addEra(time, record);
        return this.#changeNodes(time, record.nodes);
      case "fault":
        return node.fault.add(time, record);
      case "gap":
        return this.tree.bridge(record.block, record.ancestor);
      case "nodes":
        return this.#changeNodes(time, record.nodes);
      case "partition":
        return this.partition.add(time, record.groups);
      case "payment":
        return this.#addPayment(record);
      case "receive":
        if (!this.hasChain) learnKind(record.kind);
        return this.messages.receive(record, node.peers.get(record.from)?.times.at(-1) ?? 0);
      case "search":
        return this.searches.add(time, { ...record, holders: [...new Set(record.holders)] });
      case "searching":
        return this.searchesBegun.add(time, record);
      case "send":
        return this.messages.send(record);
      case "state":
        if (record.state === "stopped" && this.hasChain) disconnect(node, time);
        return node.state.add(time, record.state);
      case "status": {
        const payment = this.payment(record.id);
        payment.statuses ??= new Timeline();
        return payment.statuses.add(time, record);
      }
      case "story":
        return this.told.add(time, record);
      case "tables":
        this.hasZones ||= Boolean(record.zones?.length);
        return node.tables.add(time, record);
      case "timer":
        return this.timers.add(time, record);
      case "tip":
        entry(this.adoptions, record.id, () => ({ count: 0 })).count++;
        node.isGreeting = false;
        return node.tip.add(time, record.id);
      case "view":
        return this.era.views.add(time, record);
      case "watch":
        node.watches.add(time, null);
        node.isGreeting = true;
        return disconnect(node, time);
    }
  }

  /** @param {number} time @param {NodeFacts[]} all */
  #changeNodes(time, all) {
    for (const facts of all.slice(this.nodes.length)) {
      this.header.nodes.push(facts);
      this.nodes.push(new NodeHistory());
    }
    for (const [node, facts] of all.entries()) if (isMember(facts)) this.nodeByAddress.set(facts.address, node);
    this.memberships.add(time, all);
  }

  /** The nodes at a time. The list ends before those that are added later. @param {number} time */
  nodesAt(time) {
    return this.memberships.at(time) ?? this.firstNodes;
  }

  /** @param {Block} block */
  #addBlock(block) {
    if (!this.tree.add(block)) return;
    if (this.nodes[block.node]?.isGreeting) block.isOld = true;
    for (const id of block.payments) this.payment(id).blocks.push(block);
  }

  /** @param {At & { id: string, submitted: boolean }} record */
  #addPayment(record) {
    const payment = this.payment(record.id);
    if (record.submitted && !this.submission(payment, record.time_ms)) this.submitted.add(record.time_ms, payment);
    (record.submitted ? payment.submissions : payment.accepted).push(record);
  }

  /**
   * The first submission of a transaction whose node has been followed ever since, up to a time. During a break, the
   * transaction may have been confirmed, or dropped by a revert.
   * @param {Payment} payment @param {number} time
   */
  submission({ submissions }, time) {
    return submissions.find(({ node, time_ms }) => {
      const { watches } = this.nodes[node];
      return time_ms <= time && watches.count(time_ms) === watches.count(time);
    });
  }

  /** The time from a transaction's submission to its block, if the page has seen both happen.
   * @param {string} id @param {Block} block @param {number} time
   */
  latency(id, block, time) {
    const payment = this.payments.get(id);
    if (!payment) return undefined;
    // On demand, the same transaction gets the same block again after a revert. The node then adopts it anew.
    const again = this.submission(payment, time);
    if (again && again.time_ms > block.time_ms) {
      const { tip } = this.nodes[again.node];
      const adopted = tip.times[tip.values.indexOf(block.id, tip.count(again.time_ms))];
      if (adopted <= time) return adopted - again.time_ms;
    }
    const first = this.tree.wasDropped(block.id, time) ? undefined : this.submission(payment, block.time_ms);
    return first && block.time_ms - first.time_ms;
  }

  /** @param {string} id */
  payment(id) {
    return entry(this.payments, id, () => ({ id, accepted: [], submissions: [], blocks: [] }));
  }

  /** A simulated node begins on the genesis, and has no record of that. @param {number} node @param {number} time */
  tip(node, time) {
    const [id, first] = [this.nodes[node].tip.at(time), this.blocks.values[0]];
    if (id !== undefined) return this.tree.isDropped(id, time) ? undefined : this.blockById.get(id);
    return this.header.is_simulated && first?.height === 0 ? first : undefined;
  }

  /** A block and its ancestors above a height, as far as they are known. @param {Block | undefined} tip @param {number} height */
  branch(tip, height) {
    return this.tree.branch(tip, height);
  }

  /** The node that has made a block. A validator's block pays it the reward. @param {Block} block */
  maker(block) {
    if (block.seal.kind === "genesis") return undefined;
    // Recordings of pBFT by older programs have no addresses. There, the view names the primary.
    if (block.seal.kind === "votes") {
      const validators = this.eraOf(block)?.validators ?? [];
      return this.nodeByAddress.get(block.miner ?? "") ?? validators[block.seal.view % validators.length];
    }
    if (this.header.is_simulated) return block.node;
    const address = block.seal.kind === "stake" ? block.seal.owner : (block.miner ?? "");
    // Several nodes can mine for one wallet. The maker is the first to have its block.
    if (this.nodesAt(block.time_ms)[block.node]?.address === address) return block.node;
    const owner = this.nodeByAddress.get(address);
    return owner ?? (this.header.nodes[block.node].role === "attacker" ? block.node : undefined);
  }

  /** A time, as precisely as the run needs. @param {number} time */
  stamp(time) {
    return this.hasChain ? stopwatch(time) : duration(Math.max(0, time));
  }

  /** A node's routing tables at a time, or else its first ones. @param {number} node @param {number} time @returns {Tables | undefined} */
  tables(node, time) {
    if (!isMember(this.nodesAt(time)[node])) return undefined;
    return this.nodes[node].tables.at(time) ?? this.nodes[node].tables.values[0];
  }

  /** The step of the attack that is going on. @param {number} time */
  attackAt(time) {
    const step = this.attacks.at(time);
    return step?.is_undone === undefined ? step : undefined;
  }

  /** The steps of the last try of an attack, up to a time. @param {number} time */
  stepsOfTry(time) {
    const steps = this.attacks.last(Infinity, time);
    const last = steps.at(-1);
    // After a revert, another try can have the same payment.
    const isEarlier = (/** @type {AttackStep} */ step) =>
      step !== last && (step.is_undone !== undefined || step.payment !== last?.payment);
    return steps.slice(steps.findLastIndex(isEarlier) + 1);
  }

  /** Whether an attacker has made a block while it was hidden. @param {Block} block */
  isSecret(block) {
    const [step, maker = -1] = [this.attackAt(block.time_ms), this.maker(block)];
    return step !== undefined && this.attackers(step).includes(maker) && this.isHidden(maker, block.time_ms);
  }

  /** Whether an attacker's node is cut off. @param {number} node @param {number} time */
  isHidden(node, time) {
    return Boolean(this.partition.at(time)?.length || this.nodes[node].fault.at(time)?.cut.length);
  }

  /** @param {number} node */
  isTraitor(node) {
    return this.header.nodes[node]?.role === "traitor";
  }

  /** The label of a Byzantine node. Among the generals, who have a commander, it is their paper's word. */
  get traitorLabel() {
    return this.header.nodes.some((node) => node.name === "commander") ? "traitor" : "Byzantine";
  }

  get validators() {
    return this.era.validators.length || 1;
  }

  /** @param {number | undefined} node */
  name(node) {
    return this.header.nodes[node ?? -1]?.name ?? "an unknown node";
  }

  /** @param {number[]} nodes */
  names(nodes, max = NAMED_MAX) {
    const names = nodes.slice(0, nodes.length > max + 1 ? max : undefined).map((node) => this.name(node));
    return names.join(", ") + (nodes.length > names.length ? ` and ${nodes.length - max} more` : "");
  }

  /** The nodes that attack. @param {AttackStep} step */
  attackers(step) {
    if (step.is_on_copy) return [];
    if (step.attackers.length > 0) return step.attackers;
    const own = this.header.nodes.findLastIndex((node) => node.role === "attacker");
    return own < 0 ? [] : [own];
  }
}

/** @param {NodeHistory} node @param {number} time */
function disconnect(node, time) {
  for (const peer of node.peers.values()) peer.add(time, false);
}
