// An execution client that has dropped its old receipts, and refuses them as geth does.
import http from "node:http";
import { bodyOf, listen, post } from "../../lib/http.mjs";

/** @typedef {{ id: unknown, method: string, params?: (string | { fromBlock?: string })[] }} Call */

/**
 * Listens on a free port, before the client at `target`.
 * @param {string} target
 * @param {number} oldest the first block that it has
 */
export async function startPruned(target, oldest) {
  /** @param {Call} call */
  const answerTo = async (call) => {
    const [first] = call.params ?? [];
    const block = typeof first === "object" ? first.fromBlock : first;
    const isDropped = ["eth_getLogs", "eth_getBlockReceipts", "eth_getBlockByNumber"].includes(call.method) && Number(block) < oldest;
    return isDropped ? { jsonrpc: "2.0", id: call.id, error: { code: 4444, message: "pruned history unavailable" } } : await post(target, call);
  };
  const server = http.createServer((request, response) => {
    const serve = async () => {
      /** @type {Call | Call[]} */
      const asked = JSON.parse((await bodyOf(request)).toString());
      const answer = await (Array.isArray(asked) ? Promise.all(asked.map(answerTo)) : answerTo(asked));
      response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(answer));
    };
    serve().catch(() => response.destroy());
  });
  return { server, url: await listen(server) };
}
