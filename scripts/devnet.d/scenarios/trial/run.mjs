// A trial beside a working operator ends good, and leaves it alone. Meanwhile others, in turn, have one thing wrong each.
import { existsSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { claimVotes } from "../../judge/claims.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { capture } from "../../lib/command.mjs";
import { rpc } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples, span } from "../../lib/report.mjs";
import { Tail } from "../../lib/tail.mjs";
import { inWindow, slotsOf } from "../../lib/window.mjs";
import { Journal } from "../../network/proxy/journal.mjs";
import { startProxyServer } from "../../network/proxy/server.mjs";
import { StandIn } from "../../network/stand-in.mjs";
import { startPruned } from "./pruned.mjs";
import { BESIDE, Trial } from "../../network/trials.mjs";
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { TrialReport } from "../../network/trials.mjs" */

/**
 * Most proposers are the helper's, so that there are slots in which a trial may ask for a block. The trial meets the change from Alan to Boole.
 * @satisfies {Plan}
 */
export const TRIAL = {
  name: "trial",
  operators: [1, 2, 3, 4],
  validators: 128,
  helper: { first: 32, last: 127 },
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 31 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 3 },
  shardCommitteePeriod: 64,
  asksBuilder: true,
};

const JUDGED_SLOTS = 24;
const SETTLED_SLOT = 16;
/** From the start of a trial to its first duty, at least. */
const STARTING_SLOTS = 5;
/** Whose ports the good trial takes, and the others. */
const [GOOD, FAULTY] = [9, 8];
const PASSWORD = "n0t-f0r-rep0rts";
/** The questions that are posted because their lists are long. Every other POST tells the beacon node something. */
const POSTED_QUESTIONS = /^\/eth\/v1\/(beacon\/states\/head\/validators|validator\/(duties|liveness)\/)/;
const BLOCK_QUESTION = /^\/eth\/v\d\/validator\/blocks\/(\d+)/;
const UNSIGNED_AND_LOCAL = /randao_reveal=0xc0+&skip_randao_verification&.*builder_boost_factor=0$/;
const OPTIMISTIC_SLOTS = 6;
/** For the checks of the clients, or the end after a signal. */
const PATIENCE_MILLIS = 90_000;

/** @param {string} url */
const withPassword = (url) => url.replace("//", `//user:${PASSWORD}@`);

/**
 * @param {TrialReport} found
 * @param {string} role
 */
const doneOf = (found, role) => found.duties[role]?.done ?? 0;

/**
 * @param {Network} net
 * @param {Awaited<ReturnType<Trial["result"]>>} result
 * @param {{ fault: string, what: string, words: RegExp }} expected
 */
function claimNamed({ report }, { code, found, json, text }, { fault, what, words }) {
  const named = found.checks.find((check) => check.grade === "failed" && check.what === what && words.test(check.detail));
  report.check(`${fault}: the verdict is bad, and the report names it`, code === 1 && found.verdict === "bad" && named !== undefined, `exit code ${code}; ${named ? `${what}: ${named.detail}` : text}`);
  report.check(`${fault}: no password is in the report`, !(json + text).includes(PASSWORD), `${json.length + text.length} characters`);
}

