// A slow, a dead and a lying webhook target at one operator, whose duties are compared with those of operators that have none.
import { createServer } from "node:http";
import { claimSame, eventsOf, idsOf } from "../../judge/events/log.mjs";
import { headToPublish, percentile } from "../../judge/latency.mjs";
import { listen, request } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { millis } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { inWindow } from "../../lib/window.mjs";
import { act, subscribe } from "../../network/subscribers.mjs";
/** @import { NodeEvent } from "../../judge/events/log.mjs" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const OPERATOR = 2;
const WITHOUT_SUBSCRIBERS = [1, 3];
const SLOW_MILLIS = 5_000;
/** By how much medians of equal nodes differ on a busy machine. */
const TOLERANCE = { share: 0.2, micros: 5_000 };

/**
 * Starts the targets, and the operator with them. `judge` runs two epochs with contract events.
 * @param {Network} net
 */
export async function startBadTargets(net) {
  const [port, deadPort] = [92, 93].map((offset) => net.layout.basePort + offset);
  const liar = { isHonest: false, lies: 0, followed: 0, accepted: /** @type {string[]} */ ([]) };
  const server = createServer((asked, answer) => {
    if (asked.url === "/slow") return setTimeout(() => answer.end(), SLOW_MILLIS).unref();
    if (asked.url !== "/lying") return answer.end(String(++liar.followed));
    if (liar.isHonest) return answer.end(String(liar.accepted.push(String(asked.headers["webhook-id"]))));
    const lies = [
      () => answer.writeHead(307, { location: "/elsewhere" }).end(),
      () => asked.socket.end("200 OK, honestly\r\n\r\n"),
      () => answer.writeHead(500, { "content-length": 1e12 }).write("all is well"),
    ];
    return lies[liar.lies++ % lies.length]();
  });
  await listen(server.unref(), port);
  const entries = Object.entries({ slow: port, dead: deadPort, lying: port }).map(
    ([name, at]) => `[[webhook]]
name = "${name}"
url = "http://127.0.0.1:${at}/${name}"
secret_file = "webhook.secret"
allow_private = ["127.0.0.1"]
types = ["operator.fee_changed"]
attempts = 2
retry_ms = 50`,
  );
  await subscribe(net, OPERATOR, entries.join("\n"));

  /** @param {{ emit: (count: number) => Promise<void>, flush: () => Promise<unknown> }} emitter */
  async function judge(emitter) {
    net.report.section("a slow, a dead and a lying webhook target");
    const window = { from: net.slot + 1, to: net.slot + 2 * SLOTS_PER_EPOCH };
    net.onSlot = () => emitter.emit(20);
    await net.reach(window.to);
    net.onSlot = undefined;
    await emitter.flush();
    await net.reach(net.slot + 1);
    claimLatency(net, window);

    const url = net.layout.apiUrl(OPERATOR);
    /** @returns {Promise<{ subscribers: { backlog: number, delivered: number, dead_letters: number, problem: string | null }[] }>} */
    const status = () => request(`${url}/v1/events/subscribers`);
    await waitFor("end of the liar's backlog", async () => (await status()).subscribers[2].backlog === 0);
    const [slow, dead] = (await status()).subscribers;
    const areWaiting = slow.delivered > 0 && dead.delivered === 0 && [slow, dead].every((one) => one.backlog > 0 && one.dead_letters === 0);
    net.report.check("the events of the slow and the dead one wait in the log", areWaiting, `slow: ${slow.delivered} delivered, ${slow.backlog} wait; dead: ${dead.backlog} wait, ${dead.problem}`);
    const expected = idsOf(await eventsOf(net, OPERATOR, "&type=operator.fee_changed"));
    /** @type {{ dead_letters: { event: NodeEvent }[] }} */
    const { dead_letters } = await net.capstan.json("events", "dead-letters", "--api-url", url);
    claimSame(net, "the liar's events are in the list of dead letters", { found: dead_letters.map(({ event }) => event.id), expected });
    net.report.check("no redirect was followed", liar.followed === 0, `${liar.followed} after ${liar.lies} lies`);
    liar.isHonest = true;
    await act(net, OPERATOR, "resend");
    await waitFor("empty list of dead letters", async () => (await status()).subscribers[2].dead_letters === 0);
    claimSame(net, "they arrive when they are sent again", { found: liar.accepted, expected });
  }
  return { judge };
}

/**
 * @param {Network} net
 * @param {Window} window
 */
function claimLatency(net, window) {
  const [own, ...others] = [OPERATOR, ...WITHOUT_SUBSCRIBERS].map((operator) => {
    const { heads, requests } = valueAt(net.evidence.traffic, operator);
    const posts = requests.filter(({ role }) => role === "attester");
    const samples = headToPublish({ heads, posts, slotStart: (slot) => net.slotStartMicros(slot), slotMicros: net.slotMillis * 1000, isCounted: (slot) => inWindow(window, slot) });
    return { count: samples.length, median: percentile(samples.map(({ micros }) => micros), 0.5) ?? Number.NaN };
  });
  const limit = Math.max(...others.map(({ median }) => median)) * (1 + TOLERANCE.share) + TOLERANCE.micros;
  net.report.check(
    "its attestations are as fast as those of operators without subscribers",
    own.count >= SLOTS_PER_EPOCH && own.median <= limit,
    `head event to publishing, median of ${own.count} slots: ${millis(own.median)} against ${others.map(({ median }) => millis(median)).join(" and ")}`,
  );
}
