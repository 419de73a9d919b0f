// What a node says of itself when something is wrong with its shares, its clusters, its committee, its network or its registration: whether it is
// ready, and the cause by name.
import { metricIn } from "../../lib/capstan.mjs";
import { outputOf } from "../../lib/command.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { request } from "../../lib/http.mjs";
import { range } from "../../lib/plans.mjs";
import { sleep } from "../../lib/wait.mjs";
import { liquidate, removeOperatorCalldata, send } from "../../network/calls.mjs";
import { GARBLED, GARBLED_VALIDATOR, registerGarbled } from "../../network/garbled.mjs";
import { changeConfiguration } from "../../network/setup/operators.mjs";
import { publicKeyHex } from "../../network/setup/validators.mjs";
import { faultsIn, verdictIn } from "./judge.mjs";
/** @import { Status, ValidatorState } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Account, Expected } from "./judge.mjs" */

/** Is in the cluster that is liquidated, and in no other. */
const LIQUIDATED = 5;
/** Has no validators. */
const IDLE = 6;
const DEAD = [3, 4];
/** The one from which the others start. */
const ALONE = 1;
const REMOVED = 4;

/** Slots within which a node must say what the contract or its connections have told it. */
const SOON = 3;
/** An operator is missed after eight silent slots, and may have spoken in the one in which it dies. */
const SILENCE = 9;
/** A node starts, looks for another copy of itself through one slot, and is heard from the next one on. */
const RETURN = 8;
const LOOK_MILLIS = 300;
/** Operators sign no votes of the first epoch. */
const WARM_UP_EPOCHS = 2;

const UNUSABLE = new RegExp(`^share_unusable: ${publicKeyHex(GARBLED_VALIDATOR)} .*does not decrypt.*the owner must remove the validator and register it again`);
const RUN_DRY = /^liquidated: 0x.*the owner must reactivate it/;
const NOTHING_TO_DO = /^no validator is assigned to this operator/;
const RECOVERING = /^recovering from /;
const HELD_UP = new RegExp(`^other operators hold up duties: .* contact operators ${DEAD.join(", ")}$`);
const NEW_KEY = /removed from the contract.*create a new key/;

/**
 * What an operator says when nothing else is wrong than one garbled share and one liquidated cluster.
 * @param {number} operator
 * @returns {Expected}
 */
function well(operator) {
  /** @type {Record<number, RegExp[]>} */
  const notes = { [ALONE]: [], [GARBLED]: [UNUSABLE, RUN_DRY], [IDLE]: [NOTHING_TO_DO] };
  return { isReady: true, notes: notes[operator] ?? [RUN_DRY], mayNote: [RECOVERING] };
}

/**
 * Asks `operator` in every way there is.
 * @param {Network} net
 * @param {number} operator
 * @returns {Promise<Account>}
 */
async function ask(net, operator) {
  const url = net.layout.apiUrl(operator);
  /** @type {Status} */
  const status = await request(`${url}/v1/status`);
  const stdout = await outputOf(net.program, ["status", "--config", "capstan.toml"], { cwd: net.layout.operatorDir(operator) });
  const metrics = await (await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(10_000) })).text();
  /** @type {{ validators: ValidatorState[] }} */
  const { validators } = await request(`${url}/v1/validators`);
  return { status, told: stdout, metric: metricIn(metrics, "capstan_ready"), validators };
}

/**
 * Asks once; whoever cannot be asked has that fault.
 * @param {Network} net
 * @param {number} operator
 * @param {Expected} expected
 * @returns {Promise<{ account: Account | null, faults: string[] }>}
 */
async function look(net, operator, expected) {
  try {
    const account = await ask(net, operator);
    return { account, faults: faultsIn(account, expected) };
  } catch (error) {
    return { account: null, faults: [messageOf(error)] };
  }
}

/**
 * Asks until the answers are as expected or `slots` are over since `since`, and prints the last ones unless they are known (`isKnown`).
 * @param {Network} net
 * @param {{ operator: number, claim: string, expected: Expected, slots: number, since?: number, isKnown?: boolean }} input
 */
