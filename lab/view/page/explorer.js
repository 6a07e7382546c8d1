// The explorer: shows the view of the ledger that the page's address names, and keeps it current.
// The server asks the nodes and groups their answers, so nothing about the ledger is decided here.

import { field, fill, html, onSubmit, part, patch, say, visible } from "./dom.js";
import { addressView } from "./explorer-address.js";
import { blockView, homeView } from "./explorer-blocks.js";
import { findView } from "./explorer-find.js";
import { mempoolView } from "./explorer-mempool.js";
import { transactionView } from "./explorer-transaction.js";
import { isNeeded } from "./keys.js";
import { addressLink, hasLedger, isExploring, ledgerUrl, mempoolLink } from "./links.js";
import { Moment } from "./moment.js";
import { capitalised } from "./words.js";

/** @typedef {import("./explorer-parts.js").Place} Place */
/** @typedef {import("./explorer-parts.js").View} View */
/** The scroll position, and which of the links with a `data-key` had the focus.
 * @typedef {{ top: number, key: string, index: number }} Visit
 */

/** A view is asked for again after this time, or after twice what its answer took. */
const REFRESH_MS = 1000;
/** The maximum number of wallets beside the search field. The overview has all. */
const WALLETS_MAX = 5;
/** The maximum number of views in which the back button finds the reader's place again. */
const VISITS_MAX = 200;

/** @type {Map<string, (place: Place) => Promise<View>>} */
const VIEWS = new Map([
  ["address", addressView],
  ["block", blockView],
  ["find", findView],
  ["home", homeView],
  ["mempool", mempoolView],
  ["tx", transactionView],
]);

/** Starts the explorer. It takes the place of the panels while the address names a view. @param {Page} page */
export function explorer({ model }) {
  searchBar(model.header);
  const networkTitle = document.title;
  /** Where the reader was, by address. @type {Map<string, Visit>} */
  const visits = new Map();
  let requests = new AbortController();

  /** @param {string} left The address before this one. */
  const open = (left) => {
    requests.abort();
    requests = new AbortController();
    const place = placeAt(location.hash, requests.signal);
    const before = placeAt(left, requests.signal);
    if (!place.view && !before.view) return;
    // The event comes late, so a reader who has just left the explorer may be typing the next search.
    const isTyping = !place.view && document.activeElement === field("find");
    if (!isTyping) field("find").value = place.view === "find" ? place.id : "";
    visits.set(left, currentVisit());
    if (visits.size > VISITS_MAX) visits.delete([...visits.keys()][0]);
    document.body.classList.toggle("exploring", isExploring());
    if (!place.view) {
      document.title = networkTitle;
      if (!isTyping) goTo(visits.get(location.hash));
      return;
    }
    document.body.classList.remove("lecture");
    if (!before.view) part("leave-explorer").setAttribute("href", left || "#");

    // Only an entry of the history that has been shown before has a state.
    const visit = history.state ? visits.get(location.hash) : undefined;
    history.replaceState({}, "");
    const isPaging = place.view === before.view && place.id === before.id;
    if (!isPaging) {
      say("explorer-title", "Asking the nodes…");
      part("explorer-body").replaceChildren();
      part("explorer-title").focus();
    }
    say("explorer-error", "");
    part("explorer-body").ariaBusy = "true";
    follow(place, ({ title, body }) => {
      say("explorer-title", title);
      if (hasLedger()) say("explorer-reach", reach(model));
      document.title = `${visible(title)} · ${networkTitle}`;
      patch(part("explorer-body"), html("div", {}, ...body));
      if (part("explorer-body").ariaBusy && !isPaging) goTo(visit);
      part("explorer-body").ariaBusy = null;
    });
  };
  // The browser would scroll before the view is there.
  if (hasLedger()) history.scrollRestoration = "manual";
  addEventListener("hashchange", ({ oldURL }) => open(new URL(oldURL).hash));
  open("");
}

