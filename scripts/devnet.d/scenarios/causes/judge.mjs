// What status, page, doctor and alerts said, held against what was put in. Times are slots, with their fraction.

/**
 * Who can be guilty: the codes and the doctor's checks that name each, and the `fault` that the status gives it. `committee` and
 * `acknowledged` are nobody in particular. A code that is neither here nor in `NOBODY` counts as naming an innocent party.
 */
const PARTIES = {
  "execution client": { fault: "execution_client", codes: /^(execution|spare_execution|registry_too_old|beacon_(node_)?optimistic)/ },
  "beacon node": { fault: "beacon_node", codes: /^(beacon|spare_beacon|validators_|duties_refused|fee_recipients|justified_epoch_unknown|liveness|fork_disputed)/ },
  relay: { fault: "relay", codes: /^relay/ },
  signer: { fault: "signer", codes: /^(remote )?signer/ },
  disk: { fault: "this_machine", codes: /^(disk|data folder|history_failed|journal_failed|registry_storage)/ },
  clock: { fault: "this_machine", codes: /^(clock|silent_until|shares_waiting)/ },
  processor: { fault: "this_machine", codes: /^(overloaded|processor|lag)/ },
  version: { fault: "this_machine", codes: /^fork/ },
  registration: { fault: "this_machine", codes: /^(operator_removed|operator_unregistered|registration check)/ },
  network: { fault: "network", codes: /^(no_peers|peers|committee peers|committee_not_heard|subnet_deaf|subnet_no_mesh|duplicate_check_inconclusive)/ },
  owner: { fault: "owner", codes: /^(share_unusable|cluster_liquidated)/ },
  operators: { fault: "other_operators", codes: /^(committee_(no_quorum|needs_everyone)|others_hold_up_duties|subnet_silent)/ },
  committee: { fault: "not_known", codes: /^committee_never_decides/ },
  acknowledged: { fault: "nobody", codes: /^committee_acknowledged/ },
};
/** It tells of duties of earlier epochs, so it may come after any cause has gone, and stay into the next round. */
const LATE = "duties_not_included";
/** A reactivated validator is watched until this operator sees its committee sign for it, which the faults of later rounds can put off. */
const WATCHED = "doppelganger_newcomers";
/** What passes by itself, and what does not say whose fault it is. */
const NOBODY = ["starting", "connecting", "seeking_peers", "preparing", "stopping", "duplicate_check", "sitting_out", "registry_syncing", "recovering", "duties_unknown", "duties_failing", "duties_held_up", "no_committee_works", LATE, WATCHED];
const NO_FAULT = ["nobody", "not_known"];
/** An alert that is not wanted has had its time after so many slots. */
const QUIET_SLOTS = 8;

/** @typedef {keyof typeof PARTIES} Party */

/**
 * A root cause that must be named, with the `operators` that it must name and the severity of its alert.
 * @typedef {{ code: string, party: Party, operators?: number[], alert: "page" | "ticket" | null }} Expected
 */

/**
 * What was put in.
 * @typedef {object} Truth
 * @property {string} name
 * @property {number[]} watched the operators whose four views must name it
 * @property {boolean} isReady they are
 * @property {Expected[]} expected the first cause, and that of a pair
 * @property {{ party: Party, at: number[] }[]} guilty whom these operators may name
 * @property {number[]} absent the operators that the others may name
 * @property {number[]} paged where it may page, once for each mention
 * @property {boolean} [isForGood] it cannot be mended
 */

/** @typedef {{ code: string, isRoot: boolean, fault?: string, operators: number[] }} Named */

/**
 * What a view of an operator said. `findings` are the doctor's own checks that it blames on nothing else.
 * @typedef {{ view: "status" | "page" | "doctor", operator: number, at: number, isReady?: boolean, causes: Named[], findings?: string[] }} Reading
 */

/**
 * An alert that fires or waits. `id` tells it from others of its name.
 * @typedef {{ operator: number, name: string, id: string, severity: string, isFiring: boolean, codes: string[] }} Alert
 */

/** @typedef {{ at: number, statuses: Reading[], alerts: Alert[] }} Look */

/**
 * A round: all that was seen from `began` on, in order, and the alerts from `before`. Its causes were taken away at `mended`.
 * @typedef {{ truths: Truth[], began: number, mended: number, before: Alert[], looks: Look[], readings: Reading[] }} Round
 */

/** @param {string} code */
const partyOf = (code) => /** @type {Party[]} */ (Object.keys(PARTIES)).find((party) => PARTIES[party].codes.test(code));

/** @param {Reading | undefined} reading */
const firstOf = (reading) => (reading ? (reading.causes[0]?.code ?? "nothing") : "no answer");

/**
 * Why a reading is not the truth; null if it is.
 * @param {Reading} reading
 * @param {Truth} truth
 */
