// Plays one beacon node of one operator: the real one, behind that operator's logging proxy, with whatever is wrong with it at the moment.
import http from "node:http";
import { unixMicros } from "../lib/clock.mjs";
import { EventReader } from "../lib/events.mjs";
import { bodyOf, listen, request, setListening } from "../lib/http.mjs";
import { sleep } from "../lib/wait.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */
/** @import { AttestationData } from "../lib/types.mjs" */

/**
 * @typedef {"down" | "cannot-start" | "thin" | "unjustified" | "rebuilt" | "finality-refused" | "spare-optimistic" | "optimistic" | "clock-ahead" | "forgotten-fallback"
 *   | "wrong-date" | "registration" | "failed-writes" | "full-disk" | "registry-unwritten" | "post-refused" | "validators-refused" | "starved"} Kind
 */

/**
 * With those that no bad day has. `slow` delays attestations by `amount` milliseconds, `unknown-fork` announces one for the epoch `amount`, `swallows`
 * passes no attestation and no block on, `publishing-refused` refuses blocks, aggregates and contributions and knows no block by its root, and `old-source` has justified one epoch fewer, but at least epoch `amount`.
 * @typedef {Kind | "gone" | "spare-gone" | "syncing" | "slow" | "duties-refused" | "unknown-fork" | "relay-dead" | "recipients-refused" | "swallows" | "publishing-refused" | "old-source"} AnyKind
 */

/** @typedef {Omit<Fault, "kind"> & { kind: AnyKind }} AnyFault */

/**
 * Something that is wrong with `operators`, or with the chain, in the slots `from` to `to`. One that `isLasting` goes on to the end of its day, and
 * `to` is at first the slot by which it would have done its harm. `amount` is in the unit of its kind; for a fork it is the first slot.
 * @typedef {{ kind: Kind, operators: number[], from: number, to: number, amount?: number, isLasting?: boolean }} Fault
 */

/** The roots of invalid blocks begin so, and end with their slots. */
const INVALID = "badb10c0".repeat(6);
/** @param {number} slot */
const invalidRoot = (slot) => `0x${INVALID}${slot.toString(16).padStart(16, "0")}`;

/**
 * Whether the body of a request names an invalid block, in JSON or SSZ.
 * @param {Buffer} body
 */
export const namesInvalidBlock = (body) => body.includes(INVALID) || body.includes(INVALID, 0, "hex");

const NEVER = "18446744073709551615";
const VALIDATORS = /^\/eth\/v1\/beacon\/states\/[^/]+\/validators/;
/** What an optimistic node refuses, as Lodestar does. It gives attestation data all the same. */
const NEEDS_VERIFIED_HEAD = /^\/eth\/v\d\/validator\/(blocks|sync_committee_contribution)/;
const VOTE_DATA = "/eth/v1/validator/attestation_data";
const SUBMISSIONS = /\/beacon\/(pool\/|(blinded_)?blocks)/;

/** @typedef {{ status: number, json: object }} Answer */

/** @type {(status: number, message: string) => Answer} */
const refusal = (status, message) => ({ status, json: { code: status, message } });
/** @type {(data: object, more?: object) => Answer} */
const answerOf = (data, more) => ({ status: 200, json: { ...more, data } });

export class StandIn {
  #real;
  #server = http.createServer({ keepAliveTimeout: 0 }, (asked, answer) => void this.#serve(asked, answer).catch(() => answer.destroy()));
  /** @type {Set<ServerResponse>} */
  #streams = new Set();
  /** The real node's last head event, whose dependent roots the invalid heads share. */
  #head = {};
  #slot = 0;
  url = "";
  /** @type {AnyFault[]} */
  #faults = [];
  /**
   * How often each fault has changed an answer.
   * @type {Map<AnyFault, number>}
   */
  struck = new Map();
  /**
   * Requests that published something for an invalid block.
   * @type {{ slot: number, path: string }[]}
   */
  unverified = [];

  /** @param {string} real */
  constructor(real) {
    this.#real = real;
  }

