// What the nodes think of each other.
import { ANCHORS, CAPSTANS, nameOf } from "../../lib/anchor.mjs";
import { request } from "../../lib/http.mjs";
import { range } from "../../lib/plans.mjs";
import { examples } from "../../lib/report.mjs";
import { refusalsIn, verdictsIn } from "./judge.mjs";
import { debugLogOf, metricsOf } from "../../network/anchor.mjs";
import { observerUrl } from "./observers.mjs";
import { OBSERVERS } from "./plan.mjs";
/** @import { Peer } from "../../lib/types.mjs" */
/** @import { Identities } from "../../network/identities.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * @param {Network} net
 * @param {number} operator
 * @param {Identities} identities
 */
async function claimAnchor({ layout, report }, operator, identities) {
  const { accepted, ignored, rejected, penalties, blocked, isGood } = verdictsIn(await metricsOf(layout, operator));
  report.check(`${nameOf(operator)} has rejected no message, and penalised and blocked nobody`, isGood, `${accepted} accepted, ${ignored} ignored, ${rejected} rejected, ${blocked} peers blocked${examples(penalties)}`);
  const names = new Map([...identities].map(([other, { peer_id: id }]) => [id, nameOf(other)]));
  const refusals = [...refusalsIn(debugLogOf(layout, operator), (id) => names.get(id) ?? "an observer")];
  if (refusals.length > 0) report.note(`it has not accepted ${refusals.map(([reason, count]) => `[${count} ${reason}]`).join(" ")}`);
}

/**
 * What is wrong in a Capstan's list of peers, which must have the `operators`.
 * @param {string} url of its API
 * @param {number[]} operators
 * @param {Identities} identities
 */
async function faultsAt(url, operators, identities) {
  /** @type {{ peers: Peer[] }} */
  const { peers } = await request(`${url}/v1/peers`);
  const isConnected = (/** @type {number} */ operator) => peers.some(({ id, state }) => id === identities.get(operator)?.peer_id && state === "connected");
  const blamed = peers.filter(({ score, rejected }) => (score ?? 0) < 0 || rejected > 0);
  const faults = [
    ...operators.filter((operator) => !isConnected(operator)).map((operator) => `[no ${nameOf(operator)}]`),
    ...blamed.map(({ id, score, rejected }) => `[${id} score ${score}, ${rejected} rejected]`),
  ];
  return { peers: peers.length, faults };
}

/**
 * @param {Network} net
 * @param {Identities} identities
 */
export async function claimOpinions(net, identities) {
  const { layout, plan, report } = net;
  for (const operator of ANCHORS) await claimAnchor(net, operator, identities);
  for (const operator of CAPSTANS) {
    const { peers, faults } = await faultsAt(layout.apiUrl(operator), plan.operators.filter((other) => other !== operator), identities);
    report.check(`${nameOf(operator)} is connected to the others, scores no peer below 0, and has rejected nothing`, faults.length === 0, `${peers} peers${examples(faults)}`);
  }
  const observers = await Promise.all(range({ first: 1, last: OBSERVERS }).map((number) => faultsAt(observerUrl(layout, number), plan.operators, identities)));
  const faults = observers.flatMap((observer) => observer.faults);
  report.check("so it is with every observer", faults.length === 0, `${observers.map(({ peers }) => peers).join(" ")} peers${examples(faults)}`);
}
