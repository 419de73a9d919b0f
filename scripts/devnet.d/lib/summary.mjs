// The report as a person wants it: where the check is, what failed, and the main results. All of it goes to a file.
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Report } from "./report.mjs";

export class Summary extends Report {
  #file;
  #print;
  #isMain = false;
  #hasBegun = false;

  /**
   * @param {string} file
   * @param {(line: string) => void} [print]
   */
  constructor(file, print = console.log) {
    super((line) => this.#write(line));
    this.#file = file;
    this.#print = print;
  }

  /** @param {string} line */
  #write(line) {
    // Not earlier: a check that cannot start leaves the last one's file alone.
    if (!this.#hasBegun) {
      mkdirSync(path.dirname(this.#file), { recursive: true });
      writeFileSync(this.#file, "");
      this.#print(`Every claim and its figures go to ${this.#file}`);
      this.#hasBegun = true;
    }
    appendFileSync(this.#file, `${line}\n`);
    if (line.startsWith("\n== ")) this.#print(`checking: ${line.slice(4)}`);
    else if (/^(FAIL |\s+NOT RUN: |\n\d+ passed)/.test(line) || (this.#isMain && line.startsWith("PASS "))) this.#print(line);
  }

  /** @param {() => Promise<unknown>} work */
  async mainResults(work) {
    this.#isMain = true;
    await work().finally(() => (this.#isMain = false));
  }
}
