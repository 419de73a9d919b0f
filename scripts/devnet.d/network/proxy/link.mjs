// A link that passes bytes on at once, after a delay, or not at all for a while. It keeps their order and loses none, also when its mode changes.
/** @import { LinkMode } from "../../lib/types.mjs" */

export class Link {
  #delayMillis = 0;
  #isFrozen = false;
  /**
   * In order.
   * @type {{ send: () => void, due: number }[]}
   */
  #waiting = [];
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /**
   * `{ mode: "pass" }`, `{ mode: "freeze" }` or `{ mode: "delay", millis }`.
   * @param {LinkMode} setting
   */
  change({ mode, millis = 0 }) {
    if (!["pass", "freeze", "delay"].includes(mode)) throw new Error(`there is no mode ${mode}`);
    if (!Number.isInteger(millis) || millis < 0) throw new Error("millis must be a whole number");
    this.#delayMillis = mode === "delay" ? millis : 0;
    this.#isFrozen = mode === "freeze";
    this.#proceed();
  }

  /**
   * Does `send` when the mode says so.
   * @param {() => void} send
   */
  carry(send) {
    if (!this.#isFrozen && this.#delayMillis === 0 && this.#waiting.length === 0) return send();
    this.#waiting.push({ send, due: performance.now() + this.#delayMillis });
    this.#proceed();
  }

  #proceed() {
    clearTimeout(this.#timer);
    if (this.#isFrozen) return;
    while (this.#waiting.length > 0 && this.#waiting[0].due <= performance.now()) this.#waiting.shift()?.send();
    if (this.#waiting.length > 0) this.#timer = setTimeout(() => this.#proceed(), Math.max(1, this.#waiting[0].due - performance.now()));
  }
}
