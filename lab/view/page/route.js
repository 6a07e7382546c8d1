// The way of a lookup through a DHT: ids as small numbers, and the hops in their order.

/** A search with more requests is a flood, whose messages have no order to speak of. */
const HOPS_MAX = 24;
/** Ids are shown with this many of their 64 known bits. */
const BITS = { min: 6, max: 16 };

/** @typedef {{ from: number, to: number, time: number, via: string }} Hop */

/** The layout that shows a mode of search best. @param {import("./model.js").Model} model @param {string} mode */
export function layoutFor(model, mode) {
  if (["chord", "superpeer"].includes(mode)) return mode;
  if (mode.startsWith("kademlia")) return "kademlia";
  return model.hasZones && !["flood", "index"].includes(mode) ? "zones" : "gossip";
}

/** The first bits of ids, as few as tell the nodes and a key apart. */
export class Ids {
  /**
   * @param {import("./model.js").Model} model @param {number} time @param {string} [key]
   * @param {number[]} choosers The nodes whose fingers must come out right with the ids that are shown.
   */
  constructor(model, time, key, choosers = []) {
    this.ofNode = model.nodes.map((_, node) => BigInt(`0x${model.tables(node, time)?.id ?? 0}`));
    this.ofKey = key === undefined ? undefined : BigInt(`0x${key}`);
    const all = new Set([...this.ofNode, this.ofKey ?? 0n].filter(Boolean));
    /** @param {number} from @param {number} to */
    const ahead = (from, to) => (this.of(to) - this.of(from) + 2 ** this.bits) % 2 ** this.bits;
    /** Rounding must not move a finger past the next, nor another node in front of it. @param {number} from */
    const hasRightFingers = (from) =>
      (model.tables(from, time)?.roles.finger ?? []).every((to) => {
        const [aim, distance] = [this.finger(from, to), ahead(from, to)];
        const isBetween = (/** @type {number} */ it) => ahead(from, it) >= aim && ahead(from, it) < distance;
        return distance < 2 * aim && !this.ofNode.some((id, node) => id > 0n && isBetween(node));
      });
    const suffice = () =>
      new Set([...all].map((id) => this.#shown(id))).size === all.size && choosers.every(hasRightFingers);
    this.bits = Math.max(BITS.min, model.idBits);
    while (this.bits < BITS.max && !suffice()) this.bits++;
    if (key !== undefined) model.idBits = this.bits;
  }

  /** @param {bigint} id */
  #shown(id) {
    return Number(id >> BigInt(64 - this.bits));
  }

  /** @param {number} node */
  of(node) {
    return this.#shown(this.ofNode[node]);
  }

  get key() {
    return this.#shown(this.ofKey ?? 0n);
  }

  /** Kademlia's distance from a node to the key. @param {number} node */
  distance(node) {
    return this.of(node) ^ this.key;
  }

  /** Chord's distance from a node to the key. @param {number} node */
  toKey(node) {
    return (this.key - this.of(node) + 2 ** this.bits) % 2 ** this.bits;
  }

  /** The greatest power of two by which `to` can be a finger of `from`. @param {number} from @param {number} to */
  finger(from, to) {
    const distance = this.#shown(BigInt.asUintN(64, this.ofNode[to] - this.ofNode[from]));
    return distance < 1 ? 1 : 2 ** Math.floor(Math.log2(distance));
  }

  /** The way from the key to a node, clockwise. @param {number} node */
  afterKey(node) {
    return BigInt.asUintN(64, this.ofNode[node] - (this.ofKey ?? 0n));
  }
}

/** The ids and the hops of a search. @param {import("./model.js").Model} model @param {Search} search */
export function routeOf(model, search) {
  const steps = search.path.filter(([, , kind]) => kind === "chord_step").map(([, to]) => to);
  const ids = new Ids(model, search.time_ms, search.key, steps.length > 0 ? [search.node, ...steps.slice(0, -1)] : []);
  const isRequest = (/** @type {Search["path"][0]} */ [, to, kind]) =>
    to !== search.node && !kind.startsWith("content_") && kind !== "kad_store";
  const requests = search.path.filter(isRequest).map(([from, to, kind, time]) => ({
    from,
    to,
    kind,
    time: time ?? search.time_ms,
    via: layoutFor(model, search.mode) === "kademlia" && search.key ? `distance ${ids.distance(to)}` : "",
  }));
  if (search.mode !== "chord") return { ids, hops: requests.length > HOPS_MAX ? [] : requests };

  // The searcher asks each node itself, and the node answers from its own table. The hops follow those tables.
  const fetches = requests.filter(({ kind }) => kind === "chord_fetch");
  const owner = fetches.sort((one, other) => Number(ids.afterKey(one.to) - ids.afterKey(other.to))).slice(0, 1);
  const asked = [...requests.filter(({ kind }) => kind === "chord_step"), ...owner];
  /** @type {Hop[]} */
  const hops = asked.map(({ to, time, kind }, index) => {
    const from = asked[index - 1]?.to ?? search.node;
    const { finger = [], successor = [] } = model.tables(from, time)?.roles ?? {};
    if (kind === "chord_step" && finger.includes(to)) return { from, to, time, via: `finger +${ids.finger(from, to)}` };
    return { from, to, time, via: successor.includes(to) ? "successor" : "" };
  });
  return { ids, hops: hops.filter(({ from, to }) => from !== to), owner: owner[0]?.to };
}
