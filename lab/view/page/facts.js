// The row of figures at the top.

import { fill, html } from "./dom.js";
import { paymentFigures } from "./payments.js";
import { count, duration, number } from "./words.js";

/** @param {Page} page */
export function facts(page) {
  return () => {
    const { model, moment } = page;
    const { tip, time, main, present } = moment;
    const recent = model.tree.last(100, time);
    const stale = recent.filter((block) => !main.has(block) && block.height >= moment.lowest).length;
    const agreeing = present.filter((node) => moment.standing(node) === "tip").length;
    const apart = present.filter((node) => moment.topology.isCutOff[node]);
    const cutOff = apart.filter((node) => !moment.attackers.has(node));
    const down = present.filter((node) => moment.states[node] !== "running");
    const trouble = [
      cutOff.length > 0 && `${model.names(cutOff, 2)} cut off`,
      apart.length > cutOff.length && "the attacker works in secret",
      down.length > 0 && (moment.isStopped ? "all nodes stopped" : `${model.names(down, 4)} down`),
    ].filter(Boolean);
    const { rate, latency, span } = paymentFigures(page, time);
    const rows = [
      ["Height", number(tip?.height ?? 0), "The number of blocks in the main chain."],
      [
        "On the tip",
        `${number(agreeing)} of ${count(present.length, "node")}`,
        "The nodes that have the newest block.",
      ],
      [
        "Throughput",
        `${number(rate)} tx/s`,
        `Transactions per second in the main chain's blocks of the last ${duration(span)}.`,
      ],
      ["Latency", latency === null ? "no recent data" : duration(latency), "The median from submission to a block."],
      ["Other branches", `${stale} of ${count(recent.length, "block")}`, "Recent blocks outside the main chain."],
      ["Reach", trouble.join("; ") || "all connected", "Nodes that the largest part of the network cannot reach."],
    ];
    fill("facts", rows, () =>
      rows.map(([name, value, title]) =>
        html(
          "div",
          { title: `${value}. ${title}`, class: name === "Reach" && trouble.length > 0 && "alarm" },
          html("dt", {}, name),
          html("dd", {}, value),
        ),
      ),
    );
  };
}
