// Serves the page as the node does, with answers from elsewhere.
import { readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { listen } from "../devnet.d/lib/http.mjs";
import { NEWEST, REASONS, SLOT, submittedDuty } from "./samples.mjs";
/** @import { Sample } from "./samples.mjs" */

const FOLDER = new URL("../../node/interfaces/api/page/", import.meta.url);

/** @type {Record<string, string>} */
const TYPES = { ".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".mjs": "text/javascript; charset=utf-8" };

/** What the node sends, so that whatever it would forbid fails here too. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/** What the node embeds. */
export const pageFiles = () => readdirSync(FOLDER).filter((name) => path.extname(name) in TYPES);

/** @param {string} line */
const isComment = (line) => line.startsWith("//") || (line.startsWith("/*") && line.indexOf("*/") === line.length - 2 && line.endsWith("*/"));

/** The bytes that the node serves of a file: the rule is that of `compact` in node/interfaces/api/src/page.rs. @param {string} name */
export function readPageFile(name) {
  const lines = readFileSync(new URL(name, FOLDER), "utf8").split(/\r?\n/).map((line) => line.replace(/^ +/, ""));
  return Buffer.from(lines.filter((line) => line !== "" && !isComment(line)).map((line) => `${line}\n`).join(""));
}

/** @typedef {{ code: number, body: string }} Answer */
/** Answers a path below /v1/ with its query; null lets the connection drop, as a node that is down does. @typedef {(asked: URL) => Answer | null | Promise<Answer>} Answering */

/** @param {unknown} value @param {number} [code] @returns {Answer} */
const json = (value, code = 200) => ({ code, body: JSON.stringify(value) });

/** Answers as a node in this state. @param {Sample} sample @param {URL} asked @returns {Answer} */
export function answerFrom(sample, { pathname, searchParams }) {
  const [from, to] = [Number(searchParams.get("from_slot")), Number(searchParams.get("to_slot"))];
  const isAsked = (/** @type {{ slot: number }} */ { slot }) => slot >= from && slot <= to;
  if (to - from >= 64) return json({ error: "at most 64 slots a question: ask in parts" }, 400);
  switch (pathname) {
    case "/v1/status":
      return json(sample.status);
    case "/v1/slots":
      return json({ slots: Array.from({ length: to - from + 1 }, (_, index) => slotFrom(sample, from + index)) });
    case "/v1/duties":
      return json({ duties: dutiesFrom(sample, isAsked, searchParams), balance: sample.status.duties });
    case "/v1/committees":
      return json({ from_slot: sample.status.slot - 63, to_slot: sample.status.slot, committees: sample.committees });
    case "/v1/clusters":
      return json({ clusters: (sample.clusters ?? []).filter(({ owner }) => owner === (searchParams.get("owners") ?? owner)) });
    case "/v1/rewards":
      return json(rewardsFrom(sample, searchParams));
    case "/v1/peers":
      return json({ peers: sample.peers });
    case "/v1/reasons":
      return json({ reasons: REASONS });
    case "/v1/validators":
      return json(validatorsFrom(sample, searchParams));
    default:
      return json({ error: "there is no such thing" }, 404);
  }
}

/** A slot without records is answered too. @param {Sample} sample @param {number} slot */
const slotFrom = ({ slots }, slot) => slots[SLOT - slot] ?? { slot, epoch: null, submitted: 0, failed: 0, running: 0, not_selected: 0, reasons: {} };

/** A busy node answers with the later epochs only. @param {Sample} sample @param {URLSearchParams} asked */
function rewardsFrom({ rewards, status: { slots_per_epoch: length = 0 } }, asked) {
  if (!rewards) return { epochs: [], blocks: [] };
  const to = Number(asked.get("to_epoch"));
  const from = Math.max(Number(asked.get("from_epoch")), to - (rewards.atOnce ?? 256) + 1);
  const epochs = Array.from({ length: to - from + 1 }, (_, index) => ({ epoch: from + index, ...rewards.epoch(NEWEST - from - index) }));
  const blocks = rewards.blocks.filter((one) => one.validator_index === Number(asked.get("indices") ?? one.validator_index));
  return { epochs, blocks: blocks.filter(({ slot }) => slot >= from * length && slot < (to + 1) * length) };
}

/** Submitted duties are made when they are asked for, one a slot. @param {Sample} sample @param {(one: { slot: number }) => boolean} isAsked @param {URLSearchParams} asked */
function dutiesFrom({ slots, duties, latency }, isAsked, asked) {
  const submitted = latency ? slots.filter((one) => isAsked(one) && one.submitted > 0).map(({ slot }) => submittedDuty(slot, latency(slot))) : [];
  const all = [...duties.filter(isAsked), ...submitted].filter((one) => one.outcome === (asked.get("outcome") ?? one.outcome) && one.role === (asked.get("role") ?? one.role));
  const committee = asked.get("committee");
  const whose = all.filter((one) => one.validator_index === Number(asked.get("validator") ?? one.validator_index));
  return whose.sort((a, b) => a.slot - b.slot).slice(0, Number(asked.get("limit") ?? Infinity)).map((one) => ({ ...one, committee_id: committee ?? one.committee_id }));
}

/** @param {Sample} sample @param {URLSearchParams} asked */
function validatorsFrom({ validators }, asked) {
  const [state, name, after, owner] = ["state", "validator", "after", "owners"].map((field) => asked.get(field));
  const all = validators
    .filter((one) => (!owner || one.owner === owner) && (!state || one.state === state) && (!name || [one.public_key, String(one.index)].includes(name)))
    .sort((a, b) => (a.public_key < b.public_key ? -1 : 1));
  const rest = all.filter((one) => one.public_key > (after ?? ""));
  const page = rest.slice(0, Number(asked.get("limit") ?? 100));
  return { validators: page, total: all.length, next: rest.length > page.length ? page.at(-1)?.public_key : null };
}

/** Answers as the node at this address does. @param {string} node @returns {Answering} */
export const answerOf = (node) => async (asked) => {
  const response = await fetch(new URL(asked.pathname + asked.search, node), { signal: AbortSignal.timeout(10_000) });
  return { code: response.status, body: await response.text() };
};

/** @param {Answering} answering @param {number} port 0 takes any free one */
export async function serve(answering, port) {
  const files = pageFiles();
  const server = createServer((request, response) => {
    const asked = new URL(request.url ?? "/", "http://127.0.0.1");
    const name = asked.pathname === "/" ? "index.html" : asked.pathname.slice(1);
    if (files.includes(name)) {
      response.writeHead(200, { "content-type": TYPES[path.extname(name)], "content-security-policy": POLICY, "cache-control": "no-cache" });
      response.end(readPageFile(name));
      return;
    }
    if (!asked.pathname.startsWith("/v1/")) {
      response.writeHead(404).end();
      return;
    }
    // without an answer the page must see what it sees of a node that is down
    Promise.resolve(answering(asked)).then(
      (answer) => (answer ? response.writeHead(answer.code, { "content-type": "application/json" }).end(answer.body) : response.destroy()),
      () => response.destroy(),
    );
  });
  const close = () => {
    server.close();
    server.closeAllConnections();
  };
  return { url: `${await listen(server, port)}/`, close };
}
