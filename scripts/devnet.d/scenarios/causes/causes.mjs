// What is put in, and what must be said of it. All of this follows from the injection, and none from what a node answers.
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { clustersOf } from "../../lib/plans.mjs";
import { liquidate, removeOperatorCalldata, send } from "../../network/calls.mjs";
import { reactivate } from "../../network/emitter.mjs";
import { registerGarbled } from "../../network/garbled.mjs";
import { LOOKBACK_SECONDS } from "../../network/prometheus.mjs";
import { fillDisk, freeDisk, leaveFree } from "./disk.mjs";
import { CAUSES, CORE, GHOSTS, OPERATORS, REMOTE, validatorsOfStranger } from "./plan.mjs";
/** @import { AnyKind } from "../../network/stand-in.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Party, Truth } from "./judge.mjs" */
/** @import { Lab } from "./lab.mjs" */

/**
 * How a cause is put in and taken away. `prepare` returns the slot from which on it can be. `faults` are those of machines that it needs.
 * @typedef {object} Deeds
 * @property {{ kind: AnyKind, operator: number }[]} [faults]
 * @property {(lab: Lab) => Promise<number>} [prepare]
 * @property {(lab: Lab) => unknown} inject
 * @property {(lab: Lab) => unknown} mend
 */

/** @typedef {Truth & Deeds} Injection */

/**
 * What keeps an operator from its duties: it pages there, and the others may miss it.
 * @type {(name: string, code: string, party: Party, deeds: (operator: number) => Deeds) => (operator: number) => Injection}
 */
const obstacle = (name, code, party, deeds) => (operator) => ({
  ...{ name, watched: [operator], isReady: false, expected: [{ code, party, alert: "page" }] },
  ...{ guilty: [{ party, at: [operator] }], absent: [operator], paged: [operator], ...deeds(operator) },
});

/** What costs no duty of this operator yet: a ticket. @type {typeof obstacle} */
const note = (name, code, party, deeds) => (operator) => ({ ...obstacle(name, code, party, deeds)(operator), isReady: true, expected: [{ code, party, alert: "ticket" }], absent: [], paged: [] });

/** @type {(deed: (lab: Lab, isPresent: boolean) => unknown) => Deeds} */
const switched = (deed) => ({ inject: (lab) => deed(lab, true), mend: (lab) => deed(lab, false) });

/** @type {(kind: AnyKind, amount?: (net: Network) => number) => (operator: number) => Deeds} */
const fault = (kind, amount) => (operator) => ({ faults: [{ kind, operator }], ...switched((lab, isPresent) => lab.setFault({ kind, operator, amount: amount?.(lab.net) }, isPresent)) });

/** @type {(deed: (lab: Lab) => unknown, operator: number) => (lab: Lab) => Promise<unknown>} */
const restarting = (deed, operator) => (lab) => Promise.all([deed(lab), valueAt(lab.hosts, operator).restart()]);

/**
 * The same at a start. A running node would go on for epochs with what it has learnt before.
 * @type {(deeds: (operator: number) => Deeds) => (operator: number) => Deeds}
 */
const atStart = (deeds) => (operator) => {
  const own = deeds(operator);
  return { ...own, inject: restarting(own.inject, operator) };
};

/** @type {(lab: Lab, operators: number[], isDead: boolean) => Promise<unknown>} */
const setDead = (lab, operators, isDead) => Promise.all(operators.map((operator) => (isDead ? lab.net.stopOperator(operator, "SIGKILL") : valueAt(lab.hosts, operator).restart())));

/** @type {(spoil: (dir: string) => Promise<void>) => (operator: number) => Deeds} */
const disk = (spoil) => (operator) => switched(({ net }, isPresent) => (isPresent ? spoil : freeDisk)(net.layout.dataDir(operator)));

/** Two causes at one operator. The first is the graver one, or the one to mend first. @type {(first: Injection, second: Injection) => Injection} */
const pair = (first, second) => ({
  ...{ name: `${first.name} + ${second.name}`, watched: first.watched, isReady: first.isReady && second.isReady, expected: [...first.expected, ...second.expected] },
  ...{ guilty: [...first.guilty, ...second.guilty], absent: [...first.absent, ...second.absent], paged: [...first.paged, ...second.paged] },
  faults: [first, second].flatMap(({ faults = [] }) => faults),
  prepare: first.prepare ?? second.prepare,
  ...switched(async (lab, isPresent) => {
    for (const { inject, mend } of [first, second]) await (isPresent ? inject : mend)(lab);
  }),
});

