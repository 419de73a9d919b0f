// The top of the page: which node this is, whether it is ready, and its causes in the status's order.
import { bannerLevel, faultWords, levelAmong, levelOf, placeOf, stopsWords } from "./causes.mjs";
import { clusterFindings } from "./clusters.mjs";
import { committeeFindings } from "./committees.mjs";
import { advice, byId, make, para, put, say } from "./elements.mjs";
import { factFindings } from "./facts.mjs";
import { node } from "./node.mjs";
import { isWhole } from "./parts.mjs";
import { lossFindings } from "./rewards.mjs";
import { scoreFindings } from "./score.mjs";
import { clock, nameOf, operators, plural, sentence, short, span } from "./words.mjs";
import { dutyFindings } from "./working.mjs";
/** @import { Cause, Status } from "./types.d.ts" */

const HELP = "Check systemctl status capstan and journalctl -u capstan, then your connection or tunnel.";
/** Causes that stand out before the list is opened. */
const UNFOLDED = 3;

/** @param {string} name @param {Node | string} value */
const tag = (name, value) => make("span", {}, `${name}: `, make("b", {}, value));

/** @param {Cause} cause */
function tags(cause) {
  const [fault, stops, place] = [faultWords(cause), stopsWords(cause), placeOf(cause)];
  return make(
    "p",
    { class: "tags" },
    ...(cause.operators.length ? [tag(cause.fault === "other_operators" ? "Contact" : "Concerns", operators(cause.operators))] : []),
    ...(fault ? [tag("Fault", place ? make("a", { href: `#${place}` }, fault) : fault)] : []),
    ...(stops ? [tag("Stops", stops)] : []),
    make("code", {}, cause.code),
  );
}

/** A consequence has no remedy of its own: it ends with its root. @param {Cause} cause @param {number} at */
function causeBlock(cause, at) {
  const { code, fault, explained_by: root } = cause;
  const attributes = { "data-level": levelOf(cause), "data-code": code, "data-fault": fault, "data-operators": cause.operators.join(",") };
  const text = short(cause.consequence ?? cause.sentence);
  if (root) return make("li", { ...attributes, "data-explained-by": root }, para(`Because of ${root}: ${text}`));
  return make("li", at ? attributes : { ...attributes, id: "first-cause" }, make("p", { class: "sentence" }, sentence(text)), advice(cause.remedy), tags(cause));
}

/** What the figures show, and the status has no cause for. @param {Status} status */
const findings = (status) => [...dutyFindings(), ...committeeFindings(), ...factFindings(status), ...lossFindings(), ...scoreFindings(status), ...clusterFindings()];

/** @param {Status | null} status null unless the node answers */
function showCauses(status) {
  const [state, causes] = [byId("state"), status?.causes ?? []];
  const code = node.silence === null ? causes[0]?.code : "no_answer";
  if (code) state.dataset.cause = code;
  else delete state.dataset.cause;
  state.dataset.ready = String(status?.ready ?? false);
  const blocks = causes.map(causeBlock);
  put("causes", blocks.slice(0, UNFOLDED));
  put("causes-all", blocks.slice(UNFOLDED));
  say("causes-rest", plural(causes.length - UNFOLDED, "more cause"));
  byId("causes-more").hidden = causes.length <= UNFOLDED;
  // on a phone, the sections that the causes lead to come first
  for (const section of document.querySelectorAll("section")) {
    const level = levelAmong(status, (cause) => !cause.explained_by && placeOf(cause) === section.id);
    section.dataset.concern = level !== "none" && placeOf(causes[0]) === section.id ? "first" : level;
  }
}

/** @param {Status} status */
function showWho({ version, network, is_observer, operator: { id }, slot }) {
  const operator = is_observer ? "observer" : id == null ? "operator ID not known yet" : `operator ${nameOf(id)}`;
  const parts = [`Capstan ${version}`, network, operator, ...(slot > 0 ? [`slot ${slot}`] : [])];
  say("who", parts.map((one) => one.replaceAll(" ", "\u00a0")).join(" · "));
}

export function showBanner() {
  const { silence, answeredAt } = node;
  const status = silence === null ? node.status : null;
  const level = status ? bannerLevel(status) : silence === null ? "none" : "bad";
  const headline = status ? (status.ready ? "Ready" : "Not ready") : silence === null ? "Asking the node" : "The node does not answer";
  const found = status ? findings(status) : [];
  const old = node.status ? ` The data below is from ${clock(answeredAt, "medium")}.` : "";
  const calm = level === "watch" ? "but something needs attention" : level === "good" && isWhole() && found.length === 0 ? "Nothing to do." : "";
  if (status) showWho(status);
  byId("state").dataset.level = level;
  document.body.classList.toggle("old", silence !== null);
  document.body.classList.toggle("unready", level === "bad");
  say("headline", headline);
  say("verdict", silence === null ? calm : `${silence || HELP}${old}`);
  showCauses(status);
  byId("attention").hidden = found.length === 0;
  put("findings", found.map(({ text, place }) => make("li", {}, make("a", { href: `#${place}` }, text))));
  const operator = node.status?.operator.id == null ? "" : ` – operator ${node.status.operator.id}`;
  document.title = `${headline}${level === "watch" ? ", needs attention" : ""}${operator} – Capstan`;
}

export function showAge() {
  const { answeredAt } = node;
  if (answeredAt) say("age", `${clock(answeredAt, "medium")}, ${span((Date.now() - answeredAt) / 1000)} ago`);
}
