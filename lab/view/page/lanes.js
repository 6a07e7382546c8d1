// The picture of a protocol's nodes: a row for each, with its role and votes, and beside them their vertices or messages.

import { svg, text } from "./dom.js";
import { LOGS_WIDTH, logs } from "./logs.js";
import { arrow, happenings, inOrder, LETTERS_MAX, spaceTime } from "./spacetime.js";
import { clipped, isMinor } from "./words.js";

const ROWS_MAX = 10;
const ROUNDS_MAX = 6;
const MESSAGES_MAX = 24;
/** So many messages are drawn on their way, of those that arrive within this time. */
const UNDER_WAY = { max: 6, ms: 1000 };
/** With a larger quorum, votes are counted and not drawn. */
const PIPS_MAX = 5;
/** The width of the cards, and of those beside logs. */
const CARD = 470;
const NARROW_CARD = 420;
const LINE = 23;
/** The mean width of a letter on a card. */
const LETTER = 9.5;

/** A node's role and round. @param {Page["model"]} model @param {EngineState} state */
export function roleText(model, { role, round, leader }) {
  if (!round) return role;
  // In a DAG all nodes propose, and the picture marks the leader's vertex.
  if (model.era.graph.isDag) return `in ${round.join(" ")}`;
  if (role === "leader") return `leader of ${round.join(" ")}`;
  const name = role === "voter" && model.era.hasLogs ? "follower" : role;
  return `${name} in ${round.join(" ")}${leader === undefined ? ", no leader" : ` under ${model.name(leader)}`}`;
}

/** @param {Tally} tally */
export const tallyText = ({ voters, needed, name }) =>
  voters.length > needed ? `${voters.length} ${name} (${needed} needed)` : `${voters.length} of ${needed} ${name}`;

/** @param {EngineState} state */
export const valueTexts = ({ values = [] }) => values.map(([name, value]) => `${name}: ${value}`);

/** @param {Tally} tally @param {number} y */
function tallyRow(tally, y) {
  const pips = Array.from({ length: tally.needed > PIPS_MAX ? 0 : tally.needed }, (_, index) =>
    svg("circle", { cx: 26 + 17 * index, cy: y - 6, r: 6, class: index < tally.voters.length ? "pip full" : "pip" }),
  );
  const left = 20 + 17 * Math.max(3, pips.length) + 2;
  return [...pips, text([pips.length > 0 ? left : 20, y], "", clipped(tallyText(tally), 36))];
}

/** Joins texts into at most `max` lines. @param {string[]} texts @param {number} letters @param {number} max */
function inLines(texts, letters, max) {
  /** @type {string[]} */
  const lines = [];
  for (const it of texts) {
    const joined = `${lines.at(-1)}; ${it}`;
    if (lines.length > 0 && (joined.length <= letters || lines.length >= max)) lines[lines.length - 1] = joined;
    else lines.push(it);
  }
  return lines.slice(0, max).map((line) => clipped(line, letters));
}

/** What a card says besides votes. A classic without a state has its last line of the story. @param {Page} page @param {number} node @param {EngineState | undefined} state */
function notes({ model, moment }, node, state) {
  if (state?.values?.length) return model.era.hasLogs ? [] : valueTexts(state);
  const told = model.told.last(200, moment.time).findLast((it) => it.node === node && typeof it.from !== "number");
  return told ? [told.label ?? told.text] : [];
}

