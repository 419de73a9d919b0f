// Validators of up to 2,048 ETH on a registry that charges by effective balance: who pays what Capstan says is not liquidated when the oracles report.
import { writeFileSync } from "node:fs";
import { claimVotes } from "../../judge/claims.mjs";
import { eventsOf } from "../../judge/events/log.mjs";
import { schemaProblem } from "../../judge/events/schemas.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { capture } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { booksOf, reportBalance } from "../../network/books.mjs";
import { chargeFees } from "../../network/calls.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { compoundingDeposits } from "../../network/setup/deposits.mjs";
import { publicKeyHex, splitValidators } from "../../network/setup/validators.mjs";
import { CONSOLIDATIONS, LARGE, OTHERS_ETHER, STAKERS, STRANGER, WITHDRAWAL } from "./plan.mjs";
import { carryRequests, installPredeploy } from "./predeploy.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Staker } from "./plan.mjs" */

const DAYS = 365;
const TOLERANCE = 0.01;
const { growing, asked, deposited, control } = STAKERS;
const FUNDED = [growing, asked, deposited];
const GROWN_ETHER = growing.indices.length * (growing.ether + OTHERS_ETHER);
/** The nodes whose word counts. */
const WITNESSES = { "operator 1": 1, "the observer": OBSERVER };

/**
 * A cluster as a node tells of it (`GET /v1/clusters`), as far as it is read here.
 * @typedef {{ block: number | null, runway_days: number | null, contract_runway_days: number | null, effective_balance: number | null, expected_effective_balance: number | null }} Told
 */

/**
 * @param {number | null} found
 * @param {number} expected
 */
const isNear = (found, expected) => found !== null && Math.abs(found - expected) <= TOLERANCE * expected;

/**
 * The first truthy answer within so many epochs.
 * @template T
 * @param {Network} net
 * @param {number} epochs
 * @param {string} what
 * @param {() => Promise<T>} ask
 */
const within = (net, epochs, what, ask) => waitFor(what, ask, { deadlineMillis: epochs * SLOTS_PER_EPOCH * net.slotMillis, everyMillis: net.slotMillis / 2 });

/**
 * Waits until a node's word on a cluster fits.
 * @param {Network} net
 * @param {number} node
 * @param {Staker} staker
 * @param {(told: Told) => boolean} fits
 */
const toldBy = (net, node, { name, account }, fits) =>
  within(net, 3, `new figures of ${name}`, async () => {
    /** @type {{ clusters: Told[] }} */
    const { clusters } = await request(`${net.layout.apiUrl(node)}/v1/clusters?owners=${net.state.accounts[account]}`);
    if (!clusters.some(fits)) throw new Error(`node ${node} says ${JSON.stringify(clusters)}`);
    return clusters[0];
  });

/**
 * Runs a command that sends from a development account.
 * @param {Network} net
 * @param {number} account
 * @param {string[]} args
 */
async function attempt({ layout, program }, account, args) {
  const ended = await capture(program, [...args, ...senderArgs(layout.sender(account))]);
  writeFileSync(layout.log("commands"), `$ capstan ${args.join(" ")}\n${ended.stderr}${ended.stdout}ended with ${ended.code}\n\n`, { flag: "a" });
  return ended;
}

/**
 * The same for one that must succeed; returns what it said on standard error.
 * @param {Parameters<typeof attempt>} command
 */
async function succeed(...command) {
  const { code, stderr } = await attempt(...command);
  if (code !== 0) throw new Error(`capstan ${command[2].join(" ")} ended with ${code}: ${stderr}`);
  return stderr;
}

/** @param {Network} net */
async function register(net) {
  const { layout, capstan, report, state } = net;
  const depositData = layout.path("staking", "deposit_data.json");
  writeFileSync(depositData, JSON.stringify(compoundingDeposits(deposited.indices, { withdrawal: state.accounts[WITHDRAWAL], etherOf: LARGE.etherOf })));
  /**
   * @param {Staker} staker
   * @param {...string} source of its effective balance
   */
  const pay = async (staker, ...source) => {
    const keyshares = await splitValidators(layout, capstan, { ...staker, address: state.accounts[staker.account] });
    return succeed(net, staker.account, ["validator", "register", "--keyshares", keyshares, "--days", String(DAYS), ...source]);
  };
  const beacon = ["--beacon-url", layout.beaconUrl];
  const refusal = await pay(control, "--allow-live").catch(String);
  report.check("without a beacon node or deposit data, register refuses", refusal.includes("cannot check the runway"), refusal);
  const [said] = await Promise.all([
    pay(control, "--allow-live", "--allow-short-runway"),
    pay(growing, ...beacon),
    pay(asked, ...beacon),
    pay(deposited, "--allow-live", "--deposit-data", depositData),
  ]);
  const assumption = said.split("\n").find((line) => /assum/i.test(line) && line.includes("32 ETH"));
  report.check("with that check waived, it says what it assumed", assumption !== undefined, assumption ?? said);
  const { runwayDays } = await booksOf(net, control);
  report.check("and the contract gives that cluster a year for now", isNear(runwayDays, DAYS), `${runwayDays.toFixed(2)} days`);
}

