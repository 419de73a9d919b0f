// Deposits (EIP-6110) and consolidations (EIP-7251) after genesis. The mock engine runs no contracts, so routes hand it the requests that these
// would make. The beacon node checks, queues and carries them out by itself.
import { ssz } from "@lodestar/types";
import { hex } from "../../lib/hex.mjs";
/** @import { Type } from "@chainsafe/ssz" */
/** @import { FastifyInstance } from "fastify" */
/** @import { ExecutionEngineMockBackend } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/mock.js" */

/**
 * Encoded lists of requests that are in no block yet.
 * @type {string[]}
 */
const waiting = [];

/**
 * @template T
 * @param {string} prefix the type of the requests in the engine API
 * @param {Type<T>} list
 */
const taking = (prefix, list) => async (/** @type {{ body: unknown }} */ { body }) => {
  waiting.push(prefix + hex(list.serialize(list.fromJson(body))));
  return {};
};

/**
 * `POST /devnet/deposits` and `/devnet/consolidations` take a list of requests in the JSON of the beacon API.
 * @param {FastifyInstance} server
 */
export function addRequestRoutes(server) {
  server.post("/devnet/deposits", taking("0x00", ssz.electra.DepositRequests));
  server.post("/devnet/consolidations", taking("0x02", ssz.electra.ConsolidationRequests));
}

/**
 * Puts the oldest list into every payload of Fulu until a block has it.
 * @param {ExecutionEngineMockBackend} backend
 */
export function includesRequests({ handlers }) {
  const { engine_getPayloadV5: getPayload, engine_newPayloadV4: newPayload } = handlers;
  handlers.engine_getPayloadV5 = (id) => ({ ...getPayload(id), ...(waiting.length > 0 && { executionRequests: [waiting[0]] }) });
  handlers.engine_newPayloadV4 = (payload, hashes, root, requests) => {
    if (waiting.length > 0 && requests.includes(waiting[0])) waiting.shift();
    return newPayload(payload, hashes, root, requests);
  };
}
