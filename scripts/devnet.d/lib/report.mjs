// Collects and prints the verdicts. Every one states what was measured, passed or failed.
import { messageOf } from "./errors.mjs";
/** @import { Window } from "./types.mjs" */

export class Report {
  #passed = 0;
  #failed = 0;
  /** @type {(line: string) => void} */
  #print;

  constructor(print = console.log) {
    this.#print = print;
  }

  /** How many verdicts have failed so far. */
  get failed() {
    return this.#failed;
  }

  /** @param {string} title */
  section(title) {
    this.#print(`\n== ${title}`);
  }

  /** @param {string} text */
  note(text) {
    this.#print(`     ${text}`);
  }

  /**
   * One verdict: `claim` in words, `measured` in numbers.
   * @param {string} claim
   * @param {boolean} isTrue
   * @param {string} measured
   */
  check(claim, isTrue, measured) {
    if (isTrue) this.#passed += 1;
    else this.#failed += 1;
    this.#print(`${isTrue ? "PASS" : "FAIL"} ${claim}: ${measured}`);
    return isTrue;
  }

  /**
   * A check that could not be carried out has failed.
   * @param {string} claim
   * @param {unknown} error
   */
  broken(claim, error) {
    this.check(claim, false, `could not be measured: ${messageOf(error)}`);
  }

  /**
   * Work that breaks has failed, and gives null; what comes after it goes on.
   * @template T
   * @param {string} claim
   * @param {() => Promise<T> | T} work
   */
  async attempt(claim, work) {
    try {
      return await work();
    } catch (error) {
      this.broken(claim, error);
      return null;
    }
  }

  /**
   * Work whose verdicts a summary shows even when they pass.
   * @param {() => Promise<unknown>} work
   */
  async mainResults(work) {
    await work();
  }

  /** Prints the last line; returns the exit code. */
  finish() {
    this.#print(`\n${this.#passed} passed, ${this.#failed} failed`);
    return this.#failed === 0 && this.#passed > 0 ? 0 : 1;
  }
}

/** @param {number} share */
export const percent = (share) => `${(100 * share).toFixed(2)} %`;
/** @param {number | null} micros */
export const millis = (micros) => (micros === null ? "-" : `${(micros / 1000).toFixed(1)} ms`);

/**
 * A limit, in whole percent.
 * @param {number} limit
 */
export const inPercent = (limit) => `${Math.round(100 * limit)} %`;

/** @param {Window} window */
export const span = ({ from, to }) => `slots ${from} to ${to}`;

const MAX_EXAMPLES = 6;

/**
 * The first items of a list, to be appended to a measurement; empty if there are none.
 * @template T
 * @param {T[]} list
 * @param {(item: T) => string} [text]
 */
export const examples = (list, text = String) =>
  list.length === 0 ? "" : `; ${list.slice(0, MAX_EXAMPLES).map((item) => text(item)).join(" ")}${list.length > MAX_EXAMPLES ? ` and ${list.length - MAX_EXAMPLES} more` : ""}`;
