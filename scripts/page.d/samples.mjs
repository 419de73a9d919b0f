// Answers of nodes that do not exist, one for each state that the page must be readable in.
/** @import { Cluster, Committee, Duty, Peer, Reason, Rewards, Slot, Status, Validator } from "../../node/api/page/types.d.ts" */

/** A node as the page sees it. @typedef {{ status: Status, slots: Slot[], committees: Committee[], clusters?: Cluster[], rewards?: Rewards, peers: Peer[], validators: Validator[], duties: Duty[] }} Sample */

const SLOT = 9_123_463;
const EPOCH = 32;
/** Slots with a record. */
const RECORDED = 160;

/** Text that must stay text. */
export const HOSTILE = `<img src=x onerror="document.title='harmed'"><script>document.title='harmed'</script>`;

/** @type {Record<string, Reason>} */
export const REASONS = {
  not_decided: {
    phase: "consensus",
    meaning: "There was a proposal, but too few operators agreed on it before the duty expired.",
    advice: "Contact the operators listed as missing or late. If this node's messages were late, check its clock and its beacon node.",
  },
  submission_refused: {
    phase: "submission",
    meaning: "The signature was complete, but every beacon node rejected the signed object.",
    advice: "Check the beacon node's response. A beacon node that is behind, or on a different fork, rejects valid objects.",
  },
};

/** @param {number} seed @param {number} [bytes] */
const hex = (seed, bytes = 32) => `0x${(0x9e3779b9 * (seed + 1)).toString(16).padStart(16, "7").repeat(8).slice(0, 2 * bytes)}`;

/** @param {number} length @param {(index: number) => T} make @template T */
const times = (length, make) => Array.from({ length }, (_, index) => make(index));

/** @param {number} validators @param {(slot: number) => number} failed how many failed in a slot @returns {Slot[]} */
function slots(validators, failed = () => 0) {
  return times(RECORDED, (index) => {
    const slot = SLOT - index;
    const all = Math.floor((validators + (slot % EPOCH)) / EPOCH);
    const lost = Math.min(all, failed(slot));
    const running = slot === SLOT ? all : 0;
    /** @type {Record<string, number>} */
    const reasons = lost > 0 ? { [slot % 5 ? "not_decided" : "submission_refused"]: lost } : {};
    return { slot, epoch: Math.floor(slot / EPOCH), submitted: running ? 0 : all - lost, failed: running ? 0 : lost, running, not_selected: all, reasons: running ? {} : reasons };
  });
}

/** @param {number} id @param {{ size?: number, down?: number[], validators?: number }} [how] @returns {Committee} */
function committee(id, { size = 4, down = [], validators = 1 } = {}) {
  const operators = times(size, (index) => {
    const operator = index === 0 ? 42 : 100 + ((id * 7 + index) % 40);
    const isDown = down.includes(index);
    return { operator, own: index === 0, duties: 64, took_part: isDown ? 0 : 64, bad_signatures: 0, last_slot: isDown ? null : SLOT, lateness_ms: isDown ? null : index * 12 };
  });
  return { committee_id: hex(id), validators, quorum: 2 * Math.floor((size - 1) / 3) + 1, taking_part: size - down.length, operators };
}

/** @param {number} id @param {Partial<Peer>} [changes] @returns {Peer} */
const peer = (id, changes = {}) => ({
  id: `16Uiu2HAm${hex(id).slice(2, 46)}`,
  address: `/ip4/192.0.2.${id % 250}/tcp/13001`,
  agent: id % 3 ? "ssv-node:v2.4.0" : "capstan/0.1.0",
  node_version: null,
  direction: id % 2 ? "inbound" : "outbound",
  state: "connected",
  score: 12.5,
  rejected: 0,
  last_rejection: null,
  ...changes,
});

/** @param {number} id @param {Partial<Validator>} [changes] @returns {Validator} */
const validator = (id, changes = {}) => ({
  public_key: hex(id, 48),
  index: 1_200_000 + id,
  committee_id: hex(id % 60),
  state: "ready",
  because: "it is active and its share can sign",
  ...changes,
});

