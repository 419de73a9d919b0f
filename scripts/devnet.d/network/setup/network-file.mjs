// The network description that operators and stakers are given.
import { writeFileSync } from "node:fs";
import { CHAIN_ID, PRESET } from "../../lib/layout.mjs";
import { glamsterdamOf } from "../../lib/plans.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Contract } from "../../lib/types.mjs" */

/** All operators have one address. */
const NO_LIMITS = { ipColocation: 0, inboundRate: 0 };

/**
 * Glamsterdam is left out until the time of genesis is chosen: whatever is registered until then is before it.
 * @param {Layout} layout
 * @param {{ contract: Contract, secondsPerSlot: number, genesisTime?: number }} input
 */
export function writeNetworkFile(layout, { contract, secondsPerSlot, genesisTime }) {
  const slotMillis = secondsPerSlot * 1000;
  const { forks, timeouts, limits, followDistance = 0 } = layout.plan;
  const { boole } = forks;
  const glamsterdam = genesisTime === undefined ? undefined : glamsterdamOf(layout.plan);
  const { quick, slow } = timeouts ?? { quick: Math.round(slotMillis / 6), slow: 10 * slotMillis };
  const { ipColocation, inboundRate } = limits ?? NO_LIMITS;
  writeFileSync(
    layout.networkFile,
    `name = "local"
preset = "${PRESET}"
chain_id = ${CHAIN_ID}
contract = "${contract.address}"
deploy_block = ${contract.block}
follow_distance = ${followDistance}
seconds_per_slot = ${secondsPerSlot}
${glamsterdam === undefined ? "" : `genesis_time = ${genesisTime}\n`}total_ethereum_validators = 1000000
discovery_protocol_id = "0x737376647635"
bootnodes = []

[domains]
alan = "0x00000402"
boole = "0x00000403"

[forks]
alan = 0
${boole === undefined ? "" : `boole = ${boole}\n`}${glamsterdam === undefined ? "" : `glamsterdam = ${glamsterdam}\n`}
[timeouts]
quick_ms = ${quick}
slow_ms = ${slow}

[peers]
ip_colocation_limit = ${ipColocation}
inbound_rate_limit = ${inboundRate}
`,
  );
}
