// What a beacon node is told ahead of duties: fee recipients of proposers, and subnet subscriptions.
import { valueOrNew } from "../../lib/maps.mjs";
/** @import { Exchange } from "../../lib/types.mjs" */

/** @typedef {{ micros: number, recipient: string }} Preparation */

/**
 * `untilEpoch` is the first epoch that is not meant any more.
 * @typedef {{ micros: number, untilEpoch: number, positions: number[] }} SyncSubscription
 */

const PREPARATIONS = "/eth/v1/validator/prepare_beacon_proposer";
const SUBSCRIPTIONS = "/eth/v1/validator/beacon_committee_subscriptions";
const SYNC_SUBSCRIPTIONS = "/eth/v1/validator/sync_committee_subscriptions";

/** What one node was told by one operator. */
export class Announced {
  /**
   * By validator, in order.
   * @type {Map<number, Preparation[]>}
   */
  preparations = new Map();
  /**
   * When the subnet of the vote `slot/validator` was subscribed to first.
   * @type {Map<string, number>}
   */
  subscriptions = new Map();
  /**
   * By validator.
   * @type {Map<number, SyncSubscription[]>}
   */
  syncSubscriptions = new Map();

  /**
   * Takes what a request announced, if it is one that does.
   * @param {Exchange} entry
   */
  add({ path, request_micros: micros, request_body: body = "[]" }) {
    if (path === PREPARATIONS) {
      /** @type {{ validator_index: string, fee_recipient: string }[]} */
      const items = JSON.parse(body);
      for (const { validator_index, fee_recipient } of items) valueOrNew(this.preparations, Number(validator_index), () => []).push({ micros, recipient: fee_recipient.toLowerCase() });
    }
    if (path === SUBSCRIPTIONS) {
      /** @type {{ slot: string, validator_index: string }[]} */
      const items = JSON.parse(body);
      for (const { slot, validator_index } of items) {
        const key = `${slot}/${validator_index}`;
        this.subscriptions.set(key, Math.min(micros, this.subscriptions.get(key) ?? Number.POSITIVE_INFINITY));
      }
    }
    if (path === SYNC_SUBSCRIPTIONS) {
      /** @type {{ validator_index: string, until_epoch: string, sync_committee_indices: string[] }[]} */
      const items = JSON.parse(body);
      for (const { validator_index, until_epoch, sync_committee_indices } of items) {
        valueOrNew(this.syncSubscriptions, Number(validator_index), () => []).push({ micros, untilEpoch: Number(until_epoch), positions: sync_committee_indices.map(Number) });
      }
    }
  }
}
