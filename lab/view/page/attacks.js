// Starts double spends, shows the race of the two branches, and puts the results beside the theory.

import { field, fill, html, onSubmit, part, svg, terms } from "./dom.js";
import { hasLedger, txLinks } from "./links.js";
import { CLASSES, coins, count, percent } from "./words.js";

const [WIDTH, HEIGHT, MARGIN] = [340, 130, 44];

/** Who has the coins of the last double spend, as the merchant's node sees it, and who the goods. @param {Page} page */
export function balances({ model, moment }) {
  const last = model.attacks.at(moment.time);
  if (!last?.price || last.is_on_copy) return;
  const { payment, merchant, price } = last;
  const steps = model.stepsOfTry(moment.time);
  const sent = model.payment(payment).submissions.findLast(({ node }) => node === merchant)?.time_ms ?? Infinity;
  const confirmations = (/** @type {number} */ time) => moment.confirmations(payment, model.tip(merchant, time));
  const hasDelivered =
    last.is_undone || steps.some(({ time_ms }) => time_ms > sent && confirmations(time_ms) >= last.confirmations);
  const paid = confirmations(moment.time);
  const isGone = moment.confirmations(last.rival, moment.tips[merchant]) > 0;
  const state =
    paid > 0
      ? `payment: ${count(paid, "confirmation")}; delivers at ${last.confirmations}`
      : "no payment in a block yet";
  return {
    merchant: `${coins(paid > 0 ? price : 0)}, ${hasDelivered ? "no goods" : "the goods"}`,
    attacker: `${coins(paid > 0 ? 0 : price)}, ${hasDelivered ? "the goods" : "no goods"}`,
    state: isGone ? "the payment is void" : state,
    isCheated: hasDelivered && isGone,
    step: last,
  };
}

/** The rows of the race: its branches if there are two, and else the chain and who got which payment. @param {Page} page @param {AttackStep[]} steps @returns {{ name: string, blocks?: Block[], text?: string }[]} */
function rows(page, steps) {
  const { model, moment } = page;
  const [first, last] = [steps[0], steps[steps.length - 1]];
  const [open, secret] = sinceFork(model, racingTips(page, steps));
  if (first.strategy !== "race" && secret.length > 0) {
    return [
      { name: "Public", blocks: open, text: open.length > 0 ? undefined : "no block since the fork" },
      { name: "Secret", blocks: secret },
    ];
  }
  const end = last.is_undone === undefined ? moment.time : last.time_ms;
  const base = model.tip(first.merchant, first.time_ms)?.height ?? 0;
  const chain = model.branch(model.tip(first.merchant, end), base).reverse();
  const holders = (/** @type {string} */ id) => {
    const { accepted, submissions } = model.payment(id);
    const nodes = [...accepted, ...submissions].filter((it) => it.time_ms <= moment.time).map((it) => it.node);
    return `accepted by ${
      model.names(
        [...new Set(nodes)].sort((one, other) => one - other),
        12,
      ) || "no node"
    }`;
  };
  return [
    { name: "Payment", text: holders(first.payment) },
    { name: "Rival", text: holders(first.rival) },
    { name: "Chain", blocks: chain, text: chain.length > 0 ? undefined : "no new block yet" },
  ];
}

/** The tips of the merchant and the attacker: those that a step has compared, or else those of the race so far.
 * @param {Page} page @param {AttackStep[]} steps
 */
function racingTips({ model, moment }, steps) {
  const [first, last] = [steps[0], steps[steps.length - 1]];
  if (last.tips) return last.tips.map((id) => model.blockById.get(id));
  const attacker = model.attackers(first)[0] ?? first.merchant;
  // A simulated step has the exact time of its comparison. The race ends when the attacker stops hiding.
  const began = steps.findIndex(({ time_ms }) => model.isHidden(attacker, time_ms));
  const ending = steps.find(
    (step, index) =>
      step.is_undone !== undefined || (began >= 0 && index > began && !model.isHidden(attacker, step.time_ms)),
  );
  return [first.merchant, attacker].map((node) => model.tip(node, ending?.time_ms ?? moment.time));
}

/** The blocks that only one of two chains has, the oldest first. @param {Page["model"]} model @param {(Block | undefined)[]} tips */
function sinceFork(model, tips) {
  /** @type {Block[][]} */
  const [ones, others] = [[], []];
  let [one, other] = tips;
  while (one && other && one !== other) {
    if (one.height >= other.height) {
      ones.push(one);
      one = model.tree.below(one);
    } else {
      others.push(other);
      other = model.tree.below(other);
    }
  }
  return [ones.reverse(), others.reverse()];
}

