// Stands before an execution client, and answers some calls otherwise.
import http from "node:http";
import { bodyOf, listen, post } from "../lib/http.mjs";

/** @typedef {{ id: unknown, method: string, params?: (string | boolean | { fromBlock?: string })[] }} Call */

/**
 * Listens on a free port.
 * @param {string} target the client's URL
 * @param {(call: Call) => Promise<object> | object | undefined} answerTo `result` or `error`; nothing leaves the call to the client
 */
export async function startRpcFilter(target, answerTo) {
  /** @param {Call} call */
  const answerOne = async (call) => ({ ...(await Promise.resolve(answerTo(call) ?? post(target, call))), jsonrpc: "2.0", id: call.id });
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const serve = async () => {
      /** @type {Call | Call[]} */
      const asked = JSON.parse((await bodyOf(request)).toString());
      const answer = await (Array.isArray(asked) ? Promise.all(asked.map(answerOne)) : answerOne(asked));
      response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(answer));
    };
    serve().catch(() => response.destroy());
  });
  return { server, url: await listen(server) };
}
