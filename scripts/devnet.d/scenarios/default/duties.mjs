// The main job: votes and sync messages of the clusters' validators, by the beacon node, the proxies and the ledgers.
import { accountVotes, ratio, takenTooLate } from "../../judge/inclusion.mjs";
import { FAILING, assignedByRole, compareLedger, judgeFailures } from "../../judge/ledgers.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { OPERATORS, SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { countBy, valueAt } from "../../lib/maps.mjs";
import { examples, inPercent, percent, span } from "../../lib/report.mjs";
import { inWindow } from "../../lib/window.mjs";
import { keysOf } from "../../network/evidence/published.mjs";
/** @import { VoteAccount } from "../../judge/inclusion.mjs" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Evidence } from "../../network/evidence/evidence.mjs" */
/** @import { Context } from "./context.mjs" */

const MIN_SETTLED_VOTES = 250;
const MOST_SLOTS_DESCRIBED = 4;
/** A beacon node that takes more of the votes too late says nothing about the operators. */
const MOST_TAKEN_TOO_LATE = 0.25;
/** The kinds of duty that this check follows from the beacon node to the ledgers; `check --all-duties` follows the others. */
const ROLES = new Set(["attester", "sync_committee"]);

/**
 * Inclusion in slots `from` to `to`, which must be settled by now.
 * @param {Context} ctx
 * @param {Window} window
 */
function accountWindow(ctx, { from, to }) {
  const { evidence } = ctx;
  const requests = requestsIn(ctx, { from, to }).filter(({ role }) => role === "attester");
  const tooLate = takenTooLate({ requests, slotStart: (slot) => ctx.slotStartMicros(slot), slotMicros: ctx.slotMillis * 1000 });
  return accountVotes({ duties: evidence.duties, validators: ctx.members(from, to), aggregators: ctx.helpers, included: evidence.included, tooLate, from, to });
}

/** @param {VoteAccount} account */
function describeAccount({ due, included, missing, late, apart }) {
  const text = `${included} of ${due} attestations in blocks (${percent(ratio(included, due))}); ${apart.included} of ${apart.due} in committees without an aggregator${late > 0 ? `; ${late} more that the beacon node took too late` : ""}`;
  const shown = missing.slice(0, 6).map(({ slot, validator }) => `${slot}/${validator}`);
  return missing.length > 0 ? `${text}; missing slot/validator ${shown.join(" ")}${missing.length > shown.length ? " ..." : ""}` : text;
}

/**
 * What became of a slot's votes: what the clusters and everybody else voted for, and which aggregates the operators published.
 * @param {Pick<Evidence, "heard" | "traffic">} evidence
 * @param {Set<number>} members
 * @param {number} slot
 */
export function describeSlot({ heard, traffic }, members, slot) {
  const votes = heard.filter((vote) => vote.slot === slot);
  const aggregates = [...traffic.values()].flatMap((each) => each.votes("aggregator")).filter((vote) => vote.slot === slot);
  const kinds = [...new Set([...votes, ...aggregates].map(({ identity }) => identity))];
  const described = kinds.map((identity) => {
    const voters = new Set(votes.filter((vote) => vote.identity === identity).map(({ validator }) => validator));
    const ofClusters = [...voters].filter((validator) => members.has(validator)).length;
    const statuses = aggregates.filter((vote) => vote.identity === identity).map(({ status }) => status ?? "no answer");
    return `${ofClusters} attestations of clusters and ${voters.size - ofClusters} others for head ${identity.split("/")[2].slice(0, 10)}, aggregates ${statuses.join(" ") || "none"}`;
  });
  return `slot ${slot}: ${described.join("; ")}`;
}

/**
 * The window's votes against `share`; returns whether it held.
 * @param {Context} ctx
 * @param {Window} window
 * @param {{ claim: string, share: number, atLeast?: number }} input
 */
export function checkInclusion(ctx, window, { claim, share, atLeast = 1 }) {
  const account = accountWindow(ctx, window);
  const slots = [...new Set(account.missing.map((duty) => duty.slot))];
  for (const slot of slots.slice(0, MOST_SLOTS_DESCRIBED)) ctx.report.note(describeSlot(ctx.evidence, ctx.members(slot, slot), slot));
  return ctx.report.check(
    claim,
    account.due >= atLeast && ratio(account.included, account.due) >= share && ratio(account.late, account.due + account.late) <= MOST_TAKEN_TOO_LATE,
    `${span(window)}: ${describeAccount(account)}`,
  );
}

/**
 * What the ledgers say of votes and sync messages in the window. They must have been read.
 * @param {Context} ctx
 * @param {Window} window
 * @param {number[]} operators
 */
export const rowsOf = (ctx, window, operators) => operators.flatMap((operator) => ctx.rows(operator, window)).filter(({ role }) => ROLES.has(role));

/**
 * Assigned by the beacon node = scheduled in the ledger; submitted in the ledger = sent through the proxy.
 * @param {Context} ctx
 * @param {Window} window
 */
