// Where nodes stand in each overlay, in a square from -1 to 1.

/** @typedef {import("./moment.js").Link} Link */
/** @typedef {{ places: Map<number, Point>, links: Link[], tree?: [Point, Point][], key?: Point }} Layout */

/** Up to this many nodes, a mesh is a circle. */
const CIRCLE_MAX = 30;

/** The layouts, each with its label, the role in nodes' tables that it needs, and what it shows. */
export const LAYOUTS = new Map([
  ["gossip", ["Connections", "", "Lines are connections; blocks and transactions spread along them."]],
  ["chord", ["Chord", "successor", "A ring in the order of ids; fingers cross it. Choose a node to see only its own."]],
  ["kademlia", ["Kademlia", "bucket", "The tree of the ids' prefixes. Choose a node to see its contacts."]],
  ["zones", ["Zones", "zones", "Each node stands in its zone. Each bit of a key halves the square once more."]],
  ["superpeer", ["Superpeers", "superpeer", "Superpeers inside, each with its leaves outside."]],
]);

/** @param {number} turn @returns {Point} */
export const onCircle = (turn, radius = 1) => [
  radius * Math.sin(2 * Math.PI * turn),
  -radius * Math.cos(2 * Math.PI * turn),
];

/** @param {number[]} nodes */
const circle = (nodes) => new Map(nodes.map((node, index) => [node, onCircle(index / nodes.length)]));

/** @param {number} index @param {number} count @returns {Point} */
export function onGrid(index, count) {
  const last = Math.max(1, Math.ceil(Math.sqrt(count)) - 1);
  return [(2 * (index % (last + 1))) / last - 1, (2 * Math.floor(index / (last + 1))) / last - 1];
}

/** The last mesh. It is laid out anew only if its links have doubled, so that nodes keep their places. */
let mesh = { key: "", links: 0, places: circle([]) };

/** @param {number[]} nodes @param {Link[]} links */
function meshPlaces(nodes, links) {
  if (nodes.length <= CIRCLE_MAX) return circle(nodes);
  if (links.length < nodes.length) return new Map(nodes.map((node, index) => [node, onGrid(index, nodes.length)]));
  if (mesh.key !== String(nodes) || links.length > 2 * mesh.links) {
    const bodies = nodes.map((id) => ({ id, x: NaN, y: NaN }));
    const springs = links.map(({ from, to }) => ({ source: nodes.indexOf(from), target: nodes.indexOf(to) }));
    const forces = d3.forceSimulation(bodies).stop().force("link", d3.forceLink(springs));
    forces.force("charge", d3.forceManyBody()).force("room", d3.forceCollide(20)).force("x", d3.forceX());
    forces.force("y", d3.forceY()).tick(100);
    const size = Math.max(...bodies.flatMap(({ x, y }) => [Math.abs(x), Math.abs(y)]));
    const places = new Map(bodies.map(({ id, x, y }) => [id, /** @type {Point} */ ([x / size, y / size])]));
    mesh = { key: String(nodes), links: links.length, places };
  }
  return mesh.places;
}

/**
 * The binary tree of sorted ids, with its root in the middle and its leaves on a circle.
 * @param {bigint[]} ids @returns {[Point, Point][]}
 */
function prefixTree(ids) {
  /** @type {[Point, Point][]} */
  const edges = [];
  /** @param {number} from @param {number} to @param {number} depth @returns {Point} */
  const subtree = (from, to, depth) => {
    if (ids[from] === ids[to - 1]) return onCircle(from / ids.length);
    const bit = BigInt((ids[from] ^ ids[to - 1]).toString(2).length - 1);
    const split = ids.findIndex((id, index) => index >= from && (id >> bit) & 1n);
    const fork = onCircle((from + to - 1) / 2 / ids.length, 0.92 * (1 - 0.66 ** depth));
    edges.push([fork, subtree(from, split, depth + 1)], [fork, subtree(split, to, depth + 1)]);
    return fork;
  };
  if (ids.length > 0) subtree(0, ids.length, 0);
  return edges;
}

