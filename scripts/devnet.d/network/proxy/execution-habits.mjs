// Stands before an execution client that has all history, and answers as another would: its version, the methods that it lacks, its limits
// and the words of its errors. The habits are those of the mock execution client.
import { readFileSync } from "node:fs";
import { bodyOf, post, rpc } from "../../lib/http.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */

/** @typedef {{ code: number, message: string, status?: number }} RpcError */
/** @typedef {{ most: number | null, error: RpcError, form?: "first" | "list" | "object" } | null} Limit */
/**
 * @typedef {object} Habits
 * @property {string} version
 * @property {string[]} lacks
 * @property {RpcError} unknown_method
 * @property {Limit} calls
 * @property {Limit} blocks
 * @property {Limit} results
 * @property {RpcError | null} beyond_head
 * @property {RpcError} unknown_hash
 * @property {{ when: string, result: object }} syncing
 */
/** @typedef {{ id: unknown, method: string, params?: { fromBlock?: string, toBlock?: string, blockHash?: string }[] }} Call */
/** @typedef {{ result?: unknown, error?: RpcError }} Outcome */

/** @type {Record<string, Habits>} */
export const EXECUTION_CLIENTS = JSON.parse(readFileSync(new URL("../../../../node/tools/test-support/habits/execution.json", import.meta.url), "utf8"));

/**
 * The error of a limit, where `count` is beyond it.
 * @param {Limit} limit
 * @param {number} count
 */
const beyond = (limit, count) => (limit?.most && count > limit.most ? limit.error : undefined);

/**
 * @param {Habits} habits
 * @param {string} target
 * @param {Call} call
 * @returns {Promise<Outcome>}
 */
async function outcomeOf(habits, target, call) {
  const head = () => /** @type {Promise<string>} */ (rpc(target, "eth_blockNumber"));
  if (habits.lacks.includes(call.method)) return { error: habits.unknown_method };
  if (call.method === "web3_clientVersion") return { result: habits.version };
  if (call.method === "eth_syncing" && habits.syncing.when.includes("at the head")) {
    const block = await head();
    return { result: { ...habits.syncing.result, currentBlock: block, highestBlock: block } };
  }
  if (call.method !== "eth_getLogs") return post(target, call);

  const { fromBlock, toBlock, blockHash } = call.params?.[0] ?? {};
  if (blockHash && (await rpc(target, "eth_getBlockByHash", [blockHash, false])) === null) return { error: habits.unknown_hash };
  if (toBlock && habits.beyond_head && Number(toBlock) > Number(await head())) return { error: habits.beyond_head };
  const tooWide = beyond(habits.blocks, Number(toBlock) - Number(fromBlock) + 1);
  /** @type {Outcome} */
  const outcome = tooWide ? { error: tooWide } : await post(target, call);
  const tooMany = Array.isArray(outcome.result) && beyond(habits.results, outcome.result.length);
  return tooMany ? { error: tooMany } : outcome;
}

/**
 * @param {unknown} id
 * @param {Outcome} outcome
 */
const answerOf = (id, { result, error }) => ({ jsonrpc: "2.0", id, ...(error ? { error: { ...error, status: undefined } } : { result }) });

/**
 * What answers requests as `client`, before the execution client at `target`.
 * @param {string} client one of `EXECUTION_CLIENTS`
 * @param {string} target
 * @returns {(request: IncomingMessage, response: ServerResponse) => Promise<void>}
 */
export function asExecutionClient(client, target) {
  const habits = EXECUTION_CLIENTS[client];
  return async (request, response) => {
    /**
     * @param {unknown} value
     * @param {RpcError} [error] some come with an HTTP status
     */
    const send = (value, error) => void response.writeHead(error?.status ?? 200, { "content-type": "application/json" }).end(JSON.stringify(value));
    /** @type {Call | Call[]} */
    const asked = JSON.parse((await bodyOf(request)).toString());
    if (!Array.isArray(asked)) {
      const outcome = await outcomeOf(habits, target, asked);
      return send(answerOf(asked.id, outcome), outcome.error);
    }
    const error = beyond(habits.calls, asked.length);
    if (!error) return send(await Promise.all(asked.map(async (call) => answerOf(call.id, await outcomeOf(habits, target, call)))));
    const form = habits.calls?.form;
    const refused = answerOf(form === "first" ? asked[0].id : null, { error });
    send(form === "object" ? refused : [refused], error);
  };
}
