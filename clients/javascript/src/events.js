/** Follows a node's chain through server-sent events (HTML standard, section 9.2.6). */
import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiError, isConnectionError, isTemporary } from "./transport.js";

/** @import { Transport } from "./transport.js" */

/**
 * Yields the events after the block `last`, and connects again whenever the stream ends.
 * @param {Transport} transport
 * @param {string} last
 * @param {{ address?: string, signal?: AbortSignal }} options
 * @returns {AsyncGenerator<any, void>}
 */
export async function* follow(transport, last, { address, signal }) {
  while (!signal?.aborted) {
    let pauseMs = RECONNECT_PAUSE_MS;
    try {
      last = await blockId(transport, last, signal);
      const query = new URLSearchParams({ after: last, ...(address && { address }) });
      for await (const { id, data } of parse(transport.stream(`/v1/events?${query}`, signal))) {
        if (signal?.aborted) return;
        last = id || last;
        if (data) yield JSON.parse(data);
      }
    } catch (error) {
      if (signal?.aborted) return;
      if (error instanceof ApiError && isTemporary(error)) {
        pauseMs = Math.max(pauseMs, Math.min(error.retryAfterMs ?? 0, transport.timeoutMs));
      } else if (!isConnectionError(error)) {
        throw error;
      }
    }
    // The pause fails only if the signal ends it, and then the loop ends.
    await sleep(pauseMs, undefined, { signal }).catch(() => {});
  }
}

/**
 * Yields each event at the empty line that ends it. An unfinished one is dropped.
 * @param {AsyncIterable<Uint8Array>} parts
 * @returns {AsyncGenerator<{ id: string, data: string }, void>}
 */
export async function* parse(parts) {
  let id = "";
  let data = [];
  for await (const line of readLines(parts)) {
    const [name] = line.split(":", 1);
    const value = line.slice(name.length + 1).replace(/^ /, "");
    if (name === "id") {
      id = value;
    } else if (name === "data") {
      data.push(value);
    } else if (!line && (id || data.length)) {
      yield { id, data: data.join("\n") };
      id = "";
      data = [];
    }
  }
}

/**
 * Reads the tip synchronously, in a child process: the caller's next block could overtake a request
 * in this one.
 * @param {Transport} transport
 * @returns {string}
 */
export function readTip(transport) {
  // The token goes through standard input, because everybody can see a process's arguments.
  const script = `
    import { Transport } from ${JSON.stringify(new URL("transport.js", import.meta.url))};
    const transport = new Transport(...${JSON.stringify(transport.settings())});
    const answer = await transport.call({ method: "GET", path: "/v1/status", isIdempotent: true })
      .then(({ tip }) => ({ tip }), (error) => ({ error: { ...error, message: error.message } }));
    process.stdout.write(JSON.stringify(answer), () => process.exit());`;
  const child = spawnSync(process.execPath, ["--input-type=module"], {
    input: script,
    encoding: "utf8",
  });
  const { tip, error } = JSON.parse(child.stdout || "{}");
  if (tip) return tip;
  if (error?.status) {
    // The message contains the hint already.
    throw Object.assign(new ApiError(error.status, { ...error, hint: undefined }), error);
  }
  const cause = child.error ?? error?.message;
  throw new Error(`the node at ${transport.url} did not answer`, { cause });
}

/** @param {AsyncIterable<Uint8Array>} parts */
async function* readLines(parts) {
  const decoder = new TextDecoder();
  let rest = "";
  let followsCr = false;
  for await (const part of parts) {
    const text = decoder.decode(part, { stream: true });
    // CR LF ends one line, even if it arrives in two parts.
    const lines = (followsCr ? text.replace(/^\n/, "") : text).split(/\r\n|\r|\n/);
    if (text) followsCr = text.endsWith("\r");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/**
 * Turns a height into an id: after an interruption, the height may name another block.
 * @type {(transport: Transport, block: string, signal?: AbortSignal) => Promise<string>}
 */
async function blockId(transport, block, signal) {
  if (!/^[1-9]\d{0,19}$/.test(block)) return block;
  // The stream gets a connection of its own.
  const headers = { connection: "close" };
  const request = { method: "GET", path: `/v1/blocks/${block}`, headers, isIdempotent: true };
  try {
    return (await transport.call(request, { signal })).id;
  } catch (error) {
    if (!(error instanceof ApiError) || isTemporary(error)) throw error;
    // The stream can begin after a pruned block, and reports every other refusal itself.
    return block;
  }
}

/** The time between the end of a stream and the next request. */
const RECONNECT_PAUSE_MS = 100;
