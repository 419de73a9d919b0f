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

/** @param {string} tag @returns {(text: string) => Node} */
const shape = (tag, attributes = {}) => (text) => make(tag, attributes, text);
export const heading = shape("h3");
export const para = shape("p");
export const aside = shape("p", { class: "aside" });
export const advice = shape("p", { class: "advice" });
/** @param {string} level @param {(Node | string)[]} parts */
export const item = (level, ...parts) => make("li", { "data-level": level }, ...parts);

/** Makes `old` like `fresh` and touches only what differs, so that focus and selected text survive. @param {ChildNode} old @param {Node} fresh */
function settle(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (!(old instanceof Element && fresh instanceof Element && old.tagName === fresh.tagName)) {
    old.replaceWith(fresh);
    return;
  }
  // whether a list is open is the reader's choice
  for (const name of old.getAttributeNames()) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const name of fresh.getAttributeNames()) old.setAttribute(name, fresh.getAttribute(name) ?? "");
  fill(old, ...fresh.childNodes);
}

/** @param {Element} place @param {(Node | string)[]} children */
export function fill(place, ...children) {
  const wanted = children.map((child) => (typeof child === "string" ? document.createTextNode(child) : child));
  while (place.childNodes.length > wanted.length) place.lastChild?.remove();
  wanted.forEach((child, index) => {
    const old = place.childNodes[index];
    if (old) settle(old, child);
    else place.append(child);
  });
}

/** @param {string} id @param {(Node | string)[]} children */
export const put = (id, children) => fill(byId(id), ...children);

/** @param {string} id @param {string} text */
export const say = (id, text) => put(id, text ? [text] : []);

/** A line of a definition list. @param {string} name @param {string[]} lines */
export const row = (name, lines, attributes = {}) => make("div", attributes, make("dt", {}, name), make("dd", {}, ...lines.map((line) => make("p", {}, line))));

/** A row of a table. @param {(Node | string)[]} cells @param {string} [level] @param {string} [tag] */
export const tableRow = (cells, level = "none", tag = "td") => make("tr", { "data-level": level }, ...cells.map((cell) => make(tag, {}, cell)));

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
