// Judges the log of the passive peer (`listener` of node/tools/testkit): which fork carries the duties of which slots, and whose
// partial signatures were on the wire.
import { valueAt, valueOrNew } from "../lib/maps.mjs";
import { inWindow, slotsOf } from "../lib/window.mjs";
/** @import { DutyRow, SlotDuty, Window } from "../lib/types.mjs" */

/** Roles as the wire numbers them (ssv-spec types/runner_role.go). */
export const WIRE_ROLE = { committee: 0, aggregator: 1, proposer: 2, syncContribution: 3, registration: 4, exit: 5, aggregatorCommittee: 6 };
const { committee, aggregator, proposer, syncContribution, registration, exit, aggregatorCommittee } = WIRE_ROLE;

/**
 * What the messages of each fork look like: their topics (SIPs network_topics_minhash), the roles of duties that are in every
 * epoch of a chain whose validators all aggregate, and those that come seldom.
 */
const FORKS = {
  alan: { topic: /^ssv\.v2\.\d+$/, always: [committee, aggregator, proposer, syncContribution], seldom: [registration, exit] },
  boole: { topic: /^\/ssv\/local\/boole\/\d+$/, always: [committee, proposer, aggregatorCommittee], seldom: [registration, exit] },
};

/** @typedef {keyof typeof FORKS} Fork */

/** @typedef {Record<Fork, string | undefined>} Domains */

/**
 * A line of the listener's log: a message of a duty, or bytes that it could not read.
 * @typedef {{ topic: string, slot: number, domain: string, role: number, kind: string, operators: number[], validators: number[] }
 *   | { topic: string, slot?: undefined }} ListenerLine
 */

/** @typedef {{ topic: string, slot?: number, operators?: number[], why: string }} Astray */

/**
 * The domains of both forks, out of the text of a network file.
 * @param {string} networkFile
 * @returns {Domains}
 */
export function domainsOf(networkFile) {
  const [, section] = /^\[domains\]\n((?:.+\n)*)/m.exec(networkFile) ?? [];
  /** @param {string} fork */
  const domain = (fork) => new RegExp(`^${fork} = "(0x[0-9a-f]{8})"$`, "m").exec(section ?? "")?.[1];
  return { alan: domain("alan"), boole: domain("boole") };
}

/**
 * The fork of every message by the slot that it is about: its topic, its domain and its role must all be of that slot's fork. In
 * each epoch of the window every operator must be heard, in every role that the fork has in each epoch.
 * @param {object} input
 * @param {ListenerLine[]} input.lines of the listener's log
 * @param {Window} input.window
 * @param {number} input.booleSlot the first slot of Boole
 * @param {number} input.slotsPerEpoch
 * @param {Domains} input.domains
 * @param {number[]} input.operators
 */
export function judgeForkMessages({ lines, window, booleSlot, slotsPerEpoch, domains, operators }) {
  const counts = { alan: 0, boole: 0 };
  /** @type {Astray[]} */
  const astray = [];
  /** @type {Map<number, { fork: Fork, heard: Set<string> }>} */
  const epochs = new Map();
  for (const slot of slotsOf(window)) epochs.set(Math.floor(slot / slotsPerEpoch), { fork: slot < booleSlot ? "alan" : "boole", heard: new Set() });
  for (const line of lines) {
    if (line.slot === undefined) {
      astray.push({ ...line, why: "unreadable" });
      continue;
    }
    const { topic, slot, domain, role } = line;
    if (!inWindow(window, slot)) continue;
    const fork = slot < booleSlot ? "alan" : "boole";
    const form = FORKS[fork];
    counts[fork] += 1;
    const why = [
      ...(form.topic.test(topic) ? [] : [`topic ${topic}`]),
      ...(domain === domains[fork] ? [] : [`domain ${domain}`]),
      ...(form.always.includes(role) || form.seldom.includes(role) ? [] : [`role ${role}`]),
    ];
    if (why.length > 0) astray.push({ ...line, why: why.join(", ") });
    else for (const operator of line.operators) valueAt(epochs, Math.floor(slot / slotsPerEpoch)).heard.add(`${role}/${operator}`);
  }
  /** @type {string[]} */
  const unheard = [];
  for (const [epoch, { fork, heard }] of epochs) {
    for (const role of FORKS[fork].always) if (![...heard].some((key) => key.startsWith(`${role}/`))) unheard.push(`role ${role} in epoch ${epoch}`);
    for (const operator of operators) if (![...heard].some((key) => key.endsWith(`/${operator}`))) unheard.push(`operator ${operator} in epoch ${epoch}`);
  }
  return { counts, astray, unheard };
}

/**
 * Where a duty's partial signatures of this operator travel, by the ledger's name of its role, before Boole.
 * @type {Record<string, number | undefined>}
 */
const GUARDED = { attester: committee, aggregator, proposer };

/**
 * How many partial signatures each operator sent for each validator, by slot and role.
 * @param {ListenerLine[]} lines
 */
function signatureCounts(lines) {
  /** @type {Map<string, Map<number, number>>} */
  const counts = new Map();
  for (const line of lines) {
    if (line.slot === undefined || line.kind !== "partial_signatures") continue;
    const { slot, role, operators, validators } = line;
    for (const validator of validators) {
      const byOperator = valueOrNew(counts, `${role}/${slot}/${validator}`, () => new Map());
      byOperator.set(operators[0], (byOperator.get(operators[0]) ?? 0) + 1);
    }
  }
  return counts;
}

/**
 * Whether what an operator withheld by its own word is missing on the wire: for each duty it sent fewer partial signatures than
 * the others. Duties of which the listener heard nothing are not counted.
 * @param {object} input
 * @param {ListenerLine[]} input.lines
 * @param {DutyRow[]} input.rows of that operator's ledger, of slots before Boole
 * @param {number} input.operator
 */
export function judgeWithheld({ lines, rows, operator }) {
  const counts = signatureCounts(lines);
  /** @type {{ told: number, heard: number, sent: string[] }} */
  const account = { told: rows.length, heard: 0, sent: [] };
  for (const { role, slot, validator_index: validator } of rows) {
    const byOperator = counts.get(`${GUARDED[role]}/${slot}/${validator}`);
    if (byOperator === undefined) continue;
    account.heard += 1;
    const others = Math.max(0, ...[...byOperator].filter(([other]) => other !== operator).map(([, count]) => count));
    if ((byOperator.get(operator) ?? 0) >= others) account.sent.push(`${role}/${slot}/${validator}`);
  }
  return account;
}

/**
 * Of `duties` of an operator's validators: in how many it sent as many partial signatures for the vote as the others.
 * @param {{ lines: ListenerLine[], duties: SlotDuty[], operator: number }} input
 */
export function signedShare({ lines, duties, operator }) {
  const counts = signatureCounts(lines);
  let signed = 0;
  for (const { slot, validator } of duties) {
    /** @type {Map<number, number>} */
    const byOperator = counts.get(`${committee}/${slot}/${validator}`) ?? new Map();
    const own = byOperator.get(operator) ?? 0;
    if (own > 0 && own >= Math.max(...byOperator.values())) signed += 1;
  }
  return { due: duties.length, signed, share: duties.length === 0 ? 0 : signed / duties.length };
}
