// Starts the page: reads records into the model, and draws the panels at the time that is shown.

import { attacks } from "./attacks.js";
import { chain } from "./chain.js";
import { devnet } from "./devnet.js";
import { diagram } from "./diagram.js";
import { part, say } from "./dom.js";
import { explorer } from "./explorer.js";
import { facts } from "./facts.js";
import { faults } from "./faults.js";
import { lecture } from "./lecture.js";
import { isExploring } from "./links.js";
import { isMember, Model } from "./model.js";
import { Moment } from "./moment.js";
import { network } from "./network.js";
import { nodePanel } from "./node.js";
import { payments } from "./payments.js";
import { protocolPanel } from "./picture.js";
import { search } from "./search.js";
import { command, isExported, isLive, readRecords } from "./session.js";
import { Story, storyPanel } from "./story.js";
import { switchButton } from "./switch.js";
import { Clock, timeControls } from "./time.js";
import { count, engineName } from "./words.js";

/** Messages move in each frame. All else is drawn at this interval, or at ten times what it takes. */
const UPDATE_MS = 200;
/** With more nodes, a lecture does not draw each frame between two steps. */
const MOVING_NODES_MAX = 200;
const TABS = ["faults", "payments", "devnet", "attacks", "search"];

/** Takes the choice and the time from the page's address. @param {Page} page */
function readAddress(page) {
  const address = new URLSearchParams(location.hash.slice(1));
  const text = (/** @type {string} */ name, usual = "") => address.get(name) ?? usual;
  const { lesson, name } = page.model.header;
  page.choice = {
    nodes: (text("nodes").match(/\d+/g) ?? []).map(Number).filter((node) => node < page.model.nodes.length),
    block: text("block"),
    layout: text("layout"),
    mode: text("mode"),
    tab: TABS.includes(text("tab")) ? text("tab") : TABS[isLive ? 0 : 1],
    span: Number(text("span")) > 0 ? text("span") : "block",
    during: text("during").split(",").filter(Boolean).map(Number),
    step: Math.max(0, Number.parseInt(text("step", lesson ? "1" : "0"), 10) || 0),
    lesson: lesson ? name : "",
  };
  if (Number.isFinite(Number.parseFloat(text("time")))) page.clock.goTo(Number.parseFloat(text("time")));
}

/** @param {Page} page */
function writeAddress({ choice, clock }) {
  const step = choice.step > 0 || choice.lesson ? choice.step : "";
  const values = Object.entries({ ...choice, step, time: clock.isPlaying || choice.step > 0 ? "" : clock.time });
  const hash = `#${new URLSearchParams(values.map(([name, value]) => [name, String(value)]).filter(([, value]) => value))}`;
  if (hash !== location.hash) history.replaceState(null, "", hash);
}

