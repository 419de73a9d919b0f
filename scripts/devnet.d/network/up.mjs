// Brings up the whole network: software, execution chain with the registry, operators and validators registered on it,
// then the beacon chain and everything that lives on it.
import { mkdirSync, rmSync } from "node:fs";
import { firstSlotOf } from "../lib/beacon-api.mjs";
import { endOnInterrupt } from "../lib/interrupt.mjs";
import { installPackages } from "../lib/packages.mjs";
import { Processes, endAll } from "../lib/processes.mjs";
import { buildProgram } from "../lib/programs.mjs";
import { sleep } from "../lib/wait.mjs";
import { slotSeconds } from "./machine.mjs";
import { formatTable, snapshot } from "./table.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { Snapshot } from "./table.mjs" */

/** What an earlier network may have left in the folder. */
const LEFT_BEHIND = ["execution", "beacon", "beacon-b", "witness", "validator-clients", "operators", "accounts", "staking", "ceremonies", "certificates.pem", "logs", "run", "network.json", "network.toml"];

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
 * The program to run. The npm packages are installed while it is built.
 * @param {string | undefined} given
 * @param {(text: string) => void} step
 */
async function prepare(given, step) {
  const build = new AbortController();
  try {
    return (await Promise.all([buildProgram("capstan", { given, step, signal: build.signal }), installPackages(step)]))[0];
  } finally {
    build.abort();
  }
}

/**
 * What `up` waits for, and what it says meanwhile.
 * @param {number | undefined} epoch
 * @returns {{ isDone: (now: Snapshot) => boolean, waiting: (now: Snapshot) => string }}
 */
export function goalOf(epoch) {
  if (epoch !== undefined) return { isDone: ({ finalized }) => finalized >= epoch, waiting: ({ finalized }) => `waiting for the finality of epoch ${epoch}; epoch ${finalized} is finalized` };
  return {
    isDone: ({ operators }) => operators.every(({ included }) => included > 0),
    waiting: () => `waiting for the first attestations, which are due in slot ${firstSlotOf(1)}`,
  };
}

/**
 * Returns when attestations of every operator are on chain, or else when the epoch `untilFinalized` is finalized.
 * @param {Layout} layout
 * @param {{ secondsPerSlot?: number, binary?: string, untilFinalized?: number }} input
 */
export async function up(layout, { secondsPerSlot: asked, binary, untilFinalized }) {
  const step = stepPrinter();
  const processes = new Processes(layout);
  clearFolder(layout, processes);
  endOnInterrupt(processes);
  const program = await prepare(binary, step);
  const secondsPerSlot = await slotSeconds(asked, step);
  // It needs the npm packages.
  const { Network } = await import("./network.mjs");
  const net = new Network({ layout, program });
  try {
    await net.start({ secondsPerSlot, step });
    const { isDone, waiting } = goalOf(untilFinalized);
    const deadline = Date.now() + finalityDeadlineMillis(untilFinalized ?? 0, secondsPerSlot);
    let said = "";
    for (let now = await snapshot(net); !isDone(now); now = await snapshot(net)) {
      if (Date.now() > deadline) throw new Error(`still ${waiting(now)}:\n${formatTable(now).join("\n")}`);
      if (said !== waiting(now)) step(`slot ${now.slot}: ${(said = waiting(now))}`);
      await sleep(1_000);
    }
  } catch (error) {
    console.error(`\nup failed; the logs are in ${layout.logDir}`);
    await endAll(processes);
    throw error;
  }
  step("the operators' attestations are on chain");
  return { program, secondsPerSlot };
}
