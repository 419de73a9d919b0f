// The network forks, and one operator's network file does not say so. That operator names the cause, its commands refuse, and the others say nothing.
import { readFileSync, writeFileSync } from "node:fs";
import { LIMITS, claimVotes } from "../../judge/claims.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { capture } from "../../lib/command.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { range } from "../../lib/plans.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { assignValidators, keysharesFile, splitValidators } from "../../network/setup/validators.mjs";
import { BESIDE, Trial } from "../../network/trials.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const FORK_EPOCH = 1;
const OPERATORS = [1, 2, 3, 4];
const BEHIND = BESIDE;
const OTHERS = OPERATORS.filter((operator) => operator !== BEHIND);
/** Accounts without a validator. */
const STRANGERS = [1, 2, 3];
/** Keys from here on have no stake. */
const UNSTAKED = 1_000;
const EACH = 3;
const INCLUSION_SLOTS = 2;

/** @satisfies {Plan} */
export const OUT_OF_DATE = {
  name: "out-of-date",
  operators: OPERATORS,
  validators: 48,
  helper: { first: 24, last: 47 },
  clusters: [5, 6, 7].map((account, place) => ({ account, operators: OPERATORS, first: 8 * place, last: 8 * place + 7 })),
  beacons: ["beacon"],
  forks: { fulu: 0, gloas: FORK_EPOCH },
  shardCommitteePeriod: 64,
};

/**
 * @param {Network} net
 * @param {number} operator
 */
const causeOf = async (net, operator) => (await net.status(operator))?.causes.find((cause) => cause.code === "out_of_date");

/**
 * @param {Network} net
 * @param {string} name
 * @param {(text: string) => string} change
 */
function changedNetworkFile({ layout }, name, change) {
  const file = layout.path(name);
  writeFileSync(file, change(readFileSync(layout.networkFile, "utf8")));
  return file;
}

/**
 * @param {Network} net
 * @param {number} account
 */
function newcomersOf(net, account) {
  const first = UNSTAKED + EACH * account;
  return { account, address: net.state.accounts[account], indices: range({ first, last: first + EACH - 1 }), operators: OPERATORS };
}

/**
 * Each account registers validators that are not deposited yet, as pools do.
 * @param {Network} net
 * @param {number[]} accounts
 */
async function registerNewcomers(net, accounts) {
  await Promise.all(accounts.map((account) => assignValidators(net.layout, net.capstan, newcomersOf(net, account))));
}

/**
 * @param {Network} net
 * @param {string} what
 * @param {RegExp} evidence
 */
async function claimNamed(net, what, evidence) {
  const from = net.slot;
  const isNamed = async () => evidence.test((await causeOf(net, BEHIND))?.sentence ?? "");
  while (!(await isNamed()) && net.slot < from + 2 * SLOTS_PER_EPOCH) await net.reach(net.slot + 1, 0);
  net.report.check(`operator ${BEHIND} names ${what} within two epochs`, await isNamed(), `after ${net.slot - from} slots: ${(await causeOf(net, BEHIND))?.sentence}`);
}

/**
 * @param {Network} net
 * @param {number[]} operators
 * @param {string} claim
 */
function claimSilent(net, operators, claim) {
  const speaking = operators.filter((operator) => readFileSync(net.layout.log(operatorName(operator)), "utf8").includes("out_of_date"));
  net.report.check(claim, speaking.length === 0, `logs with the cause: ${speaking.join(", ") || "none"}`);
}

/**
 * @param {Network} net
 * @param {string} networkFile
 */
async function claimRefusal(net, networkFile) {
  const { layout } = net;
  const newcomers = newcomersOf(net, 9);
  await splitValidators(Object.create(layout, { networkFile: { value: networkFile } }), net.capstan, newcomers);
  const keyshares = keysharesFile(layout, newcomers.account, newcomers.indices[0]);
  const sender = senderArgs({ ...layout.sender(newcomers.account), networkFile });
  const { code, stderr } = await capture(net.program, ["validator", "register", "--keyshares", keyshares, "--beacon-url", layout.beaconUrl, "--allow-short-runway", ...sender]);
  net.report.check("with that network file, `validator register` refuses", code === 3 && stderr.includes("Capstan is out of date"), `exit code ${code}: ${stderr.trim().split("\n").at(-1)}`);
}

/**
 * @param {Network} net
 * @param {string} networkFile
 */
async function claimTrialIsBad(net, networkFile) {
  const { processes, program } = net;
  const layout = Object.create(net.layout, { networkFile: { value: networkFile } });
  const trial = new Trial(/** @type {Network} */ ({ layout, processes, program }), { name: "behind", place: 8, epochs: 1, flags: ["--beacon-url", layout.beaconUrl, "--no-block"] });
  const { found } = await trial.result(8 * SLOTS_PER_EPOCH * net.slotMillis);
  const named = found.checks.find((check) => check.what === "up to date");
  net.report.check("a trial with that network file is bad for that cause", found.verdict === "bad" && named?.grade === "failed", `${found.verdict}: ${named?.detail}`);
}

/** @param {Network} net */
export async function runOutOfDate(net) {
  const { report } = net;
  report.section(`operator ${BEHIND} has a network file without Glamsterdam`);
  const hidden = changedNetworkFile(net, "without-glamsterdam.toml", (text) => text.replace(/^glamsterdam = .*\n/m, ""));
  await net.stopOperator(BEHIND);
  await net.restart(BEHIND, { env: { CAPSTAN__NETWORK__FILE: hidden } });
  await net.reach(firstSlotOf(FORK_EPOCH) + 1);

  await registerNewcomers(net, STRANGERS);
  await net.reach(net.slot + SLOTS_PER_EPOCH / 2);
  claimSilent(net, OPERATORS, "registrations of accounts without stake raise nothing");

  await registerNewcomers(net, OUT_OF_DATE.clusters.map(({ account }) => account));
  await claimNamed(net, "the registrations", /3 owners with stake have made 9 registrations/);
  const from = net.slot + 1;
  await claimRefusal(net, hidden);
  await claimTrialIsBad(net, hidden);
  const window = { from, to: Math.max(net.slot, from + SLOTS_PER_EPOCH) };
  await net.reach(window.to + INCLUSION_SLOTS);
  const rows = (await net.readLedgers(window, [BEHIND])).get(BEHIND)?.filter((row) => row.role === "attester") ?? [];
  const submitted = rows.filter((row) => row.outcome === "submitted").length;
  report.check(`operator ${BEHIND} goes on attesting`, submitted > 0 && submitted >= LIMITS.votes * rows.length, `${submitted} of ${rows.length}`);
  claimVotes(net, window);

  report.section(`operator ${BEHIND} is on an earlier domain than the others`);
  const earlier = changedNetworkFile(net, "earlier-domain.toml", (text) => text.replace('alan = "0x00000402"', 'alan = "0x00000401"'));
  await net.stopOperator(BEHIND);
  net.startOperator(BEHIND, { env: { CAPSTAN__NETWORK__FILE: earlier } });
  await net.reach(net.slot + 2);
  await claimNamed(net, "the domain", /3 of the \d peers that it has met are on another domain, such as 0x00000402/);
  claimSilent(net, OTHERS, "the other three operators say nothing");
}
