// What follows for the page from the status's causes: by their fields, never by their sentences. Everything here is pure.
import { roleWords } from "./results.mjs";
import { list, plural } from "./words.mjs";
/** @import { Cause, Level, Status } from "./types.d.ts" */

/** @param {Cause} cause @returns {Level} */
export const levelOf = ({ is_obstacle, urgency }) => (is_obstacle || urgency === "page" ? "bad" : urgency === "ticket" ? "watch" : "none");

/** The level of the gravest of some causes. @param {Status | null} status @param {(cause: Cause) => boolean} isMeant @returns {Level} */
export function levelAmong(status, isMeant) {
  const levels = (status?.causes ?? []).filter(isMeant).map(levelOf);
  return levels.includes("bad") ? "bad" : levels.includes("watch") ? "watch" : "none";
}

/** The node's one verdict, which `capstan status` has too. @type {Record<string, { level: Level | "unknown", headline: string }>} */
const CONDITIONS = {
  well: { level: "good", headline: "Ready" },
  needs_attention: { level: "watch", headline: "Ready" },
  not_known: { level: "unknown", headline: "Not known yet" },
  not_ready: { level: "bad", headline: "Not ready" },
};

/** @param {Status} status */
export const verdictOf = ({ condition }) => CONDITIONS[condition] ?? CONDITIONS.not_known;

/** Why the node's verdict is `not_known`. @param {Status} status */
export function doubtWords({ committees = {}, inclusion = [], causes = [] }) {
  const unseen = inclusion.filter((one) => one.unconfirmed).map(({ role }) => `${roleWords(role)}s`);
  const doubts = [
    causes.some(({ code }) => code === "duplicate_check") && "it still looks for a duplicate instance",
    committees.unknown && `${plural(committees.unknown, "committee has", "committees have")} had too few duties to judge by`,
    unseen.length && `some of its ${list(unseen)} have not been seen in a block yet`,
  ].filter((one) => typeof one === "string");
  return `The node is ready, but ${doubts.join(", and ") || "it has not judged its committees yet"}.`;
}

/** Where a fault lies, and the section that has more. @type {Record<string, [string, string?]>} */
const FAULTS = {
  this_machine: ["this machine", "chain"],
  beacon_node: ["the beacon node", "beacon"],
  execution_client: ["the execution client", "chain"],
  signer: ["the remote signer", "chain"],
  relay: ["the relay", "beacon"],
  network: ["this node's network", "peers"],
  other_operators: ["other operators", "committees"],
  owner: ["the validators' owner", "validators"],
  etcd: ["etcd", "chain"],
  chain: ["the chain"],
  not_known: ["not known"],
};

/** The most first. @type {Record<string, string>} */
const STOPS = { all_duties: "all duties", signing: "attestations and blocks", some_duties: "some duties", records: "duty records", failover: "failover" };

/** @param {Cause} cause */
export const faultWords = ({ fault }) => FAULTS[fault]?.[0] ?? "";
/** The most that a cause or one of its consequences stops. A mere note, such as a wait after the start, is no outage. @param {Cause} cause @param {Cause[]} all */
export function stopsWords(cause, all) {
  const meant = [cause, ...all.filter((one) => one.explained_by === cause.code)].filter((one) => levelOf(one) !== "none");
  return Object.entries(STOPS).find(([what]) => meant.some((one) => one.stops === what))?.[1] ?? "";
}

/** The operators that a cause blames, which it does before their committees' states say so. @param {Status | null} status */
export const blamed = (status) => (status?.causes ?? []).flatMap((one) => (one.fault === "other_operators" && levelOf(one) !== "none" ? one.operators : []));

/** @param {Cause} cause */
export const placeOf = ({ fault, committee }) => (committee && fault !== "network" ? "committees" : FAULTS[fault]?.[1]);

/** What an obstacle stops, the most first, and what is said in place of the share of submitted duties. Some stop only part of it, or only soon. */
const HEADLINES = [
  ["all_duties", "All duties affected"],
  ["signing", "Signing affected"],
  ["some_duties", "Some duties affected"],
  ["records", "Records are incomplete"],
];

/** What the past's figure must give way to; empty if nothing. @param {Status | null} status */
export const denial = (status) => HEADLINES.find(([what]) => status?.causes?.some((one) => one.is_obstacle && one.stops === what))?.[1] ?? "";

/** Whether any cause that needs somebody stops a duty, be it only a note. @param {Status | null} status */
export const losesDuties = (status) => levelAmong(status, ({ stops }) => ["some_duties", "signing", "all_duties"].includes(stops)) !== "none";

/** Whether an obstacle stops blocks. @param {Status | null} status */
export const stopsBlocks = (status) => (status?.causes ?? []).some((one) => one.is_obstacle && ["signing", "all_duties"].includes(one.stops));
