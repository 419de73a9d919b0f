// From head event to publication, by the proxies' clock and by the operators' own.
import { earliest, headToPublish, percentile, summary } from "../../judge/latency.mjs";
import { OPERATORS } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { millis } from "../../lib/report.mjs";
/** @import { Sample } from "../../judge/latency.mjs" */
/** @import { Context } from "./context.mjs" */

/** @typedef {"p50" | "p99"} Percentile */

/** How much longer a node may take than the yardstick: one that works on several things at once has to wait for itself. */
const LIMIT = 3;
/** The two epochs without operators have about ten blocks. */
const LEAST_YARDSTICK_SAMPLES = 3;
/** Two clocks in one interval differ by less than this part of it. */
const AGREEMENT = 0.1;

/**
 * Samples of one operator: slots with an early head event in which all operators ran. The machine may have been busier before the check began,
 * so only slots after the yardstick count.
 * @param {Context} ctx
 * @param {number} operator
 */
function samplesOf(ctx, operator, role = "attester") {
  const traffic = valueAt(ctx.evidence.traffic, operator);
  const measured = ctx.yardstick.samples.at(-1)?.slot ?? -1;
  return headToPublish({
    heads: traffic.heads,
    posts: traffic.requests.filter((request) => request.role === role),
    slotStart: (slot) => ctx.slotStartMicros(slot),
    slotMicros: ctx.slotMillis * 1000,
    isCounted: (slot) => slot > measured && ctx.isComplete(slot),
  });
}

/**
 * How many slots have a sample of any operator.
 * @param {Context} ctx
 */
export const measuredSlots = (ctx) => new Set(OPERATORS.flatMap((operator) => samplesOf(ctx, operator).map(({ slot }) => slot))).size;

/** @param {ReturnType<typeof summary>} figures */
const shown = ({ count, p50, p99, max }) => `p50 ${millis(p50)}, p99 ${millis(p99)}, max ${millis(max)} of ${count}`;
/** @param {{ micros: number }[]} samples */
const microsOf = (samples) => samples.map((sample) => sample.micros);

/**
 * @param {Context} ctx
 * @param {{ minSlots: number, judged: Percentile[] }} input
 */
export function checkSpeed(ctx, { minSlots, judged }) {
  const { report } = ctx;
  report.section("head event to publication");
  const byOperator = new Map(OPERATORS.map((operator) => [operator, samplesOf(ctx, operator)]));
  const all = [...byOperator.values()].flat();
  const counted = new Set(all.map((sample) => sample.slot));
  const total = summary(microsOf(all));
  const bare = summary(microsOf(ctx.yardstick.samples));
  report.check(`measured over at least ${minSlots} slots`, counted.size >= minSlots, `${counted.size} slots from slot ${Math.min(...counted)} on, ${total.count} samples`);
  report.note(`from the first byte of the head event to the first byte of the publishing request: ${shown(total)}`);
  report.note(`the yardstick (the beacon node's answer, signatures, disk writes, loopback), taken while no operator ran: ${shown(bare)}`);
  for (const part of judged) {
    const ratio = (total[part] ?? Number.NaN) / (bare[part] ?? Number.NaN);
    const isMet = ratio <= LIMIT && bare.count >= LEAST_YARDSTICK_SAMPLES;
    report.check(`${part} at most ${LIMIT} times the yardstick`, isMet, `${ratio.toFixed(2)} (${millis(total[part])} to ${millis(bare[part])} of ${bare.count} samples)`);
  }
  for (const [operator, samples] of byOperator) report.note(`operator ${operator}: ${shown(summary(microsOf(samples)))}`);
  report.note(`sync messages: ${shown(summary(OPERATORS.flatMap((operator) => microsOf(samplesOf(ctx, operator, "sync_committee")))))}`);

  checkAgreement(ctx, byOperator, judged);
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
 * @param {Percentile[]} judged
 */
function checkAgreement(ctx, byOperator, judged) {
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
  ctx.report.check(
    "the ledgers' own figures agree within a tenth",
    judged.every((part) => isNear(mine[part], theirs[part])),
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

