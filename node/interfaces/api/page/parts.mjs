// Keeps the sections up to date, each at its own pace: a long history must not hold up the banner.
import { Refusal, messageOf } from "./answers.mjs";
import { byId, say } from "./elements.mjs";
import { isOld } from "./node.mjs";

/** `problem` is empty while the part is up to date, and null while that is not known. @typedef {{ ids: string[], show: () => Promise<void> | void, needs: Section[], problem: string | null, isBusy: boolean, isDue: boolean, shownAt: number }} Section */

/** @type {Section[]} */
const all = [];

/** What one question fills. @param {string[]} ids of its sections @param {Section["show"]} show @param {Section[]} needs whose answers it builds on */
export function part(ids, show, ...needs) {
  /** @type {Section} */
  const made = { ids, show, needs, problem: null, isBusy: false, isDue: false, shownAt: 0 };
  all.push(made);
  return made;
}

/** What it cannot get it says, and leaves what it showed. @param {Section} one */
async function attempt(one) {
  const inherited = one.needs.find(({ problem }) => problem)?.problem;
  if (inherited) return inherited;
  try {
    await one.show();
    one.shownAt = Date.now();
    return "";
  } catch (error) {
    if (!(error instanceof Refusal)) console.warn(error);
    return `Not up to date: ${messageOf(error)}.`;
  }
}

/** @param {Section} one @param {() => void} changed */
async function run(one, changed) {
  one.isDue = true;
  if (one.isBusy || one.needs.some(({ problem }) => problem === null)) return;
  one.isBusy = true;
  while (one.isDue) {
    one.isDue = false;
    one.problem = await attempt(one);
    for (const id of one.ids) {
      say(`${id}-trouble`, one.problem);
      byId(id).hidden = false;
    }
    markOldParts();
    changed();
    for (const next of all) if (next.needs.includes(one)) void run(next, changed);
  }
  one.isBusy = false;
}

/** @param {() => void} changed called whenever a part has ended */
export function updateParts(changed) {
  for (const one of all) if (one.needs.length === 0) void run(one, changed);
}

/** The sections grow old while the node is not asked, or does not answer. */
export function doubtParts() {
  for (const one of all) one.problem = null;
}

/** A section loses its colours once its own answer is old, whatever the banner says. */
export function markOldParts() {
  for (const { ids, shownAt } of all) for (const id of ids) byId(id).classList.toggle("stale", isOld(shownAt));
}

/** Whether every section is shown, be it only with why it has no answer. */
export const isFilled = () => all.every(({ ids }) => ids.every((id) => !byId(id).hidden));

/** Whether every section has its answer: only then nothing is known to be wrong. */
export const isWhole = () => all.every(({ problem, shownAt }) => problem === "" && !isOld(shownAt));