/** @param {Page} page @param {number} node @param {number} top @param {Point} size @param {boolean} isMeant */
function card(page, node, top, [width, height], isMeant) {
  const { model, moment } = page;
  const isDown = moment.states[node] === "stopped" || (model.hasChain && moment.states[node] !== "running");
  const state = isDown ? undefined : model.nodes[node].engine.at(moment.time);
  const badges = moment.badges(node).filter((badge) => badge !== "leader" || !(state || isDown));
  const trouble = badges.map((badge) => (badge === "stopped" ? "crashed" : badge)).join(", ");
  const room = Math.max(0, Math.floor((height - 34) / LINE));
  const tallies = room > 0 ? (state?.tallies ?? []).slice(-room) : [];
  const texts = isDown ? [] : notes(page, node, state);
  const letters = Math.floor((width - 30) / LETTER);
  const values = inLines(texts, letters, room - tallies.length);
  const name = `${clipped(model.name(node), 12)} `;
  const alarm = trouble && `${clipped(trouble, 24)} `;
  // A flat card has its values beside the name.
  const beside = room === 0 && !model.hasChain ? texts : [];
  const role = [state && roleText(model, state), ...beside].filter(Boolean).join("; ");
  const first = top + (height - LINE * (tallies.length + values.length)) / 2 + 7;
  const isLeading = state?.role === "leader" && !model.era.graph.isDag;
  const classes = ["card", isLeading && "leading", trouble && "troubled", isMeant && "meant"];
  return svg(
    "g",
    { class: classes.filter(Boolean).join(" "), "data-node": node },
    svg("rect", { x: 6, y: top, width: width - 12, height, rx: 10 }),
    text(
      [20, first],
      "",
      svg("tspan", { class: "large strong" }, name),
      alarm && svg("tspan", { class: "alarm strong" }, alarm),
      svg("tspan", { class: isLeading ? "strong" : "" }, clipped(role, letters - 1 - (name + alarm).length)),
    ),
    ...tallies.flatMap((tally, index) => tallyRow(tally, first + LINE * (index + 1) + 2)),
    ...values.map((line, index) =>
      text([20, first + LINE * (tallies.length + index + 1) + 2], model.hasChain ? "soft" : "", line),
    ),
  );
}

/** The last rounds of vertices. @param {Page} page @param {Scene} scene @param {import("./spacetime.js").Frame} frame @param {number} row */
function graph({ model, moment }, scene, { nodes, y, box: [left, , right, bottom] }, row) {
  const { graph } = model.era;
  const recent = (/** @type {number} */ time) => graph.vertices.last(2 * ROUNDS_MAX * model.validators, time);
  const highest = Math.max(0, ...recent(scene.end).map((vertex) => vertex.round));
  const commit = scene.line ? scene.line.mark : graph.commits.at(moment.time);
  const lowest = Math.max(
    1,
    Math.min(highest - ROUNDS_MAX + 1, graph.byId.get(scene.line?.mark?.id ?? "")?.round ?? Infinity),
  );
  const isShown = (/** @type {Vertex} */ it) =>
    it.round >= lowest && it.round < lowest + ROUNDS_MAX && nodes.includes(it.author);
  const shown = new Map(
    recent(moment.time)
      .filter(isShown)
      .map((vertex) => [vertex.id, vertex]),
  );
  // A short run gets more room for each round.
  const columns = Math.min(ROUNDS_MAX, Math.max(3, highest, graph.vertices.values.at(-1)?.round ?? 0));
  const x = (/** @type {number} */ round) => left + ((round - lowest + 0.5) * (right - left)) / columns;
  const radius = Math.min(22, row / 4);
  const committed = graph.commits.last(2 * ROUNDS_MAX, moment.time).map((mark) => mark.id);
  const ordered = graph.history(committed, lowest);
  const witnesses = new Set(commit?.witnesses);
  // Each commit orders what is new by round, and then by maker. Places can be counted only from the first round.
  const byRule = (/** @type {string} */ id) =>
    [...graph.history([id], lowest)]
      .flatMap((it) => graph.byId.get(it) ?? [])
      .sort((one, other) => one.round - other.round || one.author - other.author)
      .flatMap((it) => (it.round > 0 ? it.id : []));
  const order = graph.isDag && lowest === 1 ? [...new Set(committed.flatMap(byRule))] : [];

  const edges = [...shown.values()].flatMap((vertex) =>
    vertex.parents.map((id) => {
      const parent = shown.get(id);
      if (!parent) return undefined;
      const [dx, dy] = [x(parent.round) - x(vertex.round), y(parent.author) - y(vertex.author)];
      const gap = (radius + 3) / Math.hypot(dx, dy);
      /** @param {number} share @returns {Point} */
      const along = (share) => [x(vertex.round) + share * dx, y(vertex.author) + share * dy];
      const isReason = witnesses.has(vertex.id) && (id === commit?.id || witnesses.has(id));
      return svg("path", {
        d: arrow([along(gap), along(1 - gap)], isReason ? 16 : 10),
        class: isReason ? "reason" : "tie",
      });
    }),
  );
  const circles = [...shown.values()].map(({ id, round, author }) => {
    const labels = graph.labels(id, moment.time);
    const isCommitted = labels.includes("committed");
    const lockers = graph.lockers(id, moment.time);
    const words = labels.filter((label) => label !== "certified" && label !== "committed");
    // Between the edges of a DAG there is room for one short word, on the side with fewer rows.
    const isAbove = graph.isDag && author !== nodes[0] && nodes.indexOf(author) < nodes.length / 2;
    const notes = [
      isCommitted && !graph.isDag && "committed",
      ...words,
      lockers.length > 0 && `${lockers.length} locked`,
    ].filter(Boolean);
    const sign = order.includes(id) ? `${order.indexOf(id) + 1}` : labels.includes("certified") && "✓";
    const noteY = (/** @type {number} */ index) => (isAbove ? -radius - 8 - 18 * index : radius + 17 + 18 * index);
    const classes = [
      "vertex",
      isCommitted ? "committed" : ordered.has(id) && "ordered",
      witnesses.has(id) && "witness",
    ];
    return svg(
      "g",
      { class: classes.filter(Boolean).join(" "), transform: `translate(${x(round)},${y(author)})` },
      svg("title", {}, `${model.name(author)}, ${model.era.round} ${round}`),
      svg("circle", { r: radius }),
      sign && text([0, 7], "middle tick", sign),
      ...notes
        .slice(0, row > 90 ? 2 : 1)
        .map((note, index) => text([0, noteY(index)], "middle strong value", String(note))),
    );
  });
  const rounds = Array.from({ length: columns }, (_, index) =>
    text([x(lowest + index), 18], "middle soft", `${model.era.round} ${lowest + index}`),
  );
  const key = "✓ certified · blue: committed · tinted: ordered by it · orange: the reason";
  return [...rounds, ...edges, ...circles, text([right, bottom - 6], "end soft", key)];
}

