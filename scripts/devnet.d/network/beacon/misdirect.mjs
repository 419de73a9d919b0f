// A beacon node that has forgotten whom one operator's blocks are to pay.
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */
/** @import { FastifyInstance } from "fastify" */

/**
 * After `POST /devnet/misdirect` with `{ graffiti, feeRecipient }` the blocks that are asked for with this graffiti pay that address; `{}` ends it.
 * Operators share the node, and differ in nothing else that it sees. Before Gloas only.
 * @param {FastifyInstance} server
 * @param {BeaconApiMethods} api
 */
export function addMisdirectionRoute(server, api) {
  /** @type {{ graffiti?: string, feeRecipient?: string }} */
  let fault = {};
  server.post("/devnet/misdirect", async ({ body }) => {
    fault = /** @type {typeof fault} */ (body);
    return {};
  });
  const { produceBlockV3 } = api.validator;
  api.validator.produceBlockV3 = (request, ...rest) => {
    const isStruck = fault.graffiti !== undefined && request.graffiti?.replaceAll("\0", "") === fault.graffiti;
    return produceBlockV3(isStruck ? { ...request, feeRecipient: fault.feeRecipient } : request, ...rest);
  };
}
