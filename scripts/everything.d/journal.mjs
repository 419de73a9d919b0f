// What became of each attempt at a step: one line of JSON each, only ever appended.
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import path from "node:path";

/**
 * Only `passed` and `failed` are results. Each program that is started is noted, so that a later run can clean up after it.
 * @typedef {object} Entry
 * @property {string} step
 * @property {string} revision
 * @property {"started" | "passed" | "failed" | "interrupted" | "cannot run"} outcome
 * @property {string} [at]
 * @property {number} [pid]
 * @property {number} [seconds]
 * @property {string} [line] the step's closing line, or why it has no result
 * @property {string[]} [gaps] what the step itself says that it left out
 * @property {string} [log] from the repository
 */

/**
 * How a step stands at one revision.
 * @typedef {object} Standing
 * @property {string} name
 * @property {Entry | undefined} result the latest
 * @property {Entry[]} failures those before it
 * @property {Entry | undefined} last the latest entry of any kind
 */

export class Journal {
  #file;

  /** @param {string} dir */
  constructor(dir) {
    this.#file = path.join(dir, "results.jsonl");
  }

  #text() {
    return existsSync(this.#file) ? readFileSync(this.#file, "utf8") : "";
  }

  /** @returns {Entry[]} */
  entries() {
    return this.#text().split("\n").flatMap((line) => {
      try {
        return [JSON.parse(line)];
      } catch {
        return []; // cut off by a power cut or a full disk
      }
    });
  }

  /** @param {Entry} entry */
  note(entry) {
    const isCutOff = /[^\n]/.test(this.#text().slice(-1));
    appendFileSync(this.#file, `${isCutOff ? "\n" : ""}${JSON.stringify({ ...entry, at: new Date().toISOString() })}\n`, { flush: true });
  }

  /**
   * @param {string} name
   * @param {string} revision
   * @returns {Standing}
   */
  standing(name, revision) {
    const own = this.entries().filter((entry) => entry.step === name && entry.revision === revision);
    const results = own.filter(({ outcome }) => outcome === "passed" || outcome === "failed");
    const last = own.at(-1);
    // A later attempt that did not finish may have been about to fail: an earlier result does not stand in for it.
    const result = results.at(-1) === last ? last : undefined;
    return { name, result, failures: results.filter((entry) => entry !== result && entry.outcome === "failed"), last };
  }
}
