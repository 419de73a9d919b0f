// A pool of three Safes takes 500 validators from the choice of operators to their removal, on a registry that charges fees.
import { writeFileSync } from "node:fs";
import { post } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterValidators, range, validatorsOf } from "../../lib/plans.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { chargeFees } from "../../network/calls.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { FORK_VERSION } from "../../network/setup/ceremony.mjs";
import { depositOf } from "../../network/setup/deposits.mjs";
import { writeKeystores } from "../../network/setup/validators.mjs";
import { Pool } from "./owners.mjs";
import { Safe } from "./safe.mjs";
/** @import { Status } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** No cluster has more validators than one transaction takes. Operator 6 has had no validators before. The account pays its Safe's gas. */
const OWNERS = [
  { account: 7, indices: range({ first: 64, last: 303 }), committees: ["1,2,3,4", "1,2,3,5", "2,3,4,5"] },
  { account: 8, indices: range({ first: 304, last: 433 }), committees: ["1,2,3,4", "2,4,5,6"] },
  { account: 9, indices: range({ first: 434, last: 563 }), committees: ["1,2,3,4", "2,3,4,5"] },
];
const VALIDATORS = OWNERS.flatMap(({ indices }) => indices);
/** The beacon chain lets in two validators an epoch, so only the first are followed there. They get the indices of their keys. */
const FOLLOWED = VALIDATORS.slice(0, 2);
const KILLED = 5;

/**
 * Unlike `net.reach` this gathers no evidence, which knows the validators of genesis only.
 * @param {Network} net
 * @param {number} slot
 */
const untilSlot = (net, slot) => sleep(net.slotStartMicros(slot) / 1000 - Date.now());

/**
 * Waits for a condition for at most so many epochs, and reports how long it took.
 * @param {Network} net
 * @param {string} claim
 * @param {number} epochs
 * @param {() => Promise<boolean[]>} ask
 */
async function within(net, claim, epochs, ask) {
  const began = net.slot;
  await waitFor(`sign that ${claim}`, async () => (await ask()).every(Boolean), { deadlineMillis: epochs * SLOTS_PER_EPOCH * net.slotMillis, everyMillis: net.slotMillis });
  net.report.note(`${claim} after ${net.slot - began} slots`);
}

/**
 * @param {Network} net
 * @param {RegExp} status
 */
const haveStatus = (net, status) => () => Promise.all(FOLLOWED.map(async (index) => status.test((await net.beacon.validator(index)).status)));

/**
 * Asks `validator ready` about all validators, and checks the answer and the checks that are no yes.
 * @param {Pool} pool
 * @param {string} claim
 * @param {{ ready: string, causes?: RegExp, asksOperators?: boolean }} expected
 */
async function claimReady(pool, claim, { ready, causes, asksOperators = true }) {
  const { layout, plan, report } = pool.net;
  const files = `--keyshares ${pool.owners.map(({ keyshares }) => keyshares).join(" ")} --deposit-data deposit_data.json --withdrawal ${pool.owners[0].address}`;
  const operators = asksOperators ? plan.operators.map((id) => `--operator-api ${id}=${layout.apiUrl(id)}`).join(" ") : "";
  /** @type {{ ready: string, checks: { answer: string, because: string }[] }} */
  const told = await pool.run(`validator ready ${files} --fork-version ${FORK_VERSION} --api-url ${layout.apiUrl(OBSERVER)} ${operators}`);
  const found = [...new Set(told.checks.filter(({ answer }) => answer === told.ready && answer !== "yes").map(({ because }) => because))].join("; ");
  report.check(claim, told.ready === ready && (causes?.test(found) ?? true), `${told.ready} ${found.slice(0, 300)}`);
}

/** @param {Pool} pool */
async function choose(pool) {
  const { layout, report } = pool.net;
  const [{ address, committees }] = pool.owners;
  const node = `--api-url ${layout.apiUrl(OBSERVER)}`;
  for (const [name, asked] of Object.entries({ "the observer": OBSERVER, "operator 2": 2 })) {
    /** @type {{ operators: { id: number }[] }} */
    const { operators } = await pool.run(`operators --usable-by ${address} --room 500 --heard --api-url ${layout.apiUrl(asked)}`);
    const heard = operators.map(({ id }) => id).join();
    report.check(`${name} has heard the operators with duties`, heard === "1,2,3,4,5", heard);
  }
  /** @type {{ usable: boolean, cost_per_year: string }} */
  const quote = await pool.run(`cluster check --operators ${committees[0]} --owner ${address} --validators 80 ${node}`);
  report.check("the owner can use them, at a price", quote.usable && quote.cost_per_year !== "0", `${quote.cost_per_year} wei a year`);
}

/** @param {Pool} pool */
async function claimRunning(pool) {
  const { layout, report } = pool.net;
  /** @type {{ operators: { running: string }[] }} */
  const { operators } = await pool.run(`operators --beacon-url ${layout.beaconUrl}`);
  const answers = operators.map(({ running }) => running).join();
  report.check("the chains alone show which operators run", answers === "yes,yes,yes,yes,yes,unknown", answers);
}

/** @param {Pool} pool */
async function split(pool) {
  for (const { account, address, indices, committees, keyshares } of pool.owners) {
    writeKeystores(pool.path(`keys-${account}`), indices);
    await pool.run(`validator split --owner ${address} --operators ${committees.join(" --spread ")} --keystore keys-${account}/keystores --password-file keys-${account}/password --out ${keyshares}`);
  }
}

/**
 * @param {Pool} pool
 * @param {ReturnType<typeof depositOf>[]} deposits
 */
