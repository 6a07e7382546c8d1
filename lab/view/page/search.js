// Searches by each overlay, and shows paths and costs side by side.

import { field, fill, html, onSubmit, part, say, svg } from "./dom.js";
import { onCircle } from "./layout.js";
import { layoutFor } from "./route.js";
import { CLASSES, count, duration } from "./words.js";

const LIBP2P = "Asks up to three nodes at once, ever closer to the key. libp2p hides these messages.";

/** How each mode works. */
const METHODS = new Map([
  ["chord", "Asks nodes ever closer to the word's key on the ring, then each node that has published the word."],
  ["flood", "Each node forwards the query to all its peers, even after a hit."],
  ["index", "Asks the one node that lists all files."],
  ["kademlia", LIBP2P],
  ["kademlia-libp2p", LIBP2P],
  [
    "kademlia-lab",
    "Asks up to three nodes at once, ever closer to the word's key, then each node that has published the word.",
  ],
  ["superpeer", "Asks a superpeer, which knows its leaves' files and floods the other superpeers."],
]);

/** Only the recordings of earlier releases have the mode `kademlia`. @param {Search} search */
export const messagesOf = ({ mode, messages }) =>
  mode === "kademlia" ? `${count(messages, "request")} (answers not counted)` : count(messages, "message");

/** Whether a node could not be asked to search, so that there are no costs to compare. @param {Search} search */
export const hasNotRun = ({ failure, hops, latency_ms }) => Boolean(failure) && hops === null && latency_ms === 0;

/** The results of the last question up to now, or else of the first of all. @param {Page} page */
function shownSearches({ model, moment }) {
  const { searches, header } = model;
  const last = searches.at(moment.time) ?? searches.values[0];
  const same = searches.values
    .slice(0, searches.count(moment.time) + header.modes.length)
    .filter((it) => it.node === last.node && it.words === last.words);
  /** @type {Search[]} */
  let round = [];
  for (const search of same) {
    // Each mode answers once, so a second result means that the question was asked again.
    if (round.some(({ mode }) => mode === search.mode)) {
      if (round.includes(last)) break;
      round = [];
    }
    round.push(search);
  }
  return header.modes.flatMap((mode) => round.find((it) => it.mode === mode) ?? []);
}

/** The search whose card is chosen. @param {Page} page */
export const chosenSearch = (page) =>
  page.choice.tab === "search" ? shownSearches(page).find(({ mode }) => mode === page.choice.mode) : undefined;

/** The modes of the last question that have ended and that are under way, if any is. @param {Page} page */
function progress({ model, moment, clock }) {
  // The picture of a live network lags behind its records.
  const time = clock.follows ? model.end : moment.time;
  const last = model.searchesBegun.at(time);
  if (!last || model.nodes[last.node].state.between(last.time_ms, time).includes("stopped")) return;
  const begun = model.searchesBegun.last(model.header.modes.length, time);
  const same = begun.filter((it) => it.node === last.node && it.words === last.words);
  // A real network begins with the first mode, and takes one after the other.
  const round = same.slice(
    Math.max(
      0,
      same.findLastIndex((it) => it.mode === model.header.modes[0]),
    ),
  );
  const hasEnded = (/** @type {Searching} */ it) =>
    model.searches.between(it.time_ms, time).some(({ mode }) => mode === it.mode);
  const open = (model.header.is_simulated ? same : round).filter((it) => !hasEnded(it));
  if (open.length === 0) return;
  const all = model.header.is_simulated ? same.length : model.header.modes.length;
  const done = (model.header.is_simulated ? same : round).length - open.length;
  const modes = open.map((it) => it.mode).join(", ");
  const text = `${model.name(last.node)} is searching by ${modes}, for ${duration(Math.round(time - open[0].time_ms))} so far; ${done} of ${all} done.`;
  return { done, all, text };
}

