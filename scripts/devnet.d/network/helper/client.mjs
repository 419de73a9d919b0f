// A typed Beacon API client for one node.
import { WireFormat, getClient } from "@lodestar/api";
import { chainConfigFromJson, createBeaconConfig, createChainForkConfig } from "@lodestar/config";
import { bytesOf } from "../../lib/hex.mjs";
import { request } from "../../lib/http.mjs";
/** @import { ApiClient } from "@lodestar/api" */
/** @import { BeaconConfig } from "@lodestar/config" */

/**
 * @template T
 * @param {string} url
 * @returns {Promise<T>}
 */
async function getData(url) {
  /** @type {{ data: T }} */
  const { data } = await request(url);
  return data;
}

/** @typedef {{ api: ApiClient, config: BeaconConfig, genesisMillis: number, slotMillis: number }} Connection */

/**
 * Connects to the node at `baseUrl`.
 * @param {string} baseUrl
 * @returns {Promise<Connection>}
 */
export async function connect(baseUrl) {
  /** @type {[Record<string, string>, { genesis_time: string, genesis_validators_root: string }]} */
  const [spec, genesis] = await Promise.all([getData(`${baseUrl}/eth/v1/config/spec`), getData(`${baseUrl}/eth/v1/beacon/genesis`)]);
  const config = createBeaconConfig(createChainForkConfig(chainConfigFromJson(spec)), bytesOf(genesis.genesis_validators_root));
  const globalInit = { requestWireFormat: WireFormat.json, responseWireFormat: WireFormat.ssz, timeoutMs: 10_000 };
  return {
    api: getClient({ baseUrl, globalInit }, { config }),
    config,
    genesisMillis: Number(genesis.genesis_time) * 1000,
    slotMillis: Number(spec.SECONDS_PER_SLOT) * 1000,
  };
}

/**
 * The value of an API answer; throws what the node said when it refused.
 * @template V
 * @param {{ assertOk(): void, value(): V }} response
 */
export function valueOf(response) {
  response.assertOk();
  return response.value();
}
