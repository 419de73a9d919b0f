// The files of one side, ours or theirs. Whatever is not found throws, so that it cannot pass for agreement.
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";

/** @typedef {{ has(file: string): boolean, read(file: string): string }} Files */

/** @param {string} text */
export const plain = (text) => text.replace(/^\uFEFF/, "").replaceAll("\r\n", "\n");

/** A work tree of Capstan, with its uncommitted changes. */
export class Checkout {
  #root;

  /** @param {string} root */
  constructor(root) {
    this.#root = root;
  }

  /** @param {string} file */
  has(file) {
    return existsSync(path.join(this.#root, file));
  }

  /** @param {string} file */
  read(file) {
    if (!this.has(file)) throw new Error(`no file ${file}`);
    return plain(readFileSync(path.join(this.#root, file), "utf8"));
  }

  /** @param {string} pattern */
  list(pattern) {
    return globSync(pattern, { cwd: this.#root }).sort();
  }
}

/** A file's text without its comments, or a part of it. */
export class Text {
  /**
   * @param {string} file
   * @param {string} text
   */
  constructor(file, text) {
    this.file = file;
    this.text = text;
  }

  /**
   * @param {Files} files
   * @param {string} file
   */
  static of(files, file) {
    const isCode = /\.(go|rs|sol)$/.test(file);
    const stringOrComment = isCode ? /("(?:[^"\\\n]|\\.)*"|`[^`]*`)|\/\/.*|\/\*[^]*?\*\//g : /("[^"\n]*")|(?<!\S)#.*/g;
    return new Text(file, files.read(file).replace(stringOrComment, "$1"));
  }

  /**
   * The first group of the first match.
   * @param {RegExp} pattern
   * @param {string} what
   */
  find(pattern, what) {
    const found = pattern.exec(this.text)?.[1];
    if (found === undefined) throw new Error(`no ${what} in ${this.file}`);
    return found.trim();
  }

  /**
   * The first group of every match, of which there is at least one.
   * @param {RegExp} pattern
   * @param {string} what
   */
  findAll(pattern, what) {
    const found = [...this.text.matchAll(pattern)].map((match) => match[1]);
    if (found.length === 0) throw new Error(`no ${what} in ${this.file}`);
    return [...new Set(found)];
  }

  /**
   * What stands between the brace that ends the match and the one that closes it.
   * @param {RegExp} opening
   * @param {string} what
   */
  block(opening, what) {
    const match = opening.exec(this.text);
    if (match) {
      const rest = this.text.slice(match.index + match[0].length);
      let depth = 1;
      for (const brace of rest.matchAll(/[{}]/g)) {
        depth += brace[0] === "{" ? 1 : -1;
        if (depth === 0) return new Text(this.file, rest.slice(0, brace.index));
      }
    }
    throw new Error(`no ${what} in ${this.file}`);
  }
}
