// The beacon node's client of an external builder: Lodestar's own, with its time for a bid scaled to the slot.
import { SLOTS_PER_EPOCH } from "@lodestar/params";
import { sleep } from "../../lib/wait.mjs";
import { initializeExecutionBuilder } from "../../node_modules/@lodestar/beacon-node/lib/execution/index.js";
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */
/** @import { BeaconConfig } from "@lodestar/config" */
/** @import { Logger } from "@lodestar/utils" */
/** @import { FastifyInstance } from "fastify" */

/** What the beacon node waits for a bid in a slot of twelve seconds. */
const BID_MILLIS = 1_250;
const PUBLIC_SLOT_MILLIS = 12_000;
/**
 * The beacon node asks no builder while too many of the last slots are empty. It looks at an epoch: of older slots it knows
 * nothing once they are final, which they are after two epochs here.
 */
const FAULTS = { faultInspectionWindow: SLOTS_PER_EPOCH, allowedFaults: SLOTS_PER_EPOCH / 4 };

/**
 * The builder client for the relay at `url`.
 * @param {{ url: string, config: BeaconConfig, logger: Logger }} input
 */
export function builderOf({ url, config, logger }) {
  const builder = initializeExecutionBuilder({ enabled: true, url, timeout: 2_000, ...FAULTS }, config, null, logger);
  const millis = (BID_MILLIS * config.SLOT_DURATION_MS) / PUBLIC_SLOT_MILLIS;
  const getHeader = builder.getHeader.bind(builder);
  builder.getHeader = (...request) => {
    /** @type {NodeJS.Timeout} */
    let timer;
    const timeUp = new Promise((_resolve, reject) => {
      timer = setTimeout(() => reject(new Error(`no bid within ${millis} ms`)), millis);
    });
    return Promise.race([getHeader(...request), timeUp]).finally(() => clearTimeout(timer));
  };
  return builder;
}

/**
 * After `POST /devnet/builder` with {"hangs":true} the node acts as one without a time limit whose relay is dead: a block for which builders count
 * comes a slot later.
 * @param {FastifyInstance} server
 * @param {{ api: BeaconApiMethods, config: BeaconConfig }} node
 */
export function addHangRoute(server, { api, config }) {
  let hangs = false;
  server.post("/devnet/builder", async ({ body }) => {
    hangs = /** @type {{ hangs?: unknown }} */ (body).hangs === true;
    return {};
  });
  const { produceBlockV3 } = api.validator;
  api.validator.produceBlockV3 = async (request, ...rest) => {
    const waitMillis = hangs && request.builderBoostFactor !== 0n ? config.SLOT_DURATION_MS : 0;
    const block = await produceBlockV3(request, ...rest);
    if (waitMillis > 0) await sleep(waitMillis);
    return block;
  };
}
