// The coming proposals and sync committee duties: what a restart should keep clear of.
import { stopsBlocks } from "./causes.mjs";
import { answer, put, row, say, tableRow } from "./elements.mjs";
import { lengthOf, node, slotNow, timeOf, validatorCount } from "./node.mjs";
import { validatorWords } from "./proposals.mjs";
import { clock, moment, span } from "./words.mjs";
/** @import { Upcoming } from "./types.d.ts" */

/** Proposals that have a row. */
const ROWS = 3;

/** @param {number} slot */
const until = (slot) => (slot > slotNow() ? `in ${span(lengthOf(slot - slotNow()))}` : "now");

/** @param {Upcoming["sync_committees"][number]} period */
function periodWords({ from_slot: from, to_slot: to, validators }) {
  const time = from > slotNow() ? `from ${moment(timeOf(from))}` : `until ${moment(timeOf(to + 1))}`;
  return `${validators.length ? validatorWords(validators) : "no seat"} ${time}`;
}

export function showUpcoming() {
  const { proposals = [], proposals_known_until: known = null, sync_committees: periods = [] } = node.status?.upcoming ?? {};
  const [next] = proposals;
  const isAtRisk = next && stopsBlocks(node.status);
  const headline = next ? `Proposal ${until(next.slot)}` : known !== null ? `No proposal for ${span(lengthOf(known + 1 - slotNow()))}` : validatorCount() || !node.status?.ready ? "Not known" : "No validators";
  const rows = proposals.slice(0, ROWS).map(({ slot, validator_index }) => tableRow([clock(timeOf(slot), "medium"), String(slot), String(validator_index)]));
  answer("upcoming", isAtRisk ? "bad" : "none", headline, next ? [tableRow(["When", "Slot", "Validator"], "none", "th"), ...rows] : []);
  const more = proposals.length > ROWS ? `${proposals.length} proposals` : "proposers are known";
  say("upcoming-summary", isAtRisk ? "It may be missed unless the node is ready by then." : known === null ? "" : `${more} until ${clock(timeOf(known + 1))}`);
  put("seats", validatorCount() ? [row("Sync committee", periods.length ? periods.map(periodWords) : ["not known"])] : []);
}