async function claimStatus(net, { operator, claim, expected, slots, since = Date.now(), isKnown = false }) {
  const slotsSince = () => (Date.now() - since) / net.slotMillis;
  let after = slotsSince();
  let { account, faults } = await look(net, operator, expected);
  while (faults.length > 0 && slotsSince() < slots) {
    await sleep(LOOK_MILLIS);
    after = slotsSince();
    ({ account, faults } = await look(net, operator, expected));
  }
  net.report.check(`operator ${operator} is ${claim}`, faults.length === 0, [`after ${after.toFixed(1)} of at most ${slots} slots`, ...faults].join("; "));
  if (account !== null && !(isKnown && faults.length === 0)) tell(net, account, expected);
}

/**
 * Prints what `capstan status` says of readiness, and the first of the validators in question.
 * @param {Network} net
 * @param {Account} account
 * @param {Expected} expected
 */
function tell({ report }, { told, validators }, { validators: named = [] }) {
  for (const line of verdictIn(told)) report.note(line);
  const found = validators.find(({ public_key: key }) => key === named[0]?.key);
  if (found) report.note(`  ${found.public_key} is ${found.state}: ${found.because}`);
}

/** @param {Network} net */
async function garbledShare(net) {
  net.report.section("a share that was garbled before it was registered");
  await registerGarbled(net);
  const key = publicKeyHex(GARBLED_VALIDATOR);
  const validators = [{ key, state: "share_unusable", because: /does not decrypt/ }];
  await claimStatus(net, { operator: GARBLED, claim: "ready, and names the validator, the check that failed and what to do", expected: { isReady: true, notes: [UNUSABLE], validators }, slots: SOON });
}

/** @param {Network} net */
async function liquidatedCluster(net) {
  net.report.section("a liquidated cluster");
  const [, cluster] = net.plan.clusters;
  await liquidate(net, cluster);
  const since = Date.now();
  const validators = range(cluster).map((index) => ({ key: publicKeyHex(index), state: "liquidated", because: /the owner must reactivate it/ }));
  await claimStatus(net, { operator: LIQUIDATED, claim: "ready without another cluster, and names the validators", expected: { ...well(LIQUIDATED), validators }, slots: SOON, since });
  await claimStatus(net, { operator: GARBLED, claim: "ready with another cluster, and names them too", expected: { ...well(GARBLED), validators }, slots: SOON, since });
}

/** @param {Network} net */
async function deadOperators(net) {
  const { report, plan } = net;
  report.section(`two dead operators of four: ${DEAD.join(" and ")}`);
  const committee = await committeeOf(net, plan.clusters[0].first);
  const since = Date.now();
  await Promise.all(DEAD.map((operator) => net.stopOperator(operator, "SIGKILL")));
  const sentence = `committee ${committee} .* has no quorum: no messages from operators ${DEAD.join(", ")} since slot .* used by 0x`;
  const stopped = { isReady: false, because: [new RegExp(`^no committee works: ${sentence}`)], notes: [new RegExp(`^${sentence}`), HELD_UP] };
  await claimStatus(net, { operator: ALONE, claim: "not ready, and names the committee, its owner and the silent operators", expected: stopped, slots: SILENCE, since });
  await claimCommittee(net, committee);
  await claimStatus(net, { operator: LIQUIDATED, claim: "ready, as its committee with them has no duties", expected: well(LIQUIDATED), slots: SILENCE + SOON, since, isKnown: true });

  const entry = `\n[committees]\nacknowledged = ["${plan.clusters[0].operators.join("-")}"]\n`;
  await reload(net, (text) => text + entry);
  const acknowledged = { isReady: true, notes: [new RegExp(`^acknowledged: ${sentence}`)], mayNote: [HELD_UP, RECOVERING] };
  await claimStatus(net, { operator: ALONE, claim: "ready once it has acknowledged the committee, and still shows it", expected: acknowledged, slots: SOON });
  await comeBack(net, DEAD, { ...well(ALONE), notes: [/^acknowledged as dead, but works: /] });
  await reload(net, (text) => text.replace(entry, ""));
  await claimStatus(net, { operator: ALONE, claim: "without a note once the entry is gone", expected: well(ALONE), slots: SOON, isKnown: true });
}

/**
 * Changes the first operator's configuration while it runs.
 * @param {Network} net
 * @param {(text: string) => string} change
 */
