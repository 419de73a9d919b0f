// What the machine can give a network right now, and the length of a slot that fits it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import os from "node:os";
import { packageDir } from "../lib/layout.mjs";

/** The cores that a network keeps busy at the start of a slot. More are of little use to it: the beacon node has one main thread. */
const BUSY_CORES = 2;
/** For the network of `up`, the gauges must be able to make so many signatures in a slot. Its check judges latencies, so it needs idle cores. */
const SIGNATURES_PER_SLOT = 11_000;
/** The same for other networks. Two slow cores make 1,500 a second, and so get slots of 4, 5 and 6 s. */
export const LOAD = { usual: 5_500, high: 7_000, highest: 8_500 };
/** In less, a round of consensus is shorter than a block takes to build. */
export const SHORTEST_SLOT_SECONDS = 3;
/** That of the public networks. */
const LONGEST_SLOT_SECONDS = 12;

/**
 * What one gauge did in one interval.
 * @typedef {{ signatures: number, seconds: number, processorSeconds: number }} Reading
 */

/**
 * Signatures a second of all gauges together, and the cores that they got for it.
 * @typedef {{ rate: number, cores: number }} Capacity
 */

/**
 * The median interval, so that neither a moment of load nor a moment of quiet decides.
 * @param {Reading[][]} gauges the readings of each, in order
 * @returns {Capacity}
 */
export function capacityOf(gauges) {
  const intervals = gauges[0].map((_unused, at) => {
    const readings = gauges.map((gauge) => gauge[at]);
    const perSecond = (/** @type {"signatures" | "processorSeconds"} */ part) => readings.reduce((sum, reading) => sum + reading[part] / reading.seconds, 0);
    return { rate: perSecond("signatures"), cores: perSecond("processorSeconds") };
  });
  return intervals.sort((a, b) => a.rate - b.rate)[Math.floor(intervals.length / 2)];
}

/** Few cores, slow cores, a quota and other load all show in one figure: the signatures that get made. */
export async function measureMachine() {
  // Detached like the operators: Linux shares the cores out by session.
  const gauges = Array.from({ length: BUSY_CORES }, () => spawn(process.execPath, ["network/gauge.mjs"], { cwd: packageDir, detached: true, stdio: ["ignore", "ignore", "inherit", "ipc"] }));
  const ended = new AbortController();
  for (const gauge of gauges) gauge.once("exit", (code, signal) => ended.abort(`it ended with ${code ?? signal}`));
  const answers = () => Promise.all(gauges.map(async (gauge) => (await once(gauge, "message", { signal: ended.signal }))[0]));
  try {
    await answers();
    for (const gauge of gauges) gauge.send("start");
    return capacityOf(await answers());
  } catch (cause) {
    throw new Error("cannot measure the machine: pass --seconds-per-slot", { cause });
  } finally {
    for (const gauge of gauges) gauge.kill();
  }
}

/**
 * What a network asks of a slot: time for the gauges to make `signaturesPerSlot`, and at least `minSecondsPerSlot` on any machine.
 * @typedef {{ signaturesPerSlot?: number, minSecondsPerSlot?: number }} Demand
 */

/**
 * The shortest slot that the machine can keep, and a line that says why.
 * @param {Capacity} capacity
 * @param {Demand} [demand]
 */
export function chooseSlot({ rate, cores }, { signaturesPerSlot = SIGNATURES_PER_SLOT, minSecondsPerSlot = SHORTEST_SLOT_SECONDS } = {}) {
  const needed = Math.max(minSecondsPerSlot, Math.ceil(signaturesPerSlot / rate));
  const seconds = Math.min(needed, LONGEST_SLOT_SECONDS);
  const measured = `the machine gives ${cores.toFixed(2)} of ${BUSY_CORES} cores (it has ${os.availableParallelism()}) and ${Math.round(rate)} BLS signatures a second; a slot needs ${signaturesPerSlot}`;
  const warning = needed > seconds ? `, although it needs ${needed} s. Duties may fail: end other work, or pass --seconds-per-slot ${needed}` : "";
  return { seconds, why: `${measured}: slots of ${seconds} s${warning}` };
}

/**
 * The length of a slot: the one that was asked for, or one that fits the machine. `step` is told which, and why.
 * @param {number | undefined} asked
 * @param {(text: string) => void} step
 * @param {Demand} [demand]
 */
export async function slotSeconds(asked, step, demand) {
  const { seconds, why } = asked === undefined ? chooseSlot(await measureMachine(), demand) : { seconds: asked, why: `slots of ${asked} s, as --seconds-per-slot says` };
  step(why);
  return seconds;
}
