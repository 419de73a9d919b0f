// What was seen so far of a network: the proxies' logs, the recorder's log, the blocks and the finality of the beacon chain.
// `refresh` takes only what is new.
import { BeaconApi, epochOf } from "../../lib/beacon-api.mjs";
import { dutyKey } from "../../lib/keys.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { Tail } from "../../lib/tail.mjs";
import { Traffic } from "./traffic.mjs";
import { Committees, voteOf, votesOfBlock } from "./votes.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { AttesterDuty, Block, Blocks, EpochDuties, RecorderLine, ProxyLine, Window } from "../../lib/types.mjs" */
/** @import { Vote } from "./votes.mjs" */

export class Evidence {
  /** @type {Tail<RecorderLine>} */
  #recorder;
  /** @type {{ operator: number, node: string, tail: Tail<ProxyLine> }[]} */
  #proxies;
  #nextSlot = 1;
  /** @type {Promise<unknown>} */
  #refreshing = Promise.resolve();
  /** @type {Block[]} */
  #waiting = [];
  committees = new Committees();
  /**
   * Attester duties of all validators, of all epochs seen.
   * @type {AttesterDuty[]}
   */
  duties = [];
  /**
   * Duties by epoch.
   * @type {Map<number, EpochDuties>}
   */
  epochs = new Map();
  /** @type {Blocks} */
  blocks = new Map();
  /**
   * Votes found in blocks: first inclusion by `slot/validator`.
   * @type {Map<string, Vote>}
   */
  included = new Map();
  /**
   * Votes found in blocks, one entry per inclusion.
   * @type {Vote[]}
   */
  inBlocks = [];
  /**
   * Votes that the beacon node told of as they came.
   * @type {Vote[]}
   */
  heard = [];
  /**
   * Where the chain was, as often as it was looked at.
   * @type {{ slot: number, headSlot: number, justified: number, finalized: number }[]}
   */
  finality = [];

  /** @param {Pick<Layout, "beaconUrl" | "recorderLog" | "proxyLog" | "plan">} layout */
  constructor(layout) {
    const { operators, beacons } = layout.plan;
    this.beacon = new BeaconApi(layout.beaconUrl);
    this.#recorder = new Tail(layout.recorderLog);
    this.#proxies = operators.flatMap((operator) => beacons.map((node) => ({ operator, node, tail: new Tail(layout.proxyLog(operator, node)) })));
    /** Traffic by operator. */
    this.traffic = new Map(operators.map((operator) => [operator, new Traffic()]));
  }

  /** Reads what is new, up to the head of the beacon node; returns where the chain is. */
  refresh() {
    // One at a time: two would read one block twice, and skip the next.
    const done = this.#refreshing.then(() => this.#readNews());
    this.#refreshing = done.catch(() => undefined);
    return done;
  }

  async #readNews() {
    for (const entry of this.#recorder.read()) this.observe(entry);
    for (const { operator, node, tail } of this.#proxies) for (const entry of tail.read()) valueAt(this.traffic, operator).add(entry, node);
    const headSlot = await this.beacon.headSlot();
    for (; this.#nextSlot <= headSlot; this.#nextSlot++) {
      const block = await this.beacon.versionedBlock(this.#nextSlot);
      if (block) this.#waiting.push(block);
    }
    this.#waiting = this.#waiting.filter((block) => !this.#take(block));
    const now = { slot: await this.beacon.currentSlot(), headSlot, ...(await this.beacon.finality()) };
    this.finality.push(now);
    return now;
  }

  /** @param {RecorderLine} entry */
  observe(entry) {
    if (entry.type === "event" && entry.event === "single_attestation") this.heard.push(voteOf(entry.data.attester_index, entry.data.data));
    if (entry.type !== "duties" || this.epochs.has(entry.epoch)) return;
    this.epochs.set(entry.epoch, entry);
    this.committees.addDuties(entry.attesters);
    this.duties.push(...entry.attesters);
  }

  /**
   * Reads a block's votes as soon as the committees they name are known.
   * @param {Block} block
   */
  #take(block) {
    const slots = block.message.body.attestations.map((attestation) => Number(attestation.data.slot));
    if (!slots.every((slot) => this.committees.has(slot))) return false;
    this.blocks.set(Number(block.message.slot), block);
    for (const vote of votesOfBlock(block, this.committees)) {
      this.inBlocks.push(vote);
      if (!this.included.has(dutyKey(vote))) this.included.set(dutyKey(vote), vote);
    }
    return true;
  }

  /** @param {number} epoch */
  dutiesOfEpoch(epoch) {
    const duties = this.epochs.get(epoch);
    if (!duties) throw new Error(`the duties of epoch ${epoch} were not observed`);
    return duties;
  }

  /**
   * Attester duties of `slot`.
   * @param {number} slot
   */
  dutiesOfSlot(slot) {
    return this.dutiesOfEpoch(epochOf(slot)).attesters.filter((duty) => duty.slot === slot);
  }

  /**
   * Members of the sync committee that sign in `slot`: their messages go into the next slot's block and are judged by that slot's
   * committee, so the last slot of a period belongs to the next one (consensus-specs, altair validator guide).
   * @param {number} slot
   */
  syncDutiesOf(slot) {
    return this.dutiesOfEpoch(epochOf(slot + 1)).sync;
  }

  /**
   * Who proposes in `slot`.
   * @param {number} slot
   */
  proposerOf(slot) {
    return this.dutiesOfEpoch(epochOf(slot)).proposers.find((duty) => duty.slot === slot)?.validator;
  }

  /**
   * What operators published for slots of the window, each for itself.
   * @param {string} role
   * @param {Window} window
   */
  items(role, window) {
    return [...this.traffic.values()].flatMap((traffic) => traffic.items(role, window));
  }

  /**
   * Keys of what a node took of any operator, for slots of the window.
   * @param {string} role
   * @param {Window} window
   */
  accepted(role, window) {
    return new Set([...this.traffic.values()].flatMap((traffic) => [...traffic.accepted(role, window)]));
  }

  /** Every vote seen anywhere, as often as it was seen. */
  *allVotes() {
    yield* this.heard;
    yield* this.inBlocks;
    for (const traffic of this.traffic.values()) yield* traffic.votes("attester");
  }
}