/** @param {AttackStep[]} results @param {number[]} successes By theory. */
function curve(results, successes) {
  const x = (/** @type {number} */ share) => MARGIN + share * (WIDTH - MARGIN - 16);
  const y = (/** @type {number} */ success) => 8 + (1 - success) * (HEIGHT - 38);
  const theory = successes.map((success, index) => [x(0.02 * (index + 1)), y(success)]);
  const points = results.map((result, index) => {
    // Shares are measured, so the tries of one series differ a little.
    const isAlike = (/** @type {AttackStep} */ { share }) => Math.abs(share - result.share) < 0.02;
    const tries = results.slice(0, index + 1).filter(isAlike);
    const won = tries.filter((step) => step.is_undone).length;
    const isLast = !results.slice(index + 1).some(isAlike);
    const attributes = {
      class: "try",
      cx: x(result.share),
      cy: y(won / tries.length),
      r: isLast ? 5 : 2.5,
      opacity: isLast ? 1 : 0.5,
    };
    return svg(
      "circle",
      { ...attributes, fill: CLASSES["view change"] },
      svg("title", {}, `${won} of ${tries.length} succeeded`),
    );
  });
  const labels = [0, 0.5, 1].flatMap((value) => [
    svg("text", { x: x(value), y: HEIGHT - 16, "text-anchor": "middle" }, percent(value)),
    svg("text", { x: MARGIN - 4, y: y(value) + 4, "text-anchor": "end" }, percent(value)),
  ]);
  return svg(
    "svg",
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: "img", "aria-label": "Success over the attacker's share" },
    svg("path", { class: "edge", d: `M${x(0)},${y(1)}V${y(0)}H${x(1)}` }),
    theory.length > 0 &&
      svg("polyline", { points: theory.join(" "), fill: "none", stroke: CLASSES.block, "stroke-width": 2 }),
    svg("text", { x: x(0.5), y: HEIGHT - 2, "text-anchor": "middle" }, "the attacker's share"),
    ...labels,
    ...points,
  );
}

/** @param {Page} page */
export function attacks(page) {
  const { model } = page;
  const value = (/** @type {string} */ id) => Number(field(id).value);
  const showFields = () => {
    // An attack begins in the present, whichever time is shown.
    const present = model.eraAt(Infinity);
    const { strategies = [] } = present.facts;
    fill("strategy", strategies, () => strategies.map(([name, about]) => html("option", { title: about }, name)));
    field("share").disabled = present.validators.length > 0;
    field("confirmations").disabled = field("strategy").value === "twins";
  };
  part("strategy").onchange = () => {
    showFields();
    page.choose({});
  };
  showFields();
  part("confirmations").oninput = () => page.choose({});
  onSubmit("attack", () =>
    page.command?.({
      do: "attack",
      strategy: field("strategy").value,
      share: value("share") / 100,
      confirmations: value("confirmations"),
      tries: value("tries"),
    }),
  );
  return () => {
    const { moment } = page;
    showFields();
    const hasValidators = model.era.validators.length > 0;
    const all = model.attacks.last(Infinity, moment.time).filter((step) => model.eraAt(step.time_ms) === model.era);
    const last = all.at(-1);
    const steps = last ? model.stepsOfTry(moment.time) : [];
    const confirmations = last?.confirmations ?? value("confirmations");
    const results = all.filter(
      (step) =>
        step.is_undone !== undefined && step.confirmations === confirmations && step.strategy === last?.strategy,
    );
    const isMajority = (last?.strategy ?? field("strategy").value) === "majority";
    const theory = (isMajority && model.header.theory[confirmations - 1]) || [];
    const line = theory.length > 0 ? " The line is Rosenfeld's theory." : "";
    const caption = `Share of tries that succeed at ${count(confirmations, "confirmation")}; each try adds a point.${line}`;
    fill("curve", [results.length, caption], () =>
      hasValidators ? [] : [curve(results, theory), html("figcaption", {}, caption)],
    );
    const shown = last && !hasValidators ? rows(page, steps) : [];
    /** @param {Block} block */
    const box = (block) => {
      const pays = (/** @type {string | undefined} */ id) => block.payments.includes(id ?? "");
      const mark = pays(last?.payment) ? " pays the merchant" : pays(last?.rival) ? " pays the attacker" : "";
      const standing = shown.length === 2 && !shown[0].blocks?.includes(block) ? "secret" : "tip";
      return html("button", { class: standing, click: () => page.choose({ block: block.id }) }, block.height + mark);
    };
    fill(
      "race",
      shown.map(({ blocks, text }) => [blocks?.map((block) => block.id), text]),
      () => shown.map(({ name, blocks = [], text }) => html("div", {}, html("b", {}, name), text, ...blocks.map(box))),
    );
    fill("steps", steps, () => steps.map((step) => html("li", {}, step.text)));
    if (!last) return terms("merchant", [["Attacks", "none up to this time"]]);
    if (last.is_on_copy) {
      return terms("merchant", [
        ["Attacker", `${model.names(last.attackers)}; strategy: ${last.strategy}`],
        ["Target", "a copy of this network, because two conflicting final blocks halt a network"],
      ]);
    }
    const [paid, taken] = [last.payment, last.rival].map((id) => moment.confirmations(id, moment.tips[last.merchant]));
    const sees =
      taken > 0
        ? "its payment is gone: the coins went to the attacker"
        : `its payment with ${count(paid, "confirmation")}; it delivers at ${last.confirmations}`;
    const power = `${percent(last.share)} of the ${model.era.power}`;
    const means = hasValidators
      ? "no validator"
      : `${model.names(last.attackers) || "a node of its own"}, with ${power}`;
    const have = balances(page);
    // The attacker signs both before any node has them.
    const known = [last.payment, last.rival].filter(
      (id) => model.payment(id).blocks.length + model.payment(id).accepted.length > 0,
    );
    terms("merchant", [
      ["Attacker", `${means}; strategy: ${last.strategy}`],
      ["Merchant", `${model.name(last.merchant)} sees ${sees}`],
      ["Transactions", hasLedger() && known.length > 0 && txLinks(known)],
      ["Balances", have && `the merchant has ${have.merchant}; the attacker has ${have.attacker}`],
    ]);
  };
}
