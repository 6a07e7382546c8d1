/**
 * Sends one HTTP request straight to a server. `fetch` and the global agents would pass it, with
 * its token, to a proxy under `NODE_USE_ENV_PROXY`, even for a loopback address.
 */
import http from "node:http";
import https from "node:https";

/**
 * @typedef {object} Answer
 * @property {number} status
 * @property {Record<string, any>} headers By their names in lower case.
 * @property {AsyncGenerator<Uint8Array, void>} body
 */

/**
 * Resolves when the headers have arrived, and follows no redirect. It fails as `fetch` does: with
 * the signal's reason, or with a `TypeError` whose cause is the network's error.
 * @param {URL} url
 * @param {object} options
 * @param {string} options.method
 * @param {Record<string, string>} options.headers
 * @param {string} [options.body]
 * @param {AbortSignal} options.signal
 * @returns {Promise<Answer>}
 */
export function send(url, { method, headers, body, signal }) {
  /** @param {unknown} cause */
  const failure = (cause) =>
    signal.aborted ? signal.reason : new TypeError(`a request to ${url.origin} failed`, { cause });

  /** @param {http.IncomingMessage} response */
  async function* read(response) {
    try {
      yield* response;
      // A body without a length seems complete when its connection is closed.
      signal.throwIfAborted();
    } catch (error) {
      throw failure(error);
    }
  }

  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const agent = url.protocol === "https:" ? HTTPS_AGENT : HTTP_AGENT;
    // The agent decides whether the connection has TLS.
    const request = http.request(url, { method, headers, agent }, (response) => {
      const status = response.statusCode ?? 0;
      resolve({ status, headers: response.headers, body: read(response) });
    });
    request.on("error", (error) => reject(failure(error)));
    signal.addEventListener("abort", () => request.destroy());
    request.end(body);
  });
}

/** The client closes an idle connection well before a node does, which would lose a request. */
const POOL = { keepAlive: true, timeout: 4000 };
const HTTP_AGENT = new http.Agent(POOL);
const HTTPS_AGENT = new https.Agent(POOL);
