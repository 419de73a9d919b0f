// The claims that hold on real beacon nodes of any client.
import { countBy, valueAt } from "../lib/maps.mjs";
import { examples, span } from "../lib/report.mjs";
import { areInStep } from "../network/real-nodes.mjs";
/** @import { DutyRow, Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */
/** @import { Prometheus } from "../network/prometheus.mjs" */

/**
 * Duties that failed or have not ended, so that they still may: how many of each slot, role and reason.
 * @param {DutyRow[]} rows
 */
export function badDuties(rows) {
  const bad = rows.filter(({ outcome }) => outcome === "failed" || outcome === "running");
  return [...countBy(bad, ({ slot, role, outcome, reason }) => `${role}@${slot} ${reason ?? outcome}`)].map(([what, count]) => `${count} ${what}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {(row: DutyRow) => boolean} [isCounted]
 */
export async function claimNoFailedDuty(net, window, isCounted = () => true) {
  for (const [operator, rows] of await net.readLedgers(window)) {
    const bad = badDuties(rows.filter(isCounted));
    const submitted = rows.filter(({ outcome }) => outcome === "submitted").length;
    net.report.check(`operator ${operator}: no failed duty`, submitted > 0 && bad.length === 0, `${span(window)}: ${submitted} submitted${examples(bad, (text) => `[${text}]`)}`);
  }
}

/**
 * @param {Network} net
 * @param {number} since the slot from which everything ran again
 */
export async function claimReturn(net, since) {
  const { report, evidence, layout, plan } = net;
  const [{ name }] = layout.beacons;
  const counts = plan.operators.map((operator) => {
    const { exchanges } = valueAt(evidence.traffic, operator);
    return exchanges.filter((each) => each.node === name && each.path.endsWith("/pool/attestations") && each.status === 200 && each.micros > net.slotStartMicros(since)).length;
  });
  report.check("the restarted beacon node takes attestations of every operator", counts.every((count) => count > 0), `from slot ${since} on: ${counts.join(", ")} requests`);
  const isInStep = await areInStep(net);
  report.check("all beacon nodes end on one verified head", isInStep, `${isInStep ? "so" : "not so"} in slot ${net.slot}`);
}

/**
 * Some rules wait longer than the run lasts, so one that is waiting at its end counts too.
 * @param {Network} net
 * @param {Prometheus} prometheus
 * @param {string} [expected] the alert that the scenario raises on purpose
 */
export async function claimNoAlert({ report, plan }, prometheus, expected = "") {
  /** @param {string} query */
  const named = async (query) => (await prometheus.query(query)).filter(({ alertname }) => alertname !== expected).map(({ alertname, instance }) => `${alertname}@${instance}`);
  const [fired, waiting, waited] = await Promise.all(['max_over_time(ALERTS{alertstate="firing"}[1d])', "ALERTS", "max_over_time(ALERTS[1d])"].map(named));
  const scraped = (await prometheus.query("up == 1")).length;
  report.check(`no shipped alert has fired${expected && ` but ${expected}`}`, scraped === plan.operators.length && fired.length === 0, `${fired.length} of ${prometheus.alerts.length} rules on ${scraped} operators${examples(fired)}`);
  report.check("none is waiting to fire", waiting.length === 0, `${waiting.length}${examples(waiting)}`);
  report.note(`conditions that held for a while: ${waited.join(" ") || "none"}`);
}
