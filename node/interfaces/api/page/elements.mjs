// Making and updating the elements of the page.
import { count } from "./words.mjs";

/** Entries of a list: more are not read by anybody, and the worst come first. */
export const SHOWN = 100;
/** Entries that stand out before the list is opened. */
export const WORST = 3;

/** @param {string} id */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`the page has no #${id}`);
  return element;
}

// Strings become text and never markup: much of what is shown was written by strangers.
/** @param {string} tag @param {Record<string, string | number>} attributes @param {(Node | string)[]} children */
export function make(tag, attributes, ...children) {
  const element = tag.startsWith("svg:") ? document.createElementNS("http://www.w3.org/2000/svg", tag.slice(4)) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/** The node's sentences have commands between backticks, and names of settings and requests as they are. @param {string} text @returns {(Node | string)[]} */
export const prose = (text) =>
  text.split(/(`[^`]+`|(?<![\w./-])[a-z][a-z0-9.]*(?:_[a-z0-9]+)+(?![\w/-]))/).flatMap((piece, at) => (piece === "" ? [] : [at % 2 ? make("code", {}, piece.replaceAll("`", "")) : piece]));

/** @param {string} tag @returns {(text: string) => Node} */
const shape = (tag, attributes = {}) => (text) => make(tag, attributes, ...prose(text));
export const heading = shape("h3");
export const para = shape("p");
export const aside = shape("p", { class: "aside" });
export const advice = shape("p", { class: "advice" });
/** @param {string} level @param {(Node | string)[]} parts */
export const item = (level, ...parts) => make("li", { "data-level": level }, ...parts);

/** @param {(Node | string)[]} items @param {string} between */
export const joined = (items, between) => items.flatMap((one, at) => (at ? [between, one] : [one]));

/** What an element stands for. Such an element is never made into another: that would change it under the reader's hand. */
const IDENTITIES = ["href", "data-slot", "data-key"];

/** @param {Element} one @param {Element} other */
const isSame = (one, other) => one.tagName === other.tagName && IDENTITIES.every((name) => one.getAttribute(name) === other.getAttribute(name));

/** Makes `old` like `fresh` and touches only what differs, so that focus and selected text survive. @param {ChildNode} old @param {Node} fresh */
function settle(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (!(old instanceof Element && fresh instanceof Element && isSame(old, fresh))) {
    old.replaceWith(fresh);
    return;
  }
  // a row of links that moves on every slot stands still while it is being used
  if (old.matches("[data-still]:is(:hover, :focus-within)")) return;
  // whether a list is open is the reader's choice
  for (const name of old.getAttributeNames()) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const name of fresh.getAttributeNames()) old.setAttribute(name, fresh.getAttribute(name) ?? "");
  fill(old, ...fresh.childNodes);
}

/** @param {Element} place @param {(Node | string)[]} children */
function fill(place, ...children) {
  const wanted = children.map((child) => (typeof child === "string" ? document.createTextNode(child) : child));
  while (place.childNodes.length > wanted.length) place.lastChild?.remove();
  wanted.forEach((child, index) => {
    const old = place.childNodes[index];
    if (old) settle(old, child);
    else place.append(child);
  });
}

/** Gives the focus to what stands for the same as an element that is gone. @param {Element | null} place @param {Element} gone */
export function refocus(place, gone) {
  const moved = [...(place?.querySelectorAll(gone.tagName) ?? [])].find((one) => isSame(one, gone));
  if (moved instanceof HTMLElement) moved.focus({ preventScroll: true });
}

/** @param {string} id @param {(Node | string)[]} children */
export function put(id, children) {
  const place = byId(id);
  const focused = document.activeElement;
  fill(place, ...children);
  if (focused && !focused.isConnected) refocus(place, focused);
}

/** @param {string} id @param {string} text */
export const say = (id, text) => put(id, prose(text));

/** A line of a definition list. @param {string} name @param {(Node | string)[]} lines */
export const row = (name, lines, attributes = {}) => make("div", attributes, make("dt", {}, name), make("dd", {}, ...lines.map((line) => (typeof line === "string" ? para(line) : make("p", {}, line)))));

/** The lines of a definition list that have something to say. @param {[string, (Node | string)[]][]} facts */
export const factRows = (facts) => facts.flatMap(([name, lines]) => (lines.length ? [row(name, lines)] : []));

/** A row of a table. @param {(Node | string)[]} cells @param {string} [level] @param {string} [tag] */
export const tableRow = (cells, level = "none", tag = "td") => make("tr", { "data-level": level }, ...cells.map((cell) => make(tag, {}, cell)));

/** Each cell carries the name of its column, which a phone shows in place of the head. @param {string[]} names @param {{ cells: (Node | string)[], level?: string }[]} rows */
export const namedRows = (names, rows) => [
  tableRow(names, "none", "th"),
  ...rows.map(({ cells, level = "none" }) => make("tr", { "data-level": level }, ...cells.map((cell, at) => make("td", { "data-name": names[at] }, ...(typeof cell === "string" ? prose(cell) : [cell]))))),
];

/** @param {string[]} names @param {Parameters<typeof namedRows>[1]} rows */
export const table = (names, rows, kind = "records") => make("table", { class: kind }, ...namedRows(names, rows));

/** A section of a view. @param {string} id @param {string} title @param {{ width?: string, level?: string, note?: string }} how @param {Node[]} body */
export const card = (id, title, { width = "half", level = "none", note = "" }, ...body) =>
  make("section", { id, class: width, "data-level": level, "data-key": id }, make("h2", { tabindex: -1 }, title, " ", make("small", {}, note)), ...body);

/** A card with a headline and a table. @param {string} id @param {string} level @param {string} headline @param {Node[]} rows */
export function answer(id, level, headline, rows) {
  byId(id).dataset.level = level;
  say(`${id}-big`, headline);
  put(`${id}-table`, rows);
}

/** Whether the list of a section is open. @param {string} section */
export const isOpen = (section) => byId(`${section}-more`).hasAttribute("open");

/** Fills the list behind a summary if it is open. @param {string} section @param {number} length @param {() => Node[]} blocks */
export function showMore(section, length, blocks) {
  byId(`${section}-more`).hidden = length === 0;
  if (!isOpen(section)) return;
  const rest = length > SHOWN ? [make("li", {}, `and ${count(length - SHOWN)} more: see /v1/${section}`)] : [];
  put(`${section}-all`, [...blocks().slice(0, SHOWN), ...rest]);
}

/** @template {keyof HTMLElementEventMap} T @param {string} id @param {T} type @param {(event: HTMLElementEventMap[T]) => void} act */
export const on = (id, type, act) => byId(id).addEventListener(type, act);
