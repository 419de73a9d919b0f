// The operator's page: asks the node every slot and shows what it says. What texts mean is in words.mjs and duty.mjs.
import { Refusal, askCommittees, askDuties, askPeers, askReasons, askSlots, askStatus, askValidators } from "./answers.mjs";
import { clusterFindings, lookAtClusters, lookAtRewards } from "./clusters.mjs";
import { stories } from "./duty.mjs";
import { SHOWN, WORST, advice, aside, byId, fill, heading, item, make, para, row, say, showMore } from "./elements.mjs";
import * as words from "./words.mjs";
/** @import { Duty, Fact, Judged, Peer, Reason, Slot, Status, Validator } from "./types.d.ts" */

/** Epochs of the grid; with the longest epochs they take two questions. */
const EPOCHS = 4;
const SLOTS_OF_A_QUESTION = 64;
/** Duties may end until an epoch after their slot: older ones are asked for once. */
const LONGEST_EPOCH = 32;
/** Between two looks while nobody sees the page; its title still tells. */
const HIDDEN_MS = 60_000;
/** Of the slots with a failure, those that have a button. */
const BUTTONS = 8;

const seen = {
  /** @type {Status | null} */
  status: null,
  answeredAt: 0,
  /** The first slot that was seen, and when. @type {{ slot: number, at: number } | null} */
  first: null,
  /** Why there is no answer now; none if there is one. @type {string | null} */
  silence: null,
  /** @type {Map<number, Slot>} */
  slots: new Map(),
  /** Whether every section had its answer the last time: only then nothing is known to be wrong. */
  isWhole: false,
  lastAsked: -Infinity,
  /** @type {Record<string, Reason>} */
  reasons: {},
  /** @type {Judged[]} */
  committees: [],
};

/** The slot whose duties are shown, and the one that the keyboard reaches. */
const chosen = { slot: -1, focus: -1 };

/** Which validators are shown. */
const question = { state: "", validator: "", after: /** @type {string | null} */ (null), next: /** @type {string | null} */ (null), isFirstAnswer: true };

/** @param {number} slot */
const slotButton = (slot) => make("button", { type: "button", "data-slot": slot }, String(slot));

// --- The answer at a glance

const HELP = "Is it running? On its machine: systemctl status capstan, then journalctl -u capstan. If it runs, look at the line or tunnel between here and there.";

function showState() {
  const { status, silence, isWhole } = seen;
  const found = status && silence === null ? words.findings({ status, slots: [...seen.slots.values()], committees: seen.committees.map((one) => one.committee) }).concat(clusterFindings()) : [];
  const { level, headline, reasons } = judgeState(status, silence, isWhole && found.length === 0);
  byId("state").dataset.level = level;
  document.body.classList.toggle("old", silence !== null);
  say("headline", headline);
  fill(byId("reasons"), ...reasons.map((reason) => make("li", {}, reason)));
  fill(byId("findings"), ...found.map(({ text, place }) => make("li", {}, place ? make("a", { href: `#${place}` }, text) : text)));
  const operator = status?.operator.id == null ? "" : ` – operator ${status.operator.id}`;
  document.title = `${headline}${operator} – Capstan`;
}

/** @param {Status | null} status @param {string | null} silence @param {boolean} isWell */
function judgeState(status, silence, isWell) {
  if (silence !== null) {
    const old = status ? [`What stands below is what it said at ${timeOf(seen.answeredAt)}.`] : [];
    return { level: "bad", headline: "The node does not answer", reasons: [silence || HELP, ...old] };
  }
  if (!status) return { level: "none", headline: "Asking the node", reasons: [] };
  if (status.ready) return { level: "good", headline: "Ready", reasons: isWell ? ["Nothing to do."] : [] };
  return { level: "bad", headline: "Not ready", reasons: status.not_ready_because.map((reason) => words.sentence(words.short(reason))) };
}