async function deposit({ net }, deposits) {
  const requests = deposits.map(({ pubkey, withdrawal_credentials: credentials, amount, signature }, at) => ({
    pubkey: `0x${pubkey}`,
    withdrawal_credentials: `0x${credentials}`,
    amount: String(amount),
    signature: `0x${signature}`,
    index: String(net.plan.validators + at),
  }));
  await post(`${net.layout.beaconUrl}/devnet/deposits`, requests);
  net.report.note(`${requests.length} deposits handed to the beacon node in slot ${net.slot}`);
}

/** @param {Pool} pool */
async function topUp(pool) {
  /** @param {number} days */
  const claimRunway = async (days) => {
    const found = (await pool.clusters()).map(({ runway_days: left }) => left);
    pool.net.report.check(`all seven clusters have a runway of ${days} days`, found.length === 7 && found.every((left) => left === days || left === days - 1), found.join(" "));
  };
  await claimRunway(60);
  for (const owner of pool.owners) {
    for (const ids of owner.committees) await pool.execute(owner, [await pool.run(`cluster deposit --operators ${ids} --owner ${owner.address} --days 365 --effective-balance 32 --safe-batch top-up-${owner.account}-${ids}.json`)]);
  }
  await claimRunway(365);
}

/**
 * A Safe takes ether only from a call that gives it enough gas.
 * @param {Pool} pool
 */
async function withdraw(pool) {
  const [owner] = pool.owners;
  const balance = async () => (await pool.clusters()).reduce((sum, cluster) => sum + BigInt(cluster.balance), 0n);
  const [held, paid] = [await owner.safe.balance(), await balance()];
  await pool.execute(owner, [await pool.run(`cluster withdraw --operators ${owner.committees[0]} --all --from ${owner.address} --safe-batch withdraw.json`)]);
  const [arrived, left] = [(await owner.safe.balance()) - held, paid - (await balance())];
  pool.net.report.check("what leaves an empty cluster arrives in its Safe", arrived > 0n && arrived === left, `${arrived} of ${left} wei`);
}

/** @param {Network} net */
export async function runPool(net) {
  const { report, plan } = net;
  const pool = new Pool(net, OWNERS, await Safe.deploy(net, OWNERS.map(({ account }) => account)));
  /** @param {(status: Status, id: number) => boolean} fits */
  const allOperators = (fits) => () => Promise.all(plan.operators.map((id) => net.status(id).then((status) => Boolean(status && fits(status, id)))));
  // The other owner's validators show the operators at work before the pool has any.
  startObserverNode(net, [...pool.owners, net.state.clusters[0]].map(({ address }) => address));
  await chargeFees(net);
  const deposits = VALIDATORS.map((index) => depositOf(index, { withdrawal: pool.owners[0].address, forkVersion: FORK_VERSION }));
  writeFileSync(pool.path("deposit_data.json"), JSON.stringify(deposits));
  await net.reachEndOf(1);

  report.section("choose, split and register");
  await choose(pool);
  await split(pool);
  await claimReady(pool, "nothing is ready before the registration", { ready: "no", causes: /not registered/ });
  await pool.round("register", { options: `--days 60 --beacon-url ${net.layout.beaconUrl}`, isOrdered: true });
  await within(net, "every operator knows the validators", 4, allOperators(({ ready, validators }) => ready && validators.known === clusterValidators(plan).length + VALIDATORS.length));
  await within(net, "the observer has looked for earlier deposits", 3, async () => {
    /** @type {{ validators: { on_beacon_chain: boolean | null }[] }} */
    const { validators } = await net.capstan.json("validators", "--limit", "1000", "--api-url", net.layout.apiUrl(OBSERVER));
    return [validators.filter((one) => one.on_beacon_chain === false).length === VALIDATORS.length];
  });

  report.section("ready, deposit and top up");
  await claimRunning(pool);
  await claimReady(pool, "without the node of the operator that has no duties it is unknown", { ready: "unknown", causes: /^operator 6: [^]*--operator-api 6=URL$/, asksOperators: false });
  await claimReady(pool, "with them all are ready", { ready: "yes" });
  await deposit(pool, deposits);
  await net.stopOperator(KILLED, "SIGKILL");
  const killedIn = net.slot;
  await topUp(pool);
  await untilSlot(net, killedIn + SLOTS_PER_EPOCH + 2);
  await claimReady(pool, "a dead operator is named", { ready: "no", causes: new RegExp(`operator ${KILLED}: silent`) });
  await net.restart(KILLED);

  report.section("validate, exit and remove");
  await within(net, "the first validators are active", 14, haveStatus(net, /active_ongoing/));
  const activeIn = net.epoch;
  await claimReady(pool, "a second deposit is warned against", { ready: "no", causes: /already on the beacon chain/ });
  await untilSlot(net, (activeIn + 2) * SLOTS_PER_EPOCH);
  const live = await net.beacon.live(activeIn + 1, FOLLOWED);
  report.check("the beacon node has their attestations", live.length === FOLLOWED.length, `validators ${live.join(" ")} in epoch ${activeIn + 1}`);
  /** @type {{ validators: { state: string }[] }} */
  const watched = await net.capstan.json("validators", "--validator", String(FOLLOWED[0]), "--api-url", net.layout.apiUrl(OBSERVER));
  report.check("the pool's observer shows the first as ready", watched.validators[0]?.state === "ready", JSON.stringify(watched.validators));
  await pool.round("exit");
  await within(net, "they are exiting", 3, haveStatus(net, /exit/));
  // Most of them still wait for their activation, which would take hours.
  await pool.round("remove", { options: "--allow-live" });
  await within(net, "every operator has dropped its shares", 3, allOperators(({ validators }, id) => validators.mine === validatorsOf(plan, id).length));
  const left = (await pool.clusters()).map(({ validators }) => validators);
  report.check("the clusters are empty", left.every((count) => count === 0), left.join(" "));
  await withdraw(pool);
}
