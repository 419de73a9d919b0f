// A chain on geth with builders' and local blocks, a liquidation, a move, an exit and dead operators: the CSV has what the balances and the fee
// recipients got, and every loss has its cause.
import { mkdirSync, writeFileSync } from "node:fs";
import { readEpoch } from "../../judge/income/chain.mjs";
import { awaitRewards, chainFile, claimExports } from "../../judge/income/claims.mjs";
import { changeOf } from "../../judge/income/exports.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { capture } from "../../lib/command.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterOf, clusterValidators, range } from "../../lib/plans.mjs";
import { sleep } from "../../lib/wait.mjs";
import { connect } from "../../network/helper/client.mjs";
import { startObserverNode } from "../../network/observer-node.mjs";
import { FORK_VERSION } from "../../network/setup/ceremony.mjs";
import { startScript } from "../../network/setup/consensus.mjs";
import { depositOf } from "../../network/setup/deposits.mjs";
import { publicKeyHex, splitValidators } from "../../network/setup/validators.mjs";
import { claimLosses, killOperators, lostSlots } from "./losses.mjs";
import { AT, EPOCHS, EXITING, JUDGED_NODES, LIQUIDATED, MOVED, NEW_OPERATORS, WITHDRAWAL_ADDRESS, WITH_OWN_RECIPIENT, recipientFor, stakeOf } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Chain, Holder } from "../../judge/income/exports.mjs" */

/** Of each kind of block that pays. About twenty are due. */
const AT_LEAST = 5;
const GWEI_PER_ETHER = 1e9;

/**
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startIncome(net, input) {
  const { layout, processes, plan } = net;
  const deposits = layout.path("staking", "genesis.json");
  mkdirSync(layout.path("staking"), { recursive: true });
  const all = range({ first: 0, last: plan.validators - 1 });
  writeFileSync(deposits, JSON.stringify(all.map((index) => depositOf(index, { withdrawal: WITHDRAWAL_ADDRESS, forkVersion: FORK_VERSION, ...stakeOf(index) }))));
  startScript(processes, "relay", [
    ...["network/geth/relay.mjs", "--beacon", layout.beaconUrl, "--execution", layout.executionUrl, "--port", String(layout.relayPort)],
    ...["--out", layout.path("logs", "relay.jsonl"), "--light", "--withhold-from", String(firstSlotOf(AT.withholding))],
  ]);
  const whenRegistered = async () => {
    await Promise.all(WITH_OWN_RECIPIENT.map((account) => asOwner(net, account, ["account", "fee-recipient", "--recipient", recipientFor(account)])));
  };
  await net.start({ ...input, beaconOptions: { builder: layout.relayUrl, deposits, lostSlots: lostSlots() }, whenRegistered, isEarly: true });
  startObserverNode(net, plan.clusters.map(({ account }) => net.state.accounts[account]));
  startScript(processes, "load", ["network/geth/load.mjs", "--execution", layout.executionUrl, "--light"]);
}

/**
 * Runs a command that an owner signs, and keeps what it printed.
 * @param {Network} net
 * @param {number} account
 * @param {string[]} args
 * @param {number} [timeoutMillis]
 */
async function asOwner({ layout, program }, account, args, timeoutMillis) {
  const { code, stdout, stderr } = await capture(program, [...args, ...senderArgs(layout.sender(account))], { timeoutMillis });
  writeFileSync(layout.log(`${args[0]}-${args[1]}-${account}`), stderr + stdout);
  if (code !== 0) throw new Error(`capstan ${args[0]} ${args[1]} ended with ${code}: ${stderr.trim().split("\n").at(-1)}`);
}

/**
 * @param {Network} net
 * @param {number} epoch
 */
const untilMiddleOf = (net, epoch) => sleep(net.slotStartMicros(firstSlotOf(epoch) + SLOTS_PER_EPOCH / 2) / 1000 - Date.now());

/**
 * The owner removes the validator as soon as it has exited: its last attestations are not paid yet, nor is its stake.
 * @param {Network} net
 */
async function exit(net) {
  const { account } = clusterOf(net.plan, EXITING);
  const key = ["--public-key", publicKeyHex(EXITING)];
  await untilMiddleOf(net, AT.exit);
  await asOwner(net, account, ["validator", "exit", ...key]);
  for (let epoch = AT.exit + 1; epoch <= EPOCHS.last; epoch++) {
    await untilMiddleOf(net, epoch);
    if ((await net.beacon.validator(EXITING)).exitEpoch <= epoch) return asOwner(net, account, ["validator", "remove", ...key, "--beacon-url", net.layout.beaconUrl]);
  }
}

