// What became of each mutant, one line at a time, so that a kill loses one result at most.
import { appendFileSync, existsSync, readFileSync } from "node:fs";

/**
 * @typedef {{ outcome: "caught" | "unviable" | "timed out" | "survived", by: string }} Verdict
 * @typedef {Verdict & { key: string, fingerprint: string }} Result
 */

export class Results {
  /** @type {Map<string, Result[]>} */
  #byKey = new Map();
  #file;

  /** @param {string} file */
  constructor(file) {
    this.#file = file;
    for (const line of existsSync(file) ? readFileSync(file, "utf8").split("\n") : []) {
      try {
        this.#keep(JSON.parse(line));
      } catch {
        // cut short by a kill: that mutant runs again
      }
    }
  }

  /** @param {Result} result */
  #keep(result) {
    this.#byKey.set(result.key, [...(this.#byKey.get(result.key) ?? []), result]);
  }

  /** @param {Result} result */
  add(result) {
    appendFileSync(this.#file, `\n${JSON.stringify(result)}`);
    this.#keep(result);
  }

  /**
   * The result that counts: that of this very code.
   * @param {string} key
   * @param {string} fingerprint
   */
  of(key, fingerprint) {
    return this.#byKey.get(key)?.findLast((result) => result.fingerprint === fingerprint);
  }

  /**
   * The last one of any code, which tells what to try first.
   * @param {string} key
   */
  last(key) {
    return this.#byKey.get(key)?.at(-1);
  }
}
