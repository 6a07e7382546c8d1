// Starts double spends, shows the race of the two branches, and puts the results beside the theory.

import { field, fill, html, onSubmit, part, svg, terms } from "./dom.js";
import { CLASSES, count, percent } from "./words.js";

const [WIDTH, HEIGHT, MARGIN] = [340, 130, 44];

/** The two branches since the attack began, at the last time at which they differed. @param {Page} page @param {AttackStep[]} steps */
function race({ model, moment }, steps) {
  const [first, last] = [steps[0], steps[steps.length - 1]];
  const tipsAt = (/** @type {number} */ time) =>
    [first.merchant, model.attackers(first)[0]].map((node) => model.tip(node, time));
  const end = last.is_undone === undefined ? moment.time : last.time_ms;
  const merchant = model.nodes[first.merchant].tip;
  const changes = merchant.times.slice(merchant.count(first.time_ms), merchant.count(end)).map((time) => time - 0.001);
  const times = [end, ...changes, ...steps.map((step) => step.time_ms)].sort((one, other) => other - one);
  const base = model.tip(first.merchant, first.time_ms)?.height ?? 0;
  const branches = times.map((time) => tipsAt(time).map((tip) => model.branch(tip, base).reverse()));
  const isApart = (/** @type {Block[][]} */ [open, secret]) =>
    open.some((block) => !secret.includes(block)) && secret.some((block) => !open.includes(block));
  return branches.find(isApart) ?? branches[0];
}

/** @param {Page} page @param {AttackStep[]} results @param {number} confirmations */
function curve({ model }, results, confirmations) {
  const x = (/** @type {number} */ share) => MARGIN + share * (WIDTH - MARGIN - 16);
  const y = (/** @type {number} */ success) => 8 + (1 - success) * (HEIGHT - 38);
  const theory = (model.header.theory[confirmations - 1] ?? []).map((success, index) => [
    x(0.02 * (index + 1)),
    y(success),
  ]);
  const points = results.map((result, index) => {
    const tries = results.slice(0, index + 1).filter(({ share }) => share === result.share);
    const won = tries.filter((step) => step.is_undone).length;
    const isLast = !results.slice(index + 1).some(({ share }) => share === result.share);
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
  const hasValidators = model.header.nodes.some((node) => node.role === "validator");
  const showFields = () => {
    field("share").disabled = hasValidators;
    field("confirmations").disabled = field("strategy").value === "twins";
  };
  const options = (model.header.strategies ?? []).map(([name, about]) => html("option", { title: about }, name));
  part("strategy").replaceChildren(...options);
  part("strategy").onchange = showFields;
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
    const all = model.attacks.last(Infinity, moment.time);
    const last = all.at(-1);
    const steps = all.filter((step) => step.payment === last?.payment);
    const confirmations = last?.confirmations ?? value("confirmations");
    const results = all.filter(
      (step) =>
        step.is_undone !== undefined && step.confirmations === confirmations && step.strategy === last?.strategy,
    );
    const caption = `Share of tries that succeed at ${count(confirmations, "confirmation")}. The line is Rosenfeld's theory of the majority attack; each try adds a point.`;
    fill("curve", [results.length, confirmations], () =>
      hasValidators ? [] : [curve(page, results, confirmations), html("figcaption", {}, caption)],
    );
    const branches = last && !hasValidators ? race(page, steps) : [];
    fill(
      "race",
      branches.map((branch) => branch.map((block) => block.id)),
      () =>
        branches.map((branch, index) => {
          const boxes = branch.map((block) => {
            const mark = block.payments.includes(last?.payment ?? "")
              ? " pays the merchant"
              : block.payments.includes(last?.rival ?? "")
                ? " pays the attacker"
                : "";
            const standing = index === 0 || branches[0].includes(block) ? "tip" : "secret";
            return html(
              "button",
              { class: standing, click: () => page.choose({ block: block.id }) },
              block.height + mark,
            );
          });
          return html("div", {}, html("b", {}, ["Public", "Secret"][index]), ...boxes);
        }),
    );
    fill("steps", steps, () => steps.map((step) => html("li", {}, step.text)));
    if (!last) return terms("merchant", [["Attacks", "none up to this time"]]);
    if (last.is_on_copy) {
      return terms("merchant", [
        ["Attacker", `${model.names(last.attackers)}; strategy: ${last.strategy}`],
        ["Target", "a copy of this network, because two conflicting final blocks halt a network for good"],
      ]);
    }
    const [paid, taken] = [last.payment, last.rival].map((id) => moment.confirmations(id, moment.tips[last.merchant]));
    const sees =
      taken > 0
        ? "its payment is gone: the coin went to the attacker"
        : `its payment with ${count(paid, "confirmation")}; it delivers at ${last.confirmations}`;
    const power = `${percent(last.share)} of the ${model.header.engine === "pos" ? "stake" : "hash rate"}`;
    const means = hasValidators
      ? "no validator"
      : `${model.names(last.attackers) || "a node of its own"}, with ${power}`;
    terms("merchant", [
      ["Attacker", `${means}; strategy: ${last.strategy}`],
      ["Merchant", `${model.name(last.merchant)} sees ${sees}`],
    ]);
  };
}
