// The committees as the node judges them, and the operators over all of them.
import { ownerLink } from "./address.mjs";
import { ask } from "./answers.mjs";
import { blamed } from "./causes.mjs";
import { WORST, advice, answer, aside, byId, heading, item, joined, make, on, put, say, showMore, tableRow } from "./elements.mjs";
import { node } from "./node.mjs";
import { inOrder, isExcused, levelOf, memberWords, operatorFault, operatorWords, rankOperators, summary } from "./participation.mjs";
import { lostByOperator } from "./rewards.mjs";
import { eth, percent } from "./trends.mjs";
import { count, isWeak, nameOf, operators, plural, sentence, short } from "./words.mjs";
/** @import { Committee, Finding, Operator } from "./types.d.ts" */

/** Operators that have a row, and owners that are named. */
const [ROWS, OWNERS] = [4, 2];

/** The worst first. @type {Committee[]} */
let all = [];
let isRead = false;

export const committeeIds = () => all.map((one) => one.committee_id);

/** @param {{ operator: number, own: boolean }} one */
const who = ({ operator, own }) => (own ? `${operator} (you)` : nameOf(operator));

/** @param {Committee} committee */
export function committeeBlock(committee) {
  const { committee_id: id, state, owners, silent } = committee;
  // a cause names an operator some slots before the committee's state changes
  const named = state === "working" ? blamed(node.status).filter((operator) => committee.operators.some((one) => one.operator === operator)) : [];
  const members = committee.operators.map((one) => {
    const { level, words } = memberWords(committee, one);
    return item(level, make("span", {}, `Operator ${who(one)}`), make("span", {}, words));
  });
  const others = isExcused(committee) ? [] : silent.filter((operator) => !committee.operators.some((one) => one.own && one.operator === operator));
  const owned = joined([...owners.slice(0, OWNERS).map(ownerLink), ...(owners.length > OWNERS ? [`${owners.length - OWNERS} more`] : [])], ", ");
  return make(
    "li",
    { "data-level": named.length ? "watch" : levelOf(committee), "data-committee": id, "data-health": state },
    heading(`${committee.acknowledged ? "Acknowledged. " : ""}${named.length ? `Check ${operators(named)}` : sentence(committee.summary)}`),
    advice(others.length ? `Contact ${operators(others)}.` : ""),
    make("p", { class: "aside" }, plural(committee.registered_validators, "validator"), ...(owned.length ? [" of ", ...owned] : [])),
    aside(`committee ${short(id)}; share of duties and delay in the last 64 slots`),
    make("ul", { class: "members" }, ...members),
  );
}

/** @param {Operator} one @param {boolean} isLossKnown */
function operatorRow(one, isLossKnown) {
  const fault = operatorFault(one);
  const cells = [`${who(one)}${fault && `: ${fault}`}`, one.duties ? percent(one.took_part, one.duties) : "?", one.late < 0 ? "?" : `${count(one.late)} ms`];
  return tableRow([...cells, isLossKnown ? eth(one.lost).slice(0, -4) : "?"], one.level);
}

export function showCommittees() {
  if (!isRead) return;
  const lost = lostByOperator();
  const rows = rankOperators(all, lost).slice(0, ROWS).map((one) => operatorRow(one, lost !== undefined));
  const { level, text } = operatorWords(all, blamed(node.status));
  answer("operators", level, text, rows.length ? [tableRow(["Operator", "Heard", "Delay", "ETH lost"], "none", "th"), ...rows] : []);
  say("committees-summary", summary(all));
  // beside a committee in trouble, those that are well would only push the rest down
  const weak = all.filter((one) => isWeak({ level: levelOf(one) }));
  const shown = (weak.length ? weak : all).slice(0, WORST);
  put("committees-worst", shown.map(committeeBlock));
  showMore("committees", all.length, () => all.map(committeeBlock));
  byId("committees-more").hidden = all.length === shown.length;
}

export async function lookAtCommittees() {
  all = inOrder((await ask("committees")).committees);
  isRead = true;
  showCommittees();
}

/** A committee with operators to spare is no cause in the status. @returns {Finding[]} */
export function committeeFindings() {
  const told = node.status?.causes?.flatMap((cause) => cause.operators) ?? [];
  const weak = rankOperators(all).filter((one) => isWeak(one) && !told.includes(one.operator));
  return weak.slice(0, WORST).map((one) => ({ text: `${sentence(operators([one.operator]))}: ${operatorFault(one)}`, place: "committees" }));
}

on("committees-more", "toggle", showCommittees);
