// A log that others write while it is read.
import { closeSync, existsSync, fstatSync, openSync, readSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";

/**
 * Complete lines appended to a JSON-lines file since the last call.
 * @template T what a line says
 */
export class Tail {
  #path;
  #offset = 0;
  #rest = "";
  /** Keeps the bytes of a character that is only partly written. */
  #decoder = new StringDecoder("utf8");

  /** @param {string} path */
  constructor(path) {
    this.#path = path;
  }

  /** @returns {T[]} */
  read() {
    if (!existsSync(this.#path)) return [];
    const file = openSync(this.#path, "r");
    try {
      const bytes = Buffer.alloc(Math.max(0, fstatSync(file).size - this.#offset));
      readSync(file, bytes, 0, bytes.length, this.#offset);
      this.#offset += bytes.length;
      const lines = (this.#rest + this.#decoder.write(bytes)).split("\n");
      this.#rest = lines.pop() ?? "";
      return lines.map((line) => JSON.parse(line));
    } finally {
      closeSync(file);
    }
  }
}
