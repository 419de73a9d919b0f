// Opens what the address names in place of the overview, and keeps it up to date.
import { here, link, onMove } from "./address.mjs";
import { Refusal, messageOf } from "./answers.mjs";
import { aside, byId, joined, put, refocus, say } from "./elements.mjs";
import { isOld, node, slotNow } from "./node.mjs";
import { LONGEST } from "./outage.mjs";
import { reading, setProblem } from "./reading.mjs";
import { USUAL_ROLE } from "./records.mjs";
import { searchView, stateView } from "./validators.mjs";
import { dutyView } from "./view-duty.mjs";
import { epochsView } from "./view-epochs.mjs";
import { ownerView } from "./view-owner.mjs";
import { slotView } from "./view-slot.mjs";
import { validatorView } from "./view-validator.mjs";
/** @import { Stretch, View } from "./types.d.ts" */

/** What each field of an address must look like. */
const FORMS = {
  slot: { form: /^\d{1,11}$/, words: "A slot is a number." },
  validator: { form: /^(\d{1,12}|0x[0-9a-f]{96})$/i, words: "A validator is named by its index or by its whole key." },
  owner: { form: /^0x[0-9a-f]{40}$/i, words: "An owner is named by its whole address." },
  epochs: { form: /^\d{1,10}(-\d{1,10})?$/, words: "Epochs are one number, or two as in 100-107." },
};

/** @param {string} text @returns {Stretch} */
function stretchOf(text) {
  const ends = text.split("-").map(Number);
  const from = Math.min(...ends);
  return { from, to: Math.min(Math.max(...ends), from + LONGEST - 1) };
}

/** @param {Record<string, string>} fields @returns {View | null} none for the overview */
function viewOf(fields) {
  const wrong = Object.entries(FORMS).find(([name, { form }]) => name in fields && !form.test(fields[name]));
  if (wrong) return { title: "This URL names nothing", load: () => Promise.resolve(), head: () => [aside(wrong[1].words)], cards: () => [] };
  const { slot, validator, owner, epochs, validators, search, role = USUAL_ROLE } = fields;
  const stretch = epochs ? stretchOf(epochs) : null;
  if (slot) return validator ? dutyView(Number(slot), validator, role) : slotView(Number(slot));
  if (validator) return validatorView(validator, stretch);
  if (owner) return ownerView(owner, stretch);
  if (stretch) return epochsView(stretch);
  if (validators) return stateView(validators);
  return search ? searchView(search) : null;
}

/** `problem` is why its last reading failed. `left` is what had the focus when it was left, and the section of that. @typedef {{ view: View, name: string, isBusy: boolean, isDue: boolean, shownAt: number, problem: string, left?: { focused: Element, section: string } }} Opened */

/** Views that Back shows again at once. Only then is there a place in them to return to. */
const KEPT = 8;

/** @type {Opened | null} */
let opened = null;
/** By name, the oldest first. @type {Map<string, Opened>} */
const kept = new Map();
/** What was used to leave the overview. @type {Element | null} */
let opener = null;

/** Empty on the overview. */
export const viewTitle = () => opened?.view.title ?? "";

function draw() {
  if (!opened) return;
  const { view } = opened;
  const problem = node.silence === null ? opened.problem : node.isLocked ? "the node needs its token" : "the node did not respond";
  setProblem(problem);
  say("subject-trouble", problem && node.status ? `Not up to date: ${problem}.` : "");
  say("subject-title", view.title);
  put("trail", joined([link({}, "Overview"), ...((slotNow() && view.trail?.()) || [])], " › "));
  put("subject-head", slotNow() ? view.head() : [aside(node.status ? "Not known until the node knows its chain." : reading())]);
  put("view-cards", slotNow() ? view.cards() : []);
}

export async function lookAtView() {
  const mine = opened;
  if (!mine) return;
  draw();
  mine.isDue = true;
  if (mine.isBusy || !slotNow() || node.silence !== null) return;
  const drawMine = () => {
    if (opened === mine) draw();
    return opened === mine;
  };
  mine.isBusy = true;
  while (mine.isDue && drawMine()) {
    mine.isDue = false;
    try {
      await mine.view.load(drawMine);
      mine.shownAt = Date.now();
      mine.problem = "";
    } catch (error) {
      if (!(error instanceof Refusal)) console.warn(error);
      mine.problem = messageOf(error);
    }
    drawMine();
  }
  mine.isBusy = false;
}

export const markOldView = () => byId("view").classList.toggle("stale", isOld(opened?.shownAt ?? 0));

/** @param {Opened} left */
function keep(left) {
  const focused = document.activeElement;
  const section = focused?.closest("#view-cards > section")?.id;
  // a copy, since the next view may use the element for something else
  left.left = focused && section ? { focused: /** @type {Element} */ (focused.cloneNode()), section } : undefined;
  kept.delete(left.name);
  kept.set(left.name, left);
  for (const name of [...kept.keys()].slice(0, -KEPT)) kept.delete(name);
}

/** @param {boolean} isBack @param {boolean} wasOpen whether a view was left */
function placeFocus(isBack, wasOpen) {
  if (opened) byId("subject-title").focus({ preventScroll: true });
  else if (wasOpen) (isBack && opener instanceof HTMLElement ? opener : byId("headline")).focus({ preventScroll: true });
  if (opened?.left) refocus(document.getElementById(opened.left.section), opened.left.focused);
}

/** @param {boolean} isBack */
function open(isBack) {
  const { range: _range, page: _page, ...fields } = Object.fromEntries(here());
  const name = JSON.stringify(fields);
  if (name === opened?.name) return draw();
  const before = opened;
  const again = isBack ? kept.get(name) : undefined;
  if (before) keep(before);
  else opener = document.activeElement;
  const view = again?.view ?? viewOf(fields);
  opened = again ?? (view && { view, name, isBusy: false, isDue: false, shownAt: 0, problem: "" });
  byId("view").hidden = !view;
  document.body.classList.toggle("opened", view !== null);
  say("subject-note", "");
  put("view-cards", []);
  draw();
  placeFocus(isBack, before !== null);
}

export function startViews() {
  open(false);
  onMove(open);
}
