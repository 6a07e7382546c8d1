// Lecture mode: one large picture, and one sentence for each step of the story, at which time stands still. A lesson
// has a written text in place of the story.

import { fill, html, part, say } from "./dom.js";
import { onKey } from "./keys.js";
import { isMember } from "./model.js";
import { marked, narrate, summary } from "./narration.js";
import { isOverlayOnly, picture } from "./picture.js";
import { sentence } from "./story.js";
import { count, engineName } from "./words.js";

/** The viewer's time from one step to the next. */
const MOVE_MS = 600;
/** A step pauses at least this long before the next one, in the run's milliseconds. */
const BEFORE_MS = 0.001;

/** Who takes part. @param {Page["model"]} model @param {number} time @returns {Line} */
function opening(model, time) {
  const nodes = [...model.nodes.keys()].filter((node) => isMember(model.nodesAt(time)[node]));
  const text = () => {
    const traitors = nodes.filter((node) => model.isTraitor(node));
    const view = model.era.views.at(time);
    const what = isOverlayOnly(model)
      ? model.header.modes.join(", ")
      : model.hasChain
        ? engineName(model.era.facts.engine)
        : model.header.name;
    const leader =
      view && model.era.graph.vertices.times.length === 0
        ? ` ${model.name(view.primary)} leads ${model.era.round} ${view.view}.`
        : "";
    const lies =
      traitors.length > 0
        ? ` ${model.names(traitors)} may lie (a Byzantine fault), and the others do not know it.`
        : "";
    return `${count(nodes.length, "node")} run ${what}.${leader}${lies}`;
  };
  return { time, nodes: [], text };
}

/** @param {Page} page @param {import("./story.js").Story} story */
export function lecture(page, story) {
  const { model, clock } = page;
  const isCalm = matchMedia("(prefers-reduced-motion: reduce)");
  /** @type {Line[]} */
  let steps = [];
  let known = -1;
  let narration = model.header.lesson?.text;
  /** The way from the last step to this one. */
  let move = { from: 0, began: -Infinity };
  /** Where the lecture was left. Several steps can have one time. */
  let left = { step: 0, time: Number.NaN };

  const refresh = () => {
    // A text needs the whole run.
    if (known === story.count || (narration && !model.hasEnded)) return;
    known = story.count;
    const from = model.header.lesson?.from_ms ?? Math.min(model.start, model.end);
    const lines = story.steps.between(from - BEFORE_MS, Infinity).filter((line) => !line.isRedundant?.());
    steps = [opening(model, Math.max(0, from - BEFORE_MS)), ...lines];
    try {
      if (narration) steps = narrate(model, narration, steps);
    } catch (error) {
      narration = undefined;
      say("refusal", `The lesson's text does not fit its run, so the sentences are generated. ${error}`);
    }
  };
  /** A run that goes on may yet have the next step. */
  const last = () => steps.length + Number(page.command !== undefined && !model.hasEnded);
  /** @param {number} step */
  const go = (step) => {
    // Nothing travels in a picture of vertices, and it has too many edges to be drawn in every frame.
    const hasMotion = !isCalm.matches && model.era.graph.vertices.times.length === 0;
    const isNext = step === page.choice.step + 1 && hasMotion;
    move = { from: clock.time, began: isNext ? performance.now() : -Infinity };
    page.choose({ step: Math.max(1, Math.min(last(), step)) });
  };
  const toggle = () => {
    refresh();
    move.began = -Infinity;
    const reached =
      model.hasEnded && clock.time >= model.end ? 0 : steps.findLastIndex((line) => line.time <= clock.time);
    const step = clock.time === left.time ? left.step : Math.max(0, reached) + 1;
    left = { step: page.choice.step, time: page.choice.step > 0 ? clock.time : Number.NaN };
    page.choose({ step: page.choice.step > 0 ? 0 : step });
  };
  /** @param {string} name */
  const open = (name) => {
    history.replaceState(null, "", `#${new URLSearchParams({ lesson: name })}`);
    // The page must not write its own address again meanwhile.
    Object.assign(page.choice, { lesson: name, step: 1 });
    location.reload();
  };
  const tour = model.header.lesson?.tour ?? [];

  part("enter-lecture").onclick = toggle;
  part("leave-lecture").onclick = toggle;
  part("previous").onclick = () => go(page.choice.step - 1);
  part("next").onclick = () => go(page.choice.step + 1);
  onKey((key) => {
    const step = Math.min(page.choice.step, last());
    if (key.toLowerCase() === "l" || (key === "Escape" && step > 0)) toggle();
    else if (step === 0) return false;
    else if ([" ", "ArrowRight", "PageDown"].includes(key)) go(step + 1);
    else if (["ArrowLeft", "PageUp"].includes(key)) go(step - 1);
    else if (key === "Home" || key === "End") go(key === "Home" ? 1 : steps.length);
    else if (tour[Number(key) - 1]) open(tour[Number(key) - 1][0]);
    else return false;
    return true;
  });
  say("lecture-title", model.header.lesson ? model.header.about : model.header.name);
  fill("lessons", tour, () =>
    (tour.length > 1 ? tour : []).map(([name, title], index) => {
      const attributes = { title, "aria-pressed": `${name === model.header.name}`, click: () => open(name) };
      return html("button", attributes, String(index + 1));
    }),
  );

  /** @type {Scene} */
  let scene = { end: 0 };
  let scrolledFor = 0;
  return {
    /** Sets the clock. Returns whether it is on its way to a step. @param {number} now */
    advance(now) {
      refresh();
      const index = Math.min(page.choice.step, last()) - 1;
      const [line, next] = [steps[index], steps[index + 1]];
      if (steps.length === 0) return false;
      if (!line) {
        Object.assign(clock, { isPlaying: true, follows: true });
        scene = { end: clock.time };
        return false;
      }
      const end = Math.max(line.time, Math.min(line.until ?? 0, (next?.time ?? Infinity) - BEFORE_MS));
      const done = Math.min(1, Math.max(0, now - move.began) / MOVE_MS);
      // What led to the step is worth watching, and the wait before it is not.
      const from = Math.min(end, Math.max(move.from, line.time - (end - line.time || 20 * clock.speed * MOVE_MS)));
      clock.goTo(done < 1 ? from + done * (end - from) : end);
      scene = { line, end };
      return page.moment.time !== clock.time;
    },
    update() {
      const { line } = scene;
      const step = Math.min(page.choice.step, last());
      if (steps.length === 0) return;
      const words = line ? sentence(model, line) : "The run goes on until something happens…";
      const question = step === 1 && narration && html("strong", {}, narration.question, " ");
      fill("sentence", [step, words], () => [html("span", {}, question, ...(narration ? marked(words) : [words]))]);
      const isOpen = !model.hasEnded && (page.command || model.header.is_simulated);
      say("step", `Step ${step} of ${steps.length}${isOpen ? " so far" : ""}, at ${model.stamp(clock.time)}`);
      part("slide").ariaBusy = String(clock.time < scene.end);
      fill("slide", [step, clock.time, known, model.end], () => [
        narration && step === steps.length ? summary(narration) : picture(page, scene, line?.search),
      ]);
      if (step !== scrolledFor && clock.time >= scene.end) {
        scrolledFor = step;
        // A narrow screen shows only a part of the picture.
        part("slide").querySelector(".meant")?.scrollIntoView({ block: "nearest", inline: "center" });
      }
    },
  };
}
