// The logging proxies: one per operator and node, all in this process.
//   node network/proxy/proxy.mjs --dir LOGS --proxy 1-beacon=19621:19601 --proxy 1-execution=19611:19600 ... [--control 19609]
// `POST /NAME` with {"mode":"pass"}, {"mode":"freeze"} or {"mode":"delay","millis":N} at the control port changes
// the mode of that proxy's link. `--proxy 1-beacon=19621:19601:prysm` gives the node that client's habits; the log has what the operator saw.
import http from "node:http";
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../lib/errors.mjs";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { bodyOf, listen } from "../../lib/http.mjs";
import { startHabits } from "./habits.mjs";
import { Journal } from "./journal.mjs";
import { Link } from "./link.mjs";
import { startProxyServer } from "./server.mjs";
/** @import { IncomingMessage, ServerResponse } from "node:http" */

const { values: args } = parseArgs({
  options: { dir: { type: "string" }, control: { type: "string" }, proxy: { type: "string", multiple: true, default: [] } },
});
/** @type {Journal[]} */
const journals = [];
/** @type {Map<string, Link>} */
const links = new Map();
const dir = given(args.dir, "dir");
for (const proxy of args.proxy) {
  const [name, ports] = proxy.split("=");
  const [port, nodePort, client] = ports.split(":");
  const targetPort = client ? (await startHabits(client, Number(nodePort))).port : Number(nodePort);
  const journal = new Journal(path.join(dir, `proxy-${name}.jsonl`));
  journals.push(journal);
  const link = new Link();
  links.set(name, link);
  await startProxyServer({ port: Number(port), targetPort, journal, link });
}

/**
 * @param {IncomingMessage} request
 * @param {ServerResponse} response
 */
async function control(request, response) {
  try {
    const name = request.url?.slice(1) ?? "";
    const link = links.get(name);
    if (!link) throw new Error(`there is no proxy ${name}`);
    link.change(JSON.parse((await bodyOf(request)).toString("utf8")));
    response.writeHead(200).end("{}");
  } catch (error) {
    response.writeHead(400).end(JSON.stringify({ message: messageOf(error) }));
  }
}
if (args.control) await listen(http.createServer(control), Number(args.control));
console.log(`listening: ${args.proxy.join(" ")}`);

exitOnSignal(() => Promise.all(journals.map((journal) => journal.close())));
