// Why the duties of some slots failed, and who their records name.
import { slotLink } from "./address.mjs";
import { ask } from "./answers.mjs";
import { NOT_INCLUDED, WITHOUT_PAYLOAD } from "./duty.mjs";
import { advice, factRows, heading, joined, make, para } from "./elements.mjs";
import { blameKept, blameRows, spread } from "./outage.mjs";
import { SPAN, recorded } from "./slots.mjs";
import { NO_BLOCK, NO_PAYLOAD, count, failures, plain, sum } from "./words.mjs";
/** @import { Slot } from "./types.d.ts" */

/** Of the slots with a failure, those that have a link. */
const LINKS = 8;
/** A record has over a kilobyte. Of more failed duties than this, a sample is read. */
const WHOLE = 2_000;
/** The slots of a sample, and the records of each at most. */
const SAMPLE = { slots: 16, records: 500 };
/** What became of duties that were submitted in vain. @type {Record<string, typeof NOT_INCLUDED>} */
export const IN_VAIN = { [NO_BLOCK]: NOT_INCLUDED, [NO_PAYLOAD]: WITHOUT_PAYLOAD };

export class Failures {
  /** By slot, with the number of its failed duties when they were read. @type {Map<number, { failed: number, blames: ReturnType<typeof blameKept>[] }>} */
  #read = new Map();

  /** Reads a slot again only when more of its duties have failed. @param {Slot[]} slots oldest first */
  async load(slots) {
    const failed = slots.filter((one) => one.failed > 0);
    const numbers = new Set(failed.map(({ slot }) => slot));
    for (const slot of this.#read.keys()) if (!numbers.has(slot)) this.#read.delete(slot);
    const isWhole = sum(failed).failed <= WHOLE;
    for (const { slot, failed: number } of isWhole ? failed : this.#sample(failed)) {
      if (this.#read.get(slot)?.failed === number) continue;
      const covered = failed.filter((one) => one.slot >= slot && one.slot < slot + (isWhole ? SPAN : 1));
      const { duties } = await ask("duties", { from_slot: slot, to_slot: covered[covered.length - 1].slot, outcome: "failed", limit: isWhole ? null : SAMPLE.records });
      for (const one of covered) this.#read.set(one.slot, { failed: one.failed, blames: duties.filter((duty) => duty.slot === one.slot).map(blameKept) });
    }
  }

  /** The newest slot of each reason, and slots from all over until there are enough. @param {Slot[]} failed */
  #sample(failed) {
    const newest = failures(failed).flatMap(({ reason, slots }) => (reason in IN_VAIN ? [] : [slots[0]]));
    return [...(this.#read.size < SAMPLE.slots ? spread(failed, SAMPLE.slots) : []), ...failed.filter(({ slot }) => newest.includes(slot))];
  }

  /** Who was missing, late or wrong. @param {number} failed how many duties these are about @param {string} [reason] else all */
  rows(failed, reason) {
    const blames = [...this.#read.values()].flatMap((one) => one.blames).filter((one) => !reason || one.reason === reason);
    return blameRows(blames, blames.length < failed);
  }

  /** One for each reason. @param {Slot[]} slots */
  blocks(slots) {
    return failures(slots).map((one) => failureBlock(one, this.rows(one.count, one.reason)));
  }
}

/** @param {ReturnType<typeof failures>[number]} failure @param {[string, string[]][]} named */
function failureBlock({ reason, count: times, slots }, named) {
  const { meaning = "", advice: remedy = "" } = IN_VAIN[reason] ?? recorded.reasons[reason] ?? {};
  const more = slots.length > LINKS ? [` and ${slots.length - LINKS} more`] : [];
  const list = make("p", { class: "slots", "data-still": "" }, slots.length === 1 ? "Slot " : "Slots ", ...joined(slots.slice(0, LINKS).map(slotLink), " "), ...more);
  return make("li", { "data-level": "watch", "data-key": reason }, heading(`${count(times)} × ${plain(reason)}`), para(meaning), advice(remedy), make("dl", {}, ...factRows(named)), list);
}
