// Brings up the whole network: software, execution chain with the registry, operators and validators registered on it,
// then the beacon chain and everything that lives on it.
import { mkdirSync, rmSync } from "node:fs";
import { firstSlotOf } from "../lib/beacon-api.mjs";
import { endOnInterrupt } from "../lib/interrupt.mjs";
import { Processes, endAll } from "../lib/processes.mjs";
import { buildProgram } from "../lib/programs.mjs";
import { slotSeconds } from "./machine.mjs";
import { Network } from "./network.mjs";
import { snapshot, watch } from "./table.mjs";
/** @import { Layout } from "../lib/layout.mjs" */

/** What an earlier network may have left in the folder. */
const LEFT_BEHIND = ["execution", "beacon", "beacon-b", "operators", "accounts", "staking", "ceremonies", "certificates.pem", "logs", "run", "network.json", "network.toml"];

export function stepPrinter() {
  const start = Date.now();
  return /** @param {string} text */ (text) => console.log(`[${String(Math.round((Date.now() - start) / 1000)).padStart(4)} s] ${text}`);
}

/** Epochs from one epoch's start to its finality, with three to spare. */
const FINALITY_EPOCHS = 5;
const LEAST_DEADLINE_MILLIS = 600_000;

/**
 * How long `up` waits, from genesis, for an epoch to be finalized.
 * @param {number} epoch
 * @param {number} secondsPerSlot
 */
export const finalityDeadlineMillis = (epoch, secondsPerSlot) => Math.max(LEAST_DEADLINE_MILLIS, firstSlotOf(epoch + FINALITY_EPOCHS) * secondsPerSlot * 1000);

/**
 * Throws when a network runs in the folder; removes what is left of an earlier one.
 * @param {Layout} layout
 * @param {Processes} processes
 */
export function clearFolder(layout, processes) {
  const running = processes.running();
  if (running.length > 0) throw new Error(`a network is running in ${layout.dir} (${running.join(", ")}): scripts/devnet down --dir ${layout.dir} ends it`);
  for (const part of LEFT_BEHIND) rmSync(layout.path(part), { recursive: true, force: true });
  mkdirSync(layout.logDir, { recursive: true });
}

/**
 * @param {Layout} layout
 * @param {{ secondsPerSlot?: number, binary?: string, untilFinalized: number }} input
 */
export async function up(layout, { secondsPerSlot: asked, binary, untilFinalized }) {
  const step = stepPrinter();
  const processes = new Processes(layout);
  clearFolder(layout, processes);
  endOnInterrupt(processes);
  const program = await buildProgram("capstan", { given: binary, step });
  const secondsPerSlot = await slotSeconds(asked, step);
  const net = new Network({ layout, program });
  try {
    await net.start({ secondsPerSlot, step });
    const deadlineMillis = finalityDeadlineMillis(untilFinalized, secondsPerSlot);
    await watch(() => snapshot(net), ({ finalized }) => finalized >= untilFinalized, { everyMillis: secondsPerSlot * 1000, deadlineMillis });
  } catch (error) {
    console.error(`\nup failed; the logs are in ${layout.logDir}`);
    await endAll(processes);
    throw error;
  }
  step(`everything runs; look with scripts/devnet status, end it with scripts/devnet down. Logs: ${layout.logDir}`);
}