/** The messages of a picture: the last to have arrived, and those of a classic that are on their way. @param {Page["model"]} model @param {Scene} scene @param {number[]} nodes */
function messagesOf(model, { line, end }, nodes) {
  // Beside logs there is room for one exchange, and heartbeats would hide it. They are drawn if there is no other.
  const isHeartbeat = (/** @type {Message} */ it) => model.era.hasLogs && it.kind.startsWith("heartbeat");
  const isShown = (/** @type {Message} */ it) => nodes.includes(it.from) && nodes.includes(it.to) && !isMinor(it);
  const recent = model.messages.all
    .last(40 * MESSAGES_MAX, end)
    .filter((it) => isShown(it) && it.arrived > (line?.clearedAt ?? -Infinity));
  const telling = recent.filter((it) => !isHeartbeat(it));
  const last = (telling.length > 0 ? telling : recent).slice(model.hasChain ? -MESSAGES_MAX : -MESSAGES_MAX / 2);
  const exchange = [...new Set(last.map((it) => it.arrived))].slice(-2);
  const coming = model.hasChain ? [] : model.messages.all.between(end, end + UNDER_WAY.ms);
  return {
    messages: model.era.hasLogs ? last.filter((it) => exchange.includes(it.arrived)) : last,
    underWay: coming
      .filter((it) => it.sent <= end && isShown(it))
      .slice(0, UNDER_WAY.max)
      .map((it) => ({ ...it, arrived: end + 1, isUnderWay: true })),
  };
}

