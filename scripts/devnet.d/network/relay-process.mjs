// The relay of `relay.mjs` as a scenario sees it: its start, its modes and its log.
import { post, request } from "../lib/http.mjs";
import { Tail } from "../lib/tail.mjs";
import { waitFor } from "../lib/wait.mjs";
import { startScript } from "./setup/consensus.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { Network } from "./network.mjs" */
/** @import { ToldRegistration } from "./registrations.mjs" */

/**
 * How it answers requests for a header. A bid of `wei` comes `millis` after the request, for a payload that pays `recipient`.
 * @typedef {{ mode: "none" | "late" | "garbage" | "silent" } | { mode: "bid", millis: number, wei: string, recipient: string }} RelayMode
 */

/**
 * A request for a header; `hash` and `wei` are those of the bid.
 * @typedef {{ type: "header", slot: number, mode: string, micros: number, answered_micros?: number, hash?: string, wei?: string }} HeaderLine
 */

/** @typedef {{ type: "registrations", good: ToldRegistration[], bad: ToldRegistration[] } | HeaderLine | { type: "unknown" | "error" }} RelayLine */

/** @param {Layout} layout */
const logOf = (layout) => layout.path("logs", "relay.jsonl");

/**
 * Starts it, before the beacon nodes that are given its URL.
 * @param {Network} net
 * @param {number} secondsPerSlot
 */
export async function startRelay({ layout, processes }, secondsPerSlot) {
  const lateMillis = secondsPerSlot * 500; // half a slot: later than any beacon node waits for a bid
  startScript(processes, "relay", [
    ...["network/relay.mjs", "--beacon", layout.beaconUrl, "--port", String(layout.relayPort)],
    ...["--out", logOf(layout), "--late-millis", String(lateMillis)],
  ]);
  await waitFor("relay", () => request(`${layout.relayUrl}/eth/v1/builder/status`).then(() => true), { deadlineMillis: 20_000 });
}

/**
 * @param {Layout} layout
 * @param {RelayMode} mode
 */
export const setRelayMode = (layout, mode) => post(`${layout.relayUrl}/mode`, mode);

/**
 * @param {Layout} layout
 * @returns {RelayLine[]}
 */
export const readRelayLog = (layout) => new Tail(logOf(layout)).read();
