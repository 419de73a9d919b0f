// Forwarders that take their time: every byte arrives later by the same time, in both directions.
//   node network/far/forward.mjs --millis 400 --forward 19671:19631 --forward ...
import net from "node:net";
import { parseArgs } from "node:util";
import { exitOnSignal } from "../../lib/exit.mjs";
import { listen } from "../../lib/http.mjs";
import { Link } from "../proxy/link.mjs";
/** @import { Socket } from "node:net" */

const { values: args } = parseArgs({ options: { millis: { type: "string" }, forward: { type: "string", multiple: true, default: [] } } });

/**
 * One direction of one connection, with a queue of its own.
 * @param {Socket} from
 * @param {Socket} to
 */
function carry(from, to) {
  const link = new Link();
  link.change({ mode: "delay", millis: Number(args.millis) });
  from.on("data", (bytes) => link.carry(() => to.destroyed || to.write(bytes)));
  from.on("end", () => link.carry(() => to.end()));
  from.on("error", () => to.destroy());
  from.on("close", () => link.carry(() => to.end()));
}

for (const forward of args.forward) {
  const [port, targetPort] = forward.split(":").map(Number);
  const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const target = net.connect({ port: targetPort, host: "127.0.0.1", allowHalfOpen: true, noDelay: true });
    carry(client, target);
    carry(target, client);
  });
  await listen(server, port);
}
console.log(`forwarding after ${args.millis} ms: ${args.forward.join(" ")}`);
exitOnSignal();
