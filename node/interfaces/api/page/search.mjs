// The search at the top of the page, which answers while it is typed in.
import { go, link, onMove } from "./address.mjs";
import { messageOf } from "./answers.mjs";
import { everybody } from "./directory.mjs";
import { byId, make, on, put, say } from "./elements.mjs";
import { search } from "./matching.mjs";
import { epochOf, slotNow } from "./node.mjs";
import { plain, plural, short } from "./words.mjs";
/** @import { Place, Validator } from "./types.d.ts" */

/** Suggestions of each kind. */
const SUGGESTED = 6;

const field = /** @type {HTMLInputElement} */ (byId("search"));
/** Why the list of validators could not be read; empty if it could, or while it is being read. */
let problem = "";

/** @param {string} text */
const isNumber = (text) => /^\d{1,12}$/.test(text);

/** Whether the node is known to have no validator besides those in the list. */
const isListWhole = () => everybody.all !== null && everybody.gap === "" && problem === "";

/** Whether a number is the index of no validator in the list. @param {string} text */
const isOtherIndex = (text) => isNumber(text) && !everybody.all?.some(({ index }) => index === Number(text));

/** @param {string} text */
const lacking = (text) => (isListWhole() && isOtherIndex(text) ? `This node has no validator with the index ${text}.` : "");

/** @param {Place} place @param {string} name @param {string} [about] */
function suggestion(place, name, about = "") {
  const made = link(place, name);
  made.append(" ", make("small", {}, about));
  return make("li", {}, made);
}

/** @param {Validator} validator */
const validatorSuggestion = ({ index, public_key, state }) => suggestion({ validator: index ?? public_key }, `Validator ${index ?? "without an index"}`, `${short(public_key)} · ${plain(state)}`);

/** The validator that the text names, if the list lacks it and the node may have it. @param {string} text @param {boolean} isListed whether a validator was found */
function unlisted(text, isListed) {
  const isNamed = isOtherIndex(text) || (!isListed && /^0x[0-9a-f]{96}$/i.test(text));
  return isNamed && (problem || everybody.gap) ? [suggestion({ validator: text }, `Validator ${short(text)}`)] : [];
}

/** What else the text names by itself. @param {string} text @param {boolean} isListed whether an owner was found */
function literally(text, isListed) {
  if (/^0x[0-9a-f]{40}$/i.test(text)) return isListed ? [] : [suggestion({ owner: text }, `Owner ${short(text)}`)];
  return [
    ...(isNumber(text) && Number(text) <= slotNow() ? [suggestion({ slot: text }, `Slot ${text}`)] : []),
    ...(isNumber(text) && Number(text) <= epochOf(slotNow()) ? [suggestion({ epochs: text }, `Epoch ${text}`)] : []),
  ];
}

function suggest() {
  const text = field.value.trim();
  byId("suggestions").hidden = text === "";
  if (text === "") return;
  const { validators, owners } = search(everybody.all ?? [], text);
  const items = [
    ...unlisted(text, validators.length > 0),
    ...validators.slice(0, SUGGESTED).map(validatorSuggestion),
    ...(validators.length > SUGGESTED ? [suggestion({ search: text }, `All ${plural(validators.length, "validator")}`)] : []),
    ...owners.slice(0, SUGGESTED).map((one) => suggestion({ owner: one.owner }, `Owner ${short(one.owner)}`, plural(one.validators, "validator"))),
    ...literally(text, owners.length > 0),
  ];
  put("found", items);
  const none = validators.length + owners.length > 0 ? "" : lacking(text) || "No validator or owner of this node begins so.";
  say("found-note", problem || (everybody.all ? everybody.gap || none : "Reading the validators…"));
}

async function readAndSuggest() {
  problem = await everybody.load().then(() => "", (error) => `Not up to date: ${messageOf(error)}.`);
  suggest();
}

async function openFirst() {
  await readAndSuggest();
  const text = field.value.trim();
  const address = text && byId("found").querySelector("a")?.getAttribute("href");
  if (!address) return;
  go(address);
  // who pastes an index and presses Enter has not read the suggestions
  say("subject-note", lacking(text) && `${lacking(text)} This is the first other match.`);
}

function close() {
  field.value = "";
  suggest();
}

/** @param {KeyboardEvent} event */
function moveInSearch(event) {
  const stops = [field, ...byId("found").querySelectorAll("a")];
  const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
  if (step) {
    event.preventDefault();
    stops[stops.findIndex((one) => one === event.target) + step]?.focus();
  } else if (event.key === "Enter" && event.target === field) {
    void openFirst();
  } else if (event.key === "Escape") {
    close();
    field.focus();
  }
}

/** @param {KeyboardEvent} event */
function focusOnSlash(event) {
  if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  field.focus();
}

export function startSearch() {
  field.addEventListener("focus", () => void readAndSuggest());
  field.addEventListener("input", () => suggest());
  on("question", "keydown", moveInSearch);
  document.addEventListener("keydown", focusOnSlash);
  document.addEventListener("click", ({ target }) => {
    if (target instanceof Node && !byId("question").contains(target)) byId("suggestions").hidden = true;
  });
  onMove(close);
}