function checkLedgers(ctx, window) {
  const { report, evidence } = ctx;
  const duties = assignedByRole(evidence, ctx.members(window.from, window.to), window);
  const assigned = new Map([...duties].filter(([role]) => ROLES.has(role)));
  for (const operator of OPERATORS) {
    const sent = keysOf([...ROLES].flatMap((role) => valueAt(evidence.traffic, operator).items(role, window)));
    const compared = compareLedger({ assigned, rows: rowsOf(ctx, window, [operator]), accepted: sent, selected: new Set() });
    const { unbooked, invented, unseen, unsubmitted } = compared;
    const odd = [...unbooked, ...invented, ...unseen, ...unsubmitted];
    report.check(
      `operator ${operator}: duties of the beacon node = ledger, submitted in the ledger = sent through the proxy`,
      odd.length === 0 && compared.assigned > 0,
      `${compared.assigned} assigned, ${compared.booked} in the ledger (${unbooked.length} missing, ${invented.length} too many); ` +
        `${compared.submitted} submitted, ${compared.taken} sent (${unseen.length} not seen, ${unsubmitted.length} not booked)${odd.length > 0 ? `; ${odd.slice(0, 4).join(" ")}` : ""}`,
    );
  }
}

/**
 * Requests of `operators` that published votes or sync messages for slots of the window.
 * @param {Context} ctx
 * @param {Window} window
 * @param {number[]} [operators]
 */
export const requestsIn = ({ evidence }, window, operators = OPERATORS) =>
  operators.flatMap((operator) => valueAt(evidence.traffic, operator).requests).filter(({ role, slot }) => ROLES.has(role) && inWindow(window, slot));

/**
 * How the beacon node answered what the operators published.
 * @param {Context} ctx
 * @param {Window} window
 * @param {string} role
 */
function answers(ctx, window, role) {
  const requests = requestsIn(ctx, window).filter((request) => request.role === role);
  const refused = requests.filter(({ status }) => status !== 200);
  const [all, bad] = [requests, refused].map((list) => list.reduce((sum, { items }) => sum + items.length, 0));
  const good = all - bad;
  const others = countBy(refused, ({ status, answer = "" }) => `${status} ${answer}`.slice(0, 120));
  return { all, good, text: `${good} of ${all} (${percent(ratio(good, all))})${[...others].map(([answer, times]) => `; ${times} x ${answer}`).join("")}` };
}

/**
 * @param {Context} ctx
 * @param {Window} window
 */
function checkAnswers(ctx, window) {
  const votes = answers(ctx, window, "attester");
  ctx.report.check("99 % of the published attestations are answered 200", votes.all > 0 && ratio(votes.good, votes.all) >= 0.99, votes.text);
  const sync = answers(ctx, window, "sync_committee");
  ctx.report.check("99 % of the published sync messages are answered 200", sync.all > 0 && ratio(sync.good, sync.all) >= 0.99, sync.text);
}

/**
 * @param {Context} ctx
 * @param {Window} window
 */
export function checkMainJob(ctx, window) {
  ctx.report.section("the main job");
  checkInclusion(ctx, window, {
    claim: `of at least ${MIN_SETTLED_VOTES} settled cluster attestations 99 % are in blocks`,
    share: 0.99,
    atLeast: MIN_SETTLED_VOTES,
  });
  checkAnswers(ctx, window);
  checkLedgers(ctx, window);
}

/**
 * Duties of every kind, in the slots of the window in which all operators ran.
 * @param {Context} ctx
 * @param {Window} window
 */
export async function checkFailures(ctx, window) {
  const ledgers = [...(await ctx.readLedgers(window)).values()].map((rows) => rows.filter(({ slot }) => ctx.isComplete(slot)));
  const judged = ledgers.map(judgeFailures);
  const failed = judged.flatMap((each) => each.failed);
  const reasons = countBy(failed, ({ role, outcome, reason }) => `${role} ${reason ?? outcome}`);
  const slots = [...new Set(failed.map(({ slot }) => slot))].sort((a, b) => a - b);
  ctx.report.check(
    `while all four operators run, fewer than ${inPercent(FAILING)} of the duties fail at each`,
    judged.every(({ isGood }) => isGood),
    `${span(window)} of ${ctx.slotMillis / 1000} s: ${judged.map((each) => `${each.failed.length} of ${each.due}`).join(", ")}` +
      `${examples([...reasons], ([reason, count]) => `[${count} ${reason}]`)}${examples(slots, (slot) => `slot ${slot}`)}`,
  );
}

/**
 * @param {Context} ctx
 * @param {number} atLeast
 */
export async function checkFinality(ctx, atLeast) {
  const { justified, finalized } = await ctx.beacon.finality();
  ctx.report.check(`the chain finalizes on the clusters' attestations`, finalized >= atLeast, `finalized epoch ${finalized} (at least ${atLeast}), justified ${justified}, head slot ${await ctx.beacon.headSlot()}`);
}

/**
 * First slot of the first whole epoch from `slot` on.
 * @param {number} slot
 */
export const nextEpochStart = (slot) => firstSlotOf(Math.ceil(slot / SLOTS_PER_EPOCH));
