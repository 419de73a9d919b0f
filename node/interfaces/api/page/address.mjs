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

/** @param {Place} place @param {string} text */
export const link = (place, text) => make("a", { href: addressOf(place) }, text);
/** @param {string} section of the overview @param {string} text */
export const sectionLink = (section, text) => make("a", { href: addressOf({}, section) }, text);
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

/** @param {string} address */
export function go(address) {
  history.pushState(null, "", address);
  tell(false);
  const section = document.getElementById(location.hash.slice(1));
  if (section) section.scrollIntoView();
  else scrollTo(0, 0);
}

/** Changes one field without a new entry in the history. @param {Place} change */
export function amend(change) {
  history.replaceState(null, "", addressOf({ ...Object.fromEntries(here()), ...change }, location.hash.slice(1)));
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
addEventListener("popstate", () => tell(true));