async function reload({ capstan, layout }, change) {
  changeConfiguration(layout, ALONE, change);
  await capstan.json("reload", "--config", layout.configFile(ALONE));
}

/**
 * As soon as the status says that a committee has no quorum, the other views must.
 * @param {Network} net
 * @param {string} id
 */
async function claimCommittee(net, id) {
  const url = net.layout.apiUrl(ALONE);
  /** @type {{ committees: { committee_id: string, state: string, taking_part: number, silent: number[] }[] }} */
  const { committees } = await request(`${url}/v1/committees`);
  const found = committees.find(({ committee_id: name }) => name === id);
  const metrics = await (await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(10_000) })).text();
  const spare = metrics.split("\n").find((line) => line.startsWith(`capstan_committee_spare_operators{committee="${id}"`))?.split(" ").at(-1);
  const foot = (await ask(net, ALONE)).told.split("\nclusters").at(1) ?? "";
  const agree = found?.state === "no_quorum" && found.taking_part === 2 && String(found.silent) === String(DEAD) && spare === "-1" && foot.includes(": no quorum: ");
  net.report.check("/v1/committees, the metric and the foot of the status say the same", agree, `${found?.state}, ${found?.taking_part} take part, ${spare} to spare`);
}

/**
 * The name of the committee of a validator, by the first operator.
 * @param {Network} net
 * @param {number} validator
 */
async function committeeOf(net, validator) {
  const { validators } = await ask(net, ALONE);
  const found = validators.find(({ public_key: key }) => key === publicKeyHex(validator));
  if (!found) throw new Error(`operator ${ALONE} does not know validator ${validator}`);
  return found.committee_id;
}

/**
 * Starts operators that were killed.
 * @param {Network} net
 * @param {number[]} operators
 * @param {Expected} ofAlone what the one that stayed must say then
 */
async function comeBack(net, operators, ofAlone = well(ALONE)) {
  const since = Date.now();
  for (const operator of operators) net.startOperator(operator);
  for (const operator of [...operators, ALONE]) await claimStatus(net, { operator, claim: "ready again when all are back", expected: operator === ALONE ? ofAlone : well(operator), slots: RETURN, since, isKnown: true });
}

/** @param {Network} net */
async function noPeers(net) {
  net.report.section("no peers");
  const others = net.plan.operators.filter((operator) => operator !== ALONE);
  const since = Date.now();
  await Promise.all(others.map((operator) => net.stopOperator(operator, "SIGKILL")));
  await claimStatus(net, { operator: ALONE, claim: "not ready, and says so", expected: { isReady: false, because: [/^no other operator's node is connected/] }, slots: SOON, since });
  await comeBack(net, others);
}

/** @param {Network} net */
async function removedOperator(net) {
  net.report.section("an operator that was removed from the contract");
  await send(net, { account: REMOVED, data: removeOperatorCalldata(REMOVED), name: "removal" });
  const validators = [{ key: publicKeyHex(net.plan.clusters[0].first), state: "removed", because: /this operator was removed from the contract/ }];
  const expected = { isReady: false, because: [NEW_KEY] };
  await claimStatus(net, { operator: REMOVED, claim: "not ready, and is told that it needs a new key", expected: { ...expected, validators }, slots: SOON });
  await net.stopOperator(REMOVED);
  net.startOperator(REMOVED);
  await claimStatus(net, { operator: REMOVED, claim: "told the same after a restart", expected, slots: RETURN });
  const lacking = new RegExp(`has no operator to spare: no messages from operator ${REMOVED} `);
  await claimStatus(net, { operator: ALONE, claim: "ready with the three that are left", expected: { ...well(ALONE), mayNote: [lacking] }, slots: SOON, isKnown: true });
}

/** @param {Network} net */
export async function runStatuses(net) {
  const { report } = net;
  report.section("an operator without validators");
  await claimStatus(net, { operator: IDLE, claim: "ready with a note", expected: well(IDLE), slots: RETURN });
  await garbledShare(net);
  await net.reachEndOf(WARM_UP_EPOCHS - 1);
  for (const situation of [liquidatedCluster, deadOperators, noPeers, removedOperator]) await situation(net);
}
