// The time that the page shows, and its controls.

import { field, options, part, say } from "./dom.js";
import { onKey } from "./keys.js";
import { number } from "./words.js";

/** A live page stays this far behind the last record, in the viewer's milliseconds, so that it moves evenly. */
const LAG_MS = 200;
/** The run of a classic skips ahead when nothing moves for longer, in the viewer's milliseconds. */
const IDLE_MS = 1500;

export class Clock {
  time = 0;
  isPlaying = true;

  /** @param {import("./model.js").Model} model @param {boolean} isLive */
  constructor(model, isLive) {
    this.model = model;
    /** The factor on the viewer's time. */
    this.speed = model.header.speed;
    /** Whether it keeps up with the newest records. */
    this.follows = isLive;
  }

  /** @param {number} elapsed The viewer's milliseconds since the last call. */
  advance(elapsed) {
    const { start, end, present, hasEnded } = this.model;
    if (hasEnded) this.time = Math.min(this.time, end);
    if (!this.isPlaying || start > end) return;
    const earliest = this.follows ? (hasEnded ? end : present) - 3 * LAG_MS * this.speed : start;
    const latest = this.follows && !hasEnded ? present - (LAG_MS / 4) * this.speed : end;
    this.time = Math.max(start, earliest, this.time, Math.min(this.time + elapsed * this.speed, latest));
    const { moves } = this.model;
    const [last, next] = [moves.times[moves.count(this.time) - 1], moves.times[moves.count(this.time)]];
    if (this.time - last > IDLE_MS * this.speed) this.time = Math.max(this.time, (next ?? end) - IDLE_MS * this.speed);
  }

  /** Stops at a time. @param {number} time */
  goTo(time) {
    Object.assign(this, { time, isPlaying: false, follows: false });
  }

  /** Goes to the next or the last arrival of a message or block. @param {1 | -1} direction */
  step(direction) {
    const times = [this.model.messages.all, this.model.blocks].flatMap(
      (list) => list.times[direction > 0 ? list.count(this.time) : list.count(this.time - 1e-6) - 1] ?? [],
    );
    this.goTo(times.sort((one, other) => direction * (one - other))[0] ?? this.time);
  }
}

/** @param {Page} page */
export function timeControls(page) {
  const { clock, model } = page;
  const usual = model.header.speed;
  const speeds = [0.001, 0.01, 0.1, 0.5, 1, 2, 10, 100].map((factor) => usual * factor);
  options(
    "speed",
    speeds.map((speed) => [speed, `${number(speed)} ×`]),
  );
  field("speed").value = String(usual);
  // An earlier page may have left a simulation at any pace.
  let pace = Number.NaN;
  const changed = () => page.choose({});
  const play = () => {
    if (!clock.isPlaying && (model.hasEnded || !page.command) && clock.time >= model.end) clock.time = model.start;
    Object.assign(clock, { isPlaying: !clock.isPlaying, follows: false });
    changed();
  };
  /** @param {1 | -1} direction */
  const step = (direction) => {
    clock.step(direction);
    changed();
  };
  part("play").onclick = play;
  part("back").onclick = () => step(-1);
  part("forward").onclick = () => step(1);
  part("live").onclick = () => {
    if (!model.header.is_simulated) field("speed").value = String(usual);
    Object.assign(clock, { isPlaying: true, follows: true, speed: Number(field("speed").value) });
    // A chosen block would hold the chain and the diagram in the past.
    page.choose({ block: "", during: [] });
  };
  part("speed").onchange = () => {
    clock.speed = Number(field("speed").value);
    clock.follows &&= model.header.is_simulated;
  };
  part("position").oninput = () => {
    clock.goTo(model.start + Number(field("position").value) * (model.end - model.start));
    changed();
  };
  onKey((key) => {
    if (key === " ") play();
    else if (key === "ArrowLeft" || key === "ArrowRight") step(key === "ArrowLeft" ? -1 : 1);
    else return false;
    return true;
  });
  return () => {
    if (model.hasEnded && clock.time >= model.end && clock.isPlaying) play();
    // A simulation waits while its page does.
    const wanted = clock.isPlaying ? clock.speed : 0;
    if (model.header.is_simulated && !model.hasEnded && wanted !== pace) page.command?.({ do: "pace", speed: wanted });
    pace = wanted;
    say("play", clock.isPlaying ? "Pause" : "Play");
    say("time", `${model.stamp(clock.time)} of ${model.stamp(model.end)}`);
    part("live").ariaPressed = String(clock.follows);
    field("position").value = String(clock.follows ? 1 : (clock.time - model.start) / (model.end - model.start || 1));
  };
}
