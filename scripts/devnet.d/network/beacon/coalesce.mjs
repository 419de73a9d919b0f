// What several operators publish at the same moment is judged once. They send the very same object, since their partial
// signatures make one signature, and the beacon node would verify each copy: it knows an object only when it has judged it.
// Byte for byte the same object gets the same answer; a refusal is remembered no longer than its judgement takes.

/**
 * The beacon node's error for requests of which some items failed.
 * @typedef {new (message: string, failures: { index: number, message: string }[]) => Error} IndexedErrorClass
 */

/** Accepted objects that are remembered: some slots of a network of this size. */
const MOST_REMEMBERED = 4_096;

export class Coalescer {
  /** @type {Map<string, Promise<unknown>>} */
  #judged = new Map();
  #IndexedError;

  /** @param {IndexedErrorClass} IndexedError */
  constructor(IndexedError) {
    this.#IndexedError = IndexedError;
  }

  /**
   * `publish` in the same form, which is called with one new item at a time.
   * @template {string} F
   * @template {Record<F, unknown[]>} Q
   * @template {unknown[]} R
   * @param {(request: Q, ...rest: R) => Promise<unknown>} publish takes a list of items in `request[field]`
   * @param {F} field
   * @param {(item: Q[F][number]) => Uint8Array} serialize all of an item
   * @returns {(request: Q, ...rest: R) => Promise<void>}
   */
  wrap(publish, field, serialize) {
    return async (request, ...rest) => {
      const results = await Promise.allSettled(
        request[field].map((item) => this.#judge(`${field}/${Buffer.from(serialize(item)).toString("base64")}`, () => publish({ ...request, [field]: [item] }, ...rest))),
      );
      const failures = results.flatMap((result, index) => {
        if (result.status === "fulfilled") return [];
        /** @type {{ failures?: { message: string }[], message: string }} */
        const reason = result.reason;
        return [{ index, message: reason.failures?.[0]?.message ?? reason.message }];
      });
      if (failures.length > 0) throw new this.#IndexedError("Error processing what was published", failures);
    };
  }

  /**
   * @param {string} key
   * @param {() => Promise<unknown>} judge
   */
  #judge(key, judge) {
    const known = this.#judged.get(key);
    if (known) return known;
    const verdict = Promise.resolve().then(judge);
    this.#judged.set(key, verdict);
    verdict.catch(() => this.#judged.delete(key));
    const [oldest] = this.#judged.keys();
    if (this.#judged.size > MOST_REMEMBERED) this.#judged.delete(oldest);
    return verdict;
  }
}
