/** @import { Transport } from "./transport.js" */
/**
 * Yields the events after the block `last`, and connects again whenever the stream ends.
 * @param {Transport} transport
 * @param {string} last
 * @param {{ address?: string, signal?: AbortSignal }} options
 * @returns {AsyncGenerator<any, void>}
 */
export function follow(transport: Transport, last: string, { address, signal }: {
    address?: string;
    signal?: AbortSignal;
}): AsyncGenerator<any, void>;
/**
 * Yields each event at the empty line that ends it. An unfinished one is dropped.
 * @param {AsyncIterable<Uint8Array>} parts
 * @returns {AsyncGenerator<{ id: string, data: string }, void>}
 */
export function parse(parts: AsyncIterable<Uint8Array>): AsyncGenerator<{
    id: string;
    data: string;
}, void>;
/**
 * Reads the tip synchronously, in a child process: the caller's next block could overtake a request
 * in this one.
 * @param {Transport} transport
 * @returns {string}
 */
export function readTip(transport: Transport): string;
import type { Transport } from "./transport.js";
