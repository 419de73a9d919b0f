// The operator's page: asks the node every slot and shows what it says. What texts mean is in words.mjs and duty.mjs.
import { Refusal, ask } from "./answers.mjs";
import { chart } from "./chart.mjs";
import { clusterFindings, lookAtClusters } from "./clusters.mjs";
import { stories } from "./duty.mjs";
import { SHOWN, WORST, advice, answer, aside, byId, fill, heading, isOpen, item, make, para, put, row, say, showMore, tableRow } from "./elements.mjs";
import * as trends from "./trends.mjs";
import * as words from "./words.mjs";
/** @import { Column, Duty, Fact, Judged, Peer, Reason, Rewards, Slot, Status, Validator } from "./types.d.ts" */

const { count, plain, plural, sentence } = words;

/** Epochs of the grid. */
const EPOCHS = 4;
/** Slots that one request may span. */
const SPAN = 64;
/** Duties may end until an epoch after their slot: older ones are asked for once. */
const LONGEST_EPOCH = 32;
/** Between two looks while nobody sees the page; its title still tells. */
const HIDDEN_MS = 60_000;
/** Of the slots with a failure, those that have a button. */
const BUTTONS = 8;
/** Slots for which one attestation is the sample of latency: a record has over a kilobyte, and an epoch may have thousands. */
const SAMPLED = 8;
/** Slots between two requests for rewards, which change once an epoch. */
const REWARDS_EVERY = 16;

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
  /** Milliseconds from start to submission by first slot of the sample; null where there is none. @type {Map<number, number | null>} */
  latency: new Map(),
  /** @type {Rewards | null} */
  rewards: null,
  rewardsSlot: -Infinity,
};

/** The slot whose duties are shown, and the one that the keyboard reaches. */
const chosen = { slot: -1, focus: -1 };

/** Which validators are shown. @type {{ state: string, validator: string, after: string | null, next: string | null, isFirstAnswer: boolean }} */
const question = { state: "", validator: "", after: null, next: null, isFirstAnswer: true };

/** @param {number} slot */
const slotButton = (slot) => make("button", { "data-slot": slot }, String(slot));

// --- The answer at a glance

const HELP = "Check systemctl status capstan and journalctl -u capstan, then your connection or tunnel.";

function showState() {
  const { status, silence, isWhole } = seen;
  const found = status && silence === null ? words.findings({ status, slots: gridSlots(), committees: seen.committees.map((one) => one.committee) }).concat(trends.rewardFindings(seen.rewards), clusterFindings()) : [];
  const { level, headline, reasons } = judgeState(status, silence, isWhole && found.length === 0);
  byId("state").dataset.level = level;
  document.body.classList.toggle("old", silence !== null);
  say("headline", headline);
  put("reasons", reasons.map((reason) => make("li", {}, reason)));
  byId("attention").hidden = found.length === 0;
  put("findings", found.map(({ text, place }) => make("li", {}, place ? make("a", { href: `#${place}` }, text) : text)));
  const operator = status?.operator.id == null ? "" : ` – operator ${status.operator.id}`;
  document.title = `${headline}${operator} – Capstan`;
}

/** @param {Status | null} status @param {string | null} silence @param {boolean} isWell */
function judgeState(status, silence, isWell) {
  if (silence !== null) {
    const old = status ? [`The data below is from ${timeOf(seen.answeredAt)}.`] : [];
    return { level: "bad", headline: "The node does not answer", reasons: [silence || HELP, ...old] };
  }
  if (!status) return { level: "none", headline: "Asking the node", reasons: [] };
  if (status.ready) return { level: "good", headline: "Ready", reasons: isWell ? ["Nothing to do."] : [] };
  return { level: "bad", headline: "Not ready", reasons: status.not_ready_because.map((reason) => sentence(words.short(reason))) };
}

