// An operator whose validators are older than a checkpoint starts anew on a real Reth that has pruned their receipts, and trusts no share.
import { writeFileSync } from "node:fs";
import { claimBlocks, claimRecipients, claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { rpc } from "../../lib/http.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { range } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { quantity } from "../../network/geth/transactions.mjs";
import { awaitGenesis, awaitOperators, startChain } from "../../network/setup/chain.mjs";
import { startProxies } from "../../network/setup/consensus.mjs";
import { changeConfiguration, operatorName } from "../../network/setup/operators.mjs";
import { CHECKPOINT_BLOCK, isPruned, newReth, restartPruning, rethProgram } from "./client.mjs";
import { sharesIn, withLogs } from "./judge.mjs";
import { configure, doctor, runCheck, trial } from "./tools.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Said, Source } from "./tools.mjs" */

const CLUSTER = { account: 5, operators: [1, 2, 3, 4], first: 0, last: 23 };
const SHARES = range(CLUSTER).length;
/** One serves checkpoints, one moves, and one is stopped afterwards, so that no quorum is without the mover. */
const [SOURCE, STOPPED, MOVER] = [1, 3, 4];
/** Whose ports the tools take, as the old node holds its own. */
const PLACES = [8, 9];
/** Not the owner, so it needs a proof too. */
const RECIPIENT = `0x${"fe".repeat(20)}`;
const PRUNING = ["--full", "--prune.receipts.before", String(CHECKPOINT_BLOCK)];
const GENESIS_DELAY_SECONDS = 25;
const FIRST_DUTY_SLOTS = 2;
const JUDGED_EPOCHS = 3;
const SETTLING_SLOTS = 3;
/** Of 72 attestations and about 18 proposals, with every fourth leader dead. */
const LIMITS = { votes: 0.98, blocks: 0.75 };

/**
 * Capstan has three quarters of the stake.
 * @satisfies {Plan}
 */
export const RETH = {
  name: "reth",
  operators: CLUSTER.operators,
  validators: 32,
  helper: { first: 24, last: 31 },
  clusters: [CLUSTER],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
};

export function needsReth() {
  rethProgram();
  needsIsolation();
}

/**
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startReth(net, { secondsPerSlot, step }) {
  const { layout, processes, program } = net;
  const client = newReth();
  const whenRegistered = async () => {
    await net.capstan.json("account", "fee-recipient", "--recipient", RECIPIENT, ...senderArgs(layout.sender(CLUSTER.account)));
    step(`making blocks until a checkpoint of block ${CHECKPOINT_BLOCK} is offered`);
    await client.catchUp(layout, processes, secondsPerSlot);
  };
  await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: GENESIS_DELAY_SECONDS, step, client, whenRegistered });
  await startProxies(layout, processes);
  changeConfiguration(layout, SOURCE, (text) => `${text}\n[checkpoint]\nserve = true\n`);
  for (const operator of net.plan.operators) net.startOperator(operator);
  await awaitOperators(layout);
  await awaitGenesis(layout);
  await net.open();
}

/**
 * The same checkpoint from the serving node, as a file with proofs, and as a file without.
 * @param {Network} net
 * @returns {Promise<Record<"node" | "file" | "bare", Source>>}
 */
async function writeCheckpoints({ layout, capstan }) {
  const [file, bare] = ["proven", "bare"].map((name) => layout.path("execution", `${name}.checkpoint`));
  const url = `${layout.apiUrl(SOURCE)}/v1/checkpoint?block=${CHECKPOINT_BLOCK}`;
  /** @param {string} query */
  const download = async (query) => {
    const answer = await fetch(url + query, { signal: AbortSignal.timeout(10_000) });
    if (!answer.ok) throw new Error(await answer.text());
    const bytes = Buffer.from(await answer.arrayBuffer());
    return bytes.length > 0 && bytes;
  };
  writeFileSync(bare, await waitFor("checkpoint", () => download("")));
  /** @type {{ digest: string }} */
  const { digest } = await capstan.json("checkpoint", "write", "--config", layout.configFile(SOURCE), "--out", file, "--block", String(CHECKPOINT_BLOCK));
  await waitFor("proofs at the serving node", () => download(`&operator=${MOVER}`));
  return { node: { source: layout.apiUrl(SOURCE), digest }, file: { source: file, digest }, bare: { source: bare, digest } };
}

/**
 * Returns what asks Reth for the registration's logs, in every way.
 * @param {Network} net
 */
async function questionsOf({ layout: { executionUrl: url }, state }) {
  const [{ block, transaction_hash: transaction }] = state.clusters[0].transactions;
  const number = quantity(block);
  /** @type {{ hash: string }} */
  const { hash: blockHash } = await rpc(url, "eth_getBlockByNumber", [number, false]);
  /** @type {(method: string, param: unknown) => Promise<unknown>} */
  const ask = (method, param) => rpc(url, method, [param]).catch(messageOf);
  return async () => ({
    receipts: await ask("eth_getBlockReceipts", number),
    receipt: await ask("eth_getTransactionReceipt", transaction),
    logs: await ask("eth_getLogs", { address: state.contract.address, fromBlock: "0x0", toBlock: quantity(CHECKPOINT_BLOCK - 1) }),
    logsByHash: await ask("eth_getLogs", { blockHash }),
  });
}

/** @param {Network} net */
async function prune(net) {
  const { layout, processes, report } = net;
  const ask = await questionsOf(net);
  const before = withLogs(await ask());
  report.check("at first it gives the registration's logs in four ways", before.length === 4, before.join(", "));
  await restartPruning(layout, processes, PRUNING);
  // An answer from before the pruning would stay in its cache, so nothing is asked until the file is gone.
  await waitFor("pruning", () => isPruned(layout, "receipts"));
  const after = await ask();
  report.check("then in none", withLogs(after).length === 0, JSON.stringify(after).slice(0, 400));
}

/**
 * @param {Network} net
 * @param {string} claim
 * @param {number} signing
 * @param {Said} said
 */
function claimSaid({ report }, claim, signing, { code, isContent, text }) {
  const isRight = sharesIn(text) === `${signing} of ${SHARES}` && (signing > 0 ? isContent : !isContent && code !== 0);
  report.check(claim, isRight, `exit code ${code}; ${text}`);
}

/**
 * @param {Network} net
 * @param {Awaited<ReturnType<typeof writeCheckpoints>>} sources
 */
async function claimTools(net, { node, file, bare }) {
  const [proven, unproven] = [configure(net, MOVER, "proven", file, PLACES[0]), configure(net, MOVER, "unproven", bare, PLACES[0])];
  for (const [name, tool] of Object.entries({ "run --check": runCheck, doctor })) {
    claimSaid(net, `${name}, from a file with proofs: all shares would sign`, SHARES, await tool(net, proven));
    claimSaid(net, `${name}, from a file without: none would, and it fails`, 0, await tool(net, unproven));
  }
  const [good, bad] = await Promise.all([node, bare].map((source, at) => trial(net, MOVER, PLACES[at], source)));
  claimSaid(net, "trial, from the serving node: all shares would sign", SHARES, good);
  claimSaid(net, "trial, from the file without proofs: none would, and it fails", 0, bad);
}

/**
 * Returns when the new node was started, and the first epoch in which it must attest.
 * @param {Network} net
 * @param {Source} source
 */
async function move(net, source) {
  const { layout, processes, program, report } = net;
  const config = configure(net, MOVER, "moved", source);
  await net.stopOperator(MOVER);
  const started = Date.now();
  processes.start(operatorName(MOVER), { command: program, args: ["run", "--config", config], cwd: layout.operatorDir(MOVER) });
  await net.ready(MOVER);
  report.note(`it is ready after ${Math.round((Date.now() - started) / 1000)} s, in slot ${net.slot}`);
  // It takes the epoch of its first duties as signed, and these are of a later slot.
  return { started, first: epochOf(net.slot + FIRST_DUTY_SLOTS) + 1 };
}

/** @param {Network} net */
export async function runReth(net) {
  const { layout, evidence, report } = net;
  report.section(`${await rpc(layout.executionUrl, "web3_clientVersion")} prunes the receipts before block ${CHECKPOINT_BLOCK}`);
  const sources = await writeCheckpoints(net);
  await prune(net);
  report.section(`what operator ${MOVER} is told while its old node works`);
  await net.reach(Math.max(net.slot, firstSlotOf(1)));
  await claimTools(net, sources);

  report.section("it starts with an empty directory from the serving node, whose client is the same");
  const { started, first } = await move(net, sources.node);
  const window = windowOf(first, first + JUDGED_EPOCHS - 1);
  await net.reach(window.from - 1);
  await net.stopOperator(STOPPED);
  await net.reach(window.to + SETTLING_SLOTS);
  const basis = (await net.status(MOVER))?.registry.completeness.checkpoint;
  const isProven = basis?.block === CHECKPOINT_BLOCK && basis.finding === "unread" && basis.proven_shares === SHARES && basis.waiting_shares === 0;
  report.check("its registry still rests on the checkpoint, and all its shares are proven", isProven, JSON.stringify(basis));
  claimVotes(net, window, { share: LIMITS.votes, claim: `without operator ${STOPPED}, 98 % of the attestations are in blocks` });
  /** @param {number | undefined} proposer */
  const isCounted = (proposer) => proposer !== undefined && proposer <= CLUSTER.last;
  claimBlocks(net, window, { share: LIMITS.blocks, isCounted, claim: "75 % of the proposals are in the chain" });
  claimRecipients(net, window, () => RECIPIENT, isCounted);
  const preparations = [...(valueAt(evidence.traffic, MOVER).announced.get("beacon")?.preparations.values() ?? [])].flat().filter(({ micros }) => micros > started * 1000);
  const named = [...new Set(preparations.map(({ recipient }) => recipient))];
  report.check("it tells its beacon node the fee recipient that the owner chose before the checkpoint", named.join() === RECIPIENT, named.join(", "));
  claimPairs(net, signaturesSeen(evidence));
  noteRefusals(net);

  report.section("it prunes the bodies of those blocks too");
  await restartPruning(layout, net.processes, [...PRUNING, "--prune.bodies.before", String(CHECKPOINT_BLOCK)]);
  await waitFor("pruning of bodies", () => isPruned(layout, "transactions"));
  claimSaid(net, "run --check, from the file with proofs: all shares would sign", SHARES, await runCheck(net, configure(net, MOVER, "proven", sources.file, PLACES[0])));
}