export function flawOf({ causes, isReady }, truth) {
  const [first] = truth.expected;
  const leading = causes.find(({ code }) => code !== LATE);
  if (leading?.code !== first.code) return `its first cause is ${leading?.code ?? "none"}`;
  for (const { code, party, operators = [] } of truth.expected) {
    const roots = causes.filter((cause) => cause.code === code && cause.isRoot);
    if (roots.length === 0) return `${code} is no root cause`;
    if (roots.some(({ fault }) => fault !== PARTIES[party].fault)) return `${code} is the fault of ${roots[0].fault}`;
    if (!roots.some((root) => operators.every((operator) => root.operators.includes(operator)))) return `${code} does not name operators ${operators.join(", ")}`;
  }
  return isReady === undefined || isReady === truth.isReady ? null : `it is ${isReady ? "ready" : "not ready"}`;
}

/**
 * Whether a root cause at `operator` names nobody but the guilty.
 * @param {Pick<Named, "code"> & Partial<Named>} cause
 * @param {number} operator
 * @param {Truth[]} truths
 */
function isJust({ code, fault, operators = [] }, operator, truths) {
  const absent = truths.flatMap((truth) => truth.absent).filter((other) => other !== operator);
  const guilty = truths.flatMap((truth) => truth.guilty.filter(({ at }) => at.includes(operator)).map(({ party }) => party));
  if (absent.length > 0) guilty.push("operators");
  const party = partyOf(code);
  const isRightFault = fault === undefined || NO_FAULT.includes(fault) || guilty.some((one) => PARTIES[one].fault === fault);
  return (party ? guilty.includes(party) : NOBODY.includes(code)) && isRightFault && operators.every((other) => absent.includes(other));
}

/** @param {Alert} alert */
const isLateTicket = ({ severity, codes }) => severity !== "page" && codes.includes(LATE);

/**
 * Each time that an alert began to fire.
 * @param {Round} round
 * @returns {(Alert & { at: number })[]}
 */
function onsetsOf({ before, looks }) {
  return looks.flatMap(({ at, alerts }, index) => {
    const earlier = (looks[index - 1]?.alerts ?? before).filter(({ isFiring }) => isFiring).map(({ id }) => id);
    return alerts.filter((alert) => alert.isFiring && !earlier.includes(alert.id) && !isLateTicket(alert)).map((alert) => ({ ...alert, at }));
  });
}

/**
 * Every innocent party that a view of any operator named as a root cause, once.
 * @param {Round} round
 */
export function injusticesOf(round) {
  const { truths, looks, readings, began } = round;
  const said = [...looks.flatMap(({ statuses }) => statuses), ...readings].flatMap(({ causes, findings = [], view, operator, at }) => {
    // A check that is about nobody, such as the one of the node's readiness, has no code.
    const found = findings.filter((code) => !code.includes(" ") || partyOf(code)).map((code) => ({ code, isRoot: true, operators: [] }));
    return [...causes, ...found].filter(({ isRoot }) => isRoot).map((cause) => ({ cause, view: String(view), operator, at }));
  });
  const fired = looks.flatMap(({ at, alerts }) => alerts.filter(({ isFiring }) => isFiring).flatMap(({ codes, name, operator }) => codes.map((code) => ({ cause: { code, operators: [] }, view: name, operator, at }))));
  /** @type {Map<string, number[]>} */
  const times = new Map();
  for (const { cause, view, operator, at } of [...said, ...fired].filter((one) => !isJust(one.cause, one.operator, truths))) {
    const text = `${view} of ${operator}: ${cause.code}${cause.operators.length > 0 ? ` (${cause.operators.join(", ")})` : ""}`;
    times.set(text, [...(times.get(text) ?? []), at - began]);
  }
  return [...times].map(([text, all]) => `${text}, ${all.length} times from slot ${Math.ceil(all[0])} on`);
}

/**
 * The operators that were paged more often than they have causes to be.
 * @param {Round} round
 */
export function surplusPagesOf(round) {
  const pages = onsetsOf(round).filter(({ severity }) => severity === "page");
  const allowed = round.truths.flatMap(({ paged }) => paged);
  return [...new Set(pages.map(({ operator }) => operator))].flatMap((operator) => {
    const names = pages.filter((page) => page.operator === operator).map(({ name }) => name);
    return names.length > allowed.filter((one) => one === operator).length ? `operator ${operator}: ${names.join(", ")}` : [];
  });
}

/** These tell of a block that was lost, and stay when its cause has gone. */
const OF_THE_PAST = ["CapstanProposalFailed", "CapstanProposalLost"];

/**
 * What is still wrong with `operator` in this look, but for what cannot be mended.
 * @param {Look} look
 * @param {number} operator
 * @param {Truth[]} truths
 */
export function leftOf({ statuses, alerts }, operator, truths) {
  const lasting = truths.filter(({ isForGood }) => isForGood);
  if (lasting.some(({ watched }) => watched.includes(operator))) return [];
  const status = statuses.find((one) => one.operator === operator);
  if (!status) return ["no answer"];
  const causes = status.causes.filter((cause) => cause.isRoot && !isJust(cause, operator, lasting)).map(({ code }) => code);
  // An alert without a code cannot be told from a consequence of what lasts.
  const isExcused = (/** @type {Alert} */ { codes }) => lasting.some(({ absent }) => absent.length > 0) && codes.every((code) => isJust({ code }, operator, lasting));
  // A ticket without a code may wait for hours, on the figures of the last 64 slots.
  const isOverlooked = (/** @type {Alert} */ alert) => alert.severity !== "page" && ((!alert.isFiring && alert.codes.length === 0) || isExcused(alert));
  const raised = alerts.filter((alert) => alert.operator === operator && !OF_THE_PAST.includes(alert.name) && !isOverlooked(alert) && !isLateTicket(alert));
  return [...(status.isReady ? [] : ["not ready"]), ...causes, ...raised.map(({ name }) => name)];
}

