// The slots of the last epochs as a grid, and what became of the duties of the one that is chosen.
import { ask, messageOf } from "./answers.mjs";
import { stories } from "./duty.mjs";
import { SHOWN, byId, fill, item, make, on, para, put, row, say } from "./elements.mjs";
import { epochLength, slotNow, startOf, timeOf } from "./node.mjs";
import { RECENT, recorded } from "./slots.mjs";
import { clock, sentence, slotState, slotWords } from "./words.mjs";
/** @import { Duty } from "./types.d.ts" */

/** The slot whose duties are shown, and the one that the keyboard reaches. */
const chosen = { slot: -1, focus: -1 };

const SIGNS = { submitted: "✓", running: "…", idle: "" };

export async function showGrid() {
  const [from, to, length] = [startOf(RECENT), recorded.last, epochLength()];
  if (to < from || slotNow() === 0) return;
  if (chosen.focus < from || chosen.focus > to) chosen.focus = to;
  const grid = byId("grid");
  const hadFocus = grid.contains(document.activeElement);
  const rows = [];
  for (let epoch = Math.floor(from / length); epoch * length <= to; epoch += 1) {
    const cells = Array.from({ length: Math.min(length, to - epoch * length + 1) }, (_, index) => cell(epoch * length + index));
    rows.push(make("div", { role: "row" }, make("span", { role: "rowheader" }, `Epoch ${epoch}`), ...cells));
  }
  fill(grid, ...rows);
  byId("legend").hidden = false;
  say("no-slots", "");
  if (hadFocus) focusCell(chosen.focus);
  if (slotState(recorded.slots.get(chosen.slot)) === "running") await showSlot();
}

/** @param {number} number */
function cell(number) {
  const slot = recorded.slots.get(number);
  const state = slotState(slot);
  const sign = state === "failed" ? (Number(slot?.failed) > 99 ? "99+" : String(slot?.failed)) : SIGNS[state];
  const attributes = {
    role: "gridcell",
    "data-slot": number,
    "data-state": state,
    tabindex: number === chosen.focus ? 0 : -1,
    "aria-selected": String(number === chosen.slot),
    "aria-label": `Slot ${number}: ${slotWords(slot)}`,
  };
  return make("button", attributes, sign);
}

/** @param {number} slot */
function focusCell(slot) {
  /** @type {HTMLElement | null} */
  const next = byId("grid").querySelector(`[data-slot="${slot}"]`);
  if (!next) return;
  for (const old of byId("grid").querySelectorAll('[tabindex="0"]')) old.setAttribute("tabindex", "-1");
  next.setAttribute("tabindex", "0");
  next.focus();
  chosen.focus = slot;
}

/** @param {KeyboardEvent} event */
function moveInGrid(event) {
  const length = epochLength();
  const { focus } = chosen;
  const start = focus - (focus % length);
  /** @type {Record<string, number>} */
  const to = { ArrowLeft: focus - 1, ArrowRight: focus + 1, ArrowUp: focus - length, ArrowDown: focus + length, Home: start, End: Math.min(start + length - 1, recorded.last) };
  if (!(event.key in to) || event.ctrlKey || event.altKey || event.metaKey) return;
  event.preventDefault();
  focusCell(to[event.key]);
}

/** What became of the duties of the chosen slot. */
async function showSlot() {
  const { slot } = chosen;
  /** @type {Duty[]} */
  let duties = [];
  let problem = "";
  try {
    duties = (await ask("duties", { from_slot: slot, to_slot: slot })).duties;
  } catch (error) {
    problem = messageOf(error);
  }
  // another one was chosen meanwhile
  if (slot !== chosen.slot) return;
  byId("slot").hidden = false;
  say("slot-title", `Slot ${slot}, ${clock(timeOf(slot), "medium")}: ${problem || slotWords(recorded.slots.get(slot))}`);
  const told = stories(duties, recorded.reasons);
  const blocks = told.slice(0, SHOWN).map(({ title, meaning, rows }) =>
    item("watch", make("h4", {}, sentence(title)), para(meaning), make("dl", {}, ...rows.map(([name, lines]) => row(name, lines)))),
  );
  put("stories", blocks);
}

/** @param {number} slot */
async function choose(slot) {
  chosen.slot = slot;
  for (const one of byId("grid").querySelectorAll("[data-slot]")) one.setAttribute("aria-selected", String(one.getAttribute("data-slot") === String(slot)));
  await showSlot();
  byId("slot").scrollIntoView({ block: "nearest" });
}

document.addEventListener("click", ({ target }) => {
  const slot = target instanceof Element && target.closest("[data-slot]")?.getAttribute("data-slot");
  if (slot) void choose(Number(slot));
});
on("grid", "keydown", moveInGrid);
on("grid", "focusin", ({ target }) => {
  if (target instanceof HTMLElement && target.dataset.slot) chosen.focus = Number(target.dataset.slot);
});