/** @param {Validator[]} validators */
function byState(validators) {
  /** @type {Record<string, number>} */
  const counts = { ready: 0, share_unusable: 0, liquidated: 0, not_yet_active: 0, exiting: 0, removed: 0 };
  for (const { state } of validators) counts[state] = (counts[state] ?? 0) + 1;
  return counts;
}

/** @param {Validator[]} validators @param {Partial<Status>} [changes] @returns {Status} */
const status = (validators, changes = {}) => ({
  version: "0.1.0",
  network: "mainnet",
  ready: true,
  not_ready_because: [],
  notes: [],
  operator: { id: 42 },
  registry: { block: 21_345_678, head_block: 21_345_678, digest: hex(7), completeness: { is_proven: true, proven_block: 21_345_678, holes: 0, repaired: 0, snapshot: null } },
  beacon: { head_slot: SLOT, syncing: false, node: "http://127.0.0.1:5052" },
  validators: { by_state: byState(validators) },
  duties: { scheduled: 128_400, submitted: 128_391, failed: 8, running: 1 },
  refused: { late_message: 112 },
  dropped: {},
  safety: { clock: { ahead_millis: 4, error_millis: 12, is_off: false }, registry: { seconds: 96, limit_seconds: 384, is_too_old: false }, doppelganger: null, registrations_differ: [], blocks_with_other_fee_recipient: 0 },
  forks: [],
  slot: SLOT,
  ...changes,
});

/** A failed attestation: two of four were silent, and a third was late. @param {number} slot @param {number} index @param {Partial<Duty>} [changes] @returns {Duty} */
const failedDuty = (slot, index, changes = {}) => ({
  slot,
  role: "attester",
  validator_index: 1_200_000 + index,
  committee_id: hex(1),
  outcome: "failed",
  reason: "not_decided",
  round: 2,
  leader: 108,
  micros: { scheduled: 0, start: 4_000_000, data: 4_060_000, proposal: 6_100_000, decided: null, post_quorum: null },
  operators: [42, 108, 109, 110],
  own_operator: 42,
  heard: { round: 2, proposals: { 108: 6_100_000 }, prepares: { 42: 6_110_000, 108: 6_105_000 }, commits: {}, round_changes: { 42: 6_000_000 }, pre_signatures: {}, post_signatures: {} },
  rounds: { 1: { start: 4_000_000, end: 6_000_000, leader: 109 }, 2: { start: 6_000_000, end: 8_000_000, leader: 108 } },
  bad_partial_signatures: [],
  disagreeing: [],
  beacon_answer: null,
  ...changes,
});

/** @param {number} id @param {Partial<Cluster>} [changes] @returns {Cluster} */
const cluster = (id, changes = {}) => ({
  owner: hex(id, 20),
  operators: [1, 2, 3, 4],
  validators: 50,
  liquidated: false,
  asset: "ETH",
  balance: "1500000000000000000",
  effective_balance: 1600,
  expected_effective_balance: 1600,
  runway_days: 200,
  runway_days_at_declared_fees: null,
  problem: null,
  stake_problem: null,
  ...changes,
});

/** @returns {Sample} */
function good() {
  const validators = times(3000, (id) => validator(id));
  const committees = times(60, (id) => committee(id, { size: id % 9 ? 4 : 7, validators: 50 }));
  return { status: status(validators), slots: slots(3000), committees, clusters: times(60, (id) => cluster(id)), peers: times(48, (id) => peer(id)), validators, duties: [] };
}