/** @typedef {{ says: string, after: number | null }} Cell */

/**
 * A row of the table. It `isAnswered` when waiting longer would not change it.
 * @typedef {{ name: string, operator: number, status: Cell, page: Cell, doctor: Cell, alert: Cell, pages: number, healed: number | null, isAnswered: boolean, flaws: string[] }} Row
 */

/**
 * The status must come to name the cause, and keep to it. Page and doctor are read once, when it has, and must agree.
 * @param {Round} round
 * @param {Truth} truth
 * @param {number} operator
 * @returns {Row}
 */
export function rowOf(round, truth, operator) {
  const { began, mended, looks, readings, truths } = round;
  const during = looks.filter(({ at }) => at < mended);
  const statuses = during.flatMap((look) => look.statuses.filter((one) => one.operator === operator));
  const named = statuses.find((one) => flawOf(one, truth) === null);
  const strayed = statuses.find((one) => named && one.at > named.at && flawOf(one, truth) !== null);
  const [page, doctor] = ["page", "doctor"].map((view) => readings.find((one) => one.view === view && one.operator === operator));
  const judged = { status: strayed ?? named ?? statuses.at(-1), page, doctor };
  const flaws = Object.entries(judged).flatMap(([view, reading]) => {
    const flaw = reading ? flawOf(reading, truth) : "no answer";
    return flaw === null ? [] : `${view}: ${reading && reading === strayed ? "later " : ""}${flaw}`;
  });

  const onsets = onsetsOf(round).filter((alert) => alert.operator === operator);
  const fired = onsets.filter(({ at }) => at < mended);
  const wanted = truth.expected.filter(({ alert }) => alert !== null);
  /** @type {(alert: Alert, expected: Expected) => boolean} */
  const tells = ({ codes, severity }, { code, alert }) => codes.includes(code) && severity === alert;
  const earliest = fired.filter(({ at }) => at === fired[0].at);
  const right = earliest.find((alert) => wanted.some((one) => tells(alert, one)));
  const first = right ?? earliest.at(0);
  if (first && !right) flaws.push(`the first alert is ${first.name}, a ${first.severity} for ${first.codes.join(", ") || "no cause"}`);
  const missing = wanted.filter((one) => !fired.some((alert) => tells(alert, one)));
  flaws.push(...missing.map(({ code, alert }) => `no ${alert} for ${code}`));

  const healed = looks.find((look) => look.at > mended && leftOf(look, operator, truths).length === 0);
  const isQuietLongEnough = wanted.length === truth.expected.length || during.some(({ at }) => named && at >= named.at + QUIET_SLOTS);
  /** @type {(reading: Reading | undefined) => Cell} */
  const cell = (reading) => ({ says: firstOf(reading), after: reading ? reading.at - began : null });
  return {
    ...{ name: truth.name, operator, status: named ? cell(named) : { says: firstOf(statuses.at(-1)), after: null }, page: cell(page), doctor: cell(doctor) },
    alert: first ? { says: first.codes.join(" ") || first.name, after: first.at - began } : { says: "none", after: null },
    pages: onsets.filter(({ severity }) => severity === "page").length,
    healed: healed && !truth.isForGood ? healed.at - mended : null,
    isAnswered: Boolean(named && page && doctor) && missing.length === 0 && isQuietLongEnough,
    flaws,
  };
}

/** @param {Round} round */
export const rowsOf = (round) => round.truths.flatMap((truth) => truth.watched.map((operator) => rowOf(round, truth, operator)));

/**
 * In Markdown, with whole slots.
 * @param {Row[]} rows
 */
export function tableOf(rows) {
  /** @param {Cell} cell */
  const text = ({ says, after }) => (after === null ? says : `${says} ${Math.ceil(after)}`);
  const lines = [
    ["Cause", "At", "Status", "Page", "Doctor", "First alert", "Pages", "Healed", "Agree"],
    ...rows.map(({ name, operator, status, page, doctor, alert, pages, healed, flaws }) => [
      ...[name, String(operator), ...[status, page, doctor, alert].map(text)],
      ...[String(pages), healed === null ? "-" : String(Math.ceil(healed)), flaws.length === 0 ? "yes" : "NO"],
    ]),
  ];
  const widths = lines[0].map((_title, column) => Math.max(...lines.map((line) => line[column].length)));
  return lines.toSpliced(1, 0, widths.map((width) => "-".repeat(width))).map((line) => `| ${line.map((cell, column) => cell.padEnd(widths[column])).join(" | ")} |`);
}
