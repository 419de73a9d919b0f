// A relay whose bids win, before Gloas. It bids for validators that have registered, in every other slot so that local payloads have
// their turn, and publishes the block when it gets the proposer's signature.
//   node network/geth/relay.mjs --beacon URL --execution URL --port N --out FILE [--light] [--withhold-from SLOT]
// Registrations and bids go to FILE, a line of JSON each. With --light its payloads have no blob. The first block that it is given from SLOT on, it
// takes and never publishes.
import http from "node:http";
import { parseArgs } from "node:util";
import { routes } from "@lodestar/api";
import { ForkName } from "@lodestar/params";
import { messageOf } from "../../lib/errors.mjs";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { prefixedHex } from "../../lib/hex.mjs";
import { bodyOf } from "../../lib/http.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { Bids } from "../bids.mjs";
import { connect, valueOf } from "../helper/client.mjs";
import { Journal } from "../proxy/journal.mjs";
import { readRegistrations } from "../registrations.mjs";
import { randomBlobs } from "./blobs.mjs";
import { BID_WEI, buildPayload } from "./builder.mjs";
/** @import { IncomingMessage } from "node:http" */
/** @import { electra } from "@lodestar/types" */
/** @import { Answer, Built } from "../bids.mjs" */

const { values: args } = parseArgs({
  options: {
    beacon: { type: "string" },
    execution: { type: "string" },
    port: { type: "string" },
    out: { type: "string" },
    light: { type: "boolean", default: false },
    "withhold-from": { type: "string", default: "Infinity" },
  },
});
const blobs = args.light ? undefined : randomBlobs(1);
const journal = new Journal(given(args.out, "out"));
exitOnSignal(() => journal.close());
// It is started before the set-up, and ended with the network.
const { api, config } = await waitFor("beacon node", () => connect(given(args.beacon, "beacon")), { deadlineMillis: Number.POSITIVE_INFINITY });

/**
 * Fee recipients by public key.
 * @type {Map<string, string>}
 */
const recipients = new Map();
/**
 * By `slot/parent hash`.
 * @type {Map<string, Promise<Built | null>>}
 */
const building = new Map();
const bids = new Bids();
/** @type {number | undefined} */
let withheld;

/** @param {electra.SSEPayloadAttributes} event */
async function buildFor(event) {
  const { validator } = valueOf(await api.beacon.getStateValidator({ stateId: "head", validatorId: event.proposerIndex }));
  const recipient = recipients.get(prefixedHex(validator.pubkey));
  return recipient === undefined ? null : buildPayload(given(args.execution, "execution"), event, { recipient, blobs });
}

/** @param {routes.events.BeaconEvent} event */
function prepare({ type, message }) {
  if (type !== routes.events.EventType.payloadAttributes || message.version !== ForkName.fulu) return;
  const data = /** @type {electra.SSEPayloadAttributes} */ (message.data);
  if (data.proposalSlot % 2 === 0) return;
  const built = buildFor(data).catch((error) => {
    console.error(`no payload for slot ${data.proposalSlot}: ${messageOf(error)}`);
    return null;
  });
  building.set(`${data.proposalSlot}/${prefixedHex(data.parentBlockHash)}`, built);
}

/**
 * @param {string} slot
 * @param {string} parent
 * @returns {Promise<Answer>}
 */
async function bid(slot, parent) {
  const built = await building.get(`${slot}/${parent}`);
  if (!built) return { status: 204 };
  journal.write({ type: "bid", slot: Number(slot), hash: prefixedHex(built.executionPayload.blockHash), wei: String(BID_WEI) });
  return bids.offer(built, BID_WEI);
}

/**
 * @param {Buffer} body
 * @param {string | undefined} contentType
 * @returns {Answer}
 */
function register(body, contentType) {
  const { good, bad } = readRegistrations(body, contentType, prefixedHex(config.GENESIS_FORK_VERSION));
  journal.write({ type: "registrations", good, bad });
  for (const { pubkey, fee_recipient: recipient } of good) recipients.set(pubkey, recipient);
  return bad.length === 0 ? { status: 200 } : { status: 400, body: { code: 400, message: `${bad.length} signatures do not verify` } };
}

/**
 * @param {Buffer} body a signed blinded block
 * @returns {Promise<Answer>}
 */
async function publish(body) {
  /** @type {{ message: { slot: string } }} */
  const { message } = JSON.parse(body.toString("utf8"));
  if (Number(message.slot) >= Number(args["withhold-from"])) withheld ??= Number(message.slot);
  return Number(message.slot) === withheld ? { status: 202 } : bids.publish(body, api);
}

/**
 * @param {IncomingMessage} request
 * @returns {Promise<Answer>}
 */
async function serve(request) {
  const [path] = (request.url ?? "").split("?");
  const body = await bodyOf(request);
  const header = /^\/eth\/v1\/builder\/header\/(\d+)\/(0x[0-9a-f]+)\//.exec(path);
  if (header) return bid(header[1], header[2]);
  if (path === "/eth/v2/builder/blinded_blocks") return publish(body);
  if (path === "/eth/v1/builder/validators") return register(body, request.headers["content-type"]);
  return { status: path === "/eth/v1/builder/status" ? 200 : 404 };
}

await api.events.eventstream({ topics: [routes.events.EventType.payloadAttributes], signal: new AbortController().signal, onEvent: prepare });
const server = http.createServer(async (request, response) => {
  const { status, body } = await serve(request).catch((error) => {
    console.error(`${request.url}: ${messageOf(error)}`);
    return { status: 500, body: { code: 500, message: messageOf(error) } };
  });
  response.writeHead(status, body ? { "content-type": "application/json", "eth-consensus-version": ForkName.fulu } : {}).end(JSON.stringify(body));
});
server.listen(Number(args.port), "127.0.0.1");
