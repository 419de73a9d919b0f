// The validators, by state or one by one.
import { ask, messageOf } from "./answers.mjs";
import { SHOWN, aside, byId, fill, isOpen, item, make, on, put, say } from "./elements.mjs";
import { node } from "./node.mjs";
import { BAD_STATES, count, plain, statesInUse } from "./words.mjs";
/** @import { Validator } from "./types.d.ts" */

/** Which validators are shown. @type {{ state: string, validator: string, after: string | null, next: string | null, isFirstAnswer: boolean }} */
const question = { state: "", validator: "", after: null, next: null, isFirstAnswer: true };

const byState = /** @type {HTMLSelectElement} */ (byId("by-state"));
const byName = /** @type {HTMLInputElement} */ (byId("by-name"));

/** @param {Validator} validator */
function validatorBlock({ public_key, index, state, because }) {
  const line = make("p", { class: "validator" }, make("b", {}, index === null ? "no index yet" : String(index)), " ", make("code", {}, public_key), " ", make("span", {}, plain(state)));
  // that a validator is well needs no cause
  return item(BAD_STATES.includes(state) ? "watch" : "none", line, ...(state === "ready" ? [] : [aside(because)]));
}

export async function lookAtValidators() {
  const states = statesInUse(node.status?.validators?.by_state ?? {});
  const all = states.reduce((total, [, number]) => total + number, 0);
  byId("validators-more").hidden = all === 0;
  say("validators-summary", all === 0 ? "None yet." : `${states.map(([state, number]) => `${count(number)} ${plain(state)}`).join(", ")}.`);
  fill(byState, make("option", { value: "" }, "all"), ...states.map(([state, number]) => make("option", { value: state }, `${plain(state)} (${count(number)})`)));
  if (question.isFirstAnswer && all > 0) {
    question.isFirstAnswer = false;
    const worst = states.find(([state]) => BAD_STATES.includes(state));
    if (worst) question.state = worst[0];
  }
  byState.value = question.state;
  await showValidators();
}

async function showValidators() {
  if (!isOpen("validators")) return;
  const { state, validator, after } = question;
  const { validators, total, next } = await ask("validators", { state, validator, after, limit: SHOWN });
  // something else was asked meanwhile
  if (state !== question.state || validator !== question.validator || after !== question.after) return;
  question.next = next;
  say("found", total === 0 ? "None found." : total > validators.length ? `${count(validators.length)} of ${count(total)}` : "");
  put("validators-list", validators.map(validatorBlock));
  byId("first").hidden = after === null;
  byId("next").hidden = next === null;
}

/** @param {Partial<typeof question>} change */
function askOtherwise(change) {
  Object.assign(question, { after: null }, change);
  showValidators().catch((error) => say("validators-trouble", `Not up to date: ${messageOf(error)}.`));
}

on("validators-more", "toggle", () => askOtherwise({}));
// by state or by name: who looks for one validator wants it whatever its state is
byState.addEventListener("change", () => {
  byName.value = "";
  askOtherwise({ state: byState.value, validator: "" });
});
byName.addEventListener("change", () => {
  byState.value = "";
  askOtherwise({ state: "", validator: byName.value.trim() });
});
on("first", "click", () => askOtherwise({}));
on("next", "click", () => askOtherwise({ after: question.next }));
