// A beacon node that announces a fork which nobody knows, and has one more fault: a stand-in before the real one.
import { StandIn } from "./stand-in.mjs";
/** @import { AnyKind } from "./stand-in.mjs" */

/** Some days away on a local network. */
const FAR_EPOCH = 20_000;
/** @satisfies {Record<string, AnyKind[]>} */
const FAULTS = {
  "tells of no duties": ["duties-refused"],
  "swallows attestations and blocks": ["swallows"],
  "has a dead relay and refuses fee recipients": ["relay-dead", "recipients-refused"],
  "has no other fault": [],
};

/**
 * Returns its URL.
 * @param {string} real
 * @param {keyof typeof FAULTS} fault
 * @param {number} [epoch] of the fork
 */
export async function startOddBeacon(real, fault, epoch = FAR_EPOCH) {
  const node = (await new StandIn(real).listen()).unref();
  const always = { operators: [], from: 0, to: Infinity };
  node.enter(0, [{ kind: "unknown-fork", amount: epoch, ...always }, ...FAULTS[fault].map((kind) => ({ kind, ...always }))]);
  return node.url;
}
