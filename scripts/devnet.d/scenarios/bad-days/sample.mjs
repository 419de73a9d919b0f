// Asks an operator whether it is ready, in every way that there is.
import http from "node:http";
import { metricIn } from "../../lib/capstan.mjs";
import { bodyOf } from "../../lib/http.mjs";
import { DELAYS } from "./expected.mjs";
/** @import { IncomingMessage } from "node:http" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Sample } from "./judge.mjs" */
/** @import { Host } from "../../network/host.mjs" */

/** A starved process answers late. */
const PATIENCE_SLOTS = 4;

/**
 * Over a connection of its own, which cannot be one that an earlier process has left. Null when no answer comes.
 * @param {string} url
 * @param {number} timeoutMillis
 */
async function get(url, timeoutMillis) {
  try {
    /** @type {IncomingMessage} */
    const answer = await new Promise((resolve, reject) => http.get(url, { agent: false, signal: AbortSignal.timeout(timeoutMillis) }, resolve).on("error", reject));
    return { status: answer.statusCode ?? null, text: (await bodyOf(answer)).toString("utf8") };
  } catch {
    return null;
  }
}

/**
 * @param {Network} net
 * @param {Host} machine
 * @param {number} slot
 * @returns {Promise<Sample>}
 */
export async function takeSample(net, { operator, endings }, slot) {
  /** @param {string} route */
  const ask = (route) => get(`${net.layout.apiUrl(operator)}${route}`, PATIENCE_SLOTS * net.slotMillis);
  /** @returns {Promise<Sample["before"]>} */
  const status = async () => {
    const answer = await ask("/v1/status");
    if (answer?.status !== 200) return null;
    const { ready, not_ready_because, notes, validators } = JSON.parse(answer.text);
    return { ready, not_ready_because, notes, validators };
  };
  const before = await status();
  const [livez, readyz, metrics] = await Promise.all(["/livez", "/readyz", "/metrics"].map(ask));
  const after = await status();
  const hadEnded = endings.some((ending) => ending.code === 1 && slot <= ending.slot + DELAYS.answer);
  return { operator, slot, until: net.slot, before, after, livez: livez?.status ?? null, readyz: readyz?.status ?? null, metric: metrics && metricIn(metrics.text, "capstan_ready"), hadEnded };
}
