// The buttons that control a devnet: blocks, funds, nodes and snapshots.

import { field, say } from "./dom.js";

/** @param {Page} page */
export function devnet(page) {
  /** By `data-order`: the rest of the order. @type {Record<string, () => object>} */
  const orders = {
    add_node: () => ({}),
    fund: () => ({ to: field("funded").value.trim(), amount: field("funds").value.trim() }),
    mine: () => ({ nodes: page.choice.nodes.slice(0, 1), blocks: Math.round(Number(field("mined").value)) }),
    remove_nodes: () => ({ nodes: page.choice.nodes }),
    revert: () => ({ name: field("snapshot").value.trim() }),
    save: () => ({ name: field("snapshot").value.trim() }),
    set_pace: () => ({ pace: field("pace").value }),
  };
  /** @type {NodeListOf<HTMLButtonElement>} */
  const buttons = document.querySelectorAll("[data-order]");
  let isBusy = false;
  const update = () => {
    for (const button of buttons) {
      button.disabled = isBusy || (button.dataset.order === "remove_nodes" && page.choice.nodes.length === 0);
    }
  };
  for (const button of buttons) {
    const what = button.dataset.order ?? "";
    button.onclick = async () => {
      isBusy = true;
      update();
      say("devnet-progress", `${button.textContent}…`);
      const answer = await page.command?.({ do: "devnet", order: { what, ...orders[what]() } });
      say("devnet-progress", answer ? `${button.textContent}: done.` : "");
      isBusy = false;
      update();
    };
  }
  return update;
}
