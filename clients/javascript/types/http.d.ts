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
export function send(url: URL, { method, headers, body, signal }: {
    method: string;
    headers: Record<string, string>;
    body?: string | undefined;
    signal: AbortSignal;
}): Promise<Answer>;
export type Answer = {
    status: number;
    /**
     * By their names in lower case.
     */
    headers: Record<string, any>;
    body: AsyncGenerator<Uint8Array, void>;
};