function showWho() {
  const { status } = seen;
  if (!status) return;
  const operator = status.is_observer ? "observer" : status.operator.id == null ? "operator number not known yet" : `operator ${status.operator.id}`;
  const slot = status.slot > 0 ? [`slot ${status.slot}`] : [];
  const parts = [`Capstan ${status.version}`, status.network, operator, ...slot];
  say("who", parts.map((one) => one.replaceAll(" ", "\u00a0")).join(" · "));
}

/** @param {number} millis since 1970 */
const timeOf = (millis) => new Date(millis).toLocaleTimeString("en-GB");

function showAge() {
  if (seen.answeredAt) say("age", `as of ${timeOf(seen.answeredAt)}, ${words.span((Date.now() - seen.answeredAt) / 1000)} ago`);
}

// --- Duties

/** @param {number} slot the newest */
async function lookAtSlots(slot) {
  /** @param {number} to */
  const ask = async (to) => {
    if (to < 0) return;
    const { slots } = await askSlots(Math.max(0, to - SLOTS_OF_A_QUESTION + 1), to);
    for (const one of slots) seen.slots.set(one.slot, one);
  };
  await ask(slot);
  if (slot - seen.lastAsked > LONGEST_EPOCH) await ask(slot - SLOTS_OF_A_QUESTION);
  seen.lastAsked = slot;
  const length = seen.status?.slots_per_epoch || LONGEST_EPOCH;
  const from = (Math.floor(slot / length) - EPOCHS + 1) * length;
  for (const old of seen.slots.keys()) if (old < from) seen.slots.delete(old);
  const all = [...seen.slots.values()];
  const failures = words.failures(all);
  if (failures.some(({ reason }) => !(reason in seen.reasons))) seen.reasons = (await askReasons()).reasons;
  showFailures(all, failures);
  showGrid(Math.max(0, from), slot, length);
  if (words.slotState(seen.slots.get(chosen.slot)) === "running") await showSlot();
}

/** @param {Slot[]} all @param {ReturnType<typeof words.failures>} failures */
function showFailures(all, failures) {
  const { submitted, failed, running } = words.sum(all);
  const parts = [`${words.count(submitted)} submitted`, ...(failed ? [`${words.count(failed)} failed`] : []), ...(running ? [`${words.count(running)} running`] : [])];
  say("duties-summary", submitted + failed + running === 0 ? "None in the last epochs." : `Last ${EPOCHS} epochs: ${parts.join(", ")}.`);
  const blocks = failures.map(({ reason, count, slots }) => {
    const { meaning = "", advice: remedy = "" } = seen.reasons[reason] ?? {};
    const more = slots.length > BUTTONS ? [`and ${slots.length - BUTTONS} more`] : [];
    const buttons = slots.slice(0, BUTTONS).flatMap((slot) => [slotButton(slot), " "]);
    const title = heading(`${words.count(count)} × ${words.plain(reason)}`);
    return item("watch", title, para(meaning), advice(remedy), make("p", { class: "slots" }, slots.length === 1 ? "Slot " : "Slots ", ...buttons, ...more));
  });
  fill(byId("failures"), ...blocks);
}

const SIGNS = { submitted: "✓", running: "…", idle: "" };

/** @param {number} from @param {number} to @param {number} length of an epoch */
function showGrid(from, to, length) {
  if (chosen.focus < from || chosen.focus > to) chosen.focus = to;
  const grid = byId("grid");
  const hadFocus = grid.contains(document.activeElement);
  const rows = [];
  for (let epoch = Math.floor(from / length); epoch * length <= to; epoch += 1) {
    const cells = Array.from({ length: Math.min(length, to - epoch * length + 1) }, (_, index) => cell(epoch * length + index));
    rows.push(make("div", { role: "row" }, make("span", { role: "rowheader" }, `Epoch ${epoch}`), ...cells));
  }
  fill(grid, ...rows);
  grid.dataset.length = String(length);
  byId("legend").hidden = false;
  if (hadFocus) focusCell(chosen.focus);
}

