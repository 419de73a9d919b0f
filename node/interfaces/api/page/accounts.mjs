// The rewards of some validators by epoch: the newest now and then, older ones once.
import { Refusal, ask } from "./answers.mjs";
import { epochLength, epochOf, epochsIn, slotNow } from "./node.mjs";
/** @import { Epoch, RewardedBlock } from "./types.d.ts" */

/** Epochs after which the rewards of one are known. */
export const DELAY = 2;
/** The newest epochs, which the node may still fetch, or fetch again after a reorg. */
export const UNSETTLED = 10;
/** Epochs of one answer at most. */
const PART = 256;
/** Epochs that are held at most: over 30 days of the public networks. */
const MOST = 8192;

export class Accounts {
  /** Every epoch from `first` to `last`. @type {Map<number, Epoch & { blocks: RewardedBlock[] }>} */
  #held = new Map();
  #askedAt = -Infinity;
  #whose;
  #until;
  first = Infinity;
  last = -Infinity;

  /** @param {{ owners?: string, indices?: number }} whose @param {number} [until] the last epoch of interest */
  constructor(whose, until = Infinity) {
    this.#whose = whose;
    this.#until = until;
  }

  /** The first of the epochs that cover so many seconds. @param {number} seconds */
  firstEpochOf(seconds) {
    return Math.max(0, this.last - Math.min(MOST, epochsIn(seconds)) + 1);
  }

  /** @param {number} epoch */
  at(epoch) {
    return this.#held.get(epoch);
  }

  /** What is held from an epoch on, oldest first. @param {number} from */
  epochsFrom(from) {
    const all = [];
    for (let epoch = Math.max(from, this.first); epoch <= this.last; epoch += 1) all.push(this.#held.get(epoch));
    return all.filter((one) => one !== undefined);
  }

  /** An answer that took the node too long has only the later epochs. @param {number} from @param {number} to @returns the first that it has */
  async #load(from, to) {
    const { epochs, blocks } = await ask("rewards", { from_epoch: from, to_epoch: to, ...this.#whose });
    if (epochs.length === 0) throw new Refusal("the node is starting");
    for (const one of epochs) this.#held.set(one.epoch, { ...one, blocks: blocks.filter(({ slot }) => epochOf(slot) === one.epoch) });
    return epochs[0].epoch;
  }

  /** Reads one part more. @param {number} down to this epoch @returns the epochs that it read; none if all are there */
  async loadEarlier(down) {
    if (this.first <= down || this.last < 0) return [];
    const end = this.first;
    const reached = await this.#load(Math.max(down, end - PART), end - 1);
    this.first = Math.min(this.first, reached);
    return this.epochsFrom(this.first).filter(({ epoch }) => epoch < end);
  }

  async loadNewest() {
    const slot = slotNow();
    const newest = Math.min(this.#until, epochOf(slot) - DELAY);
    // they change once an epoch, soon after its start
    const every = epochLength() / (this.#held.get(this.last)?.is_pending ? 8 : 2);
    if (newest < 0 || (newest === this.last && slot - this.#askedAt < every)) return;
    if (newest < this.last || newest - this.last > PART) {
      this.#held.clear();
      this.first = newest + 1;
    } else {
      const from = Math.max(this.first, this.last - UNSETTLED + 1);
      for (let to = newest; to >= from; ) to = (await this.#load(from, to)) - 1;
    }
    this.last = newest;
    this.#askedAt = slot;
    for (; this.first <= this.last - MOST; this.first += 1) this.#held.delete(this.first);
  }
}

/** Those of all validators, for the overview. */
export const accounts = new Accounts({});