function showWho() {
  const { status } = seen;
  if (!status) return;
  const operator = status.is_observer ? "observer" : status.operator.id == null ? "operator ID not known yet" : `operator ${status.operator.id}`;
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

const epochLength = () => seen.status?.slots_per_epoch || LONGEST_EPOCH;

/** The first slot of so many epochs up to now. @param {number} epochs @param {number} [slot] */
const startOf = (epochs, slot = seen.lastAsked) => Math.max(0, (Math.floor(slot / epochLength()) - epochs + 1) * epochLength());

/** @param {number} from @param {number} length */
const slotsIn = (from, length) => [...seen.slots.values()].filter(({ slot }) => slot >= from && slot < from + length);

const gridSlots = () => slotsIn(startOf(EPOCHS), Infinity);

/** The columns of a chart, from the oldest epoch that was asked for. @param {(epoch: number, from: number, length: number) => Column} column */
function columns(column) {
  const length = epochLength();
  const all = [];
  for (let from = Math.min(...seen.slots.keys()); from <= seen.lastAsked; from += length) all.push(column(from / length, from, length));
  return all;
}

/** @param {Status} status */
async function lookAtSlots({ slot, validators }) {
  if (slot === 0) {
    answer("working", "none", "Not known", []);
    return chart("duties-chart", "", []);
  }
  const loaded = trends.epochsToLoad(Object.values(validators?.by_state ?? {}).reduce((a, b) => a + b, 0));
  // what may still change, and what went by since the last look
  const first = Math.max(startOf(loaded, slot), Math.min(slot - SPAN + 1, seen.lastAsked - LONGEST_EPOCH));
  // after a long pause the epoch in which it began is known only in part
  if (first > seen.lastAsked - LONGEST_EPOCH) seen.slots.clear();
  for (let from = first; from <= slot; from += SPAN) {
    const { slots } = await ask("slots", { from_slot: from, to_slot: Math.min(slot, from + SPAN - 1) });
    for (const one of slots) seen.slots.set(one.slot, one);
  }
  seen.lastAsked = slot;
  for (const kept of [seen.slots, seen.latency]) for (const old of kept.keys()) if (old < startOf(trends.EPOCHS)) kept.delete(old);
  const all = gridSlots();
  const failures = words.failures(all);
  if (failures.some(({ reason }) => !(reason in seen.reasons))) seen.reasons = (await ask("reasons")).reasons;
  showFailures(all, failures);
  showGrid(startOf(EPOCHS), slot, epochLength());
  chart("duties-chart", "duties", columns((epoch, from, length) => trends.dutyColumn(epoch, slotsIn(from, length))));
  if (words.slotState(seen.slots.get(chosen.slot)) === "running") await showSlot();
}

/** Asks for one attestation of every few slots, once, and from each committee in turn. */
async function lookAtLatency() {
  for (let from = startOf(trends.EPOCHS); from + SAMPLED <= seen.lastAsked; from += SAMPLED) {
    const { submitted, running } = words.sum(slotsIn(from, SAMPLED));
    // a slow attestation is waited for, but not for ever
    if (seen.latency.has(from) || !submitted || (running && from + 2 * SAMPLED > seen.lastAsked)) continue;
    // the answer is the earliest attestation, and an epoch's first slot is not typical: it would be a quarter of the samples
    const first = from % epochLength() ? from : from + 1;
    /** @param {string | null} committee */
    const sample = async (committee) => (await ask("duties", { from_slot: first, to_slot: from + SAMPLED - 1, role: "attester", outcome: "submitted", limit: 1, committee })).duties[0];
    const turn = seen.committees[Math.floor(from / SAMPLED) % seen.committees.length];
    const { start, submitted: end } = ((turn && (await sample(turn.committee.committee_id))) ?? (await sample(null)))?.micros ?? {};
    seen.latency.set(from, start == null || end == null ? null : Math.round((end - start) / 1000));
  }
  /** @param {number} epoch */
  const times = (epoch) => [...seen.latency].flatMap(([from, time]) => (time !== null && Math.floor(from / epochLength()) === epoch ? [time] : []));
  chart("latency-chart", "ms from start to submission", columns((epoch) => trends.latencyColumn(epoch, times(epoch))), true);
}

/** @param {Slot[]} all @param {ReturnType<typeof words.failures>} failures */
function showFailures(all, failures) {
  const { submitted, failed, running } = words.sum(all);
  const ended = submitted + failed;
  const rows = [["Submitted", count(submitted)], ["Failed", count(failed)], ...failures.slice(0, 2).map((one) => [`– ${plain(one.reason)}`, count(one.count)]), ["Running", count(running)]];
  answer("working", failed > ended / 2 ? "bad" : failed ? "watch" : ended ? "good" : "none", ended ? `${trends.percent(submitted, ended)} submitted` : "None recorded", ended ? rows.map((cells) => tableRow(cells)) : []);
  const blocks = failures.map(({ reason, count: times, slots }) => {
    const { meaning = "", advice: remedy = "" } = seen.reasons[reason] ?? {};
    const more = slots.length > BUTTONS ? [`and ${slots.length - BUTTONS} more`] : [];
    const buttons = slots.slice(0, BUTTONS).flatMap((slot) => [slotButton(slot), " "]);
    const title = heading(`${count(times)} × ${plain(reason)}`);
    return item("watch", title, para(meaning), advice(remedy), make("p", { class: "slots" }, slots.length === 1 ? "Slot " : "Slots ", ...buttons, ...more));
  });
  put("failures", blocks);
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
  byId("legend").hidden = false;
  say("no-slots", "");
  if (hadFocus) focusCell(chosen.focus);
}

/** @param {number} number */
function cell(number) {
  const slot = seen.slots.get(number);
  const state = words.slotState(slot);
  const sign = state === "failed" ? (Number(slot?.failed) > 99 ? "99+" : String(slot?.failed)) : SIGNS[state];
  const attributes = {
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
  /** @type {HTMLElement | null} */
  const next = byId("grid").querySelector(`[data-slot="${slot}"]`);
  if (!next) return;
  for (const old of byId("grid").querySelectorAll('[tabindex="0"]')) old.setAttribute("tabindex", "-1");
  next.setAttribute("tabindex", "0");
  next.focus();
  chosen.focus = slot;
}

/** @param {KeyboardEvent} event */
function moveInGrid(event) {
  const length = epochLength();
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
    duties = (await ask("duties", { from_slot: slot, to_slot: slot })).duties;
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
    item("watch", make("h4", {}, sentence(title)), para(meaning), make("dl", {}, ...rows.map(([name, lines]) => row(name, lines)))),
  );
  put("stories", blocks);
}

/** @param {number} slot */
async function choose(slot) {
  chosen.slot = slot;
  for (const one of byId("grid").querySelectorAll("[data-slot]")) one.setAttribute("aria-selected", String(one.getAttribute("data-slot") === String(slot)));
  await showSlot();
  byId("slot").scrollIntoView({ block: "nearest" });
}

// --- Rewards

/** @param {Status} status */
async function lookAtRewards({ slot }) {
  if (slot - seen.rewardsSlot < REWARDS_EVERY) return;
  const rewards = await ask("rewards");
  Object.assign(seen, { rewards, rewardsSlot: slot });
  const { headline, summary, rows } = trends.rewardWords(rewards);
  answer("rewards", "none", headline, rows.map((cells) => tableRow(cells)));
  say("rewards-summary", summary);
  chart("rewards-chart", "% of the ideal", rewards.epochs.map(trends.rewardColumn));
}

// --- Committees

/** @param {{ operator: number, own: boolean }} one */
const nameOf = ({ operator, own }) => `${operator}${own ? " (you)" : ""}`;

/** @param {Judged} judged @param {boolean} isAlone */
function committeeBlock({ committee, level, words: said, absent }, isAlone) {
  const members = committee.operators.map((one) => {
    const { level: of, words: how } = words.memberWords(one);
    return item(of, make("span", {}, `Operator ${nameOf(one)}`), make("span", {}, how));
  });
  const who = absent.length > 0 && level !== "good" ? [advice(isAlone ? `${words.ALONE}.` : `Contact ${words.operators(absent)}.`)] : [];
  const of = aside(`${plural(committee.validators, "validator")}, committee ${words.short(committee.committee_id)}`);
  return item(level, heading(sentence(said)), ...who, of, make("ul", { class: "members" }, ...members));
}

async function lookAtCommittees() {
  seen.committees = words.judgeAll((await ask("committees")).committees);
  showCommittees();
}

function showCommittees() {
  const all = seen.committees;
  const worst = all.filter(words.isWeak);
  const lost = seen.rewards?.total.gwei?.lost_by_operator;
  const ranked = words.rankOperators(all, lost);
  const { level, text } = words.operatorWords(ranked);
  const rows = ranked.slice(0, 4).map((one) => {
    const cells = [`${nameOf(one)} ${words.operatorFault(one)}`, one.duties ? trends.percent(one.took_part, one.duties) : "?", one.late < 0 ? "?" : `${count(one.late)} ms`];
    return tableRow([...cells, lost ? trends.eth(one.lost).slice(0, -4) : "?"], one.level);
  });
  answer("operators", level, text, rows.length ? [tableRow(["Operator", "Heard", "Delay", "ETH lost"], "none", "th"), ...rows] : []);
  const gone = ranked.filter((one) => one.missing).slice(0, 5).map(({ operator, missing }) => `operator ${operator}${missing > 1 ? ` (in ${count(missing)})` : ""}`);
  const idle = all.filter((one) => one.level === "none").length;
  const call = gone.length > 0 ? ` Missing: ${words.list(gone)}.` : "";
  say("committees-summary", all.length === 0 ? "None yet." : `${plural(all.length, "committee")}, ${worst.length || "none"} at risk${idle ? `, ${idle} not known` : ""}.${call}`);
  /** @param {Judged} one */
  const block = (one) => committeeBlock(one, words.isAlone(ranked));
  put("committees-worst", all.slice(0, WORST).map(block));
  showMore("committees", all.length, () => all.map(block));
}

// --- Peers

/** @type {Peer[]} */
let peers = [];

/** @param {Peer} peer */
function peerBlock(peer) {
  const fault = words.peerFault(peer);
  const name = [peer.agent, peer.node_version].filter(Boolean).join(", ") || "unnamed";
  const title = heading(fault ? sentence(fault) : plain(peer.state));
  const where = [peer.direction, peer.address, peer.id].filter(Boolean).join(" · ");
  return item(fault ? "watch" : "none", title, para(name), aside(where));
}

async function lookAtPeers() {
  peers = (await ask("peers")).peers;
  showPeers();
}

function showPeers() {
  const bad = peers.filter((peer) => words.peerFault(peer));
  say("peers-summary", `${words.peerSummary(peers)}${bad.length > 0 ? ` ${plural(bad.length, "bad one")}.` : ""}`);
  put("peers-bad", bad.slice(0, WORST).map(peerBlock));
  showMore("peers", peers.length, () => [...bad, ...peers.filter((peer) => !bad.includes(peer))].map(peerBlock));
}

// --- Validators

/** @param {Validator} validator */
function validatorBlock({ public_key, index, state, because }) {
  const line = make("p", { class: "validator" }, make("b", {}, index === null ? "no index yet" : String(index)), " ", make("code", {}, public_key), " ", make("span", {}, plain(state)));
  // that a validator is well needs no cause
  return item(words.BAD_STATES.includes(state) ? "watch" : "none", line, ...(state === "ready" ? [] : [aside(because)]));
}

/** @param {Status} status */
async function lookAtValidators({ validators }) {
  const states = words.statesInUse(validators?.by_state ?? {});
  const all = states.reduce((total, [, number]) => total + number, 0);
  byId("validators-more").hidden = all === 0;
  say("validators-summary", all === 0 ? "None yet." : `${states.map(([state, number]) => `${count(number)} ${plain(state)}`).join(", ")}.`);
  fill(byState, make("option", { value: "" }, "all"), ...states.map(([state, number]) => make("option", { value: state }, `${plain(state)} (${count(number)})`)));
  if (question.isFirstAnswer && all > 0) {
    question.isFirstAnswer = false;
    const worst = states.find(([state]) => words.BAD_STATES.includes(state));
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
  void part(showValidators, "validators");
}

// --- The chain and the clock

/** @param {Status} status */
function showFacts(status) {
  const all = words.facts(status);
  /** @param {Fact} fact */
  const line = ({ name, text, level }) => row(name, [text], { "data-level": level });
  put("facts", all.filter((fact) => !fact.isDetail).map(line));
  const details = all.filter((fact) => fact.isDetail);
  put("facts-all", details.map(line));
  byId("facts-more").hidden = details.length === 0;
}

// --- Following

/** @param {unknown} error */
const messageOf = (error) => (error instanceof Refusal ? error.message : "the node did not answer");

/** What one answer fills. What it cannot get it says, and leaves what it showed. @param {() => Promise<void> | void} show @param {string[]} ids of its sections @returns whether it is up to date */
async function part(show, ...ids) {
  let problem = "";
  try {
    await show();
  } catch (error) {
    problem = `Not up to date: ${messageOf(error)}.`;
    if (!(error instanceof Refusal)) console.warn(error);
  }
  for (const id of ids) {
    say(`${id}-trouble`, problem);
    byId(id).hidden = false;
  }
  return problem === "";
}

async function look() {
  try {
    const said = await ask("status");
    // a gateway may answer in the node's place
    if (!said.operator) throw new Error();
    seen.status = said;
    seen.silence = null;
    seen.answeredAt = Date.now();
  } catch (error) {
    seen.silence = error instanceof Refusal ? `It says: ${error.message}.` : "";
  }
  showWho();
  showAge();
  showState();
  const { status } = seen;
  if (!status || seen.silence !== null || document.hidden) {
    // the other sections grow old meanwhile
    seen.isWhole = false;
    return;
  }
  if (status.slot > 0) seen.first ??= { slot: status.slot, at: seen.answeredAt };
  const parts = await Promise.all([
    part(() => showFacts(status), "chain"),
    part(() => lookAtSlots(status), "working", "history", "duties"),
    // rewards first: the operators' table has what each of them cost
    part(() => lookAtRewards(status), "rewards", "income").then(async (isNew) => (await part(lookAtCommittees, "operators", "committees")) && isNew),
    part(lookAtClusters, "clusters"),
    part(lookAtPeers, "peers"),
    part(() => lookAtValidators(status), "validators"),
  ]);
  seen.isWhole = parts.every(Boolean);
  showState();
  // without new slots there is nothing to sample, which must not look like an up-to-date chart
  await part(() => (parts[1] ? lookAtLatency() : Promise.reject(new Refusal("no duties to sample"))), "latency");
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

/** @template {keyof HTMLElementEventMap} T @param {string} id @param {T} type @param {(event: HTMLElementEventMap[T]) => void} act */
const on = (id, type, act) => byId(id).addEventListener(type, act);

for (const title of document.querySelectorAll("h2")) title.after(make("p", { class: "trouble", id: `${title.parentElement?.id}-trouble` }));
document.addEventListener("visibilitychange", () => wake());
document.addEventListener("click", ({ target }) => {
  const slot = target instanceof Element && target.closest("[data-slot]")?.getAttribute("data-slot");
  if (slot) void choose(Number(slot));
});
on("grid", "keydown", moveInGrid);
on("grid", "focusin", ({ target }) => {
  if (target instanceof HTMLElement && target.dataset.slot) chosen.focus = Number(target.dataset.slot);
});
on("committees-more", "toggle", showCommittees);
on("peers-more", "toggle", showPeers);
on("validators-more", "toggle", () => askOtherwise({}));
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
on("first", "click", () => askOtherwise({}));
on("next", "click", () => askOtherwise({ after: question.next }));
setInterval(showAge, 1000);
void follow();
