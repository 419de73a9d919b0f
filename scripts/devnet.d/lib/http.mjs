// JSON over HTTP, as the scripts need it, and their own servers.
import { once } from "node:events";
/** @import { Server as HttpServer } from "node:http" */
/** @import { AddressInfo, Server } from "node:net" */

export class HttpError extends Error {
  /**
   * @param {string} url
   * @param {number} status
   * @param {string} body
   */
  constructor(url, status, body) {
    super(`${url} answered ${status}: ${body.slice(0, 300)}`);
    this.status = status;
    this.body = body;
  }
}

/** @typedef {{ method?: string, body?: string, headers?: Record<string, string>, timeoutMillis?: number }} RequestOptions */

/**
 * @template T what the other side answers, by the caller's word; null stands for an empty answer
 * @param {string} url
 * @param {RequestOptions} [options]
 * @returns {Promise<T>}
 */
export async function request(url, { method = "GET", body, headers = {}, timeoutMillis = 10_000 } = {}) {
  const response = await fetch(url, {
    method,
    body,
    headers: body === undefined ? headers : { "content-type": "application/json", ...headers },
    signal: AbortSignal.timeout(timeoutMillis),
  });
  const text = await response.text();
  if (!response.ok) throw new HttpError(url, response.status, text);
  return JSON.parse(text === "" ? "null" : text);
}

/**
 * Posts a value as JSON.
 * @template T the answer, as for `request`
 * @param {string} url
 * @param {unknown} value
 * @returns {Promise<T>}
 */
export const post = (url, value) => request(url, { method: "POST", body: JSON.stringify(value) });

/**
 * The bytes of a request that a server of ours was sent.
 * @param {AsyncIterable<Buffer>} incoming
 */
export async function bodyOf(incoming) {
  const parts = [];
  for await (const part of incoming) parts.push(part);
  return Buffer.concat(parts);
}

/**
 * Has a server listen on 127.0.0.1, by default on any free port; returns its URL.
 * @param {Server} server
 */
export async function listen(server, port = 0) {
  await once(server.listen(port, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${/** @type {AddressInfo} */ (server.address()).port}`;
}

/**
 * Closes a server's port and connections, as the end of its program would, or opens the port again.
 * @param {HttpServer} server
 * @param {string} url what `listen` returned
 * @param {boolean} isListening
 */
export function setListening(server, url, isListening) {
  if (isListening) return void server.listen(Number(new URL(url).port), "127.0.0.1");
  server.close();
  server.closeAllConnections();
}

/**
 * A JSON-RPC call; throws what the node answered.
 * @template T the result, by the caller's word
 * @param {string} url
 * @param {string} method
 * @param {unknown[]} [params]
 * @param {Record<string, string>} [headers]
 * @returns {Promise<T>}
 */
export async function rpc(url, method, params = [], headers = {}) {
  /** @type {{ result: T, error?: { message: string, code: number } }} */
  const { result, error } = await request(url, { method: "POST", body: JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }), headers });
  if (error) throw new Error(`${method}: ${error.message} (${error.code})`);
  return result;
}
