// What the page shows stands in its address, so that a reload, Back and a link that is sent to somebody all show the same.
import { make } from "./elements.mjs";
import { short } from "./words.mjs";
/** @import { Place, Stretch } from "./types.d.ts" */

export const here = () => new URLSearchParams(location.search);

/** Relative, so that it also holds below a proxy's prefix. The time range goes along. @param {Place} place @param {string} [section] */
export function addressOf(place, section) {
  const fields = Object.entries({ ...place, range: place.range ?? here().get("range") });
  const query = new URLSearchParams(fields.flatMap(([name, value]) => (value == null ? [] : [[name, String(value)]]))).toString();
  return `./${query && `?${query}`}${section ? `#${section}` : ""}`;
}

/** @param {Place} place @param {string} text @param {string} [section] */
export const link = (place, text, section) => make("a", { href: addressOf(place, section) }, text);
/** @param {string} section of the overview @param {string} text */
export const sectionLink = (section, text) => link({}, text, section);
/** @param {number} slot */
export const slotLink = (slot) => link({ slot }, String(slot));
/** @param {number} validator */
export const validatorLink = (validator) => link({ validator }, String(validator));
/** @param {string} owner */
export const ownerLink = (owner) => link({ owner }, short(owner));

/** @param {Stretch} stretch @returns {Place} */
export const placeOfEpochs = ({ from, to }) => ({ epochs: from === to ? String(from) : `${from}-${to}` });

/** @type {((isBack: boolean) => void)[]} */
const listeners = [];

/** @param {(isBack: boolean) => void} moved */
export const onMove = (moved) => listeners.push(moved);

/** @param {boolean} isBack */
const tell = (isBack) => listeners.forEach((moved) => moved(isBack));

/** Takes the window and the keyboard to the section that the address names. @returns whether there is one */
export function toSection() {
  const section = document.getElementById(location.hash.slice(1));
  section?.scrollIntoView();
  const title = section?.querySelector("h1, h2");
  if (title instanceof HTMLElement) title.focus({ preventScroll: true });
  return section !== null;
}

/** Entries of the history whose place is remembered: a browser keeps no more. */
const ENTRIES = 50;
/** How far each entry was scrolled when it was left, by the number in its state. @type {Map<number | null, number>} */
const places = new Map();
/** @type {number | null} */
let entry = history.state;

/** @param {number | null} next */
function leaveFor(next) {
  places.delete(entry);
  places.set(entry, scrollY);
  for (const old of [...places.keys()].slice(0, -ENTRIES)) places.delete(old);
  entry = next;
}

function comeBack() {
  leaveFor(history.state);
  tell(true);
  scrollTo(0, places.get(entry) ?? 0);
}

/** @param {string} address */
export function go(address) {
  leaveFor(Math.random());
  history.pushState(entry, "", address);
  tell(false);
  if (!toSection()) scrollTo(0, 0);
}

/** Changes one field without a new entry in the history. @param {Place} change */
export function amend(change) {
  history.replaceState(entry, "", addressOf({ ...Object.fromEntries(here()), ...change }, location.hash.slice(1)));
  tell(false);
}

/** @param {MouseEvent} event */
function followLink(event) {
  const address = event.target instanceof Element && event.target.closest('a[href^="./"]')?.getAttribute("href");
  if (!address || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  go(address);
}

document.addEventListener("click", followLink);
// the browser would scroll before the view is drawn again
history.scrollRestoration = "manual";
addEventListener("popstate", comeBack);
