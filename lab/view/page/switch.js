// The button that switches the consensus.

import { field, html, onSubmit, part, say } from "./dom.js";
import { engineName } from "./words.js";

/** @param {Page} page */
export function switchButton(page) {
  const { engine, engines = [] } = page.model.header;
  part("switch").hidden = engines.length === 0;
  part("engine").replaceChildren(
    ...engines.map(([value, title]) => html("option", { value, title }, engineName(value))),
  );
  field("engine").value = engine === "pbft" ? "pow" : "pbft";
  onSubmit("switch", async () => {
    say("switching", "The nodes restart…");
    await page.command?.({ do: "switch", engine: field("engine").value });
    say("switching", "");
  });
}