/** @param {number} number */
function cell(number) {
  const slot = seen.slots.get(number);
  const state = words.slotState(slot);
  const sign = state === "failed" ? (Number(slot?.failed) > 99 ? "99+" : String(slot?.failed)) : SIGNS[state];
  const attributes = {
    type: "button",
    role: "gridcell",
    "data-slot": number,
    "data-state": state,
    tabindex: number === chosen.focus ? 0 : -1,
    "aria-selected": String(number === chosen.slot),
    "aria-label": `Slot ${number}: ${words.slotWords(slot)}`,
  };
  return make("button", attributes, sign);
}

/** @param {number} slot */
function focusCell(slot) {
  const next = /** @type {HTMLElement | null} */ (byId("grid").querySelector(`[data-slot="${slot}"]`));
  if (!next) return;
  for (const old of byId("grid").querySelectorAll('[tabindex="0"]')) old.setAttribute("tabindex", "-1");
  next.setAttribute("tabindex", "0");
  next.focus();
  chosen.focus = slot;
}

/** @param {KeyboardEvent} event */
function moveInGrid(event) {
  const length = Number(byId("grid").dataset.length);
  const { focus } = chosen;
  const start = focus - (focus % length);
  /** @type {Record<string, number>} */
  const to = { ArrowLeft: focus - 1, ArrowRight: focus + 1, ArrowUp: focus - length, ArrowDown: focus + length, Home: start, End: Math.min(start + length - 1, seen.lastAsked) };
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
    duties = (await askDuties(slot)).duties;
  } catch (error) {
    problem = messageOf(error);
  }
  // another one was chosen meanwhile
  if (slot !== chosen.slot) return;
  byId("slot").hidden = false;
  const time = new Date(seen.answeredAt - (seen.lastAsked - slot) * slotMillis()).toLocaleTimeString("en-GB", { timeStyle: "short" });
  say("slot-title", `Slot ${slot}, about ${time}: ${problem || words.slotWords(seen.slots.get(slot))}`);
  const told = stories(duties, seen.reasons);
  const blocks = told.slice(0, SHOWN).map(({ title, meaning, rows }) =>
    item("watch", make("h4", {}, words.sentence(title)), para(meaning), make("dl", {}, ...rows.map(([name, lines]) => row(name, lines)))),
  );
  fill(byId("stories"), ...blocks);
}

/** @param {number} slot */
async function choose(slot) {
  chosen.slot = slot;
  for (const one of byId("grid").querySelectorAll("[data-slot]")) one.setAttribute("aria-selected", String(one.getAttribute("data-slot") === String(slot)));
  await showSlot();
  byId("slot").scrollIntoView({ block: "nearest" });
}

// --- Committees

/** @param {Judged} judged */
function committeeBlock({ committee, level, words: said, absent }) {
  const members = committee.operators.map((one) => {
    const { level: of, words: how } = words.memberWords(one);
    return item(of, make("b", {}, `Operator ${one.operator}${one.own ? " (this node)" : ""}:`), ` ${how}`, make("meter", { value: one.took_part, max: one.duties || 1, "aria-hidden": "true" }));
  });
  const who = absent.length > 0 && level !== "good" ? [advice(`Contact ${words.operators(absent)}.`)] : [];
  const title = heading(words.sentence(said));
  const of = aside(`${words.plural(committee.validators, "validator")}, committee ${words.short(committee.committee_id)}`);
  return item(level, title, ...who, of, make("ul", { class: "members" }, ...members));
}

async function lookAtCommittees() {
  seen.committees = words.judgeAll((await askCommittees()).committees);
  showCommittees();
}

function showCommittees() {
  const all = seen.committees;
  const worst = all.filter((one) => one.level === "bad" || one.level === "watch");
  const missing = words.missingOperators(all).slice(0, 5);
  const gone = missing.map(([operator, times]) => `operator ${operator}${times > 1 ? ` (in ${words.count(times)})` : ""}`);
  const state = worst.length === 0 ? "none close to losing its quorum" : `${words.count(worst.length)} of them cannot spare another operator`;
  const call = gone.length > 0 ? ` Missing: ${words.list(gone)}.` : "";
  say("committees-summary", all.length === 0 ? "None yet." : `${words.plural(all.length, "committee")}, ${state}.${call}`);
  fill(byId("committees-worst"), ...worst.slice(0, WORST).map(committeeBlock));
  showMore("committees", all.length, () => all.map(committeeBlock));
}

