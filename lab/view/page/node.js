// The chosen node: its peers, tables, store and log.

import { part, say, terms } from "./dom.js";
import { roleText, tallyText, valueTexts } from "./lanes.js";
import { addressLink, blockLink, hasLedger, mempoolLink } from "./links.js";
import { isLive, nodeDetails } from "./session.js";
import { count, number, percent, short } from "./words.js";

const DETAILS_INTERVAL_MS = 2000;

const STANDINGS = {
  tip: "the main chain's tip",
  behind: "behind the main chain",
  fork: "on another branch",
  secret: "on the attacker's secret branch",
  down: "not running",
};

/** @param {Page} page */
export function nodePanel(page) {
  const { model } = page;
  /** @type {{ node: number, askedAt: number, answer: Awaited<ReturnType<nodeDetails>> }} */
  let details = { node: -1, askedAt: 0, answer: {} };
  return () => {
    const { moment, choice } = page;
    const [node] = choice.nodes;
    say("chosen", model.names(choice.nodes) || "Choose a node or a link in the network; with Shift, several nodes.");
    part("log-box").hidden = choice.nodes.length !== 1 || !details.answer.log;
    if (choice.nodes.length !== 1) return terms("node", []);
    if (
      isLive &&
      !model.header.is_simulated &&
      (details.node !== node || Date.now() - details.askedAt > DETAILS_INTERVAL_MS)
    ) {
      const asked = { node, askedAt: Date.now(), answer: details.node === node ? details.answer : {} };
      details = asked;
      nodeDetails(node).then((answer) => {
        asked.answer = answer;
        page.choose({});
      });
    }
    const [tip, tables, { address, name, share, role }] = [
      moment.tips[node],
      model.nodes[node].tables.at(moment.time),
      model.nodesAt(moment.time)[node],
    ];
    const peers = (/** @type {boolean} */ isCut) =>
      moment.topology.links
        .filter(({ from, to, state }) => (from === node || to === node) && (state === "cut") === isCut)
        .map(({ from, to }) => from + to - node)
        .sort((one, other) => one - other);
    const { api, store_bytes, log } = details.answer;
    const engine = model.nodes[node].engine.at(moment.time);
    const roles = Object.entries(tables?.roles ?? {});
    terms("node", [
      ["State", [role, ...moment.badges(node)].filter(Boolean).join(", ") || "running"],
      ["Engine", engine && [roleText(model, engine), ...valueTexts(engine)].join("; ")],
      ["Votes", engine?.tallies?.map((it) => `${tallyText(it)}: ${model.names(it.voters)}`).join("; ")],
      [
        "Tip",
        tip && [
          blockLink(tip.id, `block ${number(tip.height)} (${short(tip.id)})`),
          `, ${STANDINGS[moment.standing(node)]}`,
        ],
      ],
      [
        "Ledger",
        hasLedger() &&
          role !== "attacker" && [
            mempoolLink(name, "mempool"),
            address && ", ",
            address && addressLink(address, "wallet for rewards"),
          ],
      ],
      ["Share", share !== undefined && `${percent(share)} of the ${model.era.power}`],
      ["Peers", model.names(peers(false), 12) || "none"],
      ["Cut from", model.names(peers(true), 12)],
      [
        "Overlays",
        tables && `id ${short(tables.id)}, ${count(tables.keys, "key")}${tables.is_superpeer ? ", a superpeer" : ""}`,
      ],
      ["Zones", tables?.zones?.join(", ")],
      ...roles.map(([name, nodes]) => /** @type {[string, string]} */ ([`… ${name}`, model.names(nodes ?? [], 12)])),
      ["Store", store_bytes !== undefined && `${number(store_bytes / 1e6)} MB`],
      ["API", api],
    ]);
    say("log", log ?? "");
  };
}
