// The records of duties for a view: read again while they can change, and shown as a table or as stories.
import { link, validatorLink } from "./address.mjs";
import { ask } from "./answers.mjs";
import { stories } from "./duty.mjs";
import { SHOWN, item, make, para, row, table } from "./elements.mjs";
import { epochLength, slotNow, timeOf } from "./node.mjs";
import { isReal, resultOf, roleWords } from "./results.mjs";
import { SPAN, knowReasons, recorded } from "./slots.mjs";
import { clock, sentence, short } from "./words.mjs";
/** @import { Duty } from "./types.d.ts" */

/** The first slot whose records may still change: the chain has until the end of the next epoch to include a duty. */
export const firstUnsettled = () => slotNow() - 2 * epochLength() - 2;

export class Records {
  /** Oldest first; null until read. @type {Duty[] | null} */
  duties = null;
  #settledBefore = 0;
  #validator;

  /** @param {string | null} validator all if none */
  constructor(validator) {
    this.#validator = validator;
  }

  /** @param {number} from @param {number} to */
  async load(from, to) {
    const start = Math.max(from, this.#settledBefore);
    const unsettled = firstUnsettled();
    const end = Math.min(to, slotNow());
    const all = (this.duties ?? []).filter(({ slot }) => slot >= from && slot < start);
    for (let first = start; first <= end; first += SPAN) {
      const { duties } = await ask("duties", { from_slot: first, to_slot: Math.min(end, first + SPAN - 1), validator: this.#validator });
      all.push(...duties.filter(isReal));
    }
    await knowReasons(all.flatMap(({ reason }) => reason ?? []));
    this.duties = all;
    this.#settledBefore = unsettled;
  }
}

/** The duty that comes first where an address names none. */
export const USUAL_ROLE = "attester";

export const NO_RECORD = "No duty is on record: there was none, the node was not running, or it no longer keeps records so old.";

/** Since the start of the slot. @param {number | null | undefined} micros */
export const into = (micros) => (micros == null ? "" : `${(micros / 1e6).toFixed(3)} s`);

/** @param {Duty} duty @param {(Node | string)[]} first the cells that tell the rows apart */
function dutyRow(duty, first) {
  const { level, words } = resultOf(duty);
  const role = link({ validator: duty.validator_index, slot: duty.slot, role: duty.role === USUAL_ROLE ? undefined : duty.role }, sentence(roleWords(duty.role)));
  return { cells: [...first, role, words, into(duty.micros.submitted), String(duty.round ?? "")], level };
}

const COLUMNS = ["Duty", "Result", "Submitted at", "Round"];

/** @param {Duty[]} duties of one slot */
export const slotTable = (duties) => table(["Validator", ...COLUMNS], duties.map((duty) => dutyRow(duty, [validatorLink(duty.validator_index)])));

/** @param {Duty[]} duties of one validator */
export const historyTable = (duties) =>
  table(["Slot", "When", ...COLUMNS], duties.map((duty) => dutyRow(duty, [link({ slot: duty.slot }, String(duty.slot)), clock(timeOf(duty.slot), "medium")])));

/** Why those went wrong that did. @param {Duty[]} duties */
export const storyBlocks = (duties) =>
  stories(duties, recorded.reasons)
    .slice(0, SHOWN)
    .map(({ title, meaning, rows }) => item("watch", make("h3", {}, sentence(title)), para(meaning), make("dl", {}, ...rows.map(([name, lines]) => row(name, lines.map(short))))));