/** @param {string} hash @param {AbortSignal} signal @returns {Place} */
function placeAt(hash, signal) {
  const { view = "", id = "", ...pages } = Object.fromEntries(new URLSearchParams(hash.slice(1)));
  return { view, id, pages, signal };
}

/** Names the nodes that are cut off, which is why nodes usually disagree. @param {Page["model"]} model */
function reach(model) {
  const { present, topology } = new Moment(model, model.end);
  const cutOff = present.filter((node) => topology.isCutOff[node]);
  return cutOff.length > 0 ? `Cut off from the other nodes: ${model.names(cutOff)}.` : "";
}

/** @param {string} key */
const withKey = (key) =>
  [...document.querySelectorAll(`[data-key="${CSS.escape(key)}"]`)].filter((it) => it.getClientRects().length > 0);

/** @returns {Visit} */
function currentVisit() {
  const focused = document.activeElement ?? document.body;
  const key = focused.getAttribute("data-key") ?? "";
  return { top: scrollY, key, index: withKey(key).indexOf(focused) };
}

/** @param {Visit | undefined} visit */
function goTo(visit) {
  scrollTo(0, visit?.top ?? 0);
  const link = visit && withKey(visit.key)[visit.index];
  if (link instanceof HTMLElement || link instanceof SVGElement) link.focus({ preventScroll: true });
}

/** Shows a view again and again, until the reader leaves it. @param {Place} place @param {(view: View) => void} show */
async function follow(place, show) {
  // Records have only the beginnings of ids, and so have the panels' links.
  const isBeginning = ["block", "tx"].includes(place.view) && /^[\da-f]{1,63}$/i.test(place.id);
  const load = isBeginning ? findView : VIEWS.get(place.view);
  if (!hasLedger()) return show({ title: "No ledger", body: [part("no-ledger").textContent ?? ""] });
  if (!load) return show({ title: "No such view", body: ["Check the page's address, or use the search field."] });
  let isShown = false;
  while (!place.signal.aborted) {
    const began = performance.now();
    try {
      const view = await load(place);
      if (place.signal.aborted) return;
      if (view.redirect) return location.replace(view.redirect);
      show(view);
      say("explorer-error", "");
      isShown = true;
    } catch (error) {
      if (place.signal.aborted) return;
      if (!isShown) show({ title: "Nothing to show", body: [] });
      const message = capitalised(error instanceof Error ? error.message : String(error));
      say("explorer-error", isShown ? `${message}. This view is out of date.` : message);
    }
    await new Promise((resolve) => setTimeout(resolve, Math.max(REFRESH_MS, 2 * (performance.now() - began))));
    // A hidden tab gets no frames, and so leaves the nodes alone.
    await new Promise(requestAnimationFrame);
  }
}

/** @param {Header} header */
function searchBar({ is_simulated, wallets }) {
  addEventListener("keydown", ({ key, target }) => {
    if (key !== "Escape") return;
    if (target === part("find")) part("find").blur();
    else if (isExploring()) part("leave-explorer").click();
  });
  if (!hasLedger()) {
    const source = is_simulated && document.body.matches(".live") ? "simulation" : "recording";
    say("no-ledger", `A ${source} holds no ledger. To look up transactions and wallets, start a devnet: synod up`);
    return;
  }
  part("ledger-bar").hidden = false;
  addEventListener("keydown", (event) => {
    if (event.key !== "/" || event.ctrlKey || event.metaKey || isNeeded(event)) return;
    event.preventDefault();
    field("find").focus();
    field("find").select();
  });
  fill("ledger-links", wallets, () => [
    html("a", { href: ledgerUrl("home"), "data-key": "home" }, "Blocks and wallets"),
    mempoolLink("", "Mempool"),
    ...wallets.slice(0, WALLETS_MAX).map((wallet) => addressLink(wallet)),
  ]);
  onSubmit("ledger-bar", async () => {
    const text = field("find").value.trim();
    location.hash = text ? ledgerUrl("find", text) : ledgerUrl("home");
  });
}
