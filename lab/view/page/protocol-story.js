// The story's lines about the inside of protocols: votes, leaders, vertices and the hops of lookups.

import { commitText } from "./lanes.js";
import { routeOf } from "./route.js";
import { hasWaves, queriesOf } from "./waves.js";
import { classOf, count } from "./words.js";

/** Messages that change the view are looked for this long before a new leader. */
const CHANGE_MS_MAX = 30_000;

/** @typedef {import("./story.js").Story} Story */

/** Tells what is new in an engine's state, before the model has it. @param {Story} story @param {EngineState} state */
export function tellEngine(story, state) {
  const { model } = story;
  const { time_ms: time, node, remark, tallies = [], vertices = [], marks = [] } = state;
  const last = model.nodes[node].engine.values.at(-1);
  if (remark && remark !== last?.remark) {
    story.troubledSince ??= time;
    story.join(state, `remark ${remark}`, (who) => `${who} ${remark}.`, { tone: "loud" });
  }
  const isComplete = (/** @type {Tally} */ it) => it.voters.length >= it.needed;
  for (const { name, needed } of tallies.filter(isComplete)) {
    if (last?.tallies?.some((it) => it.name === name && isComplete(it))) continue;
    // Not every tally counts a quorum.
    const text = (/** @type {string} */ who) => `${who} collected ${needed} ${name}, which is enough.`;
    story.join(state, `tally ${name}`, text, { level: "detail" });
  }
  for (const { index, term } of state.log ?? []) {
    const old = last?.log?.find((it) => it.index === index);
    if (old?.term === term || index < (last?.log?.[0]?.index ?? 0)) continue;
    const what = `entry ${index} of ${model.era.round} ${term}`;
    const verb = old ? `replaced an entry of ${model.era.round} ${old.term} by` : "appended";
    story.join(state, `${verb} ${what}`, (who) => `${who} ${verb} ${what}.`, { level: "detail" });
  }
  for (const { id, round, author, parents } of vertices) {
    if (model.era.graph.byId.has(id)) continue;
    const earlier = Math.max(0, ...parents.map((parent) => model.era.graph.byId.get(parent)?.round ?? 0));
    const edges = `, with ${parents.length > 1 ? "edges to vertices" : "an edge to that"} of ${model.era.round} ${earlier}`;
    const text = (/** @type {string} */ who) =>
      `${who} made a vertex of ${model.era.round} ${round}${earlier > 0 ? edges : ""}.`;
    story.join({ time_ms: time, node: author }, `round ${round}`, text, { level: "detail" });
  }
  const commits = marks.filter((mark) => mark.label === "committed" && !model.era.graph.hasMark(mark));
  for (const mark of commits) {
    const text = () => commitText(model, { ...mark, time_ms: time, node });
    story.tell({ time, nodes: [node], text, tone: "quiet", mark });
  }
}

/** Tells who leads, and why if the last leader has failed. @param {Story} story @param {At & { view: number, primary: number }} record */
export function tellLeader(story, record) {
  const { model } = story;
  const { time_ms: time, view, primary } = record;
  const last = model.era.views.values.at(-1);
  const key = `view ${view} ${primary}`;
  const leads = () => `${model.name(primary)} leads ${model.era.round} ${view}`;
  // Some engines change their leader with every round.
  const isNews = !last || last.primary !== primary || last.view !== view;
  const since = isNews && last ? (story.troubledSince ?? firstViewChange(model, time)) : undefined;
  if (isNews) story.troubledSince = undefined;
  if (!last || since === undefined) {
    const level = (!last && view === 0) || model.era.graph.vertices.times.length > 0 ? "routine" : undefined;
    return story.join(record, key, () => `${leads()}.`, { level, tone: last && "quiet" });
  }
  const text = () => {
    const former = model.nodes[last.primary];
    const isCut = model.partition.at(time)?.flat().includes(last.primary) || former.fault.at(time)?.cut.length;
    const fate =
      { stopped: "has crashed", paused: "is paused" }[former.state.at(time) ?? ""] ?? (isCut ? "is cut off" : "");
    const place =
      last.primary === primary ? "" : ` in place of ${model.name(last.primary)}${fate && `, which ${fate}`}`;
    const votes = model.nodes[primary].engine.at(time)?.tallies?.find((it) => it.voters.length >= it.needed);
    return `${leads()}${place}${votes ? `; ${model.name(primary)} has the ${votes.name} from ${model.names(votes.voters)}` : ""}.`;
  };
  story.join(record, key, text, { tone: "loud", since });
}

