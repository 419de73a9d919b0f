// Stands before a beacon node that is in step and has no relay, and answers as another client would. The habits are those of the mock beacon
// node, and are explained in `node/tools/test-support/src/beacon_node/habits.rs`. Left out is what needs a reorganisation, a sync or a validator that
// has left; and since the node behind has had the whole batch, a client that stops at a bad item only does not name it here.
import { readFileSync } from "node:fs";
import http from "node:http";
import { BeaconApi } from "../../lib/beacon-api.mjs";
import { bodyOf } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
/** @import { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http" */

/** @typedef {{ status?: number, message?: string, text?: string, paths?: string[], items?: string, epochs?: number, most?: number }} Habit */
/** @typedef {{ status: number, headers: OutgoingHttpHeaders, body: Buffer | string }} Answer */

/** @type {Record<string, { version: string, like?: string, habits: Record<string, Habit | undefined> }>} */
export const BEACON_CLIENTS = JSON.parse(readFileSync(new URL("../../../../node/tools/test-support/habits/beacon.json", import.meta.url), "utf8"));

const DATA = "/eth/v1/validator/attestation_data";
const AGGREGATES = "/eth/v2/validator/aggregate_and_proofs";
/** @type {Record<string, string>} */
const BAD_ITEM = {
  "/eth/v2/beacon/pool/attestations": "bad_attestation",
  "/eth/v1/beacon/pool/sync_committees": "bad_sync_message",
  [AGGREGATES]: "bad_aggregate",
  "/eth/v1/validator/contribution_and_proofs": "bad_contribution",
};
/** @type {Record<string, string>} */
const NOTHING = { "/eth/v2/validator/aggregate_attestation": "no_aggregate", "/eth/v1/validator/sync_committee_contribution": "no_contribution" };

/**
 * @param {number} status
 * @param {unknown} value
 * @returns {Answer}
 */
const json = (status, value) => ({ status, headers: { "content-type": "application/json" }, body: JSON.stringify(value) });

/**
 * @param {Habit} habit
 * @param {object} [more]
 */
const refusal = ({ status = 500, message }, more = {}) => json(status, { code: status, message, ...more });

/**
 * Of the minimal preset: no bits, and the point at infinity.
 * @param {URLSearchParams} query
 */
const contributionOfNobody = (query) => json(200, { data: { ...Object.fromEntries(query), aggregation_bits: "0x00", signature: `0xc0${"00".repeat(95)}` } });

class Acting {
  #version;
  #habits;
  #target;
  #node;
  /** @type {{ slot: number, answer: Answer } | undefined} */
  #firstData;

  /**
   * @param {string} client
   * @param {string} target the URL of the node behind
   */
  constructor(client, target) {
    const { version, like, habits } = BEACON_CLIENTS[client];
    this.#version = version;
    this.#habits = { ...(like ? BEACON_CLIENTS[like].habits : {}), ...habits };
    this.#target = target;
    this.#node = new BeaconApi(target);
  }

  /**
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   */
  async serve(request, response) {
    const body = await bodyOf(request);
    const url = new URL(request.url ?? "/", this.#target);
    const { lacks_head_v2: lacks, greets, json_only: jsonOnly } = this.#habits;
    const isStream = url.pathname === "/eth/v1/events";
    /** @param {Answer} answer */
    const send = (answer) => void response.writeHead(answer.status, answer.headers).end(answer.body);
    if (isStream && lacks && url.search.includes("head_v2")) return lacks.status === 200 ? response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders() : send(refusal(lacks));
    const own = await this.#before(url, body);
    if (own) return send(own);

    const headers = { ...request.headers, ...(jsonOnly?.paths?.includes(url.pathname) ? { accept: "application/json" } : {}) };
    /** @type {IncomingMessage} */
    const given = await new Promise((resolve, reject) => http.request(this.#target, { method: request.method, path: request.url, headers }, resolve).on("error", reject).end(body));
    const status = given.statusCode ?? 502;
    if (!isStream) return send(this.#after(url, { status, headers: given.headers, body: await bodyOf(given) }));
    response.writeHead(status, given.headers).flushHeaders();
    if (greets?.text && status === 200) response.write(greets.text);
    response.on("close", () => given.destroy());
    given.on("error", () => response.destroy()).pipe(response);
  }

  /**
   * The client's own answer, where it does not leave that to the node.
   * @param {URL} url
   * @param {Buffer} body
   */
  async #before({ pathname, searchParams }, body) {
    const { no_relay_registration: registration, no_relay_block: block, liveness_off: liveness, many_aggregates: many } = this.#habits;
    if (pathname === "/eth/v1/node/version") return json(200, { data: { version: this.#version } });
    if (pathname === "/eth/v1/validator/register_validator") return registration ? refusal(registration) : { status: 200, headers: {}, body: "" };
    if (pathname === "/eth/v2/beacon/blinded_blocks" && block) return refusal(block);
    if (pathname.startsWith("/eth/v1/validator/liveness/") && liveness) return refusal(liveness);
    if (pathname === AGGREGATES && many?.most && JSON.parse(body.toString()).length > many.most) return refusal(many);
    return pathname === DATA ? this.#data(Number(searchParams.get("slot"))) : undefined;
  }

  /** @param {number} slot */
  async #data(slot) {
    const { past_data: past } = this.#habits;
    const age = (await this.#node.currentSlot()) - slot;
    if (past && age > (past.epochs ?? 0) * SLOTS_PER_EPOCH) return refusal(past);
    return this.#firstData?.slot === slot ? this.#firstData.answer : undefined;
  }

  /**
   * The node's answer in the client's words.
   * @param {URL} url
   * @param {Answer} answer
   * @returns {Answer}
   */
  #after({ pathname, searchParams }, answer) {
    const habits = this.#habits;
    const read = () => JSON.parse(answer.body.toString());
    if (pathname === "/eth/v1/node/syncing" && answer.status === 200 && habits.syncing_at_head) return json(200, { data: { ...read().data, is_syncing: true } });
    if (pathname === DATA && answer.status === 200 && habits.keeps_first_data) {
      // Without its date, or the clock would seem wrong.
      const { date: _date, ...headers } = answer.headers;
      this.#firstData = { slot: Number(searchParams.get("slot")), answer: { ...answer, headers } };
    }
    const nothing = habits[NOTHING[pathname]];
    if (nothing && answer.status === 404) return nothing.status === 200 ? contributionOfNobody(searchParams) : refusal(nothing);
    const bad = habits[BAD_ITEM[pathname]];
    /** @type {{ index: number }[] | undefined} */
    const failures = bad && answer.status === 400 ? read().failures : undefined;
    if (!bad || !failures) return answer;
    const named = failures.map((failure) => ({ ...failure, index: habits.quotes_index ? String(failure.index) : failure.index }));
    return refusal(bad, bad.items === "named" ? { failures: named } : {});
  }
}

/**
 * What answers requests as `client`, before the beacon node at `target`.
 * @param {string} client one of `BEACON_CLIENTS`
 * @param {string} target
 * @returns {(request: IncomingMessage, response: ServerResponse) => Promise<void>}
 */
export function asBeaconClient(client, target) {
  const acting = new Acting(client, target);
  return (request, response) => acting.serve(request, response);
}
