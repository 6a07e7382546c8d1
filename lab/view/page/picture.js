// Chooses the picture that explains a run best, for the panel "Protocol" and for lecture mode.

import { branches, hasWeighedFork } from "./branches.js";
import { fill, part, say, svg } from "./dom.js";
import { cardsWidth, commitText, lanes } from "./lanes.js";
import { lookup } from "./lookup.js";
import { layoutFor } from "./route.js";
import { chosenSearch } from "./search.js";
import { sides } from "./split.js";
import { hasWaves, waves } from "./waves.js";

/** The size in which pictures are drawn. They scale to the room that they get. @type {Point} */
const SIZE = [1260, 510];

/** @param {Page["model"]} model @param {string} mode */
const isTable = (model, mode) => ["chord", "kademlia", "zones"].includes(layoutFor(model, mode));

/** Whether a run has overlays, and no blocks besides its genesis. @param {Page["model"]} model */
export const isOverlayOnly = (model) => model.blocks.times.length <= 1 && model.header.modes.length > 0;

/** @param {Point} size @param {string} about @param {import("./dom.js").Child[]} parts */
const frame = (size, about, parts) =>
  svg("svg", { class: "picture", viewBox: `0 0 ${size.join(" ")}`, role: "img", "aria-label": about }, ...parts);

/** @param {Page} page @param {AttackStep} step @param {Split} split */
const splitPicture = (page, step, split) => frame(SIZE, "Both sides of the attack", sides(page, step, split, SIZE));

/** @param {Page} page @param {Scene} scene @param {Search} [search] */
export function picture(page, scene, search) {
  const { model, moment } = page;
  if (search && isTable(model, search.mode))
    return frame(SIZE, "The hops of a lookup", lookup(page, scene, SIZE, search));
  const spreading = search ?? (isOverlayOnly(model) ? model.searches.values[0] : undefined);
  if (spreading && hasWaves(model, spreading.mode))
    return frame(SIZE, "The queries of a search", waves(page, scene, SIZE, spreading));
  const attack = scene.line?.attack ?? moment.attack;
  if (attack?.split) return splitPicture(page, attack, attack.split);
  if ((isOverlayOnly(model) && isTable(model, model.header.modes[0])) || (model.hasZones && !model.hasChain))
    return frame(SIZE, "The nodes of the DHT", lookup(page, scene, SIZE));
  const hasValidators = model.era.validators.length > 0;
  if (!model.hasChain || (hasValidators && !moment.attack && !hasWeighedFork(page)))
    return frame(SIZE, "The nodes and their votes", lanes(page, scene, SIZE));
  return frame(SIZE, "The branches of the chain", branches(page, scene, SIZE));
}

/** The panel shows what no other does: the states of engines, their vertices, a lookup, or twins. @param {Page} page */
export function protocolPanel(page) {
  const { model } = page;
  return () => {
    const voters = model.era.validators.map((node) => model.nodes[node]);
    const { moment, choice } = page;
    const chosen = chosenSearch(page);
    const search = chosen && isTable(model, chosen.mode) ? chosen : undefined;
    const hasGraph = model.era.graph.vertices.times.length > 0;
    part("protocol").hidden = !search && voters.every(({ engine }) => engine.times.length === 0);
    if (part("protocol").hidden) return;
    const attack = search ? undefined : model.attacks.at(moment.time);
    // The end of an attack stays until the validators do something else.
    const isCalm = voters.every(({ engine }) => engine.count(moment.time) === engine.count(attack?.time_ms ?? 0));
    if (attack?.split && (moment.attack || isCalm || choice.tab === "attacks")) {
      const { split } = attack;
      say("protocol-hint", "");
      return void fill("protocol-picture", attack, () => [splitPicture(page, attack, split)]);
    }
    const commit = search ? undefined : model.era.graph.commits.at(moment.time);
    say("protocol-hint", commit ? commitText(model, commit) : "");
    const states = search ? [] : [moment.topology.key, voters.map(({ engine }) => engine.count(moment.time))];
    const scene = { end: moment.time };
    /** @type {Point} */
    const size = hasGraph ? SIZE : [cardsWidth(model), SIZE[1]];
    fill("protocol-picture", [search?.time_ms, search?.mode, states, choice.nodes, hasGraph], () => [
      search ? picture(page, scene, search) : frame(size, "The nodes and their votes", lanes(page, scene, size)),
    ]);
  };
}
