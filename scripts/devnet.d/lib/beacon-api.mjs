// The questions that status and checks ask the beacon node. Numbers come back as numbers.
import { unixMicros } from "./clock.mjs";
import { EventReader } from "./events.mjs";
import { HttpError, request } from "./http.mjs";
import { SLOTS_PER_EPOCH } from "./layout.mjs";
/** @import { RequestOptions } from "./http.mjs" */
/** @import { AttesterDuty, Block, Checkpoint, SlotDuty, SyncDuty } from "./types.mjs" */

/** @param {number} slot */
export const epochOf = (slot) => Math.floor(slot / SLOTS_PER_EPOCH);
/** @param {number} epoch */
export const firstSlotOf = (epoch) => epoch * SLOTS_PER_EPOCH;

export class BeaconApi {
  /** @type {Promise<{ genesisMillis: number, slotMillis: number }> | null} */
  #genesis = null;

  /** @param {string} url */
  constructor(url) {
    this.url = url;
  }

  /**
   * @template T
   * @param {string} path
   * @param {RequestOptions} [options]
   * @returns {Promise<T>}
   */
  async #data(path, options) {
    /** @type {{ data: T }} */
    const { data } = await request(`${this.url}${path}`, options);
    return data;
  }

  /**
   * @template T
   * @param {string} path
   * @param {unknown} body
   * @returns {Promise<T>}
   */
  async #post(path, body) {
    return this.#data(path, { method: "POST", body: JSON.stringify(body) });
  }

  /** `{ genesisMillis, slotMillis }`, asked once. */
  async clock() {
    this.#genesis ??= this.#askClock();
    return this.#genesis;
  }

  async #askClock() {
    /** @type {[{ genesis_time: string }, { SECONDS_PER_SLOT: string }]} */
    const [genesis, spec] = await Promise.all([this.#data("/eth/v1/beacon/genesis"), this.#data("/eth/v1/config/spec")]);
    return { genesisMillis: Number(genesis.genesis_time) * 1000, slotMillis: Number(spec.SECONDS_PER_SLOT) * 1000 };
  }

  async currentSlot() {
    const { genesisMillis, slotMillis } = await this.clock();
    return Math.floor((Date.now() - genesisMillis) / slotMillis);
  }

  /**
   * Calls `onEvent` for each event of these topics. It ends only by throwing: when the stream ends or `signal` aborts it.
   * @param {string[]} topics
   * @param {ConstructorParameters<typeof EventReader>[0]} onEvent
   * @param {AbortSignal} [signal]
   */
  async followEvents(topics, onEvent, signal) {
    const response = await fetch(`${this.url}/eth/v1/events?topics=${topics.join(",")}`, { headers: { accept: "text/event-stream" }, signal });
    if (!response.ok || !response.body) throw new Error(`events answered ${response.status}`);
    const events = new EventReader(onEvent);
    for await (const bytes of response.body) events.push(Buffer.from(bytes), unixMicros());
    throw new Error("the event stream ended");
  }

  async headSlot() {
    /** @type {{ head_slot: string }} */
    const { head_slot: slot } = await this.#data("/eth/v1/node/syncing");
    return Number(slot);
  }

  /** Justified and finalized epoch of the head state. */
  async finality() {
    /** @type {{ current_justified: Checkpoint, finalized: Checkpoint }} */
    const checkpoints = await this.#data("/eth/v1/beacon/states/head/finality_checkpoints");
    return { justified: Number(checkpoints.current_justified.epoch), finalized: Number(checkpoints.finalized.epoch) };
  }

  /**
   * The signed block of `slot` with the name of its fork as `version`, or null when the slot is empty.
   * @param {number} slot
   * @returns {Promise<Block | null>}
   */
  async versionedBlock(slot) {
    try {
      /** @type {{ version: string, data: Omit<Block, "version"> }} */
      const { version, data } = await request(`${this.url}/eth/v2/beacon/blocks/${slot}`);
      return { version, ...data };
    } catch (error) {
      if (error instanceof HttpError && error.status === 404) return null;
      throw error;
    }
  }

  /**
   * @param {number} epoch
   * @returns {Promise<SlotDuty[]>}
   */
  async proposerDuties(epoch) {
    /** @type {{ validator_index: string, slot: string }[]} */
    const duties = await this.#data(`/eth/v1/validator/duties/proposer/${epoch}`);
    return duties.map((duty) => ({ validator: Number(duty.validator_index), slot: Number(duty.slot) }));
  }

  /**
   * A validator in the head state; `ether` is its effective balance.
   * @param {number} index
   */
  async validator(index) {
    /** @type {{ status: string, validator: { exit_epoch: string, effective_balance: string } }} */
    const { status, validator } = await this.#data(`/eth/v1/beacon/states/head/validators/${index}`);
    return { status, exitEpoch: Number(validator.exit_epoch), ether: Number(validator.effective_balance) / 1e9 };
  }

  /** The consolidations that the head state has taken and not carried out yet. */
  async pendingConsolidations() {
    /** @type {{ source_index: string, target_index: string }[]} */
    const pending = await this.#data("/eth/v1/beacon/states/head/pending_consolidations");
    return pending.map((one) => ({ source: Number(one.source_index), target: Number(one.target_index) }));
  }

  /**
   * @param {number} epoch
   * @param {number[]} indices
   * @returns {Promise<AttesterDuty[]>}
   */
  async attesterDuties(epoch, indices) {
    /** @type {{ validator_index: string, slot: string, committee_index: string, validator_committee_index: string, committee_length: string }[]} */
    const duties = await this.#post(`/eth/v1/validator/duties/attester/${epoch}`, indices.map(String));
    return duties.map((duty) => ({
      validator: Number(duty.validator_index),
      slot: Number(duty.slot),
      committee: Number(duty.committee_index),
      position: Number(duty.validator_committee_index),
      length: Number(duty.committee_length),
    }));
  }

  /**
   * @param {number} epoch
   * @param {number[]} indices
   * @returns {Promise<SyncDuty[]>}
   */
  async syncDuties(epoch, indices) {
    /** @type {{ validator_index: string, validator_sync_committee_indices: string[] }[]} */
    const duties = await this.#post(`/eth/v1/validator/duties/sync/${epoch}`, indices.map(String));
    return duties.map((duty) => ({ validator: Number(duty.validator_index), positions: duty.validator_sync_committee_indices.map(Number) }));
  }

  /**
   * Indices that were seen signing in `epoch` (this or the last).
   * @param {number} epoch
   * @param {number[]} indices
   */
  async live(epoch, indices) {
    /** @type {{ index: string, is_live: boolean }[]} */
    const answers = await this.#post(`/eth/v1/validator/liveness/${epoch}`, indices.map(String));
    return answers.filter((answer) => answer.is_live).map((answer) => Number(answer.index));
  }

  /**
   * `{ status, body }` of a POST whose refusal is an answer, not an error.
   * @param {string} path
   * @param {unknown} body
   */
  async tryPost(path, body) {
    try {
      await request(`${this.url}${path}`, { method: "POST", body: JSON.stringify(body), headers: { "eth-consensus-version": "fulu" } });
      return { status: 200, body: "" };
    } catch (error) {
      if (error instanceof HttpError) return { status: error.status, body: error.body };
      throw error;
    }
  }
}
