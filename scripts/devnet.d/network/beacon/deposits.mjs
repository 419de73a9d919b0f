// Deposits after genesis. The mock engine has no deposit contract, so a route hands it the deposit requests (EIP-6110) that one would log.
// The beacon node checks, queues and activates them by itself.
import { ssz } from "@lodestar/types";
/** @import { FastifyInstance } from "fastify" */
/** @import { ExecutionEngineMockBackend } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/mock.js" */

const DEPOSIT_REQUESTS = "0x00";

/**
 * Encoded lists of requests that are in no block yet.
 * @type {string[]}
 */
const waiting = [];

/**
 * `POST /devnet/deposits` takes a list of deposit requests in the JSON of the beacon API.
 * @param {FastifyInstance} server
 */
export function addDepositRoute(server) {
  server.post("/devnet/deposits", async ({ body }) => {
    const { DepositRequests } = ssz.electra;
    waiting.push(DEPOSIT_REQUESTS + Buffer.from(DepositRequests.serialize(DepositRequests.fromJson(body))).toString("hex"));
    return {};
  });
}

/**
 * Puts the oldest list into every payload of Fulu until a block has it.
 * @param {ExecutionEngineMockBackend} backend
 */
export function includesDeposits({ handlers }) {
  const { engine_getPayloadV5: getPayload, engine_newPayloadV4: newPayload } = handlers;
  handlers.engine_getPayloadV5 = (id) => ({ ...getPayload(id), ...(waiting.length > 0 && { executionRequests: [waiting[0]] }) });
  handlers.engine_newPayloadV4 = (payload, hashes, root, requests) => {
    if (waiting.length > 0 && requests.includes(waiting[0])) waiting.shift();
    return newPayload(payload, hashes, root, requests);
  };
}
