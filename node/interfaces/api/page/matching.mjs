// What a search finds. Everything here is pure.
/** @import { Validator } from "./types.d.ts" */

/** Those without an index come last. @param {Validator} a @param {Validator} b */
export const byIndex = (a, b) => (a.index ?? Infinity) - (b.index ?? Infinity) || a.public_key.localeCompare(b.public_key);

/** Whether a key or an address begins as typed, and ends as typed behind the dots of a short form. @param {string} text @returns {(hex: string) => boolean} */
function hexTest(text) {
  const [, start, end = ""] = /^(?:0x)?([0-9a-f]*)(?:(?:…|\.+)([0-9a-f]*))?$/.exec(text) ?? [];
  if (start === undefined || text === "") return () => false;
  return (hex) => hex.toLowerCase().startsWith(start, 2) && hex.toLowerCase().endsWith(end);
}

/** @param {Validator[]} all by index @param {string} typed @returns {{ validators: Validator[], owners: { owner: string, validators: number }[] }} */
export function search(all, typed) {
  const text = typed.trim().toLowerCase();
  const fits = hexTest(text);
  const isNumber = /^\d+$/.test(text);
  // digits are more often meant as an index than as the start of a key
  const numbered = new Set(all.filter(({ index }) => isNumber && String(index).startsWith(text)));
  const validators = [...numbered, ...all.filter((one) => !numbered.has(one) && fits(one.public_key))];
  /** @type {Map<string, number>} */
  const owners = new Map();
  for (const { owner } of all) if (owner && fits(owner)) owners.set(owner, (owners.get(owner) ?? 0) + 1);
  return { validators, owners: [...owners].map(([owner, number]) => ({ owner, validators: number })) };
}
