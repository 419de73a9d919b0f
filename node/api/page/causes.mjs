// What follows for the page from the status's causes: by their fields, never by their sentences. Everything here is pure.
/** @import { Cause, Level, Status } from "./types.d.ts" */

/** @param {Cause} cause @returns {Level} */
export const levelOf = ({ is_obstacle, urgency }) => (is_obstacle || urgency === "page" ? "bad" : urgency === "ticket" ? "watch" : "none");

/** The level of the gravest of some causes. @param {Status | null} status @param {(cause: Cause) => boolean} isMeant @returns {Level} */
export function levelAmong(status, isMeant) {
  const levels = (status?.causes ?? []).filter(isMeant).map(levelOf);
  return levels.includes("bad") ? "bad" : levels.includes("watch") ? "watch" : "none";
}

/** A ready node with a cause that needs somebody is not green. @param {Status} status @returns {Level} */
export const bannerLevel = (status) => (!status.ready ? "bad" : levelAmong(status, () => true) === "none" ? "good" : "watch");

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

/** @type {Record<string, string>} */
const STOPS = { records: "duty records", some_duties: "some duties", signing: "attestations and blocks", all_duties: "all duties", failover: "failover" };

/** @param {Cause} cause */
export const faultWords = ({ fault }) => FAULTS[fault]?.[0] ?? "";
/** @param {Cause} cause */
export const stopsWords = ({ stops }) => STOPS[stops] ?? "";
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
