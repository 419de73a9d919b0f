// The coming proposals and sync committee duties: what a restart should keep clear of.
import { slotLink, validatorLink } from "./address.mjs";
import { stopsBlocks } from "./causes.mjs";
import { answer, aside, card, joined, make, put, row, say, tableRow } from "./elements.mjs";
import { node, secondsSince, slotNow, timeOf, validatorCount } from "./node.mjs";
import { clock, moment, plural, span } from "./words.mjs";
/** @import { Upcoming } from "./types.d.ts" */

/** @param {number} slot */
const until = (slot) => (secondsSince(slot) < 0 ? `in ${span(-secondsSince(slot))}` : "now");

/** @param {Upcoming["sync_committees"][number] | undefined} period @param {(index: number) => boolean} isMeant */
function seatsIn(period, isMeant) {
  if (!period) return "not known yet";
  const { from_slot: from, to_slot: to } = period;
  const seated = period.validators.filter(isMeant);
  const time = from > slotNow() ? ` from ${moment(timeOf(from))}` : ` until ${moment(timeOf(to + 1))}`;
  return seated.length ? make("span", {}, seated.length === 1 ? "validator " : "validators ", ...joined(seated.map(validatorLink), ", "), time) : `no seat${time}`;
}

/** @param {(index: number) => boolean} isMeant */
function upcomingOf(isMeant) {
  const { proposals: all = [], proposals_known_until: last = null, sync_committees: periods = [] } = node.status?.upcoming ?? {};
  // while the node is silent, what was to come passes
  const known = last !== null && secondsSince(last + 1) < 0 ? last : null;
  const proposals = all.filter((one) => isMeant(one.validator_index) && secondsSince(one.slot + 2) < 0);
  const [next] = proposals;
  const isAtRisk = next && stopsBlocks(node.status);
  const rows = proposals.map(({ slot, validator_index }) => tableRow([clock(timeOf(slot), "medium"), slotLink(slot), validatorLink(validator_index)]));
  const horizon = known === null ? "" : `${next ? plural(proposals.length, "proposal") : "proposers are known"} until ${clock(timeOf(known + 1))}`;
  const present = periods.find((one) => one.from_slot <= slotNow() && one.to_slot >= slotNow());
  const following = periods.find((one) => one.from_slot > slotNow());
  return {
    level: isAtRisk ? "bad" : "none",
    headline: next ? `Proposal ${until(next.slot)}` : known !== null ? `No proposal in the next ${span(-secondsSince(known + 1))}` : validatorCount() || !node.status?.ready ? "Not known" : "No validators",
    summary: isAtRisk ? "It may be missed unless the node is ready by then." : horizon,
    rows: next ? [tableRow(["When", "Slot", "Validator"], "none", "th"), ...rows] : [],
    seats: validatorCount() ? [row("Sync committee", [seatsIn(present, isMeant)]), row("The next one", [seatsIn(following, isMeant)])] : [],
  };
}

export function showUpcoming() {
  const { level, headline, summary, rows, seats } = upcomingOf(() => true);
  answer("upcoming", level, headline, rows);
  say("upcoming-summary", summary);
  put("seats", seats);
}

/** @param {Set<number>} indices of the validators that a view is about */
export function upcomingCard(indices) {
  const { level, headline, summary, rows, seats } = upcomingOf((index) => indices.has(index));
  return card("view-upcoming", "Coming up", { width: "third", level }, make("p", { class: "big" }, headline), aside(summary), make("table", {}, ...rows), make("dl", { class: "seats" }, ...seats));
}
