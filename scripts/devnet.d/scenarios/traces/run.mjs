// Four operators run without traces, then with a receiver of OTLP, then with one that hangs, and at last with it back.
import { createServer } from "node:http";
import { claimVotes } from "../../judge/claims.mjs";
import { headToPublish, summary } from "../../judge/latency.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { bodyOf, listen } from "../../lib/http.mjs";
import { valueAt, valueOrNew } from "../../lib/maps.mjs";
import { ONE_COMMITTEE } from "../../lib/plans.mjs";
import { millis, span } from "../../lib/report.mjs";
import { inWindow } from "../../lib/window.mjs";
import { changeConfiguration } from "../../network/setup/operators.mjs";
import { spansOf } from "./otlp.mjs";
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Span } from "./otlp.mjs" */

/** @satisfies {Plan} */
export const TRACES = { ...ONE_COMMITTEE, name: "traces" };

const SLOTS = 24;
const SETTLING_SLOTS = 4;
/** How much longer votes may take with a dead receiver than without traces, at the median. */
const LIMIT = 1.25;
/** The node's timeout and its longest pause. */
const RETURN_MILLIS = 40_000;

/** A receiver that leaves requests unanswered while it `hangs`. */
async function startReceiver() {
  const state = { hangs: false, unanswered: 0, spans: /** @type {Span[]} */ ([]) };
  const server = createServer(async (request, response) => {
    if (state.hangs) {
      state.unanswered += 1;
      return;
    }
    const isExport = request.url === "/v1/traces" && request.headers["content-type"] === "application/x-protobuf";
    if (isExport) state.spans.push(...spansOf(await bodyOf(request)));
    response.writeHead(isExport ? 200 : 404, { "content-type": "application/x-protobuf" }).end();
  });
  return { state, url: await listen(server), close: () => server.close().closeAllConnections() };
}

/**
 * Lets a window pass that begins when the operators have settled.
 * @param {Network} net
 */
async function nextWindow(net) {
  const from = Math.max(net.slot + SETTLING_SLOTS, firstSlotOf(2));
  await net.reach(from + SLOTS);
  return { from, to: from + SLOTS - 1 };
}

/**
 * @param {Network} net
 * @param {Window} window
 */
function headToVotes(net, window) {
  const samples = net.plan.operators.flatMap((operator) => {
    const { heads, requests } = valueAt(net.evidence.traffic, operator);
    const posts = requests.filter(({ role, slot }) => role === "attester" && inWindow(window, slot));
    return headToPublish({ heads, posts, slotStart: (slot) => net.slotStartMicros(slot), slotMicros: Number.POSITIVE_INFINITY });
  });
  return summary(samples.map(({ micros }) => micros));
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {Span[]} spans
 */
async function claimOneTraceEach(net, window, spans) {
  const ledgers = await net.readLedgers(window);
  const ended = [...ledgers].flatMap(([operator, rows]) => rows.filter(({ outcome }) => outcome === "submitted" || outcome === "failed").map((row) => ({ operator, row })));
  const roots = spans.filter(({ parentId, attributes }) => parentId === "" && inWindow(window, Number(attributes["ssv.slot"])));
  /** @type {Map<string, Span[]>} */
  const byDuty = new Map();
  for (const root of roots) {
    const { name, attributes } = root;
    valueOrNew(byDuty, [attributes["ssv.operator.id"], name, attributes["ssv.slot"], attributes["ssv.validator.index"]].join(), () => []).push(root);
  }
  const traced = ended.map(({ operator, row }) => ({ row, found: byDuty.get([operator, row.role, row.slot, row.validator_index].join()) ?? [] }));
  const once = traced.filter(({ found }) => found.length === 1);
  const duties = new Set(ended.map(({ row }) => [row.role, row.slot, row.validator_index].join())).size;
  const traces = new Set(roots.map(({ traceId }) => traceId));
  const holds = ended.length > 0 && once.length === ended.length && roots.length === ended.length && traces.size === duties;
  const roles = [...new Set(roots.map(({ name }) => name))].sort().join(", ");
  net.report.check("one trace for each duty, with one root span of each operator", holds, `${span(window)}: ${traces.size} traces of ${duties} duties; ${roots.length} root spans, ${once.length} of ${ended.length} records once (${roles})`);
  const submitted = once.filter(({ row }) => row.outcome === "submitted");
  const timely = submitted.filter(({ row, found }) => found[0].endMicros === net.slotStartMicros(row.slot) + (row.micros?.submitted ?? Number.NaN));
  net.report.check("each ends when its ledger says that it was submitted", submitted.length > 0 && timely.length === submitted.length, `${timely.length} of ${submitted.length}, to the microsecond`);
  const ids = new Set(spans.map(({ traceId, spanId }) => traceId + spanId));
  const children = spans.filter(({ traceId, parentId }) => parentId !== "" && traces.has(traceId));
  const sound = children.filter(({ traceId, parentId, startMicros, endMicros }) => ids.has(traceId + parentId) && startMicros <= endMicros);
  net.report.check("every phase has its parent, and begins before it ends", children.length > roots.length && sound.length === children.length, `${sound.length} of ${children.length} spans`);
}

/** @param {Network} net */
export async function runTraces(net) {
  const { report, plan } = net;
  const { state, url, close } = await startReceiver();
  try {
    report.section("without traces, then with a receiver, then with one that hangs");
    const off = await nextWindow(net);
    for (const operator of plan.operators) {
      await net.stopOperator(operator);
      changeConfiguration(net.layout, operator, (text) => `${text}\n[traces]\nurls = ["${url}"]\n`);
      await net.restart(operator);
    }
    const alive = await nextWindow(net);
    await net.reach(net.slot + SETTLING_SLOTS);
    await claimOneTraceEach(net, alive, state.spans);
    state.hangs = true;
    const dead = await nextWindow(net);
    state.hangs = false;

    const [without, withReceiver, withDead] = [off, alive, dead].map((window) => headToVotes(net, window));
    const shown = (/** @type {typeof without} */ { p50, max, count }) => `median ${millis(p50)}, max ${millis(max)} of ${count}`;
    const ratio = (withDead.p50 ?? Number.NaN) / (without.p50 ?? Number.NaN);
    report.note(`head event to attestations with a receiver: ${shown(withReceiver)}`);
    const detail = `${ratio.toFixed(2)} times; ${shown(withDead)}, without traces ${shown(without)}; ${state.unanswered} requests unanswered`;
    report.check(`with a dead receiver, head event to attestations is at most ${LIMIT} times that without traces`, state.unanswered >= plan.operators.length && ratio <= LIMIT, detail);

    report.section("the receiver is back");
    await net.reach(net.slotAt(Date.now() + RETURN_MILLIS) + 1);
    claimVotes(net, dead, { share: 1, claim: "every attestation of the time without it is in a block" });
    await claimOneTraceEach(net, dead, state.spans);
  } finally {
    close();
  }
}
