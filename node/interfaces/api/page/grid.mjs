// Slots as a grid, an epoch a row. A cell opens its slot.
import { addressOf, go, link } from "./address.mjs";
import { byId, make, put, say } from "./elements.mjs";
import { epochLength, epochOf, slotNow, startOf } from "./node.mjs";
import { RECENT, recorded } from "./slots.mjs";
import { lostIn, slotState, slotWords } from "./words.mjs";
/** @import { Slot } from "./types.d.ts" */

/** The slot that the keyboard reaches. */
let reached = -1;

const SIGNS = { submitted: "✓", running: "…", idle: "" };

/** @param {number} number @param {Slot | undefined} slot @param {boolean} isReached */
function cell(number, slot, isReached) {
  const state = slotState(slot);
  const sign = state === "failed" ? (lostIn(slot) > 99 ? "99+" : String(lostIn(slot))) : SIGNS[state];
  const words = `Slot ${number}: ${slotWords(slot)}`;
  return make("button", { role: "gridcell", "data-slot": number, "data-state": state, tabindex: isReached ? 0 : -1, "aria-label": words, title: words }, sign);
}

/** @param {Map<number, Slot>} slots @param {number} from the first of an epoch @param {number} to */
export function gridOf(slots, from, to) {
  const length = epochLength();
  const stop = reached >= from && reached <= to ? reached : to;
  const rows = [];
  for (let epoch = epochOf(from); epoch * length <= to; epoch += 1) {
    const numbers = Array.from({ length: Math.min(length, to - epoch * length + 1) }, (_, index) => epoch * length + index);
    const name = make("span", { role: "rowheader" }, link({ epochs: epoch }, `Epoch ${epoch}`));
    rows.push(make("div", { role: "row" }, name, ...numbers.map((number) => cell(number, slots.get(number), number === stop))));
  }
  return make("div", { role: "grid", "aria-label": "Slots. Arrow keys move, Enter opens a slot." }, ...rows);
}

export function showGrid() {
  if (recorded.last < startOf(RECENT) || slotNow() === 0) return;
  put("grid", [gridOf(recorded.slots, startOf(RECENT), recorded.last)]);
  byId("legend").hidden = false;
  say("no-slots", "");
}

/** @param {Event} event */
const cellOf = ({ target }) => (target instanceof HTMLElement && target.dataset.slot ? target : null);

/** @param {KeyboardEvent} event */
function moveInGrid(event) {
  const from = cellOf(event);
  if (!from || event.ctrlKey || event.altKey || event.metaKey) return;
  const length = epochLength();
  const start = reached - (reached % length);
  /** @type {Record<string, number>} */
  const to = { ArrowLeft: reached - 1, ArrowRight: reached + 1, ArrowUp: reached - length, ArrowDown: reached + length, Home: start, End: Math.min(start + length - 1, slotNow()) };
  if (!(event.key in to)) return;
  event.preventDefault();
  const next = from.closest('[role="grid"]')?.querySelector(`[data-slot="${to[event.key]}"]`);
  if (next instanceof HTMLElement) next.focus();
}

/** @param {FocusEvent} event */
function reach(event) {
  const focused = cellOf(event);
  if (!focused) return;
  for (const old of focused.closest('[role="grid"]')?.querySelectorAll('[tabindex="0"]') ?? []) old.setAttribute("tabindex", "-1");
  focused.setAttribute("tabindex", "0");
  reached = Number(focused.dataset.slot);
}

document.addEventListener("click", (event) => {
  const slot = cellOf(event)?.dataset.slot;
  if (slot) go(addressOf({ slot }));
});
document.addEventListener("keydown", moveInGrid);
document.addEventListener("focusin", reach);
