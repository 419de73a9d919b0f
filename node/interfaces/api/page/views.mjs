// Opens what the address names in place of the overview, and keeps it up to date.
import { PART } from "./accounts.mjs";
import { here, link, onMove } from "./address.mjs";
import { Refusal, messageOf } from "./answers.mjs";
import { aside, byId, joined, put, say } from "./elements.mjs";
import { isOld, node, slotNow } from "./node.mjs";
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
  return { from, to: Math.min(Math.max(...ends), from + PART - 1) };
}

/** @param {Record<string, string>} fields @returns {View | null} none for the overview */
function viewOf(fields) {
  const wrong = Object.entries(FORMS).find(([name, { form }]) => name in fields && !form.test(fields[name]));
  if (wrong) return { title: "This address names nothing", load: () => Promise.resolve(), head: () => [aside(wrong[1].words)], cards: () => [] };
  const { slot, validator, owner, epochs, validators, search } = fields;
  const stretch = epochs ? stretchOf(epochs) : null;
  if (slot) return validator ? dutyView(Number(slot), validator) : slotView(Number(slot));
  if (validator) return validatorView(validator, stretch);
  if (owner) return ownerView(owner, stretch);
  if (stretch) return epochsView(stretch);
  if (validators) return stateView(validators);
  return search ? searchView(search) : null;
}

/** @type {{ view: View, name: string, isBusy: boolean, isDue: boolean, shownAt: number } | null} */
let opened = null;
/** What was used to leave the overview. @type {Element | null} */
let opener = null;

/** Empty on the overview. */
export const viewTitle = () => opened?.view.title ?? "";

function draw() {
  if (!opened) return;
  const { view } = opened;
  say("subject-title", view.title);
  put("trail", joined([link({}, "Overview"), ...((slotNow() && view.trail?.()) || [])], " › "));
  put("subject-head", slotNow() ? view.head() : [aside(node.status ? "Not known until the node knows its chain." : "")]);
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
    let problem = "";
    try {
      await mine.view.load(drawMine);
      mine.shownAt = Date.now();
    } catch (error) {
      if (!(error instanceof Refusal)) console.warn(error);
      problem = `Not up to date: ${messageOf(error)}.`;
    }
    if (drawMine()) say("subject-trouble", problem);
  }
  mine.isBusy = false;
}

export const markOldView = () => byId("view").classList.toggle("stale", isOld(opened?.shownAt ?? 0));

/** @param {boolean} isBack */
function open(isBack) {
  const { range: _range, page: _page, ...fields } = Object.fromEntries(here());
  const name = JSON.stringify(fields);
  if (name === opened?.name) return;
  const view = viewOf(fields);
  if (!opened) opener = document.activeElement;
  opened = view && { view, name, isBusy: false, isDue: false, shownAt: 0 };
  byId("view").hidden = !view;
  document.body.classList.toggle("opened", view !== null);
  say("subject-trouble", "");
  put("view-cards", []);
  draw();
  if (view) byId("subject-title").focus({ preventScroll: true });
  else if (isBack && opener instanceof HTMLElement) opener.focus({ preventScroll: true });
}

export function startViews() {
  open(false);
  onMove(open);
}
