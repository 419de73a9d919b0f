// A beacon node that announces a fork which nobody knows, and has one more fault: a proxy before the real one.
import http from "node:http";
import { listen, request } from "../../lib/http.mjs";

/** Some days away on a local network. */
const FORK = { UNHEARD_FORK_EPOCH: "20000", UNHEARD_FORK_VERSION: "0x7f000001" };
const SPEC = "/eth/v1/config/spec";

/**
 * @param {string} real
 * @param {"tells of no duties" | "swallows attestations and blocks"} fault
 */
export async function startOddBeacon(real, fault) {
  /** @type {{ data: object }} */
  const { data } = await request(`${real}${SPEC}`);
  const server = http.createServer((asked, answer) => {
    const { url = "", method, headers } = asked;
    if (url === SPEC) return void answer.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify({ data: { ...data, ...FORK } }));
    if (fault === "swallows attestations and blocks" && method === "POST" && /\/beacon\/(pool\/|(blinded_)?blocks)/.test(url)) return void asked.resume().on("end", () => answer.end());
    if (fault === "tells of no duties" && url.includes("/duties/")) return void answer.writeHead(400).end();
    const passed = http.request(real, { path: url, method, headers }, (given) => given.pipe(answer.writeHead(given.statusCode ?? 502, given.headers)));
    answer.on("close", () => passed.destroy());
    asked.pipe(passed.on("error", () => answer.destroy()));
  });
  return listen(server.unref());
}
