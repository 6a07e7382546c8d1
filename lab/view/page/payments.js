// Sends transactions, follows them, and plots throughput and latency.

import { field, fill, html, onSubmit, options, part } from "./dom.js";
import { txLink } from "./links.js";
import { progress } from "./progress.js";
import { CLASSES, stopwatch } from "./words.js";

const ROWS_MAX = 6;
const POINTS = 40;

/** The throughput in tx/s, and the median time from submission to a block, in the main chain's last blocks before a time.
 * @param {Page} page @param {number} time
 */
export function paymentFigures({ model, moment }, time) {
  const span = Math.max(10_000, 10 * model.eraAt(time).facts.block_time_ms);
  // Only the era of that time counts, so the pause of a switch is in no latency.
  const began = model.eras.times[model.eras.count(time) - 1];
  const from = Math.max(time - span, began, model.start);
  // The blocks that a real network had before anybody looked come all at once, and say nothing about the present.
  const blocks = model.blocks.between(from, time).filter((block) => moment.main.has(block) && !block.isOld);
  const waits = blocks.flatMap((block) =>
    block.payments.map((id) => {
      const wait = model.latency(id, block, time) ?? NaN;
      return block.time_ms - wait >= began ? wait : NaN;
    }),
  );
  const known = waits.filter((wait) => wait >= 0).sort((one, other) => one - other);
  return {
    span,
    rate: (1000 * waits.length) / Math.max(1000, time - from),
    latency: known.at(known.length >> 1) ?? null,
  };
}

/** @param {string} id @param {string} label */
function plot(id, label) {
  const axis = { stroke: CLASSES.other, grid: { stroke: `${CLASSES.other}33`, width: 1 }, ticks: { show: false } };
  /** @type {import("uplot").Options} */
  const settings = {
    width: 300,
    height: 110,
    legend: { show: false },
    cursor: { show: false },
    scales: { x: { time: false }, y: { range: (_plot, _min, max) => [0, 1.1 * max || 1] } },
    axes: [
      { ...axis, size: 26, space: 70, values: (_plot, times) => times.map(stopwatch) },
      { ...axis, size: 44 },
    ],
    series: [{}, { label, stroke: CLASSES.transaction, width: 2, points: { show: false } }],
  };
  return new uPlot(settings, [[], []], part(id));
}

/** @param {Page} page */
export function payments(page) {
  const { model } = page;
  /** The transactions that were sent on this page. @type {string[]} */
  const own = [];
  const { wallets } = model.header;
  options(
    "wallets",
    wallets.map((wallet) => [wallet, wallet]),
  );
  [field("payer").value, field("payee").value] = [wallets.at(0) ?? "", wallets.at(1) ?? ""];
  onSubmit("pay", async () => {
    const [from, to, amount] = ["payer", "payee", "amount"].map((id) => field(id).value);
    const node = page.choice.nodes[0] ?? Math.max(0, page.moment.states.indexOf("running"));
    const answer = await page.command?.({ do: "pay", node, from, to, amount });
    if (answer?.payment) own.unshift(answer.payment);
  });
  const plots = [plot("throughput", "tx/s"), plot("latency", "seconds")];
  let plotted = "";
  return () => {
    const { time } = page.moment;
    const others = model.submitted.last(ROWS_MAX, time).reverse();
    const list = [...new Set([...own.slice(0, 3).map((id) => model.payment(id)), ...others])].slice(0, ROWS_MAX);
    const step = model.attacks.at(time);
    const noteOn = (/** @type {string} */ id) =>
      own.includes(id)
        ? " (yours)"
        : id === step?.payment
          ? " (to the merchant)"
          : id === step?.rival
            ? " (double spend)"
            : "";
    const submitters = (/** @type {Payment} */ it) => {
      const submission = model.submission(it, time) ?? it.submissions.at(0);
      return submission ? [submission.node] : [];
    };
    const rows = list.map((it) => [
      html("span", {}, txLink(it.id), noteOn(it.id)),
      model.names(submitters(it)),
      html("span", {}, ...progress(page, it)),
    ]);
    fill("payment-rows", rows, () => rows.map((cells) => html("tr", {}, ...cells.map((cell) => html("td", {}, cell)))));
    const width = part("throughput").clientWidth;
    const key = `${page.moment.tip?.id} ${width}`;
    if (key === plotted) return;
    plotted = key;
    const from = Math.max(model.start, time - 10 * paymentFigures(page, time).span);
    const times = Array.from({ length: POINTS }, (_, index) => from + ((time - from) * (index + 1)) / POINTS);
    const figures = times.map((at) => paymentFigures(page, at));
    const series = [figures.map(({ rate }) => rate), figures.map(({ latency }) => latency && latency / 1000)];
    for (const [index, it] of plots.entries()) {
      it.setSize({ width, height: it.height });
      it.setData([times, series[index]]);
    }
  };
}
