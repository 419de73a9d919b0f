// One operator continues on its data directory with the program for arm64. Another is stopped, so that no duty succeeds without it.
import { readFileSync } from "node:fs";
import { claimBlocks, claimRecipients, claimSync, claimVotes, recipientsOf } from "../../judge/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimHistories, claimNoSlashableVotes } from "../../judge/safety.mjs";
import { givenProgram } from "../../lib/given.mjs";
import { PUBLIC_TIMEOUTS } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { startOperator } from "../../network/setup/operators.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * Few validators and the public networks' timeouts, since an emulator is about ten times slower. Every block is the committee's.
 * @satisfies {Plan}
 */
export const ARM64 = {
  name: "arm64",
  operators: [1, 2, 3, 4],
  validators: 8,
  helper: null,
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 7 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
  timeouts: PUBLIC_TIMEOUTS,
};

const ON_ARM64 = 1;
const STOPPED = 4;
const ELF_MACHINE = { offset: 18, aarch64: 183 };
const READY_DEADLINE_MILLIS = 180_000;

export function arm64Program() {
  const program = givenProgram("CAPSTAN_ARM64", "a capstan for arm64, or run scripts/arm64");
  if (readFileSync(program).readUInt16LE(ELF_MACHINE.offset) !== ELF_MACHINE.aarch64) throw new Error(`the scenario did not run: ${program} is not built for arm64`);
  return program;
}

/** @param {Network} net */
export async function runArm64(net) {
  const emulator = process.arch === "arm64" ? undefined : "qemu-aarch64";
  net.report.section(`operator ${ON_ARM64} runs on ${emulator ?? "arm64"}, and operator ${STOPPED} is stopped`);
  // Nobody attests in the first epoch, and every database must hold records that this processor wrote.
  await net.reach(windowOf(1, 1).from + 2);
  await net.stopOperator(ON_ARM64);
  startOperator(net.layout, net.processes, arm64Program(), ON_ARM64, { emulator });
  await waitFor("the operator on arm64", async () => (await net.status(ON_ARM64))?.ready === true, { deadlineMillis: READY_DEADLINE_MILLIS });
  await net.stopOperator(STOPPED);

  const window = windowOf(net.epoch + 1, net.epoch + 2);
  await net.reach(window.to + 2);
  claimBlocks(net, window);
  claimRecipients(net, window, recipientsOf(net));
  claimVotes(net, window);
  claimSync(net, window);
  claimNoSlashableVotes(net);
  await net.readLedgers(window, [ON_ARM64]);
  noteLedgers(net, window, [ON_ARM64]);
  // This machine's program reads the database that the other wrote.
  await claimHistories(net);
}
