// The buttons that break things, and what they have done as command lines and as a scenario.

import { download, field, fill, html, options, part, say } from "./dom.js";

/** @param {Page} page */
export function faults(page) {
  const { header, pressed } = page.model;
  const [delay, loss] = [() => Math.round(Number(field("delay").value)), () => Number(field("loss").value) / 100];
  /** By `data-fault`: the rest of the command. @type {Record<string, () => object>} */
  const commands = {
    behave: () => ({ behaviour: field("behaviour").value }),
    "cut-link": () => ({ do: "link", cut: true, delay_ms: 0, loss: 0 }),
    delay: () => ({ delay_ms: delay() }),
    heal: () => ({ nodes: undefined }),
    lose: () => ({ loss: loss() }),
    "shape-link": () => ({ do: "link", cut: false, delay_ms: delay(), loss: loss() }),
  };
  /** @type {NodeListOf<HTMLButtonElement>} */
  const buttons = document.querySelectorAll("[data-fault]");
  for (const button of buttons) {
    const name = button.dataset.fault ?? "";
    button.onclick = () => page.command?.({ do: name, nodes: page.choice.nodes, ...commands[name]?.() });
  }
  options(
    "behaviour",
    header.behaviours.map(([name, text]) => [name, `${name}: ${text}`]),
  );
  const hasEpisode = () => !header.is_simulated && page.command !== undefined;
  part("save-scenario").onclick = async () => {
    const episode = hasEpisode() ? await fetch("v1/scenario") : undefined;
    if (episode?.ok === false) return say("refusal", (await episode.json()).error.message);
    const text = (await episode?.text()) ?? pressed.at(-1)?.scenario ?? joined(page.model);
    download("pressed.toml", "application/toml", text);
  };
  return () => {
    const chosen = page.choice.nodes.length;
    for (const button of buttons) {
      const name = button.dataset.fault;
      button.disabled = name?.endsWith("link") ? chosen !== 2 : name !== "heal" && chosen === 0;
    }
    part("pressed-box").hidden = pressed.length === 0 && !hasEpisode();
    fill("pressed", pressed.length, () =>
      pressed.slice(-20).map(({ text, line, action }) => html("li", { title: text }, line ?? action ?? `# ${text}`)),
    );
  };
}

/** Recordings of earlier releases have a scenario in their header, and the actions one by one.
 * @param {Page["model"]} model */
function joined({ header, pressed, end }) {
  const stop = header.is_simulated ? "" : `[stop]\ntime = "${Math.ceil(end / 1000) + 30} s"\n`;
  return [header.scenario, stop, ...pressed.map(({ action }) => action ?? "")].join("\n");
}