const beaconGone = obstacle("beacon node gone", "beacon_unavailable", "beacon node", fault("gone"));
const beaconSyncing = obstacle("beacon node syncing", "beacon_unavailable", "beacon node", fault("syncing", (net) => Math.max(1, net.slot - 64)));
// It is its execution client that has not verified the head.
const beaconOptimistic = obstacle("beacon node optimistic", "beacon_optimistic", "execution client", fault("optimistic"));
// The calls time out, so no answer has a time that could be named.
const beaconSlow = obstacle("beacon node slow", "beacon_node_fails_duties", "beacon node", fault("slow", (net) => 0.8 * net.slotMillis));
const dutiesRefused = obstacle("beacon node refuses duties", "duties_refused", "beacon node", atStart(fault("duties-refused")));
const validatorsRefused = obstacle("beacon node refuses validators", "validators_unknown", "beacon node", atStart(fault("validators-refused")));
const spareGone = note("spare beacon node gone", "spare_beacon_node_down", "beacon node", fault("spare-gone"));
const relayDead = note("relay dead", "relay_failing", "relay", atStart(fault("relay-dead")));
const executionGone = obstacle("execution client gone", "execution_unavailable", "execution client", (operator) => switched((lab, isPresent) => valueAt(lab.clients, operator).setRunning(!isPresent)));
const executionStalled = obstacle("execution client stalled", "execution_stalled", "execution client", (operator) => switched((lab, isPresent) => valueAt(lab.clients, operator).setStalled(isPresent)));
const diskFull = obstacle("disk full", "disk_full", "disk", disk(fillDisk));
const diskLow = note("disk low", "disk_low", "disk", disk((dir) => leaveFree(dir, 100)));
const diskBroken = obstacle("disk broken", "history_failed", "disk", fault("failed-writes"));
const clockAhead = obstacle("clock 2 s ahead", "clock_off", "clock", fault("clock-ahead", () => 2));
// It stands still for a third of a slot at a time, so Prometheus still gets its answers.
const starved = obstacle("process starved", "overloaded", "processor", fault("starved", () => 0.3));
// Within a day. A running node asks for the forks only every five minutes, so the end takes a restart too.
const unknownFork = obstacle("unknown fork", "fork_unsupported", "version", (operator) => {
  const own = fault("unknown-fork", (net) => net.epoch + 100)(operator);
  return { ...own, inject: restarting(own.inject, operator), mend: restarting(own.mend, operator) };
});
const signerDown = obstacle("remote signer down", "signer_down", "signer", () => switched(({ signer }, isPresent) => (isPresent ? signer.stop("SIGKILL") : signer.start())));
const noPeers = obstacle("no peers", "no_peers", "network", (operator) => switched((lab, isPresent) => lab.setCutOff(operator, isPresent)));

/** One cause with two signs: the beacon node has the same execution client. @type {(operator: number) => Injection} */
function sharedExecutionGone(operator) {
  const gone = executionGone(operator);
  return { ...pair(gone, beaconOptimistic(operator)), name: "execution client gone, so beacon node optimistic", expected: gone.expected, paged: gone.paged };
}

/** @param {number} operator */
const removed = (operator) => ({
  ...obstacle("operator removed", "operator_removed", "registration", () => ({
    inject: ({ net }) => send(net, { account: operator, data: removeOperatorCalldata(operator), name: "removal" }),
    mend: () => {},
  }))(operator),
  isForGood: true,
});

/** Of an owner without a cluster, and not on the beacon chain. */
const GARBLED = { account: 9, validator: CAUSES.validators };
const garbled = note("garbled share", "share_unusable", "owner", (operator) => ({
  inject: ({ net }) => registerGarbled(net, { operator, ...GARBLED }),
  mend: (lab) => lab.removeValidators(GARBLED.account, [GARBLED.validator]),
}));

/** @type {(operator: number) => Injection} */
function liquidated(operator) {
  const [cluster] = clustersOf(CAUSES, operator);
  let hash = "";
  const deeds = switched(async ({ net }, isPresent) => ({ hash } = await (isPresent ? liquidate(net, cluster) : reactivate(net, cluster, hash))));
  return { ...note("cluster liquidated", "cluster_liquidated", "owner", () => deeds)(operator), guilty: [{ party: "owner", at: cluster.operators }] };
}

/** A stranger's committee of this operator and three that never run. @type {(operator: number, account: number) => Injection} */
function stranger(operator, account) {
  const indices = validatorsOfStranger(account);
  return {
    ...{ name: "a stranger's dead committee", watched: [operator], isReady: true, guilty: [], absent: GHOSTS, paged: [operator] },
    expected: [{ code: "committee_no_quorum", party: "operators", operators: GHOSTS, alert: "page" }],
    prepare: (lab) => lab.registerWithGhosts({ account, operator, indices }),
    inject: () => {},
    mend: (lab) => lab.removeValidators(account, indices),
  };
}

