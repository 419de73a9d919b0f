// What is asked of a beacon node when an epoch has ended: as the crate `rewards` asks, and by the rewards routes alone.
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { range } from "../../lib/plans.mjs";

/** @typedef {{ path: string, body?: number[] }} Request */
/**
 * Requests that are made one after the other. `when` says in which epochs.
 * @typedef {{ when: string, name: string, requests: Request[] }} Step
 */
/**
 * The epoch that has ended, the blocks by slot, our validators, and members of the sync committee.
 * @typedef {{ epoch: number, blocks: { root: string, stateRoot: string, proposer: number }[], own: number[], members: number[] }} Subject
 */

const ALWAYS = "every epoch";
const AS_MEMBER = "more, with a member of the sync committee";
export const AS_OPENER = "more, with an epoch's first block";
const V1 = "/eth/v1/beacon";

/** @param {number} epoch */
const slotsIn = (epoch) => range({ first: firstSlotOf(epoch), last: firstSlotOf(epoch + 1) - 1 });

/** @type {(subject: Subject) => Step} */
const headers = ({ epoch, blocks }) => ({ when: ALWAYS, name: "headers", requests: [...slotsIn(epoch).map((slot) => blocks[slot].root), ...Array(13).fill("head")].map((id) => ({ path: `${V1}/headers/${id}` })) });

/**
 * @param {Subject} subject
 * @returns {Step[]}
 */
export function byDefault(subject) {
  const { epoch, blocks, own, members } = subject;
  const [first, next] = [firstSlotOf(epoch), firstSlotOf(epoch + 1)];
  const [last, head] = [next - 1, next + 1];
  /** Prysm does not find its head by the state's root. @type {(slot: number, route: string, body?: number[]) => Request} */
  const ofState = (slot, route, body) => ({ path: `${V1}/states/${slot === head ? slot : blocks[slot].stateRoot}/${route}`, body });
  /** @type {(slots: number[], validators: number[]) => Request[]} */
  const balances = (slots, validators) => slots.map((slot) => ofState(slot, "validator_balances", validators));
  /** @type {(slot: number, route: string) => Request} */
  const ofBlock = (slot, route) => ({ path: `${V1}/${route}/${blocks[slot].root}` });
  const samples = [...own.slice(0, 4), ...blocks.slice(next - 4, next).map(({ proposer }) => proposer)];
  return [
    headers(subject),
    { when: ALWAYS, name: "balances", requests: balances([last, next, first, last], own) },
    { when: ALWAYS, name: "finality and sync committee", requests: [ofState(next, "finality_checkpoints"), ofState(next, "sync_committees"), ofState(last, "sync_committees")] },
    { when: ALWAYS, name: "a block's withdrawals", requests: [{ path: `/eth/v2/beacon/blocks/${blocks[next].root}` }] },
    { when: ALWAYS, name: "attestation rewards", requests: [{ path: `${V1}/rewards/attestations/${epoch - 1}`, body: samples }] },
    { when: ALWAYS, name: "effective balances", requests: [ofState(last, "validators", samples)] },
    { when: AS_MEMBER, name: "blinded blocks", requests: [next, head, last, ...slotsIn(epoch)].map((slot) => ofBlock(slot, "blinded_blocks")) },
    { when: AS_MEMBER, name: "members' balances", requests: balances([next, head, last - 1, last], members) },
    { when: "more, with a block", name: "block rewards", requests: [ofBlock((first + next) / 2, "rewards/blocks")] },
    { when: AS_OPENER, name: "block rewards", requests: [ofBlock(next, "rewards/blocks"), ofBlock(first, "rewards/blocks")] },
    { when: AS_OPENER, name: "balances", requests: balances([first - 1, first], own.slice(0, 17)) },
  ];
}

/**
 * For comparison: the attestation rewards of all our validators, and those of the whole sync committee for one block or for each.
 * @param {Subject} subject
 * @returns {Step[]}
 */
export function byRewardsRoutes(subject) {
  const { epoch, blocks, own } = subject;
  return [
    { when: ALWAYS, name: "attestation rewards", requests: [{ path: `${V1}/rewards/attestations/${epoch - 1}`, body: own }] },
    headers(subject),
    ...slotsIn(epoch).map((slot, at) => ({ when: at === 0 ? ALWAYS : AS_MEMBER, name: "sync committee rewards", requests: [{ path: `${V1}/rewards/sync_committee/${blocks[slot].root}`, body: [] }] })),
  ];
}
