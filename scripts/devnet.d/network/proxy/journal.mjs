// A JSON-lines file that is appended in the background, so that writing never delays what is being measured.
import { createWriteStream } from "node:fs";

/** Lines wait this long before they are written: beyond the busy time after a head event. */
const FLUSH_MILLIS = 400;

export class Journal {
  #stream;
  /** @type {object[]} */
  #lines = [];
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {string} path */
  constructor(path) {
    this.#stream = createWriteStream(path, { flags: "a" });
    this.#stream.on("error", (error) => {
      console.error(`${path}: ${error.message}`);
      process.exit(1); // a check without its log would compare against nothing
    });
  }

  /** @param {object} entry */
  write(entry) {
    this.#lines.push(entry);
    this.#timer ??= setTimeout(() => this.flush(), FLUSH_MILLIS);
  }

  flush() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const lines = this.#lines.splice(0);
    if (lines.length > 0) this.#stream.write(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  }

  close() {
    this.flush();
    return new Promise((resolve) => this.#stream.end(resolve));
  }
}