/** @param {Network} net */
async function consolidate(net) {
  const { beacon, layout, report } = net;
  const requests = CONSOLIDATIONS.map(({ source, target }) => ["validator", "request", "consolidation", "--public-key", publicKeyHex(source), "--target", publicKeyHex(target), "--beacon-url", layout.beaconUrl]);
  const refused = await attempt(net, WITHDRAWAL, requests[0]);
  report.check("a consolidation that the cluster cannot pay for is refused at first", refused.code !== 0 && refused.stderr.includes("--allow-short-runway"), refused.stderr.trim());
  for (const args of requests) await succeed(net, WITHDRAWAL, [...args, "--allow-short-runway"]);
  await carryRequests(layout);
  const pending = await within(net, 1, "consolidations in the beacon chain's queue", async () => {
    const queue = await beacon.pendingConsolidations();
    return queue.length > 0 && queue;
  });
  report.check("the beacon chain has queued them", JSON.stringify(pending) === JSON.stringify(CONSOLIDATIONS), `${JSON.stringify(pending)} in slot ${net.slot}`);
}

/**
 * @param {Network} net
 * @param {Staker} staker
 * @param {number} ether what it is about to be charged for
 */
async function claimWarned(net, staker, ether) {
  const owner = net.state.accounts[staker.account].toLowerCase();
  for (const [name, node] of Object.entries(WITNESSES)) {
    const told = await toldBy(net, node, staker, (cluster) => isNear(cluster.expected_effective_balance, ether));
    const figures = `${told.effective_balance} ETH and ${told.contract_runway_days} days on the contract, ${told.expected_effective_balance} ETH and ${told.runway_days} days to come`;
    net.report.check(`${name} sees that ${staker.name} will have no runway`, told.runway_days === 0 && isNear(told.contract_runway_days, DAYS), figures);
    const event = await within(net, 3, `cluster.runway_falling of ${staker.name} at ${name}`, async () =>
      (await eventsOf(net, node, "&type=cluster.runway_falling")).find(({ data }) => data.owner === owner && isNear(Number(data.expected_effective_balance), ether)),
    );
    const problem = schemaProblem([event]);
    net.report.check("and says so in an event", event.data.cause === "effective_balance" && event.data.runway_days === 0 && problem === "", problem || JSON.stringify(event.data));
  }
}

/**
 * Returns the runways that the nodes then give the funded clusters.
 * @param {Network} net
 */
async function topUp(net) {
  const { capstan, layout } = net;
  /** @type {{ block: number }} */
  const { block } = await capstan.json("cluster", "deposit", "--operators", growing.operators.join(), "--days", String(DAYS), "--beacon-url", layout.beaconUrl, ...senderArgs(layout.sender(growing.account)));
  const { length } = await net.beacon.pendingConsolidations();
  net.report.check("the owner tops up while the stake has not arrived", length === CONSOLIDATIONS.length, `${length} consolidations wait in slot ${net.slot}`);
  /** @param {Told} told */
  const isNew = (told) => (told.block ?? 0) >= block && told.expected_effective_balance !== null;
  return Promise.all(FUNDED.map((staker) => Promise.all(Object.values(WITNESSES).map(async (node) => (await toldBy(net, node, staker, isNew)).runway_days))));
}

/**
 * A stranger reports what the beacon chain says; returns the contract's books afterwards.
 * @param {Network} net
 * @param {Staker} staker
 */
async function reported(net, staker) {
  const validators = await Promise.all(staker.indices.map((index) => net.beacon.validator(index)));
  const ether = validators.reduce((sum, validator) => sum + validator.ether, 0);
  await reportBalance(net, staker, { reporter: STRANGER, ether });
  return { ...(await booksOf(net, staker)), reportedEther: ether };
}

/**
 * @param {Network} net
 * @param {(number | null)[][]} promised
 */
async function claimReports(net, promised) {
  const { report } = net;
  for (const [at, staker] of FUNDED.entries()) {
    const { isLiquidated, ether, reportedEther, runwayDays } = await reported(net, staker);
    const isCharged = ether === reportedEther && isNear(ether, staker === growing ? GROWN_ETHER : staker.ether);
    report.check(`${staker.name} is charged for its stake, and not liquidated`, !isLiquidated && isCharged, `${reportedEther} ETH reported, ${isLiquidated ? "liquidated" : `${ether} charged`}`);
    const isRight = [DAYS, ...promised[at]].every((days) => isNear(days, runwayDays));
    report.check("the runway that was paid for, and that the nodes gave, is within 1 % of the contract's", isRight, `paid for ${DAYS} days, the nodes gave ${promised[at].join(" and ")}, the contract has ${runwayDays.toFixed(2)}`);
  }
  const { isLiquidated, reportedEther } = await reported(net, control);
  report.check(`${control.name} is liquidated by its report`, isLiquidated, `${reportedEther} ETH reported`);
}

/** @param {Network} net */
export async function runLarge(net) {
  const { beacon, layout, report, state } = net;
  startObserverNode(net, Object.values(STAKERS).map(({ account }) => state.accounts[account]));
  await installPredeploy(layout);
  await chargeFees(net);
  await net.reachEndOf(net.plan.shardCommitteePeriod);

  report.section("funded for a year");
  await register(net);

  report.section("consolidated, and seen before the oracles report");
  await consolidate(net);
  await claimWarned(net, growing, GROWN_ETHER);
  await claimWarned(net, control, control.ether);
  const promised = await topUp(net);
  await within(net, 8, "end of the consolidations", async () => (await beacon.pendingConsolidations()).length === 0);
  report.note(`the stake has arrived in slot ${net.slot}`);

  report.section("reported by a stranger");
  await claimReports(net, promised);
  const after = net.epoch + 1;
  await net.reach(windowOf(after).to + SLOTS_PER_EPOCH / 2);
  claimVotes(net, windowOf(after), { validators: new Set(FUNDED.flatMap(({ indices }) => indices)), share: 1, claim: "the validators of the funded clusters attest on" });
}
