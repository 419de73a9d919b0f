// The top of the page: which node this is, whether it is ready, and its causes in the status's order.
import { sectionLink, validatorLink } from "./address.mjs";
import { doubtWords, faultWords, levelAmong, levelOf, placeOf, stopsWords, verdictOf } from "./causes.mjs";
import { clusterFindings } from "./clusters.mjs";
import { committeeFindings } from "./committees.mjs";
import { advice, byId, joined, make, para, prose, put, say } from "./elements.mjs";
import { factFindings } from "./facts.mjs";
import { isOld, node, statusAge } from "./node.mjs";
import { isWhole } from "./parts.mjs";
import { lossFindings } from "./rewards.mjs";
import { scoreFindings } from "./score.mjs";
import { viewTitle } from "./views.mjs";
import { clock, nameOf, operators, plain, plural, sentence, short, span } from "./words.mjs";
import { dutyFindings } from "./working.mjs";
/** @import { Cause, Status } from "./types.d.ts" */

const HELP = "Check `systemctl status capstan` and `journalctl -u capstan`, then your connection or tunnel.";
/** Causes that stand out before the list is opened. */
const UNFOLDED = 3;

/** @param {string} name @param {Node | string} value */
const tag = (name, value) => make("span", {}, `${name}: `, make("b", {}, value));

/** Those whose duties reach no block. @param {Cause} cause */
function validatorTags({ code }) {
  const indices = code === "duties_not_included" ? new Set(node.status?.inclusion?.flatMap((one) => one.validators)) : [];
  const links = [...indices].map(validatorLink);
  return links.length ? [tag("Open", make("span", {}, ...joined(links, ", ")))] : [];
}

/** @param {Cause} cause @param {Cause[]} all */
function tags(cause, all) {
  const fault = faultWords(cause);
  const stops = stopsWords(cause, all);
  const place = placeOf(cause);
  return make(
    "p",
    { class: "tags" },
    ...(cause.operators.length ? [tag(cause.fault === "other_operators" ? "Contact" : "Concerns", operators(cause.operators))] : []),
    ...(fault ? [tag("Fault", place ? sectionLink(place, fault) : fault)] : []),
    ...(stops ? [tag("Stops", stops)] : []),
    ...validatorTags(cause),
    make("span", {}, "Code: ", make("code", {}, cause.code)),
  );
}

/** A consequence has no remedy of its own: it ends with its root. @param {Cause} cause @param {number} at @param {Cause[]} all */
function causeBlock(cause, at, all) {
  const { code, fault, explained_by: root } = cause;
  const attributes = { "data-level": levelOf(cause), "data-code": code, "data-fault": fault, "data-operators": cause.operators.join(",") };
  const text = short(cause.consequence ?? cause.sentence);
  const before = all[at - 1];
  const lead = (before?.explained_by ?? before?.code) === root ? "As a result" : `As a result of “${plain(root ?? "")}”`;
  if (root) return make("li", { ...attributes, "data-explained-by": root }, para(`${lead}: ${text}`));
  return make("li", at ? attributes : { ...attributes, id: "first-cause" }, make("p", { class: "sentence" }, ...prose(sentence(text))), advice(cause.remedy), tags(cause, all));
}

/** What the figures show, and the status has no cause for. @param {Status} status */
const findings = (status) => [...dutyFindings(), ...committeeFindings(), ...factFindings(status), ...lossFindings(), ...scoreFindings(status), ...clusterFindings()];

/** @param {Status | null} status null unless the node answers */
function showCauses(status) {
  const [state, causes] = [byId("state"), status?.causes ?? []];
  const code = node.silence === null ? causes[0]?.code : node.isLocked ? "no_token" : "no_answer";
  if (code) state.dataset.cause = code;
  else delete state.dataset.cause;
  state.dataset.ready = String(status?.ready ?? false);
  const blocks = causes.map(causeBlock);
  put("causes", blocks.slice(0, UNFOLDED));
  put("causes-all", blocks.slice(UNFOLDED));
  say("causes-rest", plural(causes.length - UNFOLDED, "more cause"));
  byId("causes-more").hidden = causes.length <= UNFOLDED;
  // on a phone, the sections that the causes lead to come first
  for (const section of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("main > section"))) {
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

/** @param {boolean} isCalm whether no figure deserves a look @returns {{ level: string, headline: string, verdict: string }} */
function bannerWords(isCalm) {
  const { status, silence, answeredAt, isLocked } = node;
  const old = status ? ` The figures below are from ${clock(answeredAt, "medium")}.` : "";
  if (isLocked) return { level: "unknown", headline: "Token needed", verdict: old };
  if (silence !== null) return { level: "bad", headline: "The node does not respond", verdict: `${silence || HELP}${old}` };
  if (!status) return { level: "none", headline: "Asking the node", verdict: "" };
  if (isOld(answeredAt)) return { level: "unknown", headline: "No recent response", verdict: `Asking the node.${old}` };
  const { level, headline } = verdictOf(status);
  const verdict = level === "watch" ? "but something needs attention" : level === "unknown" ? doubtWords(status) : level === "good" && isCalm ? "Nothing to do." : "";
  return { level, headline, verdict };
}

/** @param {string} level @param {string} headline */
function showTitle(level, headline) {
  const { status, answeredAt, silence } = node;
  // A browser lets a hidden tab run once a minute or never, so its title cannot be taken back in time.
  const time = document.hidden && status && silence === null && !isOld(answeredAt) ? ` at ${clock(answeredAt, "medium")}` : "";
  const parts = [`${headline}${level === "watch" ? ", needs attention" : ""}${time}`, viewTitle(), status?.operator.id == null ? "" : `operator ${status.operator.id}`, "Capstan"];
  document.title = parts.filter(Boolean).join(" – ");
}

export function showBanner() {
  const status = node.silence === null ? node.status : null;
  const found = status ? findings(status) : [];
  const { level, headline, verdict } = bannerWords(isWhole() && found.length === 0);
  if (status) showWho(status);
  byId("state").dataset.level = level;
  document.body.classList.toggle("old", node.silence !== null || isOld(node.answeredAt));
  document.body.classList.toggle("unready", level === "bad" || level === "unknown");
  document.body.classList.toggle("locked", node.isLocked);
  say("headline", headline);
  say("verdict", verdict);
  showCauses(status);
  put("causes-link", status?.causes?.length ? [sectionLink("state", plural(status.causes.length, "cause"))] : []);
  byId("attention").hidden = found.length === 0;
  put("findings", found.map(({ text, place }) => make("li", {}, sectionLink(place, text))));
  showTitle(level, headline);
}

export function showAge() {
  if (node.answeredAt) say("age", `${clock(node.answeredAt, "medium")}, ${span(statusAge())} ago`);
}
