// The validators: their states on the overview, and tables of them.
import { here, link, ownerLink } from "./address.mjs";
import { Directory, everybody } from "./directory.mjs";
import { SHOWN, aside, card, joined, make, put, table } from "./elements.mjs";
import { search } from "./matching.mjs";
import { node, validatorCount } from "./node.mjs";
import { reading } from "./reading.mjs";
import { BAD_STATES, count, plain, plural, short, statesInUse } from "./words.mjs";
/** @import { Validator, View } from "./types.d.ts" */

function stateLinks() {
  const states = statesInUse(node.status?.validators?.by_state ?? {});
  const links = states.map(([state, number]) => link({ validators: state }, `${count(number)} ${plain(state)}`));
  return joined(states.length > 1 ? [...links, link({ validators: "all" }, `all ${count(validatorCount())}`)] : links, " · ");
}

export const showValidators = () => put("validators-summary", validatorCount() ? stateLinks() : ["None yet."]);

/** @param {Validator} validator */
function validatorRow({ public_key, index, owner, operators, state, because }) {
  const name = link({ validator: index ?? public_key }, index === null ? "no index yet" : String(index));
  // that a validator is well needs no cause
  const cells = [name, make("code", {}, short(public_key)), owner ? ownerLink(owner) : "", operators.join(", "), state === "ready" ? state : `${plain(state)}: ${because}`];
  return { cells, level: BAD_STATES.includes(state) ? "watch" : "none" };
}

/** The page of a list that the address names, with links to the others. @param {Validator[] | null} all @param {string} gap */
export function validatorTable(all, gap) {
  if (!all?.length) return [aside(all ? "None." : reading())];
  const pages = Math.ceil(all.length / SHOWN);
  const page = Math.min(pages, Math.max(1, Math.floor(Number(here().get("page"))) || 1));
  const shown = all.slice((page - 1) * SHOWN, page * SHOWN);
  const turn = (/** @type {number} */ to, /** @type {string} */ text) => (to >= 1 && to <= pages ? [link({ ...Object.fromEntries(here()), page: to }, text, "view-validators")] : []);
  const position = make("span", {}, `${count((page - 1) * SHOWN + 1)} to ${count((page - 1) * SHOWN + shown.length)} of ${count(all.length)}`);
  return [
    aside(gap),
    make("p", { class: "steps" }, ...(pages > 1 ? [position, ...turn(page - 1, "← Previous"), ...turn(page + 1, "Next →")] : [])),
    table(["Index", "Key", "Owner", "Operators", "State"], shown.map(validatorRow)),
  ];
}

/** @param {string} state or `all` @returns {View} */
export function stateView(state) {
  const directory = state === "all" ? everybody : new Directory({ state });
  return {
    title: state === "all" ? "All validators" : `Validators: ${plain(state)}`,
    load: () => directory.load(),
    head: () => [make("p", {}, ...stateLinks())],
    cards: () => [card("view-validators", "By index", { width: "whole" }, ...validatorTable(directory.all, directory.gap))],
  };
}

/** @param {string} text @returns {View} */
export function searchView(text) {
  const found = () => everybody.all && search(everybody.all, text).validators;
  return {
    title: `Validators that begin with ${text}`,
    load: () => everybody.load(),
    head: () => [aside(everybody.all ? plural(found()?.length ?? 0, "validator") : "")],
    cards: () => [card("view-validators", "By index", { width: "whole" }, ...validatorTable(found(), everybody.gap))],
  };
}