  async listen() {
    this.url = await listen(this.#server);
    return this;
  }

  /** It does not keep the program running. */
  unref() {
    this.#server.unref();
    return this;
  }

  close() {
    setListening(this.#server, this.url, false);
  }

  /**
   * A slot begins, with these faults. An optimistic node has a new invalid head in each.
   * @param {number} slot
   * @param {AnyFault[]} faults
   */
  enter(slot, faults) {
    this.#slot = slot;
    const wasGone = this.#isGone();
    this.#faults = faults;
    if (this.#isGone() !== wasGone) setListening(this.#server, this.url, wasGone);
    if (!this.#isOptimistic() || this.#isStuck()) return;
    const head = { ...this.#head, slot: String(slot), block: invalidRoot(slot), epoch_transition: false, execution_optimistic: true };
    for (const stream of this.#streams) stream.write(`event: head\ndata: ${JSON.stringify(head)}\n\n`);
  }

  /**
   * The present fault of one of these kinds, which counts as having struck.
   * @param {...AnyKind} kinds
   */
  #strike(...kinds) {
    const fault = this.#faults.find(({ kind }) => kinds.includes(kind));
    if (fault) this.struck.set(fault, (this.struck.get(fault) ?? 0) + 1);
    return fault;
  }

  #isGone() {
    return this.#faults.some(({ kind }) => kind === "gone" || kind === "spare-gone");
  }

  #isOptimistic() {
    return this.#faults.some(({ kind }) => kind === "optimistic" || kind === "spare-optimistic");
  }

  /** The first slot that this node lacks: that of a fork which it does not know, once that has come, or the one up to which it has synced. */
  #firstMissed() {
    return this.#faults.find(({ kind, amount = 0 }) => (kind === "forgotten-fallback" || kind === "syncing") && this.#slot >= amount)?.amount;
  }

  #isStuck() {
    return this.#firstMissed() !== undefined;
  }

  /**
   * @param {IncomingMessage} asked
   * @param {ServerResponse} answer
   */
  async #serve(asked, answer) {
    const { url: path = "", method = "GET", headers } = asked;
    const body = await bodyOf(asked);
    if (namesInvalidBlock(body)) this.unverified.push({ slot: this.#slot, path });
    const slow = path.startsWith(VOTE_DATA) || path.includes("/beacon/pool/") ? this.#strike("slow") : undefined;
    if (slow) await sleep(slow.amount ?? 0);
    const own = await this.#answer(method, path);
    if (own) return void answer.writeHead(own.status, { "content-type": "application/json", ...this.#date() }).end(JSON.stringify(own.json));
    const passed = http.request(this.#real, { path, method, headers }, (given) => {
      answer.writeHead(given.statusCode ?? 502, { ...given.headers, ...this.#date() });
      given.on("error", () => answer.destroy());
      if (given.headers["content-type"]?.startsWith("text/event-stream")) this.#passEvents(given, answer);
      else given.pipe(answer);
    });
    answer.on("close", () => answer.writableFinished || passed.destroy());
    passed.on("error", () => answer.destroy()).end(body);
  }

  #date() {
    const behind = this.#strike("wrong-date")?.amount;
    return behind === undefined ? {} : { date: new Date(Date.now() - 1_000 * behind).toUTCString() };
  }

  /**
   * A node that has left the chain tells nothing of it.
   * @param {IncomingMessage} given
   * @param {ServerResponse} answer
   */
  #passEvents(given, answer) {
    const events = new EventReader(({ event, data }) => {
      if (event === "head") this.#head = JSON.parse(data);
      if (!this.#isOptimistic() && !this.#isStuck()) answer.write(`event: ${event}\ndata: ${data}\n\n`);
    });
    this.#streams.add(answer.on("close", () => this.#streams.delete(answer)));
    answer.flushHeaders();
    given.on("data", (bytes) => events.push(bytes, unixMicros())).on("end", () => answer.end());
  }

  /**
   * What the real node has under `data`.
   * @template {object} [T=object]
   * @param {string} path
   */
  async #ask(path) {
    /** @type {{ data: T }} */
    const { data } = await request(`${this.#real}${path}`, { headers: { accept: "application/json" } });
    return data;
  }

  /**
   * The answer that a fault gives in the place of the real node, if one does.
   * @param {string} method
   * @param {string} path
   * @returns {Promise<Answer | null>}
   */
  async #answer(method, path) {
    if (VALIDATORS.test(path) && (this.#strike("validators-refused") || (method === "POST" && this.#strike("post-refused")))) return refusal(405, "method not allowed");
    if (path.endsWith("/finality_checkpoints") && this.#strike("finality-refused")) return refusal(503, "busy");
    if (path === "/eth/v1/config/spec" && this.#strike("forgotten-fallback")) return answerOf({ ...(await this.#ask(path)), FULU_FORK_EPOCH: NEVER });
    if (path.includes("/duties/") && this.#strike("duties-refused")) return refusal(400, "bad request");
    if (path === "/eth/v1/validator/register_validator" && this.#strike("relay-dead")) return refusal(500, "no successful relay response");
    if (path === "/eth/v1/validator/prepare_beacon_proposer" && this.#strike("recipients-refused")) return refusal(403, "forbidden");
    if (method === "POST" && SUBMISSIONS.test(path) && this.#strike("swallows")) return { status: 200, json: {} };
    if (method === "POST" && /_and_proofs$|\/beacon\/(blinded_)?blocks/.test(path) && this.#strike("publishing-refused")) return refusal(400, "bad request");
    // A block that another operator has published counts as done.
    if (/\/beacon\/((blinded_)?blocks|headers)\/0x/.test(path) && this.#strike("publishing-refused")) return refusal(404, "unknown block");
    const unknown = path === "/eth/v1/config/spec" ? this.#strike("unknown-fork") : undefined;
    if (unknown) return answerOf({ ...(await this.#ask(path)), UNHEARD_FORK_EPOCH: String(unknown.amount), UNHEARD_FORK_VERSION: "0x7f000001" });
    const behind = path.startsWith(VOTE_DATA) ? this.#strike("old-source") : undefined;
    if (behind) {
      /** @type {AttestationData} */
      const data = await this.#ask(path);
      return answerOf({ ...data, source: { ...data.source, epoch: String(Math.max(behind.amount ?? 0, Number(data.source.epoch) - 1)) } });
    }
    const missed = this.#firstMissed();
    if (missed !== undefined) {
      if (path === "/eth/v1/node/syncing") return answerOf({ ...(await this.#ask(path)), head_slot: String(missed - 1), sync_distance: String(this.#slot - missed + 1), is_syncing: true });
      return /\/(validator|pool|blocks|states)\b/.test(path) ? refusal(503, "the node is syncing") : null;
    }
    return method === "GET" && this.#isOptimistic() ? this.#answerOptimistically(path) : null;
  }

  /** @param {string} path */
  async #answerOptimistically(path) {
    const [slot, optimistic] = [this.#slot, { execution_optimistic: true, finalized: false }];
    this.#strike("optimistic", "spare-optimistic");
    if (NEEDS_VERIFIED_HEAD.test(path)) return refusal(503, "the head is optimistic");
    if (path === "/eth/v1/node/syncing") return answerOf({ ...(await this.#ask(path)), head_slot: String(slot), sync_distance: "0", is_optimistic: true });
    if (path === "/eth/v1/beacon/blocks/head/root") return answerOf({ root: invalidRoot(slot) }, optimistic);
    if (path.startsWith(VOTE_DATA)) {
      /** @type {AttestationData} */
      const data = await this.#ask(path);
      return answerOf({ ...data, beacon_block_root: invalidRoot(Math.min(slot, Number(data.slot))) });
    }
    const [, id = ""] = /^\/eth\/v1\/beacon\/headers\/(\w+)$/.exec(path) ?? [];
    if (id !== "head" && !id.includes(INVALID)) return null;
    const of = id === "head" ? slot : Number.parseInt(id.slice(-16), 16);
    /** @type {{ header: { message: object } }} */
    const { header } = await this.#ask("/eth/v1/beacon/headers/head");
    return answerOf({ root: invalidRoot(of), canonical: true, header: { ...header, message: { ...header.message, slot: String(of) } } }, optimistic);
  }
}