// --- Peers

/** @type {Peer[]} */
let peers = [];

/** @param {Peer} peer */
function peerBlock(peer) {
  const fault = words.peerFault(peer);
  const name = [peer.agent, peer.node_version].filter(Boolean).join(", ") || "unnamed";
  const title = heading(fault ? words.sentence(fault) : words.plain(peer.state));
  const where = [peer.direction, peer.address, peer.id].filter(Boolean).join(" · ");
  return item(fault ? "watch" : "none", title, para(name), aside(where));
}

async function lookAtPeers() {
  peers = (await askPeers()).peers;
  showPeers();
}

function showPeers() {
  const bad = peers.filter((peer) => words.peerFault(peer));
  say("peers-summary", `${words.peerSummary(peers)}${bad.length > 0 ? ` ${words.plural(bad.length, "bad one")}.` : ""}`);
  fill(byId("peers-bad"), ...bad.slice(0, WORST).map(peerBlock));
  showMore("peers", peers.length, () => [...bad, ...peers.filter((peer) => !bad.includes(peer))].map(peerBlock));
}

// --- Validators

/** @param {Validator} validator */
function validatorBlock({ public_key, index, state, because }) {
  const line = make("p", { class: "validator" }, make("b", {}, index === null ? "no number yet" : String(index)), " ", make("code", {}, public_key), " ", make("span", {}, words.plain(state)));
  // that a validator is well needs no cause
  return item(words.BAD_STATES.includes(state) ? "watch" : "none", line, ...(state === "ready" ? [] : [aside(because)]));
}

/** @param {Status} status */
async function lookAtValidators({ validators }) {
  const states = words.statesInUse(validators?.by_state ?? {});
  const all = states.reduce((total, [, number]) => total + number, 0);
  const more = /** @type {HTMLDetailsElement} */ (byId("validators-more"));
  more.hidden = all === 0;
  say("validators-summary", all === 0 ? "None yet." : `${states.map(([state, number]) => `${words.count(number)} ${words.plain(state)}`).join(", ")}.`);
  fill(byId("by-state"), make("option", { value: "" }, "all"), ...states.map(([state, number]) => make("option", { value: state }, `${words.plain(state)} (${words.count(number)})`)));
  if (question.isFirstAnswer && all > 0) {
    question.isFirstAnswer = false;
    const worst = states.find(([state]) => words.BAD_STATES.includes(state));
    if (worst) question.state = worst[0];
  }
  /** @type {HTMLSelectElement} */ (byId("by-state")).value = question.state;
  await showValidators();
}

async function showValidators() {
  if (!(/** @type {HTMLDetailsElement} */ (byId("validators-more")).open)) return;
  const { state, validator, after } = question;
  const answer = await askValidators({ state, validator, after });
  // something else was asked meanwhile
  if (state !== question.state || validator !== question.validator || after !== question.after) return;
  question.next = answer.next;
  say("found", answer.total === 0 ? "There is none." : answer.total > answer.validators.length ? `${words.count(answer.validators.length)} of ${words.count(answer.total)}` : "");
  fill(byId("validators-list"), ...answer.validators.map(validatorBlock));
  byId("first").hidden = after === null;
  byId("next").hidden = answer.next === null;
}

/** @param {Partial<typeof question>} change */
function askOtherwise(change) {
  Object.assign(question, { after: null }, change);
  void part("validators", showValidators);
}

// --- The chain and the clock