/** @param {Network} net */
async function withPrunedClient(net) {
  const { layout } = net;
  const { server, url } = await startPruned(layout.executionUrl, Number(await rpc(layout.executionUrl, "eth_blockNumber")) - 2);
  try {
    const trial = new Trial(net, { name: "pruned", place: FAULTY, epochs: 1, flags: ["--execution-url", withPassword(url), "--beacon-url", layout.beaconUrl] });
    claimNamed(net, await trial.result(PATIENCE_MILLIS), { fault: "a pruned client", what: "execution history", words: /has logs only from block \d+ on/ });
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/**
 * Waits until a trial judges duties, or has given up.
 * @param {Network} net
 * @param {Trial} trial
 */
async function reachDuties(net, trial) {
  while (trial.firstSlot === undefined && !trial.hasEnded) await net.reach(net.slot + 1, 0.5);
  await net.reach(trial.firstSlot ?? net.slot);
}

/**
 * The same checkpoint with and without its proofs, behind a client that has no receipts before it.
 * @param {Network} net
 */
async function withCheckpoint(net) {
  const { layout, program, report } = net;
  if (existsSync(join(layout.operatorDir(BESIDE), "config.yaml"))) return report.note("not tried: a checkpoint, since no Capstan runs that could write one");
  const file = layout.path("trial.checkpoint");
  rmSync(file, { force: true });
  const written = await capture(program, ["checkpoint", "write", "--config", layout.configFile(BESIDE), "--out", file, "--json"]);
  if (written.code !== 0) throw new Error(written.stderr);
  const { digest, block, bytes } = JSON.parse(written.stdout);
  const { server, url } = await startPruned(layout.executionUrl, block, { keepsBlocks: true });
  const flags = ["--execution-url", withPassword(url), "--beacon-url", layout.beaconUrl, "--checkpoint", file, "--checkpoint-digest", digest, "--no-block"];
  const tried = async (/** @type {string} */ name) => {
    const trial = new Trial(net, { name, place: FAULTY, epochs: 1, flags });
    while (!trial.seeksPeers && !trial.hasEnded) await net.reach(net.slot + 1, 0.5);
    trial.interrupt();
    return trial.result(PATIENCE_MILLIS);
  };
  try {
    const all = clusterValidators(net.plan).length;
    const shares = (await tried("proven")).found.checks.find(({ what }) => what === "shares");
    report.check("a checkpoint with proofs: every share would sign", shares?.grade === "ok" && shares.detail.startsWith(`${all} of ${all} shares would sign, within`), `${shares?.grade}: ${shares?.detail}`);
    truncateSync(file, bytes);
    claimNamed(net, await tried("unproven"), { fault: "a checkpoint without proofs", what: "shares", words: new RegExp(`^0 of ${all} shares would sign`) });
    truncateSync(file, bytes - 1);
    claimNamed(net, await tried("truncated"), { fault: "a truncated checkpoint", what: "trial", words: /no registry checkpoint was loaded/ });
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/**
 * It is well when the trial begins: what the first checks cannot see, the guards must.
 * @param {Network} net
 */
async function withOptimisticNode(net) {
  const node = await new StandIn(net.layout.beaconUrl).listen();
  try {
    const trial = new Trial(net, { name: "optimistic", place: FAULTY, epochs: 4, flags: ["--beacon-url", withPassword(node.url), "--no-block"] });
    await reachDuties(net, trial);
    const slots = { from: net.slot + 1, to: net.slot + OPTIMISTIC_SLOTS };
    for (const slot of slotsOf(slots)) {
      await net.reach(slot, 0);
      node.enter(slot, [{ kind: "optimistic", operators: [BESIDE], ...slots }]);
    }
    await net.reach(slots.to);
    trial.interrupt();
    const result = await trial.result(PATIENCE_MILLIS);
    claimNamed(net, result, { fault: "an optimistic beacon node", what: "guard", words: /optimistic/ });
    const lost = result.found.reasons.filter(({ role, reason }) => role === "attester" && ["head_unverified", "no_attestation_data"].includes(reason));
    net.report.check("an optimistic beacon node: attestations are not counted as done", lost.length > 0, lost.map(({ count, outcome, reason }) => `${count} ${outcome} for ${reason}`).join(", "));
  } finally {
    node.close();
  }
}

/**
 * It announces a loopback address at which it does not listen.
 * @param {Network} net
 */
async function withClosedPort(net) {
  const trial = new Trial(net, { name: "closed", place: FAULTY, epochs: 4, flags: ["--beacon-url", net.layout.beaconUrl, "--p2p-external-address", "127.0.0.2", "--no-block"] });
  const last = net.slot + 10;
  while (trial.firstSlot === undefined && net.slot < last) await net.reach(net.slot + 1, 0.5);
  trial.interrupt();
  claimNamed(net, await trial.result(PATIENCE_MILLIS), { fault: "a closed port", what: "reachable", words: new RegExp(`TCP port ${trial.tcpPort} is closed`) });
}

/**
 * Against the beacon node's own duties.
 * @param {Network} net
 * @param {TrialReport} found
 * @param {Window} window
 */
function claimDuties({ evidence, plan, report }, found, window) {
  const ours = new Set(clusterValidators(plan));
  const { here, there, equal } = found.validators ?? {};
  report.check("its validators are the running node's", [here, there, equal].every((count) => count === ours.size), `${equal} of ${ours.size}`);
  const shares = found.checks.find(({ what }) => what === "shares")?.detail ?? "";
  report.check("it says that every share would sign", shares.startsWith(`${ours.size} of ${ours.size} shares would sign`), shares);
  const votes = evidence.duties.filter(({ slot, validator }) => inWindow(window, slot) && ours.has(validator)).length;
  report.check("it would have signed every attestation", votes > 0 && doneOf(found, "attester") === votes, `${doneOf(found, "attester")} of ${votes}`);
  const blocks = [...slotsOf(window)].filter((slot) => ours.has(evidence.proposerOf(slot) ?? -1));
  const lost = blocks.filter((slot) => !evidence.blocks.has(slot));
  report.check("and every block, all of which are in the chain", doneOf(found, "proposer") === blocks.length && lost.length === 0, `${doneOf(found, "proposer")} of ${blocks.length}${examples(lost)}`);
  const others = ["sync_committee", "aggregator", "sync_committee_contribution", "validator_registration"];
  report.check("it has checked duties of every other kind", others.every((role) => doneOf(found, role) > 0), others.map((role) => `${doneOf(found, role)} ${role}`).join(", "));
}

/**
 * @param {Network} net
 * @param {TrialReport} found
 * @param {string} log of the proxy before its beacon node
 */
function claimHarmless({ evidence, plan, report }, { messages }, log) {
  const rejected = Object.keys(messages.rejected);
  report.check("it has sent no message of its own, and rejected none", messages.sent === 0 && messages.accepted > 0 && rejected.length === 0, `${messages.sent} sent, ${messages.accepted} accepted${examples(rejected)}`);
  /** @type {Tail<{ type: string, method: string, path: string }>} */
  const lines = new Tail(log);
  const requests = lines.read().filter(({ type }) => type === "exchange");
  const told = requests.filter(({ method, path }) => method !== "GET" && !POSTED_QUESTIONS.test(path));
  report.check("it has told the beacon node nothing", requests.length > 0 && told.length === 0, `${requests.length} requests${examples(told, ({ path }) => path)}`);
  const ours = new Set(clusterValidators(plan));
  const asked = requests.flatMap(({ path }) => BLOCK_QUESTION.exec(path)?.slice(1) ?? []).map(Number);
  const isFar = (/** @type {number} */ slot) => [slot - 1, slot, slot + 1].every((near) => !ours.has(evidence.proposerOf(near) ?? -1));
  const isUnsigned = requests.some(({ path }) => UNSIGNED_AND_LOCAL.test(path));
  report.check("it has asked for one unsigned local block, far from the committee's, and that slot has its own", isUnsigned && asked.length === 1 && asked.every((slot) => isFar(slot) && evidence.blocks.has(slot)), `slot ${asked.join(", ")}`);
}

/** @param {Network} net */
export async function runTrial(net) {
  const { layout, report } = net;
  // Every operator votes from the epoch after its start.
  await net.reach(Math.max(net.slot, Math.max(firstSlotOf(net.epoch + 1), SETTLED_SLOT) - STARTING_SLOTS));
  const [log, port] = [layout.proxyLog(GOOD, "beacon"), layout.ports(GOOD).beacon];
  const journal = new Journal(log);
  const proxy = await startProxyServer({ port, targetPort: layout.beaconPort, journal });
  try {
    const epochs = Math.ceil(JUDGED_SLOTS / SLOTS_PER_EPOCH);
    const good = new Trial(net, { name: "good", place: GOOD, epochs, flags: ["--beacon-url", withPassword(`http://127.0.0.1:${port}`)] });
    report.section("trials with one thing wrong");
    for (const fault of [withPrunedClient, withOptimisticNode, withClosedPort, withCheckpoint]) await report.attempt(fault.name, () => fault(net));

    const { code, found, json, text } = await good.result((epochs + 3) * SLOTS_PER_EPOCH * net.slotMillis);
    const window = { from: found.first_slot ?? 0, to: (found.first_slot ?? 0) + found.slots - 1 };
    report.section(`a trial beside operator ${BESIDE} (${found.beside}), ${span(window)}`);
    for (const line of text.trimEnd().split("\n")) report.note(line);
    report.check("the verdict is good", code === 0 && found.verdict === "good", `${found.verdict}, exit code ${code}`);
    report.check("no password is in the report", !(json + text).includes(PASSWORD), `${json.length + text.length} characters`);
    await net.reach(net.slot);
    claimDuties(net, found, window);
    claimHarmless(net, found, log);
    claimVotes(net, window);
  } finally {
    proxy.close();
    await journal.close();
  }
}
