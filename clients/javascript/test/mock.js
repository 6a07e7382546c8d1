/** A server that plays a script in the place of a node. */
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

export const SILENCE = "<silence>";
export const STREAM = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n";

/** @type {(value: unknown, status?: number, headers?: string) => string} */
export function answer(value, status = 200, headers = "") {
  const body = typeof value === "string" ? value : JSON.stringify(value);
  const head = `HTTP/1.1 ${status} X\r\n${headers}connection: close\r\n`;
  return `${head}content-length: ${body.length}\r\n\r\n${body}`;
}

/** @type {(status: number, code: string, headers?: string) => string} */
export const refusal = (status, code, headers) =>
  answer({ error: { code, message: code } }, status, headers);

/**
 * Answers each request with the next text of the script, and repeats the last one. It then closes
 * the connection, unless the text ends with `SILENCE`.
 * @param {import("node:test").TestContext} context
 * @param {string[]} script
 */
export async function serve(context, ...script) {
  const received = [];
  const server = createServer(async (request) => {
    const { method, url, headers, socket } = request;
    received.push({ line: `${method} ${url}`, headers, body: await text(request) });
    const next = script.length > 1 ? script.shift() : script[0];
    socket.write(next.replace(SILENCE, ""));
    if (!next.endsWith(SILENCE)) socket.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${server.address().port}`;
  return { address, received, lines: () => received.map(({ line }) => line) };
}