/** The last messages, in their order. @param {Page} page @param {Scene} scene @param {import("./spacetime.js").Frame} frame */
function lastMessages({ model, moment }, scene, frame) {
  const [{ line, end }, { nodes, box }] = [scene, frame];
  const { messages, underWay } = messagesOf(model, scene, nodes);
  const first = Math.min(end, ...messages.map((it) => it.sent), ...model.told.last(4, end).map((it) => it.time_ms));
  const from = Math.max(first - 1e-6, model.hasChain ? model.start : -1, line?.clearedAt ?? -Infinity);
  // A written text tells what is too long for a note, and what is lost.
  const isNoted = (/** @type {import("./spacetime.js").Happening} */ { kind, text }) =>
    !(model.era.hasLogs && kind === "tip") &&
    (line?.clearedAt === undefined || (kind !== "lost" && text.length <= LETTERS_MAX));
  const events = happenings(model, nodes, from, end).filter(isNoted).slice(-MESSAGES_MAX);
  const times = [...[...messages, ...underWay].flatMap((it) => [it.sent, it.arrived]), ...events.map((it) => it.time)];
  const { x } = inOrder(times, box[0] + 50, box[2] - 50, model.hasChain ? 0 : 0.4);
  const newest = messages.at(-1);
  /** What the step is about stands out: its message, or else the last kind. @param {Message} it */
  const opacity = (it) => {
    if (it.isUnderWay) return 0.7;
    if (line?.message) return it === line.message ? 1 : 0.45;
    return !model.hasChain || (it.kind === newest?.kind && it.text === newest.text) ? 1 : 0.45;
  };
  const shown = [
    ...underWay.filter((it) => it.sent <= moment.time),
    ...messages.filter((it) => it.arrived <= moment.time),
  ];
  const happened = events.filter((it) => it.time <= moment.time);
  const key = `${underWay.length > 0 ? "dashed: still on its way · " : ""}time, in order and not to scale →`;
  return [
    ...spaceTime(model, { ...frame, x, box: [box[0], box[1], box[2], box[3] - 22] }, shown, happened, opacity),
    text([box[2], box[3] - 6], "end soft", key),
  ];
}

/** The width of the cards and logs, without messages or vertices. @param {Page["model"]} model */
export const cardsWidth = (model) => (model.era.hasLogs ? NARROW_CARD + LOGS_WIDTH : CARD);

/** Without room beside the cards, it has only these. @param {Page} page @param {Scene} scene @param {Point} size */
export function lanes(page, scene, [width, height]) {
  const { model, moment, choice } = page;
  const voting = moment.present.filter((node) => model.era.validators.includes(node));
  const all = voting.length > 0 ? voting : moment.present;
  const nodes = [...new Set([...choice.nodes, ...all])].slice(0, ROWS_MAX).sort((one, other) => one - other);
  const row = Math.min(150, (height - 50) / nodes.length);
  const y = (/** @type {number} */ node) => 26 + row * (nodes.indexOf(node) + 0.5);
  const left = model.era.hasLogs ? NARROW_CARD : CARD;
  const meant = scene.line?.nodes ?? choice.nodes;
  const cards = nodes.map((node) => card(page, node, y(node) - row / 2 + 3, [left, row - 6], meant.includes(node)));
  const more = nodes.length < all.length && text([20, height - 6], "soft", `${nodes.length} of ${all.length} nodes`);
  if (width <= left) return [...cards, more];
  /** @type {import("./spacetime.js").Frame} */
  const frame = { nodes, x: Number, y, box: [left, 0, width - 10, height], size: 19 };
  const hasGraph = model.era.graph.vertices.times.length > 0;
  const isFramed = scene.line && nodes.some((node) => meant.includes(node));
  const note = more || (isFramed && text([20, height - 6], "soft", "thick frame: named in the sentence"));
  if (model.era.hasLogs) {
    const right = left + LOGS_WIDTH;
    const messages = width > right ? lastMessages(page, scene, { ...frame, box: [right, 0, width - 10, height] }) : [];
    return [...cards, note, ...logs(page, scene, frame, row), ...messages];
  }
  return [...cards, note, ...(hasGraph ? graph(page, scene, frame, row) : lastMessages(page, scene, frame))];
}

/** Which vertex is committed, and why. @param {Page["model"]} model @param {At & Mark} mark */
export function commitText(model, { id, reason, time_ms, node }) {
  const vertex = model.era.graph.byId.get(id);
  const noun = model.era.graph.labels(id, time_ms).find((label) => ["anchor", "leader"].includes(label)) ?? "vertex";
  const what = vertex
    ? `the ${noun} of ${model.era.round} ${vertex.round}, by ${model.name(vertex.author)},`
    : "a vertex";
  // The picture has the vertices of all nodes, and so may show more votes than this one has seen.
  return `As ${model.name(node)} sees it, ${what} is committed${reason ? `, because ${reason}` : ""}.`;
}
