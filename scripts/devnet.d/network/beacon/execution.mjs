// The execution engine that the beacon node builds and checks payloads with: Lodestar's mock beside anvil, which has the registry
// contract but no engine API, or a real client.
import { defaultExecutionEngineHttpOpts, getExecutionEngineFromBackend, getExecutionEngineHttp } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/index.js";
import { ExecutionEngineMockBackend } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/mock.js";
import { includesRequests } from "./requests.mjs";
/** @import { ExecutionEngineModules } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/http.js" */
/** @import { ExecutionEngineMockOpts } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/mock.js" */

/**
 * The mock puts as many random blobs into a payload as its number leaves modulo four, and proving them keeps the beacon
 * node busy for a good part of a slot. Numbered in steps of four, payloads carry none.
 * @template {{ blockNumber: number }} B
 * @extends {Map<string, B>}
 */
class StepsOfFour extends Map {
  /** @param {string} hash */
  get(hash) {
    const block = super.get(hash);
    return block && { ...block, blockNumber: block.blockNumber | 3 };
  }
}

/**
 * The mock leaves out the withdrawals that it is asked to put into a payload, and the beacon node refuses such a one: validators that have more
 * than their stake are due them, if they name an address as those of a ceremony do.
 * @param {ExecutionEngineMockBackend} backend
 */
function paysWithdrawals(backend) {
  const preparing = backend["preparingPayloads"];
  for (const call of /** @type {const} */ (["engine_forkchoiceUpdatedV2", "engine_forkchoiceUpdatedV3", "engine_forkchoiceUpdatedV4"])) {
    const update = backend.handlers[call];
    backend.handlers[call] = (state, attributes) => {
      const answer = update(state, attributes);
      const payload = preparing.get(Number(answer.payloadId ?? NaN))?.executionPayload;
      if (payload && attributes?.withdrawals) payload.withdrawals = attributes.withdrawals;
      return answer;
    };
  }
}

/**
 * @param {ExecutionEngineMockOpts} options
 * @param {ExecutionEngineModules} modules
 */
export function mockExecution(options, modules) {
  const backend = new ExecutionEngineMockBackend(options);
  // private to the mock
  Object.assign(backend, { validBlocks: new StepsOfFour(backend["validBlocks"]) });
  paysWithdrawals(backend);
  includesRequests(backend);
  return getExecutionEngineFromBackend(backend, modules);
}

/**
 * Lodestar's own engine client, with its defaults.
 * @param {{ url: string, jwtSecretHex: string }} engine
 * @param {ExecutionEngineModules} modules
 */
export const realExecution = ({ url, jwtSecretHex }, modules) => getExecutionEngineHttp({ ...defaultExecutionEngineHttpOpts, urls: [url], jwtSecretHex }, modules);
