/**
 * Whether a refusal means "ask again". 502 and 504 come from proxies before a node.
 * @param {ApiError} error
 */
export function isTemporary({ status, code, retryAfterMs }: ApiError): boolean;
/**
 * Whether a connection was refused, has broken, or has stayed silent.
 * @param {unknown} error
 */
export function isConnectionError(error: unknown): boolean;
/**
 * An error with the name that the platform gives to timeouts.
 * @param {string} message
 */
export function timeoutError(message: string): Error & {
    name: string;
};
/** @import { Answer } from "./http.js" */
/** A refusal. `code` does not change between releases. */
export class ApiError extends Error {
    /**
     * @param {number} status
     * @param {{ code: string, message: string, hint?: string }} error
     */
    constructor(status: number, { code, message, hint }: {
        code: string;
        message: string;
        hint?: string;
    });
    status: number;
    code: string;
    hint: string | undefined;
    /** @type {number | undefined} The time in the header `Retry-After`. */
    retryAfterMs: number | undefined;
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
    /**
     * @param {string} address
     * @param {{ timeoutMs?: number, token?: string }} options
     */
    constructor(address: string, { timeoutMs, token }: {
        timeoutMs?: number;
        token?: string;
    });
    url: string;
    timeoutMs: number;
    /** The arguments that make an equal transport in another process. They contain the token. */
    settings(): (string | {
        timeoutMs: number;
        token: string;
    })[];
    /**
     * Returns the parsed answer. Asks again where that is safe, until the time is over.
     * @param {Request} request
     * @param {{ timeoutMs?: number, signal?: AbortSignal }} [options]
     * @returns {Promise<any>}
     */
    call(request: Request, { timeoutMs, signal }?: {
        timeoutMs?: number;
        signal?: AbortSignal;
    }): Promise<any>;
    /**
     * Yields the bytes of an event stream. Fails if the connection stays silent.
     * @param {string} path
     * @param {AbortSignal} [signal]
     * @returns {AsyncGenerator<Uint8Array, void>}
     */
    stream(path: string, signal?: AbortSignal): AsyncGenerator<Uint8Array, void>;
    #private;
}
/**
 * A request, and what has become of it.
 */
export type Request = {
    method: string;
    path: string;
    body?: object | undefined;
    headers?: Record<string, string> | undefined;
    /**
     * Reads the answer; `JSON.parse` by default.
     */
    parse?: ((text: string) => any) | undefined;
    /**
     * Whether it may be sent again if it may have taken effect.
     */
    isIdempotent?: boolean | undefined;
    /**
     * Whether a failed attempt may have taken effect. `call` sets it.
     */
    isInDoubt?: boolean | undefined;
};