/**
 * The middle and the corners of the zone of the keys that begin with some bits. Each bit halves the
 * square, so in a CAN with more than two dimensions, neighbours may not touch.
 * @param {string} bits
 */
function zone(bits) {
  const [middle, half] = [/** @type {Point} */ ([0, 0]), [1, 1]];
  for (const [index, bit] of [...bits].entries()) {
    half[index % 2] /= 2;
    middle[index % 2] += bit === "1" ? half[index % 2] : -half[index % 2];
  }
  /** @type {Point[]} */
  const corners = [0, 1, 2, 3].map((corner) => [
    middle[0] + (corner === 1 || corner === 2 ? half[0] : -half[0]),
    middle[1] + (corner > 1 ? half[1] : -half[1]),
  ]);
  return { middle, corners };
}

/**
 * @param {Page} page @param {number[]} nodes
 * @param {{ layout: string, nodes: number[] }} choice The layout, and the nodes whose tables it shows.
 * @param {string} [key] A key that gets a place, too.
 * @returns {Layout}
 */
export function layOut({ model, moment }, nodes, choice, key) {
  const shown = new Set(nodes);
  const tables = (/** @type {number} */ node) => model.tables(node, moment.time);
  /** @param {number[]} owners @param {string} role @returns {Link[]} */
  const linksOf = (owners, role, max = Infinity) =>
    owners.flatMap((from) =>
      (tables(from)?.roles[role] ?? []).slice(0, max).map((to) => ({ from, to, state: "open" })),
    );
  const id = (/** @type {number} */ node) => BigInt(`0x${tables(node)?.id ?? 0}`);
  const byId = () => nodes.toSorted((one, other) => Number(id(one) - id(other)));
  const keyId = BigInt(`0x${key ?? 0}`);
  const keyOnRing = key ? onCircle((nodes.filter((node) => id(node) < keyId).length - 0.5) / nodes.length) : undefined;
  switch (choice.layout) {
    case "chord": {
      const fingers = linksOf(choice.nodes.length > 0 ? choice.nodes : nodes, "finger");
      return { places: circle(byId()), links: [...linksOf(nodes, "successor", 1), ...fingers], key: keyOnRing };
    }
    case "kademlia":
      return {
        places: circle(byId()),
        links: linksOf(choice.nodes, "bucket"),
        tree: prefixTree(byId().map(id)),
        key: keyOnRing,
      };
    case "zones": {
      const owned = nodes.map((node) => (model.nodes[node].tables.at(moment.time)?.zones ?? []).map(zone));
      // Those that have no zone yet wait at the edge.
      const waiting = (/** @type {number} */ index) => /** @type {Point} */ ([-1.12, (2 * index) / nodes.length - 1]);
      return {
        places: new Map(nodes.map((node, index) => [node, owned[index][0]?.middle ?? waiting(index)])),
        links: [],
        tree: owned
          .flat()
          .flatMap(({ corners }) =>
            corners.map((corner, index) => /** @type {[Point, Point]} */ ([corner, corners[(index + 1) % 4]])),
          ),
        key: key ? zone(keyId.toString(2).padStart(64, "0")).middle : undefined,
      };
    }
    case "superpeer": {
      const hubs = nodes.filter((node) => tables(node)?.is_superpeer);
      const hubOf = (/** @type {number} */ node) => hubs.findIndex((hub) => tables(hub)?.roles.leaf?.includes(node));
      const leaves = nodes.filter((node) => !hubs.includes(node)).sort((one, other) => hubOf(one) - hubOf(other));
      const inner = hubs.map((hub, index) => /** @type {const} */ ([hub, onCircle((index + 0.5) / hubs.length, 0.5)]));
      return {
        places: new Map([...circle(leaves), ...inner]),
        links: [...linksOf(hubs, "leaf"), ...linksOf(hubs, "superpeer")],
      };
    }
    default: {
      const links = moment.topology.links.filter(({ from, to }) => shown.has(from) && shown.has(to));
      return { places: meshPlaces(nodes, links), links };
    }
  }
}