/** For recordings without the states of engines. @param {Story["model"]} model @param {number} time */
function firstViewChange(model, time) {
  const since = Math.max(model.era.views.times.at(-1) ?? 0, time - CHANGE_MS_MAX);
  return model.messages.all.between(since, time).find((it) => classOf(it) === "view change" && it.kind !== "new_view")
    ?.sent;
}

/** Tells a search hop by hop. Its record comes when it is over. @param {Story} story @param {Search} search */
export function tellHops(story, search) {
  const { model } = story;
  if (hasWaves(model, search.mode)) return tellWaves(story, search);
  if (!search.key || search.path.length === 0 || search.mode === "flood") return;
  const route = routeOf(model, search);
  const hasIds = search.mode === "chord" || search.mode.startsWith("kademlia");
  const began = model.searchesBegun.last(20, search.time_ms).findLast(({ mode }) => mode === search.mode);
  /**
   * Later searches may make the ids longer, so the text is made when it is read.
   * @param {number} time @param {Partial<Line>} rest
   * @param {(name: (node: number) => string, route: ReturnType<routeOf>) => string} words
   */
  const tell = (time, rest, words) => {
    const text = () => {
      const route = routeOf(model, search);
      return words((node) => model.name(node) + (hasIds ? ` (${route.ids.of(node)})` : ""), route);
    };
    story.tell({ time, nodes: [], text, level: "detail", search, ...rest });
  };
  const start = began?.time_ms ?? search.time_ms;
  tell(start, { hops: 0 }, (name, { ids }) => {
    return `${name(search.node)} looks for “${search.words}”${hasIds ? `, whose key is ${ids.key}` : ""}.`;
  });
  if (route.hops[0]?.via.startsWith("finger"))
    tell(start, { hops: 0, chooser: search.node }, (name) => `${name(search.node)} begins with its own fingers.`);
  for (const [index, { from, to, time, via }] of route.hops.entries()) {
    const chooser = via.startsWith("finger") ? from : undefined;
    tell(time, { hops: index + 1, chooser }, (name, { ids, hops, owner }) => {
      const [hop, { via }] = [`Hop ${index + 1}: `, hops[index]];
      if (to === owner) {
        const lies = via === "successor" ? `${name(from)} sees that its successor ` : "";
        return `${hop}${lies}${name(to)} is the first node from the key ${ids.key} on, so it keeps the record of who has the file.`;
      }
      if (chooser === undefined) return `${hop}${name(from)} asks ${name(to)}${via && ` (${via})`}.`;
      return `${hop}of the fingers of ${name(from)}, ${via.slice(7)} to ${name(to)} comes closest to the key ${ids.key} without passing it.`;
    });
  }
}

/** Two such searches run at the same time, so each is told in one piece, when it is over. @param {Story} story @param {Search} search */
function tellWaves(story, search) {
  /** @param {number} hops @param {string} text */
  const tell = (hops, text) =>
    story.tell({ time: search.time_ms, nodes: [], text: () => text, level: "detail", search, hops });
  tell(0, `${story.model.name(search.node)} looks for “${search.words}” by ${search.mode}.`);
  const queries = queriesOf(search);
  for (let hop = 1; queries.some((it) => it.hop === hop); hop++) {
    const all = queries.filter((it) => it.hop === hop);
    const reached = count(all.filter((it) => !it.isDuplicate).length, "new node");
    tell(hop, `Hop ${hop} by ${search.mode}: ${count(all.length, "message")}, and ${reached}.`);
  }
}
