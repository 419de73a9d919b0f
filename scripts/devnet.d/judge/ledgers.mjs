// One operator's ledger against what the beacon node assigned and what the proxies saw leave.
import { dutyOfKey, keyOf, validatorOfKey } from "../lib/keys.mjs";
import { countBy, valueAt } from "../lib/maps.mjs";
import { slotsOf } from "../lib/window.mjs";
/** @import { DutyRow, Window } from "../lib/types.mjs" */
/** @import { Evidence } from "../network/evidence/evidence.mjs" */
/** @import { Vote } from "../network/evidence/votes.mjs" */

/** The kinds of duty that the beacon node assigns. Registrations and exits are the contract's and the node's own. */
export const ASSIGNED_ROLES = ["attester", "sync_committee", "proposer", "aggregator", "sync_committee_contribution"];

/**
 * Every duty that the beacon node assigned to `validators` in the window, by role: keys.
 * @param {Evidence} evidence
 * @param {Set<number>} validators
 * @param {Window} window
 */
export function assignedByRole(evidence, validators, window) {
  /** @type {Map<string, Set<string>>} */
  const assigned = new Map(ASSIGNED_ROLES.map((role) => [role, new Set()]));
  /**
   * @param {string} role
   * @param {number} slot
   * @param {number | undefined} validator
   */
  const add = (role, slot, validator) => validator !== undefined && validators.has(validator) && valueAt(assigned, role).add(keyOf(role, slot, validator));
  for (const slot of slotsOf(window)) {
    for (const { validator } of evidence.dutiesOfSlot(slot)) {
      add("attester", slot, validator);
      add("aggregator", slot, validator);
    }
    for (const { validator } of evidence.syncDutiesOf(slot)) {
      add("sync_committee", slot, validator);
      add("sync_committee_contribution", slot, validator);
    }
    add("proposer", slot, evidence.proposerOf(slot));
  }
  return assigned;
}

/**
 * Members of `a` that are not in `b`.
 * @param {Set<string>} a
 * @param {Set<string>} b
 */
export const without = (a, b) => [...a].filter((key) => !b.has(key));

/** @param {string} role */
const isSelective = (role) => role === "aggregator" || role === "sync_committee_contribution";

/**
 * What was to be done for `validators`, whatever any ledger says of it, and what of that a beacon node took.
 * @param {object} input
 * @param {Map<string, Set<string>>} input.assigned of one operator, by role
 * @param {Set<string>} input.accepted keys that a node took of that operator
 * @param {Set<string>} input.selected keys of aggregates and contributions that were due
 * @param {Set<number>} input.validators
 */
export function accountDone({ assigned, accepted, selected, validators }) {
  const taken = new Set([...accepted].map(dutyOfKey));
  const chosen = new Set([...selected].map(dutyOfKey));
  /** @type {{ due: number, done: number, missing: string[] }} */
  const account = { due: 0, done: 0, missing: [] };
  for (const [role, keys] of assigned) {
    for (const key of keys) {
      if (!validators.has(validatorOfKey(key)) || (isSelective(role) && !chosen.has(key))) continue;
      account.due += 1;
      if (taken.has(key)) account.done += 1;
      else account.missing.push(key);
    }
  }
  return account;
}

/**
 * The differences, each a list of keys: assigned but not booked, booked but not assigned, booked as submitted but not taken
 * by a beacon node, taken but not booked as submitted, and booked as not selected although the secrets say otherwise (or the
 * other way round).
 * @param {object} input
 * @param {Map<string, Set<string>>} input.assigned
 * @param {DutyRow[]} input.rows of the ledger, within the window
 * @param {Set<string>} input.accepted keys that a node took of this operator
 * @param {Set<string>} input.selected keys of aggregates and contributions that were due
 */
export function compareLedger({ assigned, rows, accepted, selected }) {
  /** @type {Map<string, DutyRow>} */
  const booked = new Map();
  for (const row of rows) if (ASSIGNED_ROLES.includes(row.role)) booked.set(keyOf(row.role, row.slot, row.validator_index), row);
  const all = new Set([...assigned.values()].flatMap((keys) => [...keys]));
  const submitted = new Set([...booked].filter(([, row]) => row.outcome === "submitted").map(([key]) => key));
  const taken = new Set([...accepted].map(dutyOfKey));
  const due = new Set([...selected].map(dutyOfKey));
  const misjudged = [...booked].filter(([, row]) => isSelective(row.role)).filter(([key, row]) => (row.outcome === "not_selected") === due.has(key));
  const running = [...booked.values()].filter((row) => row.outcome === "running");
  return {
    assigned: all.size,
    booked: booked.size,
    submitted: submitted.size,
    taken: taken.size,
    unbooked: without(all, new Set(booked.keys())),
    invented: without(new Set(booked.keys()), all),
    unseen: without(submitted, taken),
    unsubmitted: without(taken, submitted),
    misjudged: misjudged.map(([key]) => key),
    running: running.length,
  };
}

/** @param {ReturnType<typeof compareLedger>} compared */
export const differences = ({ unbooked, invented, unseen, unsubmitted, misjudged }) => [
  ...unbooked.map((key) => `unbooked ${key}`),
  ...invented.map((key) => `invented ${key}`),
  ...unseen.map((key) => `unseen ${key}`),
  ...unsubmitted.map((key) => `unsubmitted ${key}`),
  ...misjudged.map((key) => `misjudged ${key}`),
];

/**
 * What the ledger says of the chain against the chain: votes that it books as included where no block has them, the other
 * way round, and in another block than the first. `told` are those of the submitted votes of which it says anything.
 * @param {{ rows: DutyRow[], included: Map<string, Vote> }} input
 */
export function compareInclusion({ rows, included }) {
  const odd = [];
  let told = 0;
  let submitted = 0;
  for (const row of rows) {
    if (row.role !== "attester" || row.outcome !== "submitted") continue;
    submitted += 1;
    if (row.warnings?.includes("not_checked")) continue; // looking is shed under load, and the row says so
    told += 1;
    const inChain = included.get(`${row.slot}/${row.validator_index}`)?.includedIn ?? null;
    if ((row.included?.slot ?? null) !== inChain) odd.push({ slot: row.slot, validator: row.validator_index, told: row.included?.slot ?? null, inChain });
  }
  return { submitted, told, odd };
}

/**
 * How many rows ended how: `"aggregator submitted" -> 12`, `"proposer failed no_proposal (consensus)" -> 1`.
 * @param {DutyRow[]} rows
 */
export function summarize(rows) {
  const counts = countBy(rows, ({ role, outcome, reason, room }) => (reason ? `${role} ${outcome} ${reason} (${room})` : `${role} ${outcome}`));
  return [...counts].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** A smaller share of the duties than this may fail. */
export const FAILING = 0.01;

/**
 * Duties of every kind that did not end well. One that still runs counts among them, so the rows must be of slots that are over.
 * @param {DutyRow[]} rows
 */
export function judgeFailures(rows) {
  const due = rows.filter(({ outcome }) => outcome !== "not_selected");
  const failed = due.filter(({ outcome }) => outcome !== "submitted");
  return { due: due.length, failed, isGood: failed.length < FAILING * due.length };
}
