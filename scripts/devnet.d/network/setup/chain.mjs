// The chain of a plan: execution client with the registry, operators and validators registered on it, beacon nodes. Who lives
// on it is started after it.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { BeaconApi } from "../../lib/beacon-api.mjs";
import { Capstan } from "../../lib/capstan.mjs";
import { glamsterdamOf, range, validatorsOf } from "../../lib/plans.mjs";
import { saveState } from "../../lib/state.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { operatorStatus } from "../table.mjs";
import { createCertificates, hasCeremonies, makeValidators } from "./ceremony.mjs";
import { startBeacons, startHelper, startRecorder } from "./consensus.mjs";
import { anvil, writeAccountKeys } from "./execution.mjs";
import { writeNetworkFile } from "./network-file.mjs";
import { createKeys, operatorName, registerOnChain, writeConfigurations } from "./operators.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */
/** @import { State } from "../../lib/types.mjs" */
/** @import { BeaconOptions } from "./consensus.mjs" */
/** @import { ExecutionClient } from "./execution.mjs" */

const READY_DEADLINE_MILLIS = 90_000;

/**
 * Starts the chain of the layout's plan, with the recorder and the helper; returns the time of its genesis, `genesisDelaySeconds`
 * after the start of the beacon nodes, less the plan's `startSlot`. `beaconOptions` are those of `startBeacons`; `startNodes` starts other beacon nodes than ours.
 * @param {object} input
 * @param {Layout} input.layout
 * @param {Processes} input.processes
 * @param {string} input.program
 * @param {number} input.secondsPerSlot
 * @param {number} input.genesisDelaySeconds
 * @param {(text: string) => void} input.step
 * @param {BeaconOptions} [input.beaconOptions]
 * @param {typeof startBeacons} [input.startNodes]
 * @param {ExecutionClient} [input.client] in the place of the plan's
 * @param {(clusters: State["clusters"]) => Promise<void>} [input.whenRegistered] what is done before the time of genesis is chosen
 */
export async function startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds, step, beaconOptions = {}, startNodes = startBeacons, client, whenRegistered }) {
  const { plan } = layout;
  const capstan = new Capstan(program);
  step("starting the execution client, deploying the registry");
  const execution = client ?? (plan.execution === "geth" ? (await import("../geth/client.mjs")).geth : anvil);
  // Shares that were registered before genesis sit out no epoch, and its very second is not before it.
  const behindSeconds = (plan.startSlot ?? 0) * secondsPerSlot;
  const accounts = await execution.start(layout, processes, behindSeconds > 0 ? behindSeconds + secondsPerSlot : 0);
  writeAccountKeys(layout, accounts);
  const contract = await execution.deployRegistry(layout);
  writeNetworkFile(layout, { contract, secondsPerSlot });

  step(`creating operator keys, registering ${plan.operators.length} operators`);
  await createKeys(layout, capstan);
  if (hasCeremonies(plan)) await createCertificates(layout);
  const operators = await registerOnChain(layout, capstan);
  await writeConfigurations(layout, capstan);

  const { assignValidators } = await import("./validators.mjs");
  const clusters = [];
  for (const cluster of plan.clusters) {
    const { account, operators: members, first, last } = cluster;
    const address = accounts.available_accounts[account];
    if (cluster.isFromCeremony) {
      if (first !== 0 || clusters.length > 0) throw new Error("the validators of a ceremony are the first ones");
      step(`operators ${members.join(" ")} make the keys of validators ${first} to ${last} together, registering them for ${address}`);
      const { transactions, folder } = await makeValidators({ layout, processes, capstan, cluster, owner: address });
      clusters.push({ ...cluster, address, transactions, folder });
      beaconOptions = { ...beaconOptions, deposits: path.join(folder, "deposit_data.json") };
      continue;
    }
    step(`splitting validators ${first} to ${last} among operators ${members.join(" ")}, registering them for ${address}`);
    const transactions = await assignValidators(layout, capstan, { account, address, indices: range({ first, last }), operators: members });
    clusters.push({ account, address, operators: members, first, last, transactions });
  }

  if (plan.etherOf) {
    const { compoundingDeposits } = await import("./deposits.mjs");
    const deposits = layout.path("staking", "genesis.json");
    const all = range({ first: 0, last: plan.validators - 1 });
    writeFileSync(deposits, JSON.stringify(compoundingDeposits(all, { withdrawal: accounts.available_accounts[0], etherOf: plan.etherOf })));
    beaconOptions = { ...beaconOptions, deposits };
  }

  await whenRegistered?.(clusters);
  if (behindSeconds > 0) await execution.catchUp(layout, processes, secondsPerSlot);
  const genesisTime = Math.floor(Date.now() / 1000) + genesisDelaySeconds - behindSeconds;
  if (glamsterdamOf(plan) !== undefined) writeNetworkFile(layout, { contract, secondsPerSlot, genesisTime });
  saveState(layout, { program, secondsPerSlot, genesisTime, contract, accounts: accounts.available_accounts, operators, clusters, changes: [] });
  step(`starting ${plan.beacons.length === 1 ? "the beacon node" : `${plan.beacons.length} beacon nodes`}, genesis in ${genesisDelaySeconds} s${behindSeconds > 0 ? ` less ${plan.startSlot} slots` : ""}`);
  const clock = { genesisTime, secondsPerSlot };
  await startNodes(layout, processes, { ...clock, ...beaconOptions, ...(await execution.handOver?.(layout, processes, clock)) });
  startRecorder(layout, processes);
  if (plan.helper) startHelper(layout, processes, plan.helper);
  return genesisTime;
}

/**
 * Waits until every operator has read its validators from the chain.
 * @param {Layout} layout
 */
export const awaitOperators = (layout) => Promise.all(layout.plan.operators.map((operator) => knowsItsValidators(layout, operator)));

/**
 * @param {Layout} layout
 * @param {number} operator
 */
async function knowsItsValidators(layout, operator) {
  const wanted = validatorsOf(layout.plan, operator).length;
  const found = async () => (await operatorStatus(layout, operator))?.validators?.mine === wanted;
  await waitFor(`${operatorName(operator)} with ${wanted} validators from the chain`, found, { deadlineMillis: READY_DEADLINE_MILLIS });
}

/** @param {Layout} layout */
export const awaitGenesis = (layout) => waitFor("genesis", async () => (await new BeaconApi(layout.beaconUrl).currentSlot()) >= 0, { deadlineMillis: 120_000 });
