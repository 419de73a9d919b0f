// A faulty builder relay: it takes registrations and checks their signatures, and answers header requests according to
// its mode: no bid (204), late, garbage, never, or with a bid for an empty payload, whose block it publishes.
//   node network/relay.mjs --beacon URL --port N --out FILE --late-millis N
// `POST /mode` with a `RelayMode` changes the mode. What was asked and answered goes to FILE, a line of JSON each.
import http from "node:http";
import { parseArgs } from "node:util";
import { unixMicros } from "../lib/clock.mjs";
import { messageOf } from "../lib/errors.mjs";
import { exitOnSignal } from "../lib/exit.mjs";
import { given } from "../lib/given.mjs";
import { prefixedHex } from "../lib/hex.mjs";
import { bodyOf, listen } from "../lib/http.mjs";
import { valueOrNew } from "../lib/maps.mjs";
import { sleep } from "../lib/wait.mjs";
import { Bids } from "./bids.mjs";
import { emptyPayload } from "./empty-payload.mjs";
import { connect } from "./helper/client.mjs";
import { Journal } from "./proxy/journal.mjs";
import { readRegistrations } from "./registrations.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */
/** @import { Answer, Built } from "./bids.mjs" */
/** @import { Connection } from "./helper/client.mjs" */
/** @import { RelayMode } from "./relay-process.mjs" */

const { values: args } = parseArgs({
  options: { beacon: { type: "string" }, port: { type: "string" }, out: { type: "string" }, "late-millis": { type: "string", default: "2000" } },
});
const journal = new Journal(given(args.out, "out"));
const GARBAGE = '{"version":"electra","data":{"message":{"header":{"block_hash":"0xnothing"},"value":"115792089237316195423570985008687907853269984665640564039457584007913129639935"}}}';
const MODES = ["none", "late", "garbage", "silent", "bid"];
/** @type {RelayMode} */
let setting = { mode: "none" };
const bids = new Bids();
/**
 * By slot: all who ask get the same.
 * @type {Map<number, Promise<Built>>}
 */
const payloads = new Map();

/** @type {Connection | null} */
let connection = null;
/** Asked when the first request needs it: whoever sends that is up by then. */
const beacon = async () => (connection ??= await connect(given(args.beacon, "beacon")));

/**
 * @param {ServerResponse} response
 * @param {number} status
 * @param {string} [body]
 */
function answer(response, status, body = "") {
  response.writeHead(status, { "content-type": "application/json" }).end(body);
}

/**
 * @param {ServerResponse} response
 * @param {Answer} answer
 */
function answerInFulu(response, { status, body }) {
  response.setHeader("eth-consensus-version", "fulu");
  answer(response, status, JSON.stringify(body));
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function takeRegistrations(request, response) {
  const body = await bodyOf(request);
  const { good, bad } = readRegistrations(body, request.headers["content-type"], prefixedHex((await beacon()).config.GENESIS_FORK_VERSION));
  journal.write({ type: "registrations", micros: unixMicros(), good, bad });
  if (bad.length > 0) answer(response, 400, JSON.stringify({ code: 400, message: `${bad.length} signatures do not verify` }));
  else answer(response, 200);
}

/**
 * @param {string} path
 * @param {ServerResponse} response
 */
async function offerHeader(path, response) {
  const named = /\/header\/(\d+)\/(0x[0-9a-f]+)\/(0x[0-9a-f]+)$/i.exec(path);
  if (!named) throw new Error("a header is asked for by slot, parent and public key");
  const [, slot, parent, publicKey] = named;
  const now = setting;
  const { mode } = now;
  const asked = { type: "header", micros: unixMicros(), slot: Number(slot), parent, public_key: publicKey, mode };
  if (mode === "silent") return journal.write(asked);
  if (now.mode === "bid") {
    const [built] = await Promise.all([valueOrNew(payloads, asked.slot, async () => emptyPayload(await beacon(), asked.slot, now.recipient)), sleep(now.millis)]);
    answerInFulu(response, bids.offer(built, BigInt(now.wei)));
    return journal.write({ ...asked, answered_micros: unixMicros(), hash: prefixedHex(built.executionPayload.blockHash), wei: now.wei });
  }
  if (mode === "late") await sleep(Number(args["late-millis"]));
  journal.write({ ...asked, answered_micros: unixMicros() });
  if (mode === "garbage") answer(response, 200, GARBAGE);
  else response.writeHead(204).end();
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function changeMode(request, response) {
  /** @type {RelayMode} */
  const wanted = JSON.parse((await bodyOf(request)).toString("utf8"));
  if (!MODES.includes(wanted.mode)) return answer(response, 400, JSON.stringify({ message: `there is no mode ${wanted.mode}` }));
  setting = wanted;
  answer(response, 200, "{}");
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function serve(request, response) {
  const [path] = (request.url ?? "").split("?");
  try {
    if (path === "/eth/v1/builder/status") answer(response, 200);
    else if (path === "/eth/v1/builder/validators") await takeRegistrations(request, response);
    else if (path.startsWith("/eth/v1/builder/header/")) await offerHeader(path, response);
    else if (path === "/eth/v2/builder/blinded_blocks") answerInFulu(response, await bids.publish(await bodyOf(request), (await beacon()).api));
    else if (path === "/mode") await changeMode(request, response);
    else {
      journal.write({ type: "unknown", micros: unixMicros(), method: request.method, path });
      answer(response, 404, JSON.stringify({ code: 404, message: "not served" }));
    }
  } catch (error) {
    journal.write({ type: "error", micros: unixMicros(), path, reason: messageOf(error) });
    answer(response, 500, JSON.stringify({ code: 500, message: messageOf(error) }));
  }
}

await listen(http.createServer(serve), Number(args.port));
console.log(`relay on port ${args.port}`);
exitOnSignal(() => journal.close());
