// What must hold when validators move to other operators, by what the proxies saw and the chain holds.
import { epochOf } from "../lib/beacon-api.mjs";
import { moving } from "../network/moving.mjs";
/** @import { SlotDuty } from "../lib/types.mjs" */
/** @import { Moved } from "../network/moving.mjs" */
/** @import { Network } from "../network/network.mjs" */
/** @import { Given, Signed } from "./signatures.mjs" */

/** The first epoch of the new operators, counted from the one that registers a validator with them: one whole epoch lies between. */
export const FIRST_EPOCH = 2;
/** The epoch in which the last of them signs. */
export const LAST_EPOCH = 3;

/**
 * Votes and blocks of `operators` that pass `isMeant`, each once, as `slot/validator`.
 * @param {Signed} seen
 * @param {number[]} operators
 * @param {(item: Given) => boolean} isMeant
 */
export function signedBy({ votes, blocks }, operators, isMeant) {
  const mine = [...votes, ...blocks].filter((item) => operators.includes(item.operator) && isMeant(item));
  return [...new Set(mine.map(({ slot, validator }) => `${slot}/${validator}`))];
}

/**
 * How `operators` took over `validators` that are theirs since slot `since`: `early` are signatures before their first epoch, `silent` the
 * validators without a vote of theirs in a block by the last one.
 * @param {object} input
 * @param {Signed} input.seen
 * @param {Map<string, unknown>} input.included votes in blocks by `slot/validator`
 * @param {Set<number>} input.validators
 * @param {number[]} input.operators
 * @param {number} input.since
 */
export function judgeTakeover({ seen, included, validators, operators, since }) {
  const registeredIn = epochOf(since);
  /** @param {SlotDuty} item */
  const isTheirs = ({ slot, validator }) => slot >= since && validators.has(validator);
  const early = signedBy(seen, operators, (item) => isTheirs(item) && epochOf(item.slot) < registeredIn + FIRST_EPOCH);
  const inTime = signedBy({ votes: seen.votes, blocks: [] }, operators, (vote) => isTheirs(vote) && epochOf(vote.slot) <= registeredIn + LAST_EPOCH);
  const heard = new Set(inTime.filter((key) => included.has(key)).map((key) => Number(key.split("/")[1])));
  return { early, silent: [...validators].filter((validator) => !heard.has(validator)) };
}

const SHOWN = 6;
/** @param {(string | number)[]} list */
export const listed = (list) => (list.length === 0 ? "none" : `${list.length}: ${list.slice(0, SHOWN).join(" ")}${list.length > SHOWN ? " ..." : ""}`);

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {Pick<Moved, "to" | "since" | "registeredIn">} moved
 */
export function claimTakeover(net, seen, { to, since, registeredIn }) {
  const { early, silent } = judgeTakeover({ seen, included: net.evidence.included, validators: moving(net.plan), operators: to.operators, since });
  net.report.check(`the new operators sign nothing before one whole epoch has passed since the registration`, early.length === 0, `registered in epoch ${registeredIn}; signed before epoch ${registeredIn + FIRST_EPOCH}, slot/validator: ${listed(early)}`);
  net.report.check(`and for every validator within ${LAST_EPOCH} epochs after it`, silent.length === 0, `validators without an attestation of theirs in a block by epoch ${registeredIn + LAST_EPOCH}: ${listed(silent)}`);
}
