// What the machines have signed together, by their signing histories.
import { outputOf } from "../../lib/command.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
import { PLACES } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ share: string, source: number | null, target_or_slot: number, root: string }} Signed a vote, or a block if it has no source */

/**
 * Stricter than slashing: the same vote on two machines counts too.
 * @type {(one: Signed, other: Signed) => boolean}
 */
const conflict = (one, other) => {
  const later = one.target_or_slot - other.target_or_slot;
  if (one.source === null || other.source === null) return one.source === other.source && later === 0;
  return later === 0 || later * (one.source - other.source) < 0;
};

/**
 * The machines must be stopped.
 * @param {Network} net
 */
export async function claimHistories(net) {
  /** @type {Map<string, Signed[]>} */
  const byShare = new Map();
  const counts = [];
  let pairs = 0;
  for (const place of PLACES) {
    const stdout = await outputOf(net.tools.records, [net.layout.dataDir(place)]);
    const lines = stdout.split("\n").filter(Boolean);
    counts.push(lines.length);
    for (const line of lines) {
      /** @type {Signed} */
      const signed = JSON.parse(line);
      const earlier = valueOrNew(byShare, signed.share, () => []);
      pairs += earlier.filter((other) => conflict(signed, other)).length;
      earlier.push(signed);
    }
  }
  net.report.check("the histories of all machines together hold no slashable pair, and nothing twice", pairs === 0 && !counts.includes(0), `${counts.join(" + ")} records, ${pairs} pairs`);
}
