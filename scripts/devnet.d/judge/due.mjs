// Which duties of each role the clusters' validators have, by the beacon node and their own keys.
import { epochOf } from "../lib/beacon-api.mjs";
import { post } from "../lib/http.mjs";
import { keyOf } from "../lib/keys.mjs";
import { clusterValidators } from "../lib/plans.mjs";
import { inWindow, slotsOf } from "../lib/window.mjs";
import { selectedIn } from "./ledger-claims.mjs";
/** @import { Plan, SlotDuty, Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/**
 * @param {Plan} plan
 * @param {number} epoch
 */
const isGloas = ({ forks }, epoch) => epoch >= (forks.gloas ?? Infinity);

/**
 * The committee's seats in the payload timeliness committees, which the beacon node tells only while the epoch lasts.
 * @param {Network} net
 * @param {number} epoch
 * @returns {Promise<SlotDuty[]>}
 */
export async function seatsIn({ layout, plan }, epoch) {
  if (!isGloas(plan, epoch)) return [];
  /** @type {{ data: { slot: string, validator_index: string }[] }} */
  const { data } = await post(`${layout.beaconUrl}/eth/v1/validator/duties/ptc/${epoch}`, clusterValidators(plan).map(String));
  return data.map(({ slot, validator_index: index }) => ({ slot: Number(slot), validator: Number(index) }));
}

/**
 * The keys of the committee's duties in the window, by role.
 * @param {Network} net
 * @param {Window} window
 * @param {SlotDuty[]} seats
 */
export async function dueIn(net, window, seats) {
  const { evidence, plan } = net;
  const ours = new Set(clusterValidators(plan));
  const slots = [...slotsOf(window)];
  const proposers = [...evidence.epochs.values()].flatMap((duties) => duties.proposers);
  /** @type {Record<string, SlotDuty[]>} */
  const byRole = {
    attester: evidence.duties,
    sync_committee: slots.flatMap((slot) => evidence.syncDutiesOf(slot).map(({ validator }) => ({ slot, validator }))),
    // Without a block there is nothing to attest to.
    payload_attester: seats.filter(({ slot }) => evidence.blocks.has(slot)),
    proposer_preferences: proposers.filter(({ slot }) => isGloas(plan, epochOf(slot))),
  };
  const due = (await selectedIn(net, window)).keys;
  for (const [role, duties] of Object.entries(byRole)) {
    const counted = duties.filter(({ slot, validator }) => ours.has(validator) && inWindow(window, slot));
    due.set(role, new Set(counted.map(({ slot, validator }) => keyOf(role, slot, validator))));
  }
  return due;
}
