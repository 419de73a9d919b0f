// A server with the habits of a beacon client or an execution client, before a node of the local network.
import http from "node:http";
import { messageOf } from "../../lib/errors.mjs";
import { listen } from "../../lib/http.mjs";
import { BEACON_CLIENTS, asBeaconClient } from "./beacon-habits.mjs";
import { EXECUTION_CLIENTS, asExecutionClient } from "./execution-habits.mjs";

/**
 * Listens on a free port. It does not keep the program running.
 * @param {string} client
 * @param {number} targetPort
 */
export async function startHabits(client, targetPort) {
  if (!(client in BEACON_CLIENTS || client in EXECUTION_CLIENTS)) throw new Error(`there are no habits of ${client}`);
  const serve = (client in BEACON_CLIENTS ? asBeaconClient : asExecutionClient)(client, `http://127.0.0.1:${targetPort}`);
  // Operators keep connections open for their next duty.
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) =>
    serve(request, response).catch((error) => {
      console.error(`as ${client}, ${request.url}: ${messageOf(error)}`);
      response.destroy();
    }),
  );
  return { server, port: Number(new URL(await listen(server.unref())).port) };
}
