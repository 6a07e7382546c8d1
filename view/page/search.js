// Searches by each overlay, and shows paths and costs side by side.

import { field, fill, html, onSubmit, part, say, svg } from "./dom.js";
import { onCircle } from "./layout.js";
import { CLASSES, count, duration } from "./words.js";

/** By mode: the layout that shows it best, and how it works. */
const MODES = new Map([
  [
    "chord",
    ["chord", "Asks nodes ever closer to the word's key on the ring, then each node that has published the word."],
  ],
  ["flood", ["gossip", "Each node passes the question to all its neighbours, also after a hit."]],
  ["index", ["gossip", "Asks the one node that lists all files."]],
  ["kademlia", ["kademlia", "Asks up to three nodes at once, ever closer to the key. libp2p hides these messages."]],
  [
    "kademlia-lab",
    [
      "kademlia",
      "Asks up to three nodes at once, ever closer to the word's key, then each node that has published the word.",
    ],
  ],
  ["superpeer", ["superpeer", "Asks a superpeer, which knows its leaves' files and floods the other superpeers."]],
]);

/** @param {Search} search */
export const messagesOf = ({ mode, messages }) =>
  mode === "kademlia" ? `${count(messages, "request")} (answers not counted)` : count(messages, "message");

/** The last search by each mode up to now, or else the first of all. @param {Page} page */
export function shownSearches({ model, moment }) {
  const { searches, header } = model;
  const last = searches.at(moment.time) ?? searches.values[0];
  const same = searches.values
    .slice(0, searches.count(moment.time) + header.modes.length)
    .filter((it) => it.node === last.node && it.words === last.words);
  return header.modes.flatMap((mode) => same.findLast((it) => it.mode === mode) ?? []);
}

/** @param {Page} page @param {Search} search @param {number} most The most messages of any search. */
function card(page, search, most) {
  const { model, choice } = page;
  const place = (/** @type {number} */ node) => onCircle(node / page.moment.present.length, 34);
  const dot = (/** @type {number} */ node, /** @type {string} */ fill) =>
    svg("circle", { cx: place(node)[0], cy: place(node)[1], r: 4, fill });
  const lines = search.path.map(([from, to]) => `M${place(from)}L${place(to)}`).join("");
  const reached = new Set(search.path.map(([, to]) => to).filter((node) => node !== search.node)).size;
  const [layout, method] = MODES.get(search.mode) ?? ["gossip", ""];
  const costs = [messagesOf(search), search.hops && count(search.hops, "hop"), duration(search.latency_ms)];
  const result =
    search.failure ?? (search.holders.length > 0 ? `Found at ${model.names(search.holders, 2)}` : "Nothing found");
  const click = () => {
    if (!page.clock.follows) page.clock.goTo(search.time_ms);
    page.choose({ mode: search.mode, layout });
  };
  const title = "Hops are the steps of routing or forwarding up to the first hit. The bar compares the messages.";
  return html(
    "button",
    { class: "search", title, "data-key": search.mode, "aria-pressed": `${search.mode === choice.mode}`, click },
    svg(
      "svg",
      { viewBox: "-40 -40 80 80", "aria-hidden": "true" },
      svg("circle", { r: 34, class: "edge" }),
      svg("path", { d: lines, stroke: CLASSES.payment, "stroke-width": search.path.length > 60 ? 0.3 : 1.2 }),
      dot(search.node, CLASSES.block),
      ...search.holders.map((node) => dot(node, CLASSES.prepare)),
    ),
    html(
      "span",
      {},
      html("b", {}, `${search.mode}: ${costs.filter(Boolean).join(", ")}`),
      `${result}${search.path.length > 0 ? `; it reached ${count(reached, "other node")}` : ""}.`,
      html("meter", { value: search.messages, max: most }),
      html("small", {}, method),
    ),
  );
}

/** @param {Page} page */
export function search(page) {
  const { model } = page;
  field("words").value = model.header.is_simulated ? "item0" : "block";
  part("search").hidden = model.header.modes.length === 0;
  onSubmit("search", () => {
    const node = page.choice.nodes[0] ?? Math.max(0, page.moment.states.lastIndexOf("running"));
    return page.command?.({ do: "search", node, words: field("words").value });
  });
  const without = model.header.is_simulated
    ? "This scenario has no overlays. Try one that has: synod sim run overlays --view"
    : "This network has no overlays. Start one with: synod up --dht all --search all";
  return () => {
    const searches = shownSearches(page).sort((one, other) => one.messages - other.messages);
    const [first] = searches;
    const asked =
      first &&
      `${model.name(first.node)} searched for “${first.words}”; the cheapest way is first. Choose one to see it in the network.`;
    say("search-hint", model.header.modes.length === 0 ? without : (asked ?? "Nobody has searched yet."));
    fill("searches", [searches.map((it) => [it.mode, it.time_ms]), page.choice.mode], () =>
      searches.map((it) => card(page, it, searches[searches.length - 1].messages)),
    );
  };
}