/** @returns {Sample} */
function trouble() {
  const unusable = { state: "share_unusable", because: "the share in the registration is encrypted for another key" };
  const liquidated = { state: "liquidated", because: "its cluster is liquidated; the owner must reactivate it with a deposit" };
  const validators = times(3000, (id) => validator(id, id % 900 === 5 ? unusable : id % 500 === 7 ? liquidated : {}));
  const committees = times(60, (id) => committee(id, { size: id % 9 ? 4 : 7, validators: 50, down: id === 1 ? [2, 3] : id % 11 === 2 ? [3] : [] }));
  const bad = [
    peer(90, { score: -420.5, rejected: 31, last_rejection: "wrong_signature" }),
    peer(91, { state: "disconnected: flooding", score: -3 }),
    peer(92, { state: "disconnected: other_network", agent: null, score: 0 }),
  ];
  const failed = slots(3000, (slot) => (slot % 29 === 3 ? 7 : slot % 37 === 0 ? 120 : 0));
  const refused = { reason: "submission_refused", beacon_answer: "400: attestation is not valid: unknown head block", committee_id: hex(2), validator_index: 1_200_400 };
  return {
    status: status(validators, {
      ready: false,
      not_ready_because: [`committee ${hex(1)} (50 validators) has no quorum since slot 9123401: operators 109, 110 are silent; contact them`],
      notes: [`share_unusable: ${hex(5, 48)}, ${hex(905, 48)} and 2 more (the first: ${unusable.because})`],
      forks: [{ detail: "the fork heka starts at epoch 300000 (2027-01-15 08:00 UTC), and this version of Capstan does not support it: upgrade Capstan before then, or it stops signing at the fork", is_urgent: false }],
    }),
    slots: failed,
    rewards: {
      total: { unknown: 0, gwei: { earned: 9_000_000, ideal: 12_000_000, lost_by_cause: { wrong_head: 500_000, not_decided: 2_500_000 }, missed_payloads_by_cause: { not_decided: { gwei: 40_000_000, unknown: 0 } } } },
      epochs: [{ sums: null }, { sums: { unknown: 0, gwei: null } }],
    },
    clusters: [cluster(1), cluster(2, { runway_days: 12 }), cluster(3, { liquidated: true, balance: "0", runway_days: null })],
    committees,
    peers: [...times(45, (id) => peer(id)), ...bad],
    validators,
    duties: failed.filter((one) => one.failed > 0).flatMap(({ slot, failed: lost }) => [...times(lost - 1, (index) => failedDuty(slot, index)), failedDuty(slot, 400, refused)]),
  };
}

/** @returns {Sample} */
function single() {
  const validators = [validator(1)];
  const all = slots(0).map((slot) => (slot.slot % EPOCH === 6 ? { ...slot, submitted: 1 } : slot));
  return { status: status(validators), slots: all, committees: [committee(1)], peers: times(3, (id) => peer(id)), validators, duties: [] };
}

/** A node in its first seconds, which knows nothing yet. @returns {Sample} */
function started() {
  const nothing = {
    ready: false,
    not_ready_because: ["no beacon node can serve duties (http://127.0.0.1:5052: not asked yet): check that a node in beacon.urls is running, reachable and synced", "the node is starting: its beacon chain is not known yet"],
    operator: { id: null },
    registry: { block: null, head_block: null, digest: null, completeness: { is_proven: false, proven_block: null, holes: 0, repaired: 0, snapshot: null } },
    beacon: { head_slot: null, syncing: null, node: null },
    duties: { scheduled: 0, submitted: 0, failed: 0, running: 0 },
    refused: {},
    safety: { clock: { ahead_millis: null, error_millis: 0, is_off: false }, registry: { seconds: null, limit_seconds: 384, is_too_old: false }, doppelganger: null, registrations_differ: [] },
    slot: 0,
  };
  return { status: status([], nothing), slots: [], committees: [], peers: [], validators: [], duties: [] };
}

/** Markup wherever strangers can write, and names that this version of the page does not know. @returns {Sample} */
function strange() {
  const validators = [validator(1, { state: "resting", because: HOSTILE }), validator(2, { index: null })];
  const all = slots(0).map((slot) => (slot.slot === SLOT - 3 ? { ...slot, failed: 1, reasons: { eaten_by_moths: 1 } } : slot));
  const duty = failedDuty(SLOT - 3, 1, { role: "moon_watch", reason: "eaten_by_moths", beacon_answer: HOSTILE, heard: {}, rounds: {}, operators: [] });
  return {
    status: status(validators, { notes: [HOSTILE], beacon: { head_slot: SLOT, syncing: false, node: HOSTILE } }),
    slots: all,
    clusters: [cluster(1, { problem: HOSTILE })],
    committees: [committee(1)],
    peers: [peer(1, { agent: HOSTILE, node_version: HOSTILE, rejected: 1, last_rejection: "made_of_cheese" }), peer(2, { state: "pondering", direction: null, score: null })],
    validators,
    duties: [duty],
  };
}

export const SAMPLES = { good, trouble, single, started, strange };
