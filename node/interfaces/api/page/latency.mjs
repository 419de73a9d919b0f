// The latency of attestations, from a sample: a record has over a kilobyte, and an epoch may have thousands.
import { placeOfEpochs } from "./address.mjs";
import { ask } from "./answers.mjs";
import { chart } from "./chart.mjs";
import { committeeIds } from "./committees.mjs";
import { put, say } from "./elements.mjs";
import { epochLength, epochOf } from "./node.mjs";
import { SPAN, historyStart, historyStretches, historyWords, recorded, slotsIn } from "./slots.mjs";
import { latencyColumn } from "./trends.mjs";
import { sum } from "./words.mjs";

/** Samples of a chart at most, and the slots between two at least. */
const [SAMPLES, CLOSEST] = [64, 8];

/** Milliseconds from start to submission, by the first slot of the sample; null where there is none. @type {Map<number, number | null>} */
const samples = new Map();

/** @param {number} from @param {number} to @param {string | undefined} committee whose turn it is */
async function sample(from, to, committee) {
  // the answer is the earliest attestation, and an epoch's first slot is not typical
  const query = { from_slot: from % epochLength() ? from : from + 1, to_slot: to, role: "attester", outcome: "submitted", limit: 1 };
  const own = committee ? (await ask("duties", { ...query, committee })).duties[0] : undefined;
  const { start, submitted } = (own ?? (await ask("duties", query)).duties[0])?.micros ?? {};
  return start == null || submitted == null ? null : Math.round((submitted - start) / 1000);
}

export async function lookAtLatency() {
  const [start, { last }, committees] = [historyStart(), recorded, committeeIds()];
  let apart = CLOSEST;
  while (apart * SAMPLES < last - start) apart *= 2;
  for (const old of samples.keys()) if (old < recorded.first) samples.delete(old);
  for (let from = Math.ceil(start / apart) * apart; from + CLOSEST <= last; from += apart) {
    const end = from + Math.min(apart, SPAN) - 1;
    const { submitted, running } = sum(slotsIn(from, from + CLOSEST - 1));
    // a slow attestation is waited for, but not for ever; a node with few validators has one only now and then
    const isDue = submitted ? !running || from + 2 * CLOSEST <= last : end < last && sum(slotsIn(from, end)).submitted > 0;
    if (isDue && !samples.has(from)) samples.set(from, await sample(from, Math.min(end, last), committees[(from / apart) % committees.length]));
  }
  const columns = historyStretches(16).map((epochs) => {
    const isIn = (/** @type {number} */ slot) => epochOf(slot) >= epochs.from && epochOf(slot) <= epochs.to;
    return latencyColumn(epochs, [...samples].flatMap(([slot, time]) => (time !== null && isIn(slot) ? [time] : [])));
  });
  // the newest has had no time for a sample
  if (!columns.at(-1)?.values) columns.pop();
  say("latency-range", columns.length ? historyWords() : "");
  put("latency-chart", chart("ms from start to submission", columns, { placeOf: placeOfEpochs, isLine: true }));
}
