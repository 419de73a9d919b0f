// From head event to publication, by the proxies' clock and by the operators' own.
import { earliest, headToPublish, percentile, summary } from "../judge/latency.mjs";
import { millis } from "../judge/report.mjs";
import { OPERATORS } from "../lib/layout.mjs";
import { valueAt } from "../lib/maps.mjs";
/** @import { Sample } from "../judge/latency.mjs" */
/** @import { Traffic } from "../judge/traffic.mjs" */
/** @import { Context } from "./context.mjs" */

/** How much longer a node may take than its steps and the beacon node's answer by themselves: one that works on several things at once has to wait for itself. */
const LIMIT = 3;
const ATTESTATION_DATA = /^\/eth\/v1\/validator\/attestation_data\?(?:.*&)?slot=(\d+)/;
/** Two clocks in one interval differ by less than this part of it. */
const AGREEMENT = 0.1;

/**
 * Samples of one operator: slots with an early head event in which all operators ran and the yardstick measured. The machine may have been
 * busier in other slots, and nothing says by how much.
 * @param {Context} ctx
 * @param {number} operator
 */
function samplesOf(ctx, operator, role = "attester") {
  const traffic = valueAt(ctx.evidence.traffic, operator);
  const measured = new Set(ctx.yardstick.samples.map(({ slot }) => slot));
  return headToPublish({
    heads: traffic.heads,
    posts: traffic.requests.filter((request) => request.role === role),
    slotStart: (slot) => ctx.slotStartMicros(slot),
    slotMicros: ctx.slotMillis * 1000,
    isCounted: (slot) => measured.has(slot) && ctx.isComplete(slot),
  });
}

/**
 * How many slots have a sample of any operator.
 * @param {Context} ctx
 */
export const measuredSlots = (ctx) => new Set(OPERATORS.flatMap((operator) => samplesOf(ctx, operator).map(({ slot }) => slot))).size;

/**
 * How long the beacon node took for its answers with attestation data of the counted slots.
 * @param {Traffic} traffic
 * @param {Set<number>} counted
 */
const answerTimes = ({ exchanges }, counted) =>
  exchanges.flatMap(({ path, micros, answeredMicros, status }) => {
    const slot = Number(ATTESTATION_DATA.exec(path)?.[1]);
    return counted.has(slot) && status === 200 && answeredMicros !== null ? [answeredMicros - micros] : [];
  });

/** @param {ReturnType<typeof summary>} figures */
const shown = ({ count, p50, p99, max }) => `p50 ${millis(p50)}, p99 ${millis(p99)}, max ${millis(max)} of ${count}`;
/** @param {{ micros: number }[]} samples */
const microsOf = (samples) => samples.map((sample) => sample.micros);

/**
 * `isTimed`: whether the figures are judged. On a machine that does other work too they are only told.
 * @param {Context} ctx
 * @param {{ minSlots: number, isTimed: boolean }} input
 */
export function checkSpeed(ctx, { minSlots, isTimed }) {
  const { report, evidence } = ctx;
  /**
   * @param {string} claim
   * @param {boolean} isTrue
   * @param {string} measured
   */
  const judge = (claim, isTrue, measured) => (isTimed ? report.check(claim, isTrue, measured) : report.note(`not judged here: ${claim}: ${measured}`));
  report.section("head event to publication");
  const byOperator = new Map(OPERATORS.map((operator) => [operator, samplesOf(ctx, operator)]));
  const all = [...byOperator.values()].flat();
  const counted = new Set(all.map((sample) => sample.slot));
  const total = summary(microsOf(all));
  judge(`measured over at least ${minSlots} slots`, counted.size >= minSlots, `${counted.size} slots from slot ${Math.min(...counted)} on, ${total.count} samples`);
  const answers = summary([...evidence.traffic.values()].flatMap((traffic) => answerTimes(traffic, counted)));
  const steps = summary(microsOf(ctx.yardstick.samples.filter(({ slot }) => counted.has(slot))));
  report.note(`from the first byte of the head event to the first byte of the publishing request: ${shown(total)}`);
  report.note(`the beacon node's answer in it, attestation data from request to the end: ${shown(answers)}`);
  report.note(`the bare steps of a vote (signatures, disk writes, loopback), taken beside the operators at the same head events: ${shown(steps)}`);
  for (const part of /** @type {const} */ (["p50", "p99"])) {
    const [took, alone] = [total[part], (answers[part] ?? Number.NaN) + (steps[part] ?? Number.NaN)];
    const ratio = (took ?? Number.NaN) / alone;
    judge(`${part} at most ${LIMIT} times the beacon node's answer and the bare steps`, ratio <= LIMIT && ctx.yardstick.isRunning, `${ratio.toFixed(2)} (${millis(took)} to ${millis(alone)})`);
  }
  for (const [operator, samples] of byOperator) report.note(`operator ${operator}: ${shown(summary(microsOf(samples)))}`);
  report.note(`sync messages: ${shown(summary(OPERATORS.flatMap((operator) => microsOf(samplesOf(ctx, operator, "sync_committee")))))}`);

  checkAgreement(ctx, byOperator, judge);
  const spreads = headDelays(ctx, counted);
  report.note(`head events after the start of their slot: ${shown(summary(spreads))}`);
}

/**
 * @param {Context} ctx
 * @param {Set<number>} counted
 */
function headDelays(ctx, counted) {
  const heads = earliest(valueAt(ctx.evidence.traffic, OPERATORS[0]).heads);
  return [...heads].filter(([slot]) => counted.has(slot)).map(([slot, micros]) => micros - ctx.slotStartMicros(slot));
}

/**
 * The same interval in the operators' ledgers, sample by sample.
 * @param {Context} ctx
 * @param {Map<number, Sample[]>} byOperator
 * @param {(claim: string, isTrue: boolean, measured: string) => unknown} judge
 */
function checkAgreement(ctx, byOperator, judge) {
  /** @type {number[]} */
  const own = [];
  /** @type {number[]} */
  const proxy = [];
  for (const [operator, samples] of byOperator) {
    const submitted = submitStarts(ctx, operator);
    for (const { slot, micros } of samples) {
      const start = submitted.get(slot);
      if (start === undefined) continue;
      own.push(start);
      proxy.push(micros);
    }
  }
  const [mine, theirs] = [summary(own), summary(proxy)];
  const pairs = own.map((micros, at) => Math.abs(micros - proxy[at]));
  /**
   * @param {number | null} a
   * @param {number | null} b
   */
  const isNear = (a, b) => a !== null && b !== null && Math.abs(a - b) <= AGREEMENT * b;
  judge(
    "the ledgers' own figures agree within a tenth",
    isNear(mine.p50, theirs.p50) && isNear(mine.p99, theirs.p99),
    `ledgers p50 ${millis(mine.p50)}, p99 ${millis(mine.p99)}; proxies p50 ${millis(theirs.p50)}, p99 ${millis(theirs.p99)}; ` +
      `median difference of ${pairs.length} pairs ${millis(percentile(pairs, 0.5))}`,
  );
}

/**
 * Microseconds from head event to the start of the submission, by slot, of duties that the head event started.
 * @param {Context} ctx
 * @param {number} operator
 */
function submitStarts(ctx, operator) {
  const starts = [];
  for (const row of valueAt(ctx.ledgers, operator).values()) {
    if (row.role !== "attester" || row.start_cause !== "head_event" || row.micros?.submit_start == null || row.head_event_unix_micros == null) continue;
    starts.push({ slot: row.slot, micros: ctx.slotStartMicros(row.slot) + row.micros.submit_start - row.head_event_unix_micros });
  }
  return earliest(starts);
}

