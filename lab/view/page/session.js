// Where the records come from, and where commands go.

import { part, say } from "./dom.js";

/** The secret that commands need. It stays in the address, so a reload keeps it. */
const token = new URLSearchParams(location.search).get("token") ?? "";

/** Whether the page is a file with its recording inside. */
export const isExported = document.getElementById("recording") !== null;

/** Whether there is a network or a run that takes commands. */
export const isLive = document.querySelector("meta[name=live]") !== null;

/** An exported page reads about this many letters at a time, and draws in between. */
const PIECE = 1_000_000;

/** Hands the text of the records on, some lines at a time. @param {(lines: string) => void} take */
export async function readRecords(take) {
  if (isExported) {
    const text = part("recording").textContent ?? "";
    for (let from = 0; from < text.length; ) {
      const to = text.indexOf("\n", from + PIECE) + 1 || text.length;
      take(text.slice(from, to));
      from = to;
      await new Promise((resolve) => setTimeout(resolve));
    }
    return;
  }
  const events = new EventSource("v1/events");
  events.onmessage = (event) => take(event.data);
  events.onopen = () => say("connection", "");
  events.onerror = () => say("connection", "synod does not answer. The page shows what it has, and keeps trying.");
}

/** @type {Required<Page>["command"]} */
export async function command(body) {
  say("refusal", "");
  try {
    const headers = { authorization: `Bearer ${encodeURIComponent(token)}` };
    const answer = await (await fetch("v1/commands", { method: "POST", headers, body: JSON.stringify(body) })).json();
    if (!answer.error) return answer;
    say("refusal", answer.error.message);
  } catch {
    say("refusal", "synod does not answer.");
  }
}

/** What only a real node has. @param {number} node @returns {Promise<{ api?: string, store_bytes?: number, log?: string }>} */
export const nodeDetails = (node) =>
  fetch(`v1/nodes/${node}`)
    .then((response) => response.json())
    .catch(() => ({}));