/** @param {Status} status */
function showFacts(status) {
  const all = words.facts(status);
  /** @param {Fact} fact */
  const line = ({ name, text, level }) => {
    const element = row(name, [text]);
    element.dataset.level = level;
    return element;
  };
  fill(byId("facts"), ...all.filter((fact) => !fact.isDetail).map(line));
  const details = all.filter((fact) => fact.isDetail);
  fill(byId("facts-all"), ...details.map(line));
  byId("facts-more").hidden = details.length === 0;
}

// --- Following

/** @param {unknown} error */
const messageOf = (error) => (error instanceof Refusal ? error.message : "the node did not answer");

/** One section. What it cannot get it says, and leaves what it showed. @param {string} id @param {() => Promise<void> | void} show @returns whether it is up to date */
async function part(id, show) {
  const trouble = byId(id).querySelector(".trouble");
  let problem = "";
  try {
    await show();
  } catch (error) {
    problem = `Not up to date: ${messageOf(error)}.`;
    if (!(error instanceof Refusal)) console.warn(error);
  }
  if (trouble) fill(trouble, ...(problem ? [problem] : []));
  byId(id).hidden = false;
  return problem === "";
}

async function look() {
  try {
    seen.status = await askStatus();
    seen.silence = null;
    seen.answeredAt = Date.now();
  } catch (error) {
    seen.silence = error instanceof Refusal ? `It says: ${error.message}.` : "";
  }
  showWho();
  showAge();
  showState();
  const { status } = seen;
  if (!status || seen.silence !== null || document.hidden) return;
  if (status.slot > 0) seen.first ??= { slot: status.slot, at: seen.answeredAt };
  const parts = await Promise.all([
    part("chain", () => showFacts(status)),
    part("duties", () => (status.slot > 0 ? lookAtSlots(status.slot) : say("duties-summary", "None yet."))),
    part("committees", lookAtCommittees),
    part("clusters", lookAtClusters),
    part("rewards", lookAtRewards),
    part("peers", lookAtPeers),
    part("validators", () => lookAtValidators(status)),
  ]);
  seen.isWhole = parts.every(Boolean);
  showState();
}

/** How long a slot takes, as far as that is seen. */
function slotMillis() {
  const { first, status, answeredAt } = seen;
  return first && status ? words.slotMillis(status.slot - first.slot, answeredAt - first.at) : words.slotMillis(0, 0);
}

let wake = () => {};

/** @param {number} millis */
const pause = (millis) =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, millis);
    wake = () => {
      clearTimeout(timer);
      resolve(undefined);
    };
  });

async function follow() {
  for (;;) {
    const wasHidden = document.hidden;
    await look();
    if (document.hidden) await pause(HIDDEN_MS);
    else if (!wasHidden) await pause(slotMillis());
  }
}

document.addEventListener("visibilitychange", () => wake());
document.addEventListener("click", ({ target }) => {
  const slot = target instanceof Element && target.closest("[data-slot]")?.getAttribute("data-slot");
  if (slot) void choose(Number(slot));
});
byId("grid").addEventListener("keydown", moveInGrid);
byId("grid").addEventListener("focusin", ({ target }) => {
  if (target instanceof HTMLElement && target.dataset.slot) chosen.focus = Number(target.dataset.slot);
});
byId("committees-more").addEventListener("toggle", showCommittees);
byId("peers-more").addEventListener("toggle", showPeers);
byId("validators-more").addEventListener("toggle", () => askOtherwise({}));
// by state or by name: who looks for one validator wants it whatever its state is
const byState = /** @type {HTMLSelectElement} */ (byId("by-state"));
const byName = /** @type {HTMLInputElement} */ (byId("by-name"));
byState.addEventListener("change", () => {
  byName.value = "";
  askOtherwise({ state: byState.value, validator: "" });
});
byName.addEventListener("change", () => {
  byState.value = "";
  askOtherwise({ state: "", validator: byName.value.trim() });
});
byId("first").addEventListener("click", () => askOtherwise({}));
byId("next").addEventListener("click", () => askOtherwise({ after: question.next }));
setInterval(showAge, 1000);
void follow();
