// The helper validator client: signs for every interop validator that is in no cluster. It keeps the chain
// going while operators are down.
import { parseArgs } from "node:util";
import { epochOf } from "../../lib/beacon-api.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { parseRanges } from "../../lib/interop.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
import { sleep } from "../../lib/wait.mjs";
import { connect } from "./client.mjs";
import { SlotDuties, announceProposers, fetchDuties, fetchSyncDuties, isGloas } from "./duties.mjs";
import { Signer } from "./signer.mjs";

const { values: args } = parseArgs({
  options: {
    beacon: { type: "string" },
    range: { type: "string" },
    "block-delay": { type: "string", default: "0" },
    "no-sync": { type: "boolean", default: false },
    "no-votes": { type: "string", multiple: true, default: [] },
  },
});
const slotsWithoutVotes = new Set(args["no-votes"].flatMap(parseRanges));
const { api, config, genesisMillis, slotMillis } = await connect(given(args.beacon, "beacon"));
const signer = new Signer(config, parseRanges(given(args.range, "range")));

/** @param {number} millis */
const until = (millis) => sleep(millis - Date.now());
/** @param {object} entry */
const log = (entry) => console.log(JSON.stringify({ time: new Date().toISOString(), ...entry }));

/**
 * A step that fails costs its own objects only; the reason is logged.
 * @param {string} step
 * @param {() => Promise<number>} work
 * @param {Record<string, number>} counts
 * @param {string[]} errors
 */
async function attempt(step, work, counts, errors) {
  try {
    counts[step] = await work();
  } catch (error) {
    errors.push(`${step}: ${messageOf(error)}`);
  }
}

/**
 * Asks once per epoch; a failure is asked again in the next slot, and what is over is forgotten.
 * @template T
 * @param {(epoch: number) => Promise<T>} fetchEpoch
 */
function perEpoch(fetchEpoch) {
  /** @type {Map<number, Promise<T>>} */
  const epochs = new Map();
  return (/** @type {number} */ epoch) =>
    valueOrNew(epochs, epoch, () => {
      const answer = fetchEpoch(epoch);
      answer.catch(() => epochs.delete(epoch));
      epochs.delete(epoch - 2);
      return answer;
    });
}

const dutiesOf = perEpoch((epoch) => announceProposers(api, signer.indices).then(() => fetchDuties(api, config, signer.indices, epoch)));
const syncDutiesOf = perEpoch(async (epoch) => (args["no-sync"] ? [] : fetchSyncDuties(api, signer.indices, epoch)));

/** @param {number} slot */
async function runSlot(slot) {
  const start = genesisMillis + slot * slotMillis;
  const fork = config.getForkName(slot);
  /** @type {Record<string, number>} */
  const counts = {};
  /** @type {string[]} */
  const errors = [];
  try {
    const [ofEpoch, syncDuties] = await Promise.all([dutiesOf(epochOf(slot)), syncDutiesOf(epochOf(slot + 1))]);
    const duties = new SlotDuties({ api, signer, slot, duties: slotsWithoutVotes.has(slot) ? { ...ofEpoch, attesters: [] } : ofEpoch, syncDuties });
    const proposal = attempt("blocks", () => until(start + Number(args["block-delay"])).then(() => duties.propose()), counts, errors);
    await until(start + config.getAttestationDueMs(fork)); // a late block delays no vote
    await Promise.all([attempt("votes", () => duties.vote(), counts, errors), attempt("sync", () => duties.signHead(), counts, errors)]);
    await until(start + config.getAggregateDueMs(fork));
    await Promise.all([attempt("aggregates", () => duties.aggregateVotes(), counts, errors), attempt("contributions", () => duties.contribute(), counts, errors)]);
    await attempt("preferences", () => duties.prefer(), counts, errors);
    if (isGloas(config, slot)) {
      await until(start + config.getSlotComponentDurationMs(config.PAYLOAD_ATTESTATION_DUE_BPS));
      await attempt("payload", () => duties.votePayload(), counts, errors);
    }
    await proposal;
    if (epochOf(slot + 1) > epochOf(slot)) await dutiesOf(epochOf(slot + 1));
  } catch (error) {
    errors.push(`duties: ${messageOf(error)}`);
  }
  log(errors.length > 0 ? { slot, ...counts, errors } : { slot, ...counts });
}

exitOnSignal();
log({ validators: signer.indices.length, beacon: args.beacon });
await dutiesOf(Math.max(0, epochOf((Date.now() - genesisMillis) / slotMillis))).catch(() => {});
await until(genesisMillis);
for (let slot = Math.max(0, Math.ceil((Date.now() - genesisMillis) / slotMillis)); ; slot++) {
  await until(genesisMillis + slot * slotMillis);
  void runSlot(slot);
}
