// A real nats-server, and what its stream holds.
import { existsSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { createInterface } from "node:readline";

export function natsServer() {
  const found = `${process.env.PATH}:/usr/sbin`.split(":").map((folder) => path.join(folder, "nats-server")).find(existsSync);
  if (!found) throw new Error("nats-server is missing: scripts/setup installs it");
  return found;
}

/**
 * The ids of all events in the default stream, in its order.
 * @param {number} port
 */
export async function idsInStream(port) {
  const socket = connect(port, "127.0.0.1").setNoDelay();
  socket.setTimeout(20_000, () => socket.destroy(new Error("nats-server does not answer")));
  /** @type {string[]} */
  const ids = [];
  const askNext = () => {
    const question = JSON.stringify({ seq: ids.length + 1 });
    socket.write(`PUB $JS.API.STREAM.MSG.GET.SSV_EVENTS answer ${question.length}\r\n${question}\r\n`);
  };
  socket.write('CONNECT {"verbose":false}\r\nSUB answer 1\r\n');
  askNext();
  for await (const line of createInterface({ input: socket })) {
    if (!line.startsWith("{")) continue;
    const { message } = JSON.parse(line);
    if (!message) break;
    ids.push(JSON.parse(Buffer.from(message.data, "base64").toString()).id);
    askNext();
  }
  socket.destroy();
  return ids;
}
