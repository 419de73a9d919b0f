// A faulty builder relay: it takes registrations and checks their signatures, and answers header requests according to
// its mode: no bid (204), late, or garbage.
//   node network/relay.mjs --beacon URL --port N --out FILE --late-millis N
// `POST /mode` with {"mode":"none"}, {"mode":"late"} or {"mode":"garbage"} changes the mode. What was asked and
// answered goes to FILE, a line of JSON each.
import http from "node:http";
import { parseArgs } from "node:util";
import { unixMicros } from "../lib/clock.mjs";
import { messageOf } from "../lib/errors.mjs";
import { exitOnSignal } from "../lib/exit.mjs";
import { given } from "../lib/given.mjs";
import { bodyOf, listen, request as fetchJson } from "../lib/http.mjs";
import { sleep } from "../lib/wait.mjs";
import { Journal } from "./proxy/journal.mjs";
import { readRegistrations } from "./registrations.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */

const { values: args } = parseArgs({
  options: { beacon: { type: "string" }, port: { type: "string" }, out: { type: "string" }, "late-millis": { type: "string", default: "2000" } },
});
const journal = new Journal(given(args.out, "out"));
const GARBAGE = '{"version":"electra","data":{"message":{"header":{"block_hash":"0xnothing"},"value":"115792089237316195423570985008687907853269984665640564039457584007913129639935"}}}';
const MODES = ["none", "late", "garbage"];
let mode = "none";

/** @type {string | null} */
let knownForkVersion = null;
/** Asked when the first registration comes: whoever forwards it is up by then. */
async function genesisForkVersion() {
  if (knownForkVersion === null) {
    /** @type {{ data: { genesis_fork_version: string } }} */
    const { data } = await fetchJson(`${args.beacon}/eth/v1/beacon/genesis`);
    knownForkVersion = data.genesis_fork_version;
  }
  return knownForkVersion;
}

/**
 * @param {ServerResponse} response
 * @param {number} status
 * @param {string} [body]
 */
function answer(response, status, body = "") {
  response.writeHead(status, { "content-type": "application/json" }).end(body);
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function takeRegistrations(request, response) {
  const body = await bodyOf(request);
  const { good, bad } = readRegistrations(body, request.headers["content-type"], await genesisForkVersion());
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
  const asked = { type: "header", micros: unixMicros(), slot: Number(slot), parent, public_key: publicKey, mode };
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
  /** @type {{ mode: string }} */
  const { mode: wanted } = JSON.parse((await bodyOf(request)).toString("utf8"));
  if (!MODES.includes(wanted)) return answer(response, 400, JSON.stringify({ message: `there is no mode ${wanted}` }));
  mode = wanted;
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
