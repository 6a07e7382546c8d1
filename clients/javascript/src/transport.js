/** HTTP requests to a node: the token, time limits, and which requests are sent again. */
import { text as readText } from "node:stream/consumers";
import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
import { send } from "./http.js";

/** @import { Answer } from "./http.js" */

/** A refusal. `code` does not change between releases. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {{ code: string, message: string, hint?: string }} error
   */
  constructor(status, { code, message, hint }) {
    super(hint ? `${message}; ${hint}` : message);
    this.status = status;
    this.code = code;
    this.hint = hint;
    /** @type {number | undefined} The time in the header `Retry-After`. */
    this.retryAfterMs = undefined;
  }
}

/**
 * @typedef {object} Request A request, and what has become of it.
 * @property {string} method
 * @property {string} path
 * @property {object} [body]
 * @property {Record<string, string>} [headers]
 * @property {(text: string) => any} [parse] Reads the answer; `JSON.parse` by default.
 * @property {boolean} [isIdempotent] Whether it may be sent again if it may have taken effect.
 * @property {boolean} [isInDoubt] Whether a failed attempt may have taken effect. `call` sets it.
 */

/** The requests to one node. */
export class Transport {
  #token;

  /**
   * @param {string} address
   * @param {{ timeoutMs?: number, token?: string }} options
   */
  constructor(address, { timeoutMs = 30_000, token }) {
    this.url = (address.includes("://") ? address : `http://${address}`).replace(/\/+$/, "");
    this.timeoutMs = Math.min(timeoutMs, TIMER_MS_MAX);
    this.#token = (token ?? process.env.SYNOD_API_TOKEN ?? "").trim();
    if (!/^[ -~]*$/.test(this.#token)) {
      throw new RangeError("the token has characters that cannot be sent; copy it from api.token");
    }
  }

  /** The arguments that make an equal transport in another process. They contain the token. */
  settings() {
    return [this.url, { timeoutMs: this.timeoutMs, token: this.#token }];
  }

  /**
   * Returns the parsed answer. Asks again where that is safe, until the time is over.
   * @param {Request} request
   * @param {{ timeoutMs?: number, signal?: AbortSignal }} [options]
   * @returns {Promise<any>}
   */
  async call(request, { timeoutMs = Infinity, signal } = {}) {
    // The node may have restarted while this process was blocked. In a whole turn of the event
    // loop, the agent notices the closed connections, on which the only attempt would fail.
    if (!request.isIdempotent) await turn().then(turn);
    const deadline = performance.now() + Math.min(timeoutMs, this.timeoutMs);
    let refusal;
    let breaks = 0;
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const limit = new Limit(this.url, signal);
      try {
        const answer = this.#send(request, limit).then((got) => readAnswer(got, request.parse));
        return await limit.within(deadline - performance.now(), answer);
      } catch (error) {
        if (error instanceof ApiError) {
          request.isInDoubt ||=
            error.code === "unknown_result" || [502, 504].includes(error.status);
          const isSafe = request.isIdempotent || wasNotExamined(error);
          if (!isTemporary(error) || !isSafe) throw error;
          pauseMs = Math.max(pauseMs, error.retryAfterMs ?? 0);
          refusal = error;
        } else {
          if (!isConnectionError(error)) throw error;
          const wasSent = /** @type {any} */ (error).cause?.code !== "ECONNREFUSED";
          request.isInDoubt ||= wasSent;
          if (wasSent && !request.isIdempotent) throw error;
          // A node that has asked for patience, or may have a transaction, is given the time to
          // restart. Otherwise, a node that is not there is reported at once.
          breaks += 1;
          const isAwaited = refusal || (request.isInDoubt && request.method !== "GET");
          if (!isAwaited && (!wasSent || breaks >= BREAKS_MAX)) throw error;
        }
        if (performance.now() + pauseMs >= deadline) throw refusal ?? error;
      } finally {
        limit.release();
      }
      await sleep(pauseMs, undefined, { signal });
    }
  }

  /**
   * Yields the bytes of an event stream. Fails if the connection stays silent.
   * @param {string} path
   * @param {AbortSignal} [signal]
   * @returns {AsyncGenerator<Uint8Array, void>}
   */
  async *stream(path, signal) {
    const silenceMs = Math.min(this.timeoutMs, SILENCE_MS_MAX);
    const limit = new Limit(this.url, signal);
    try {
      const sent = this.#send({ method: "GET", path }, limit);
      const response = await limit.within(silenceMs, sent);
      const type = response.headers["content-type"] ?? "text/event-stream";
      if (response.status !== 200 || !type.startsWith("text/event-stream")) {
        await limit.within(silenceMs, readAnswer(response, String));
        throw foreign(response.status);
      }
      for (;;) {
        const { done, value } = await limit.within(silenceMs, response.body.next());
        if (done) return;
        yield value;
      }
    } finally {
      limit.abort();
      limit.release();
    }
  }

  /** @type {(request: Request, limit: Limit) => Promise<Answer>} */
  #send({ method, path, body, headers }, { signal }) {
    return send(new URL(this.url + path), {
      method,
      headers: {
        ...headers,
        ...(this.#token && { authorization: `Bearer ${this.#token}` }),
        ...(body && { "content-type": "application/json" }),
      },
      body: body ? JSON.stringify(body) : undefined,
      signal,
    });
  }
}

/**
 * Whether a refusal means "ask again". 502 and 504 come from proxies before a node.
 * @param {ApiError} error
 */
export function isTemporary({ status, code, retryAfterMs }) {
  if (status === 429) return retryAfterMs !== undefined;
  return [502, 503, 504].includes(status) && !["halted", "undecided"].includes(code);
}

/**
 * Whether a connection was refused, has broken, or has stayed silent.
 * @param {unknown} error
 */
export function isConnectionError(error) {
  if (!(error instanceof Error)) return false;
  const isNetwork = error instanceof TypeError && Boolean(error.cause);
  return isNetwork || error.name === "TimeoutError";
}

/**
 * An error with the name that the platform gives to timeouts.
 * @param {string} message
 */
export function timeoutError(message) {
  return Object.assign(new Error(message), { name: "TimeoutError" });
}

/** Ends a request when the caller's signal says so, or when a step takes too long. */
class Limit extends AbortController {
  #url;
  #outer;
  #forward = () => this.abort(this.#outer?.reason);

  constructor(/** @type {string} */ url, /** @type {AbortSignal | undefined} */ outer) {
    super();
    this.#url = url;
    this.#outer = outer;
    outer?.addEventListener("abort", this.#forward);
    if (outer?.aborted) this.#forward();
  }

  /** @type {<T>(timeMs: number, step: Promise<T>) => Promise<T>} */
  within(timeMs, step) {
    const expire = () =>
      this.abort(timeoutError(`the node at ${this.#url} did not answer in time`));
    const timer = setTimeout(expire, Math.max(timeMs, 1));
    return step.finally(() => clearTimeout(timer));
  }

  release() {
    this.#outer?.removeEventListener("abort", this.#forward);
  }
}

function wasNotExamined(/** @type {ApiError} */ { status, code }) {
  return status === 429 || ["indexing", "unsettled"].includes(code);
}

/** @type {(response: Answer, parse?: (text: string) => any) => Promise<any>} */
async function readAnswer(response, parse = JSON.parse) {
  const text = await readText(response.body);
  if (response.status < 300) return text ? parse(text) : undefined;
  let error = foreign(response.status);
  try {
    const detail = JSON.parse(text).error;
    if (detail.code && detail.message) error = new ApiError(response.status, detail);
  } catch {
    // The answer is not the node's, as `error` says.
  }
  error.retryAfterMs = retryAfterMs(response.headers["retry-after"] ?? "");
  throw error;
}

function foreign(/** @type {number} */ status) {
  return new ApiError(status, {
    code: "foreign_answer",
    message: `the answer with status ${status} is not one of synod's API`,
    hint: "check the address, and any proxy",
  });
}

/** Reads seconds or a date (RFC 9110, section 10.2.3). */
function retryAfterMs(/** @type {string} */ header) {
  const timeMs = /^\d+$/.test(header) ? 1000 * Number(header) : Date.parse(header) - Date.now();
  return Number.isNaN(timeMs) ? undefined : Math.max(timeMs, 0);
}

/** The time between two attempts, which doubles from the first to the second. */
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 1000;
/** The number of broken connections at which a `GET` fails. */
const BREAKS_MAX = 3;
/** The time after which a silent stream is half-open. A node sends a comment every 10 s. */
const SILENCE_MS_MAX = 25_000;
/** A timer that is set for longer fires at once. */
const TIMER_MS_MAX = 2 ** 31 - 2;
