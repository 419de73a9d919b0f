// The list of validators, for search and tables. The node gives it by key and in pages, so it is read whole, and only when somebody needs it.
import { ask } from "./answers.mjs";
import { byIndex } from "./matching.mjs";
import { epochOf, node, slotNow } from "./node.mjs";
import { count } from "./words.mjs";
/** @import { Validator } from "./types.d.ts" */

/** Validators of one answer at most. */
const PAGE = 1_000;
/** An observer of a whole network has more than a browser should hold. */
const MOST = 20_000;

export class Directory {
  /** By index; null until read. @type {Validator[] | null} */
  all = null;
  /** What it lacks, in a sentence; empty if nothing. */
  gap = "";
  #which;
  #readFor = "";
  #reading = Promise.resolve();

  /** @param {{ owners?: string, state?: string }} which */
  constructor(which) {
    this.#which = which;
  }

  /** Reads it again once an epoch, and when the status counts otherwise. */
  load() {
    const occasion = JSON.stringify([epochOf(slotNow()), node.status?.validators?.by_state]);
    if (occasion === this.#readFor) return this.#reading;
    this.#readFor = occasion;
    this.#reading = this.#read();
    this.#reading.catch(() => (this.#readFor = ""));
    return this.#reading;
  }

  async #read() {
    let page = await ask("validators", { ...this.#which, limit: PAGE });
    const all = page.validators;
    while (page.next !== null && all.length < MOST) {
      page = await ask("validators", { ...this.#which, limit: PAGE, after: page.next });
      all.push(...page.validators);
    }
    this.all = all.sort(byIndex);
    this.gap = page.next === null ? "" : `Only ${count(all.length)} of ${count(page.total)} validators are listed. A whole index, key or address opens any.`;
  }
}

export const everybody = new Directory({});