/** @param {Page} page @param {Search} search @param {number} most The most messages of any search. */
function card(page, search, most) {
  const { model, choice } = page;
  const { present } = page.moment;
  // The numbers have gaps. A node that has left stands at the top.
  const ranks = new Map(present.map((node, rank) => [node, rank]));
  const place = (/** @type {number} */ node) => onCircle((ranks.get(node) ?? -0.5) / present.length, 34);
  const dot = (/** @type {number} */ node, /** @type {string} */ fill) =>
    svg("circle", { cx: place(node)[0], cy: place(node)[1], r: 4, fill });
  const lines = search.path.map(([from, to]) => `M${place(from)}L${place(to)}`).join("");
  const reached = new Set(search.path.map(([, to]) => to).filter((node) => node !== search.node)).size;
  const costs = [messagesOf(search), search.hops && count(search.hops, "hop"), duration(search.latency_ms)];
  const result =
    search.failure ?? (search.holders.length > 0 ? `Found at ${model.names(search.holders, 2)}` : "Nothing found");
  const click = () => {
    if (!page.clock.follows) page.clock.goTo(search.time_ms);
    page.choose({ mode: search.mode, layout: layoutFor(model, search.mode) });
  };
  const title = "Hops are the steps of routing or forwarding up to the first hit. The bar compares the messages.";
  return html(
    "button",
    { class: "search", title, "data-key": search.mode, "aria-pressed": `${search.mode === choice.mode}`, click },
    svg(
      "svg",
      { viewBox: "-40 -40 80 80", "aria-hidden": "true" },
      svg("circle", { r: 34, class: "edge" }),
      svg("path", { d: lines, stroke: CLASSES.transaction, "stroke-width": search.path.length > 60 ? 0.3 : 1.2 }),
      dot(search.node, CLASSES.block),
      ...search.holders.map((node) => dot(node, CLASSES.prepare)),
    ),
    html(
      "span",
      {},
      html("b", {}, `${search.mode}: ${hasNotRun(search) ? "failed" : costs.filter(Boolean).join(", ")}`),
      `${result}${search.path.length > 0 ? `; it reached ${count(reached, "other node")}` : ""}.`,
      !hasNotRun(search) && html("meter", { value: search.messages, max: most }),
      html("small", {}, METHODS.get(search.mode)),
    ),
  );
}

/** @param {Page["model"]} model @param {Search} best */
function summary(model, best) {
  const who = model.name(best.node);
  if (hasNotRun(best)) return `${who} could not search for “${best.words}”.`;
  return `${who} searched for “${best.words}”; the cheapest overlay is first. Choose one to see it in the network.`;
}

/** @param {Page} page */
export function search(page) {
  const { model } = page;
  field("words").value = model.header.is_simulated ? "item0" : "block";
  part("search").hidden = model.header.modes.length === 0;
  onSubmit("search", async () => {
    const node = page.choice.nodes[0] ?? Math.max(0, page.moment.states.lastIndexOf("running"));
    await page.command?.({ do: "search", node, words: field("words").value });
    page.choose({});
  });
  const without = model.header.is_simulated
    ? "This scenario has no overlays. Try one that has: synod sim run overlays --view"
    : "This network has no overlays. Start one with: synod up --dht all --search all";
  return () => {
    const running = progress(page) ?? (part("search").ariaBusy ? { done: 0, all: 0, text: "Searching…" } : undefined);
    fill("search-progress", running ?? "", () =>
      running ? [html("progress", running.all ? { value: running.done, max: running.all } : {}), running.text] : [],
    );
    const rank = (/** @type {Search} */ it) => (hasNotRun(it) ? Number.MAX_VALUE : it.messages);
    const searches = shownSearches(page).sort((one, other) => rank(one) - rank(other));
    const asked = searches.length > 0 ? summary(model, searches[0]) : undefined;
    say("search-hint", model.header.modes.length === 0 ? without : (asked ?? "Nobody has searched yet."));
    fill("searches", [searches.map((it) => [it.mode, it.time_ms]), page.choice.mode], () =>
      searches.map((it) => card(page, it, Math.max(...searches.map(({ messages }) => messages)))),
    );
  };
}
