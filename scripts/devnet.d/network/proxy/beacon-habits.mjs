// Stands before a beacon node that is in step and has no relay, and answers as another client would. The habits are those of the mock beacon
// node, and are explained in `node/tools/test-support/src/beacon_node/habits.rs`. Left out is what needs a reorganisation, a sync, an import under way, a
// second signer or a validator that has left. The node behind answers for blocks and payloads as Lighthouse does.
// Since it has had the whole batch, a client that stops at a bad item only does not name it here.
import { readFileSync } from "node:fs";
import http from "node:http";
import { BeaconApi } from "../../lib/beacon-api.mjs";
import { bodyOf } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
/** @import { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http" */

/** @typedef {{ status?: number, message?: string, text?: string, paths?: string[], items?: string, epochs?: number, most?: number, keeps?: boolean, drops_blobs?: boolean }} Habit */
/** @typedef {{ status: number, headers: OutgoingHttpHeaders, body: Buffer | string }} Answer */

/** @type {Record<string, { version: string, like?: string, habits: Record<string, Habit | undefined> }>} */
export const BEACON_CLIENTS = JSON.parse(readFileSync(new URL("../../../../node/tools/test-support/habits/beacon.json", import.meta.url), "utf8"));

const DATA = "/eth/v1/validator/attestation_data";
const AGGREGATES = "/eth/v2/validator/aggregate_and_proofs";
const BLOCKS = "/eth/v2/beacon/blocks";
const PAYLOADS = "/eth/v1/beacon/execution_payload_envelopes";
const PAYLOAD_DATA = "/eth/v1/validator/payload_attestation_data";
/** Of a slot: when payload attestations are due. */
const PAYLOAD_ATTESTATIONS_DUE = 0.75;
/** @type {Record<string, string>} */
const BAD_ITEM = {
  "/eth/v2/beacon/pool/attestations": "bad_attestation",
  "/eth/v1/beacon/pool/sync_committees": "bad_sync_message",
  [AGGREGATES]: "bad_aggregate",
  "/eth/v1/validator/contribution_and_proofs": "bad_contribution",
  "/eth/v1/beacon/pool/payload_attestations": "bad_payload_attestation",
  "/eth/v1/validator/proposer_preferences": "bad_preferences",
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
 * @param {number} status
 * @returns {Answer}
 */
const empty = (status) => ({ status, headers: {}, body: "" });

/**
 * @param {Habit} habit
 * @param {object} [more]
 */
const refusal = ({ status = 500, message }, more = {}) => (message ? json(status, { code: status, message, ...more }) : empty(status));

/**
 * The block of a signed envelope with its blobs, in SSZ. Before its root are an offset, the signature, two offsets and the builder.
 * @param {Buffer} contents
 */
function blockRootOf(contents) {
  const at = contents.readUInt32LE(0) + 4 + 96 + 8 + 8;
  return `0x${contents.toString("hex", at, at + 32)}`;
}

/**
 * Whether payload attestation data say that payload and blobs are there.
 * @param {Answer} answer
 */
function isSettled({ headers, body }) {
  if (headers["content-type"] === "application/octet-stream") return Buffer.from(body).subarray(-2).every(Boolean);
  const { data } = JSON.parse(body.toString());
  return data.payload_present && data.blob_data_available;
}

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
  /** @type {string | undefined} the block whose payload came early, and was kept without its blobs */
  #kept;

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
    /** @returns {Promise<IncomingMessage>} */
    const pass = () => new Promise((resolve, reject) => http.request(this.#target, { method: request.method, path: request.url, headers }, resolve).on("error", reject).end(body));
    /** @returns {Promise<Answer>} */
    const ask = async () => {
      const given = await pass();
      return { status: given.statusCode ?? 502, headers: given.headers, body: await bodyOf(given) };
    };
    if (url.pathname === PAYLOADS) return send(await this.#payload(blockRootOf(body), ask));
    if (url.pathname === PAYLOAD_DATA) return send(await this.#payloadData(Number(url.searchParams.get("slot")), ask));
    if (!isStream) return send(this.#after(url, await ask()));
    const given = await pass();
    const status = given.statusCode ?? 502;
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
    if (pathname === "/eth/v1/validator/register_validator") return registration ? refusal(registration) : empty(200);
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
   * @param {string} root of the payload's block
   * @param {() => Promise<Answer>} ask passes the payload on to the node
   */
  async #payload(root, ask) {
    const { early_payload: early, known_payload: known } = this.#habits;
    const isKnown = known && (this.#kept === root || (await this.#hasPayload(root)));
    if (isKnown && known.drops_blobs) return refusal(known);
    const answer = await ask();
    if (early && answer.body.includes("BlockRootUnknown")) {
      if (early.keeps) this.#kept = root;
      return refusal(early);
    }
    return isKnown && answer.status === 200 ? refusal(known) : answer;
  }

  /** @param {string} root */
  async #hasPayload(root) {
    const { ok, body } = await fetch(`${this.#target}${PAYLOADS}/${root}`);
    await body?.cancel();
    return ok;
  }

  /**
   * @param {number} slot
   * @param {() => Promise<Answer>} ask passes the request on to the node
   */
  async #payloadData(slot, ask) {
    const { other_slots_payload_data: other, unsettled_payload_data: unsettled } = this.#habits;
    const { genesisMillis, slotMillis } = await this.#node.clock();
    const intoSlot = (Date.now() - genesisMillis) / slotMillis - slot;
    if (other && Math.floor(intoSlot) !== 0) return refusal(other);
    const answer = await ask();
    return unsettled && intoSlot < PAYLOAD_ATTESTATIONS_DUE && answer.status === 200 && !isSettled(answer) ? refusal(unsettled) : answer;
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
    if (pathname === BLOCKS && answer.status === 202) return habits.known_block ? refusal(habits.known_block) : empty(200);
    if (pathname.startsWith("/eth/v1/validator/duties/ptc/") && answer.status === 400 && habits.ptc_before_fork) return refusal(habits.ptc_before_fork);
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
