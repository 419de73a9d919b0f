// A beacon node whose blocks pay another address than it was told.
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */
/** @import { FastifyInstance } from "fastify" */

/**
 * After `POST /devnet/misdirect` with `{ graffiti, feeRecipient }` the blocks that are asked for with this graffiti pay that address; `{}` ends it.
 * Operators share the node, and differ in nothing else that it sees. That holds before Gloas only.
 * Without a graffiti it takes that address for every proposer that it is told of from then on.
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
  const { prepareBeaconProposer, produceBlockV3 } = api.validator;
  api.validator.prepareBeaconProposer = ({ proposers }, ...rest) => {
    const overriding = fault.graffiti === undefined ? fault.feeRecipient : undefined;
    return prepareBeaconProposer({ proposers: proposers.map((proposer) => ({ ...proposer, feeRecipient: overriding ?? proposer.feeRecipient })) }, ...rest);
  };
  api.validator.produceBlockV3 = (request, ...rest) => {
    const isStruck = fault.graffiti !== undefined && request.graffiti?.replaceAll("\0", "") === fault.graffiti;
    return produceBlockV3(isStruck ? { ...request, feeRecipient: fault.feeRecipient } : request, ...rest);
  };
}