/** Builds the page. Returns the function that takes the records. @param {Header} header */
function start(header) {
  const model = new Model(header);
  const [story, clock] = [new Story(model), new Clock(model, isLive)];
  let [isStale, dueAt, lastFrame] = [true, 0, performance.now()];
  /** @type {Page} */
  const page = {
    model,
    clock,
    moment: new Moment(model, 0),
    choice: /** @type {Choice} */ ({}),
    choose(change) {
      Object.assign(page.choice, change);
      [isStale, dueAt] = [true, 0];
    },
  };
  /** @type {Page["command"]} */
  page.command = (body) => {
    // What a command does is seen in the present.
    if (!("speed" in body)) part("live").click();
    return command(body);
  };
  if (!isLive) page.command = undefined;
  readAddress(page);
  window.onhashchange = () => {
    if (isExploring()) return;
    if (header.lesson && lessonIn(header.lesson.tour) !== header.name) return location.reload();
    readAddress(page);
    page.choose({});
  };
  window.onresize = () => page.choose({});

  const showMembers = () => {
    const all = model.nodesAt(clock.time);
    const nodes = count(all.filter(isMember).length, header.is_simulated ? "simulated node" : "real node");
    const era = model.era.number > 1 ? ` in era ${model.era.number}` : "";
    say("about", `${nodes}, ${engineName(model.era.facts.engine)}${era}${isLive ? "" : ", recorded"}. ${header.about}`);
    // A node that has left cannot be clicked, so it would stay chosen.
    page.choice.nodes = page.choice.nodes.filter((node) => all[node] && all[node].role !== "removed");
  };
  showMembers();
  document.title = `${header.name} · synod`;
  say("name", header.name);
  document.body.classList.add(isLive ? "live" : "recorded", header.is_simulated ? "simulated" : "real");
  document.body.classList.toggle("chainless", !model.hasChain);
  part("save-recording").hidden = isExported;
  for (const tab of TABS) part(`${tab}-tab`).onclick = () => page.choose({ tab });

  explorer(page);
  switchButton(page);
  const graph = network(page);
  const controls = timeControls(page);
  const slides = lecture(page, story);
  const panels = [facts(page), graph.update, chain(page), storyPanel(page, story), protocolPanel(page), diagram(page)];
  /** @type {Record<string, (() => void)[]>} */
  const tabs = {
    faults: [nodePanel(page), faults(page)],
    payments: [payments(page)],
    devnet: [devnet(page)],
    attacks: [attacks(page)],
    search: [search(page)],
  };

  // A button or link that is replaced while it is pressed would lose its click.
  let isPressed = false;
  addEventListener("pointerdown", ({ target }) => {
    isPressed = target instanceof Element && target.closest("a, button, [role=button]") !== null;
  });
  for (const release of ["pointerup", "pointercancel", "contextmenu"]) {
    addEventListener(release, () => {
      isPressed = false;
    });
  }

  /** @param {number} now */
  const frame = (now) => {
    requestAnimationFrame(frame);
    clock.advance(Math.max(0, Math.min(now - lastFrame, 250)));
    lastFrame = now;
    // The class follows the address a moment later, and hidden panels have no size.
    if (isExploring() || document.body.matches(".exploring")) {
      model.era = model.eraAt(clock.time);
      return showMembers();
    }
    const isLecture = page.choice.step > 0;
    const isMoving = isLecture && slides.advance(now) && model.nodes.length <= MOVING_NODES_MAX;
    if (isMoving || (now >= dueAt && !isPressed && (isStale || clock.time !== page.moment.time))) {
      const began = performance.now();
      isStale = false;
      model.era = model.eraAt(clock.time);
      page.moment = new Moment(model, clock.time, page.moment);
      for (const tab of TABS) {
        part(`${tab}-tab`).ariaPressed = String(tab === page.choice.tab);
        part(`${tab}-pane`).hidden = tab !== page.choice.tab;
      }
      document.body.classList.toggle("lecture", isLecture);
      showMembers();
      controls();
      for (const update of isLecture ? [slides.update] : [...panels, ...tabs[page.choice.tab]]) update();
      writeAddress(page);
      if (model.blocks.count(Infinity) > 0 && performance.getEntriesByName("picture").length === 0)
        performance.mark("picture");
      dueAt = now + Math.max(UPDATE_MS, Math.min(1000, 10 * (performance.now() - began)));
    }
    if (!isLecture) graph.animate();
  };
  requestAnimationFrame(frame);
  return (/** @type {Entry} */ record) => {
    if (!model.admit(record)) return;
    model.inEraAt(record.time_ms, () => {
      story.add(record);
      model.add(record);
      story.addLast(record);
    });
    isStale = true;
  };
}

/** The lesson that the address names, or else the first. @param {[string, string][]} tour */
function lessonIn(tour) {
  const wanted = new URLSearchParams(location.hash.slice(1)).get("lesson");
  return (tour.find(([name]) => name === wanted) ?? tour[0])[0];
}

/** Takes the records that follow the last header, unless they are of another lesson. @type {ReturnType<start> | undefined} */
let take;
/** @type {Header[]} */
const headers = [];
readRecords((text) => {
  for (const line of text.split("\n").filter(Boolean)) {
    try {
      /** @type {Header | Entry} */
      const record = JSON.parse(line);
      if (record.event !== "network") {
        take?.(record);
        continue;
      }
      // Only a tour has several headers. Others follow a reset, or come from another server at the same address.
      if (headers.some(({ lesson, name }) => !lesson || !record.lesson || name === record.name))
        return location.reload();
      headers.push(record);
      take = !record.lesson || lessonIn(record.lesson.tour) === record.name ? start(record) : undefined;
    } catch (error) {
      say("refusal", `A record could not be read, and is left out: ${error}`);
    }
  }
});