/** @param {Network} net */
async function move(net) {
  const { layout, capstan, state } = net;
  const { account } = MOVED;
  await untilMiddleOf(net, AT.move);
  const keyshares = await splitValidators(layout, capstan, { account, address: state.accounts[account], indices: range(MOVED), operators: NEW_OPERATORS, isMoving: true });
  await asOwner(net, account, ["validator", "move", "--keyshares", keyshares, "--beacon-url", layout.beaconUrl, "--amount", "1eth"], firstSlotOf(EPOCHS.last - AT.move) * net.slotMillis);
}

/** @param {Network} net */
async function liquidate(net) {
  await untilMiddleOf(net, AT.liquidation);
  await asOwner(net, LIQUIDATED.account, ["cluster", "liquidate", "--operators", LIQUIDATED.operators.join(), "--allow-live"]);
}

/**
 * @param {Network} net
 * @returns {Holder[]}
 */
const holdersOf = ({ plan, state }) =>
  clusterValidators(plan).map((validator) => {
    const { account } = clusterOf(plan, validator);
    const owner = state.accounts[account].toLowerCase();
    return { owner, recipient: WITH_OWN_RECIPIENT.includes(account) ? recipientFor(account) : owner };
  });

/**
 * Without these the comparison would be one of a kind network.
 * @param {Network} net
 * @param {Chain} chain
 */
function claimHistory({ report }, chain) {
  const epochs = range(EPOCHS);
  const blocks = epochs.flatMap((epoch) => chain.epochs[epoch].blocks);
  for (const kind of ["builder", "local"]) {
    const paying = blocks.filter((block) => block.kind === kind && BigInt(block.wei) > 0n);
    report.check(`${kind} blocks paid the fee recipients`, paying.length >= AT_LEAST, `${paying.length} blocks, ${paying.reduce((all, { wei }) => all + BigInt(wei), 0n)} wei`);
  }
  const missed = blocks.filter(({ kind }) => kind === "missed").map(({ slot }) => slot);
  report.check("a block was missed", missed.length > 0, `slots ${missed.join(" ")}`);
  /** @param {number} validator */
  const penalised = (validator) => epochs.filter((epoch) => epoch >= AT.move && changeOf(chain, validator, epoch).attestations < 0);
  const [liquidated, moved] = [LIQUIDATED, MOVED].map(({ first }) => penalised(first));
  report.check("the liquidated validators were penalised to the end", liquidated.length >= EPOCHS.last - AT.liquidation - 1, `epochs ${liquidated.join(" ")}`);
  report.check("the moved validators were penalised, and attest again", moved.length > 1 && !moved.includes(EPOCHS.last), `epochs ${moved.join(" ")}`);
  const withdrawals = epochs.flatMap((epoch) => chain.epochs[epoch].withdrawals.filter(({ validator }) => validator < chain.holders.length).map((one) => ({ ...one, epoch })));
  const whole = withdrawals.find(({ validator, gwei }) => validator === EXITING && gwei > GWEI_PER_ETHER);
  report.check("the stake of the exited validator was withdrawn, and rewards of others", whole !== undefined && withdrawals.length > 1, `in epoch ${whole?.epoch}; ${withdrawals.length} withdrawals`);
}

/** @param {Network} net */
export async function runIncome(net) {
  const { layout, report } = net;
  report.section(`epochs ${EPOCHS.first} to ${EPOCHS.last} on the chains`);
  const beacon = await connect(layout.beaconUrl);
  const events = Object.entries({ exit, move, liquidate }).map(([name, act]) => report.attempt(`the owner's ${name}`, () => act(net)));
  events.push(report.attempt("the dead operators", () => killOperators(net)));
  const holders = holdersOf(net);
  /** @type {Chain} */
  const chain = { judged: EPOCHS, holders, genesis: holders.map((_holder, validator) => stakeOf(validator).ether * GWEI_PER_ETHER), epochs: [] };
  for (let epoch = 0; epoch <= EPOCHS.last + 1; epoch++) {
    await net.reach(firstSlotOf(epoch + 1) + 1, 0.5);
    chain.epochs.push(await readEpoch(net, beacon, epoch, holders));
  }
  writeFileSync(chainFile(layout), JSON.stringify(chain));
  await Promise.all(events);
  claimHistory(net, chain);

  await net.reach(firstSlotOf(EPOCHS.last + 3) - 1, 0);
  await Promise.all(JUDGED_NODES.map((node) => report.attempt(`the last epoch at node ${node}`, () => awaitRewards(net, node, EPOCHS.last))));
  report.section("the causes of losses");
  for (const node of JUDGED_NODES) await report.attempt(`the losses at node ${node}`, () => claimLosses(net, node));
  for (const how of /** @type {const} */ (["running", "stopped"])) {
    report.section(`the export of ${how} nodes`);
    if (how === "stopped") await Promise.all(JUDGED_NODES.map((node) => net.stopOperator(node)));
    for (const node of JUDGED_NODES) await claimExports(net, node, how);
  }
}
