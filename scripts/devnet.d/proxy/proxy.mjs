// The logging proxies: one relay per operator and node, all in this process.
//   node proxy/proxy.mjs --dir LOGS --relay 1-beacon=19621:19601 --relay 1-execution=19611:19600 ... [--control 19609]
// `POST /RELAY` with {"manner":"pass"}, {"manner":"freeze"} or {"manner":"delay","millis":N} at the control port changes
// how a relay carries bytes from now on.
import http from "node:http";
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../lib/errors.mjs";
import { exitOnSignal } from "../lib/exit.mjs";
import { given } from "../lib/given.mjs";
import { bodyOf } from "../lib/http.mjs";
import { Journal } from "./journal.mjs";
import { Manner } from "./manner.mjs";
import { startRelay } from "./relay.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */

const { values: args } = parseArgs({
  options: { dir: { type: "string" }, control: { type: "string" }, relay: { type: "string", multiple: true, default: [] } },
});
/** @type {Journal[]} */
const journals = [];
/** @type {Map<string, Manner>} */
const manners = new Map();
const dir = given(args.dir, "dir");
for (const relay of args.relay) {
  const [name, ports] = relay.split("=");
  const [port, targetPort] = ports.split(":").map(Number);
  const journal = new Journal(path.join(dir, `proxy-${name}.jsonl`));
  journals.push(journal);
  const manner = new Manner();
  manners.set(name, manner);
  await startRelay({ port, targetPort, journal, manner });
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function control(request, response) {
  try {
    const name = request.url?.slice(1) ?? "";
    const manner = manners.get(name);
    if (!manner) throw new Error(`there is no relay ${name}`);
    manner.change(JSON.parse((await bodyOf(request)).toString("utf8")));
    response.writeHead(200).end("{}");
  } catch (error) {
    response.writeHead(400).end(JSON.stringify({ message: messageOf(error) }));
  }
}
if (args.control) await new Promise((resolve) => http.createServer(control).listen(Number(args.control), "127.0.0.1", () => resolve(null)));
console.log(`listening: ${args.relay.join(" ")}`);

exitOnSignal(() => Promise.all(journals.map((journal) => journal.close())));
