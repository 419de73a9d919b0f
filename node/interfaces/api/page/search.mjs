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

/** @param {Place} place @param {string} name @param {string} [about] */
function suggestion(place, name, about = "") {
  const made = link(place, name);
  made.append(" ", make("small", {}, about));
  return make("li", {}, made);
}

/** @param {Validator} validator */
const validatorSuggestion = ({ index, public_key, state }) => suggestion({ validator: index ?? public_key }, `Validator ${index ?? "without an index"}`, `${short(public_key)} · ${plain(state)}`);

/** What the text names by itself. @param {string} text @param {boolean} isListed whether a validator or an owner was found */
function literally(text, isListed) {
  if (/^0x[0-9a-f]{40}$/i.test(text)) return isListed ? [] : [suggestion({ owner: text }, `Owner ${short(text)}`)];
  const isNumber = /^\d{1,12}$/.test(text);
  const mayBeUnlisted = !isListed && everybody.gap !== "" && (isNumber || /^0x[0-9a-f]{96}$/i.test(text));
  return [
    ...(mayBeUnlisted ? [suggestion({ validator: text }, `Validator ${short(text)}`)] : []),
    ...(isNumber && Number(text) <= slotNow() ? [suggestion({ slot: text }, `Slot ${text}`)] : []),
    ...(isNumber && Number(text) <= epochOf(slotNow()) ? [suggestion({ epochs: text }, `Epoch ${text}`)] : []),
  ];
}

/** @param {string} [problem] why there is no list */
function suggest(problem) {
  const text = field.value.trim();
  byId("suggestions").hidden = text === "";
  if (text === "") return;
  const { validators, owners } = search(everybody.all ?? [], text);
  const items = [
    ...validators.slice(0, SUGGESTED).map(validatorSuggestion),
    ...(validators.length > SUGGESTED ? [suggestion({ search: text }, `All ${plural(validators.length, "validator")}`)] : []),
    ...owners.slice(0, SUGGESTED).map((one) => suggestion({ owner: one.owner }, `Owner ${short(one.owner)}`, plural(one.validators, "validator"))),
    ...literally(text, validators.length + owners.length > 0),
  ];
  put("found", items);
  say("found-note", problem ?? (everybody.all ? everybody.gap || (items.length ? "" : "No validator or owner of this node begins so.") : "Reading the validators…"));
}

const readAndSuggest = () => everybody.load().then(() => suggest(), (error) => suggest(`Not up to date: ${messageOf(error)}.`));

async function openFirst() {
  await readAndSuggest();
  const address = field.value.trim() && byId("found").querySelector("a")?.getAttribute("href");
  if (address) go(address);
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
