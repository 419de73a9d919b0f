// A beacon node that announces a fork which nobody knows, and has one more fault: a proxy before the real one.
import http from "node:http";
import { listen, request } from "../../lib/http.mjs";

/** Some days away on a local network. */
const FORK = { UNHEARD_FORK_EPOCH: "20000", UNHEARD_FORK_VERSION: "0x7f000001" };
const SPEC = "/eth/v1/config/spec";
/** @type {Record<string, { code: number, message: string } | undefined>} */
const REFUSALS = {
  "/eth/v1/validator/register_validator": { code: 500, message: "no successful relay response" },
  "/eth/v1/validator/prepare_beacon_proposer": { code: 403, message: "forbidden" },
};

/**
 * @param {string} real
 * @param {"tells of no duties" | "swallows attestations and blocks" | "has a dead relay and refuses fee recipients"} fault
 */
export async function startOddBeacon(real, fault) {
  /** @type {{ data: object }} */
  const { data } = await request(`${real}${SPEC}`);
  const server = http.createServer((asked, answer) => {
    const { url = "", method, headers } = asked;
    if (url === SPEC) return void answer.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify({ data: { ...data, ...FORK } }));
    if (fault === "swallows attestations and blocks" && method === "POST" && /\/beacon\/(pool\/|(blinded_)?blocks)/.test(url)) return void asked.resume().on("end", () => answer.end());
    if (fault === "tells of no duties" && url.includes("/duties/")) return void answer.writeHead(400).end();
    const refusal = fault === "has a dead relay and refuses fee recipients" ? REFUSALS[url] : undefined;
    if (refusal) return void asked.resume().on("end", () => answer.writeHead(refusal.code, { "content-type": "application/json" }).end(JSON.stringify(refusal)));
    const passed = http.request(real, { path: url, method, headers }, (given) => given.pipe(answer.writeHead(given.statusCode ?? 502, given.headers)));
    answer.on("close", () => passed.destroy());
    asked.pipe(passed.on("error", () => answer.destroy()));
  });
  return listen(server.unref());
}