/** @type {typeof stranger} */
function acknowledged(operator, account) {
  const dead = stranger(operator, account);
  const setting = `\n[committees]\nacknowledged = ["${[operator, ...GHOSTS].join("-")}"]\n`;
  return {
    ...{ ...dead, name: "a dead committee, acknowledged", guilty: [{ party: "acknowledged", at: [operator] }], paged: [] },
    expected: [{ code: "committee_acknowledged", party: "acknowledged", alert: null }],
    inject: (lab) => lab.reload(operator, (text) => text + setting),
    mend: async (lab) => {
      await dead.mend(lab);
      await lab.reload(operator, (text) => text.replace(setting, ""));
    },
  };
}

/** @type {(operator: number) => Injection} */
const oneDead = (operator) => ({
  ...{ name: "one operator dead", watched: [CORE[0]], isReady: true, guilty: [], absent: [operator], paged: [operator] },
  expected: [{ code: "committee_needs_everyone", party: "operators", operators: [operator], alert: "ticket" }],
  ...switched((lab, isPresent) => setDead(lab, [operator], isPresent)),
});

/** Operator 1 is in five committees with them, and operator 4 in one. @type {Injection} */
const twoDead = {
  ...{ name: "two operators dead", watched: [4, 1], isReady: false, guilty: [], absent: [2, 3], paged: OPERATORS },
  expected: [{ code: "committee_no_quorum", party: "operators", operators: [2, 3], alert: "page" }],
  // Any sooner, the alert rules would take it for a relapse of the same committees' last outage.
  prepare: async ({ net }) => net.slot + Math.ceil((1000 * LOOKBACK_SECONDS) / net.slotMillis),
  ...switched((lab, isPresent) => setDead(lab, [2, 3], isPresent)),
};

const BEHIND = [1, 2];
/** The beacon nodes of half of each committee have justified an epoch fewer. Nobody can tell which half is right. @type {() => Injection} */
function evenSplit() {
  let justified = 0;
  return {
    ...{ name: "a committee that never decides", watched: [4], isReady: false, absent: BEHIND, paged: OPERATORS },
    expected: [{ code: "committee_never_decides", party: "committee", alert: "page" }],
    guilty: [{ party: "committee", at: OPERATORS }, { party: "beacon node", at: BEHIND }],
    faults: BEHIND.map((operator) => ({ kind: "old-source", operator })),
    // A source that goes back is another cause, since slashing protection refuses it. Not every epoch brings a new one.
    prepare: async ({ net }) => {
      ({ justified } = await net.beacon.finality());
      return firstSlotOf(net.epoch + 1);
    },
    ...switched((lab, isPresent) => BEHIND.forEach((operator) => lab.setFault({ kind: "old-source", operator, amount: justified }, isPresent))),
  };
}

/**
 * The causes of a round are there at the same time. Validators that are reactivated have no duties for two epochs, so the next cause of
 * their operator needs none. A node judges by its last eight slots, so a committee that names nobody does not follow one that names two.
 * Nobody restarts beside the operator without peers: it could dial the random port of their duplicate instance check.
 * @type {Injection[][]}
 */
export const ROUNDS = [
  [stranger(4, 1), acknowledged(5, 2), pair(diskLow(6), acknowledged(6, 3)), relayDead(7), liquidated(REMOTE)],
  [beaconGone(4), executionGone(5), diskFull(6), clockAhead(7), signerDown(REMOTE)],
  [beaconSyncing(4), executionStalled(5), beaconOptimistic(6), beaconSlow(7), noPeers(8)],
  [dutiesRefused(4), validatorsRefused(5), unknownFork(6), diskBroken(7), starved(8)],
  [pair(beaconGone(4), executionGone(4)), pair(clockAhead(5), executionGone(5)), pair(beaconGone(6), diskLow(6)), sharedExecutionGone(7), pair(signerDown(REMOTE), spareGone(REMOTE))],
  [evenSplit()],
  [twoDead],
  [oneDead(4), spareGone(5), garbled(6), diskLow(7), removed(8)],
];

/**
 * The rounds with only those causes that have one of the texts in their name; all without a text.
 * @param {string[]} texts
 */
export const roundsNamed = (texts) => ROUNDS.map((round) => round.filter(({ name }) => texts.length === 0 || texts.some((text) => name.includes(text)))).filter((round) => round.length > 0);
