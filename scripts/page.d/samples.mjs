// Answers of nodes that do not exist, one for each state that the page must be readable in.
import { createHash } from "node:crypto";
/** @import { Amounts, BeaconNode, Cause, Cluster, Committee, Disk, Duty, Epoch, Peer, Reason, RewardedBlock, ScoreWindow, Slot, Status, Validator } from "../../node/interfaces/api/page/types.d.ts" */

/** A node as the page sees it. @typedef {{ status: Status, slots: Slot[], committees: Committee[], clusters?: Cluster[], rewards?: Accounts, peers: Peer[], validators: Validator[], duties: Duty[], latency?: (slot: number) => number }} Sample */
/** `epoch` takes how many epochs one lies before the newest; an answer has `atOnce` of them at most. @typedef {{ epoch: (age: number) => Omit<Epoch, "epoch">, blocks: RewardedBlock[], atOnce?: number }} Accounts */

export const SLOT = 9_123_463;
export const EPOCH = 32;
/** Slots with a record. */
const RECORDED = 7_300;
const GENESIS = 1_606_824_023;
/** The newest epoch with rewards. */
export const NEWEST = Math.floor(SLOT / EPOCH) - 2;
/** When the samples are taken, in milliseconds since 1970. */
export const NOW = (GENESIS + 12 * SLOT + 5) * 1000;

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
const hex = (seed, bytes = 32) => `0x${createHash("sha512").update(String(seed)).digest("hex").slice(0, 2 * bytes)}`;

/** From 0 to 1, the same at every run. @param {number} seed */
const noise = (seed) => Number(hex(seed, 2)) / 0xffff;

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

/** @param {number} id @param {{ size?: number, down?: number[], slow?: number, validators?: number }} [how] @returns {Committee} */
function committee(id, { size = 4, down = [], slow, validators = 1 } = {}) {
  const operators = times(size, (index) => {
    const operator = index === 0 ? 42 : 100 + ((id * 7 + index) % 40);
    const isDown = down.includes(operator);
    return { operator, own: index === 0, duties: 64, took_part: isDown ? 0 : 64, bad_signatures: 0, last_slot: isDown ? null : SLOT, lateness_ms: isDown ? null : operator === slow ? 640 : index && Math.round(8 + 50 * noise(operator)) };
  });
  const silent = operators.filter((one) => !one.took_part).map((one) => one.operator);
  const spare = Math.floor((size - 1) / 3) - silent.length;
  const state = spare < 0 ? "no_quorum" : spare === 0 ? "needs_everyone" : "working";
  const summary = spare < 0 ? `no quorum: no messages from operators ${silent.join(", ")} since slot ${SLOT - 62}` : `${size - silent.length} of ${size} take part`;
  return { committee_id: hex(id), state, summary, silent, owners: [hex(id, 20)], registered_validators: validators, acknowledged: false, operators };
}

/** @param {string} code @param {string} sentence @param {string} remedy @param {Partial<Cause>} changes @returns {Cause} */
const cause = (code, sentence, remedy, changes) => ({ code, sentence, remedy, fault: "this_machine", stops: "nothing", urgency: "ticket", is_obstacle: false, explained_by: null, operators: [], committee: null, ...changes });

/** @param {string} name @param {Partial<BeaconNode>} [changes] @returns {BeaconNode} */
const beaconNode = (name, changes = {}) => ({ name, not_ready_because: null, optimistic: false, relay: "working", version: "Lighthouse/v8.0.1", head_slot: SLOT, latency_micros: 2_300, ...changes });

/** @param {Partial<Disk>} [changes] @returns {Disk} */
const disk = (changes = {}) => ({ holds: "data", path: "/var/lib/capstan", free_bytes: 143 * 2 ** 30, total_bytes: 220 * 2 ** 30, is_low: false, is_full: false, ...changes });

const PERIOD = { from_slot: SLOT - (SLOT % 8192), to_slot: SLOT - (SLOT % 8192) + 8191 };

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

/** @param {number} id @param {Partial<Validator>} [changes] @param {number} [owners] each has one committee @returns {Validator} */
const validator = (id, changes = {}, owners = 12) => ({
  public_key: hex(id + 0.5, 48),
  index: 1_200_000 + id,
  committee_id: hex(id % owners),
  owner: hex(id % owners, 20),
  operators: [42, 108, 109, 110],
  effective_balance: 32,
  withdrawal_credentials: `0x01${"00".repeat(11)}${hex(9, 20).slice(2)}`,
  state: "ready",
  because: "the validator is active",
  ...changes,
});

/** @param {Validator[]} validators */
function byState(validators) {
  /** @type {Record<string, number>} */
  const counts = { ready: 0, share_unusable: 0, liquidated: 0, not_yet_active: 0, exiting: 0, removed: 0 };
  for (const { state } of validators) counts[state] = (counts[state] ?? 0) + 1;
  return counts;
}

/** @param {number} epochs @param {number} lost @returns {ScoreWindow} */
const scoreWindow = (epochs, lost) => ({
  percent: 100 - lost,
  is_low: lost > 1.5,
  first_epoch: NEWEST - epochs + 1,
  last_epoch: NEWEST,
  steps: [{ step: "lead", lost }],
  committees: [{ operators: [42, 101, 102, 103], lost }],
  periods: [{ time: Math.floor(NOW / 3_600_000) * 3600, lost }],
});

/** @param {Validator[]} validators @param {Partial<Status>} [changes] @returns {Status} */
const status = (validators, changes = {}) => ({
  version: "0.1.0",
  network: "mainnet",
  ready: true,
  condition: "well",
  inclusion: validators.length ? [{ role: "attester", included: 2 * validators.length, missed: 0, validators: [] }] : [],
  causes: [],
  operator_names: { by_id: { 101: "North rack", 103: "Basement", 109: "Harbour #2", 117: "Second site" }, problem: null },
  upcoming: { proposals: [{ slot: SLOT + 11, validator_index: 1_200_001 }], proposals_known_until: SLOT + 24, sync_committees: [{ ...PERIOD, validators: [1_200_001] }, { from_slot: PERIOD.to_slot + 1, to_slot: PERIOD.to_slot + 8192, validators: [] }] },
  score: { day: scoreWindow(225, 0.25), month: scoreWindow(2250, 0.1) },
  disks: [disk()],
  operator: { id: 42, earnings: { block: 21_345_670, amounts: [{ asset: "ETH", amount: "421500000000000000" }, { asset: "SSV", amount: "0" }] } },
  registry: { block: 21_345_678, head_block: 21_345_678, client: "ws://127.0.0.1:8546", digest: hex(7), completeness: { is_proven: true, proven_block: 21_345_678, holes: 0, repaired: 0, snapshot: null } },
  beacon: { nodes: [beaconNode("http://127.0.0.1:5052"), beaconNode("http://192.0.2.7:5051", { version: "teku/v25.11.0", relay: "none", latency_micros: 14_000 })] },
  validators: { by_state: byState(validators) },
  duties: { scheduled: 128_400, submitted: 128_391, failed: 8, running: 1 },
  refused: { late_message: 112 },
  dropped: {},
  safety: { clock: { ahead_millis: 4, error_millis: 12, is_off: false }, registry: { seconds: 96, limit_seconds: 384, is_too_old: false }, doppelganger: null, registrations_differ: [], blocks_with_other_fee_recipient: 0 },
  forks: [],
  next_forks: { ethereum: null, ssv: null },
  slot: SLOT,
  slots_per_epoch: EPOCH,
  slot_millis: 12_000,
  genesis_time: GENESIS,
  ...changes,
});

/** A failed attestation: two of four were silent, and a third was late. @param {number} slot @param {number} index @param {Partial<Duty>} [changes] @returns {Duty} */
export const failedDuty = (slot, index, changes = {}) => ({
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

/** An attestation that was submitted so many milliseconds after its start. @param {number} slot @param {number} millis @returns {Duty} */
export function submittedDuty(slot, millis) {
  const at = (/** @type {number} */ share) => Math.round(2_000_000 + share * millis * 1000);
  const all = (/** @type {number} */ share) => ({ 42: at(share), 108: at(share), 109: at(share), 110: at(share) });
  return failedDuty(slot, 0, {
    outcome: "submitted",
    reason: null,
    round: 1,
    included: { slot: slot + 1 },
    micros: { scheduled: 0, start: at(0), pre_quorum: null, data: at(0.2), proposal: at(0.3), decided: at(0.7), post_quorum: at(0.9), submit_start: at(0.9), submitted: at(1), included: null },
    heard: { round: 1, proposals: { 108: at(0.3) }, prepares: all(0.5), commits: all(0.7), round_changes: {}, pre_signatures: {}, post_signatures: all(0.9) },
    rounds: { 1: { start: at(0), end: at(0) + 2_000_000, leader: 108 } },
  });
}

/** @param {number} slot */
const usualLatency = (slot) => 150 + 130 * noise(slot) ** 2;

/** @param {number} slot @param {Partial<RewardedBlock>} [changes] @returns {RewardedBlock} */
function block(slot, changes = {}) {
  /** @type {RewardedBlock} */
  const told = { slot, validator_index: 1_200_000 + (slot % 200), missed_because: null, reward_gwei: 46_000_000, value_wei: `${Math.round(5 + 60 * noise(slot))}400000000000000`, origin: slot % 4 ? "builder" : "local", ...changes };
  return { received_wei: told.missed_because ? "0" : told.value_wei, ...told };
}

/** @param {string} why */
const unknownEpoch = (why = "this node has no account of it") => ({ sums: null, unknown_because: why });

/**
 * Ten days of accounts, whose newest epoch has not been read yet.
 * @param {number} validators
 * @param {(age: number) => Partial<Amounts> | null} losses of the epoch so many before the newest; null if it is not known
 * @param {RewardedBlock[]} [blocks]
 * @returns {Accounts}
 */
function rewards(validators, losses, blocks = []) {
  /** @param {number} age */
  const epoch = (age) => {
    const lost = age < 2250 && losses(age);
    if (age <= 0 || !lost) return { ...unknownEpoch(), is_pending: age <= 0 };
    const proposed = blocks.filter((one) => !one.missed_because && Math.floor(one.slot / EPOCH) === NEWEST - age).length;
    const ideal = validators * 9_400 + proposed * 46_000_000;
    const earned = ideal - Object.values(lost.lost_by_cause ?? {}).reduce((a, b) => a + b, 0);
    return { sums: { checked: validators, unknown: 0, gwei: { earned, ideal, lost_by_cause: {}, lost_by_operator: {}, missed_payloads_by_cause: {}, ...lost } }, unknown_because: null };
  };
  return { epoch, blocks, atOnce: validators > 1000 ? 20 : 256 };
}

/** @param {number} id @param {Partial<Cluster>} [changes] @returns {Cluster} */
const cluster = (id, changes = {}) => ({
  condition: "well",
  problems: [],
  committee_id: hex(id),
  committee: null,
  fee_recipient: hex(-id, 20),
  owner: hex(id, 20),
  operators: [42, 108, 109, 110],
  validators: 50,
  liquidated: false,
  asset: "ETH",
  balance: "1500000000000000000",
  effective_balance: 1600,
  expected_effective_balance: 1600,
  runway_days: 200,
  is_upper_bound: true,
  runway_days_at_declared_fees: null,
  problem: null,
  stake_problem: null,
  ...changes,
});

/** A node in good health, with 50 validators in each committee. @param {number} size @returns {Sample} */
function healthy(size) {
  const validators = times(size, (id) => validator(id, {}, size / 50));
  const committees = times(size / 50, (id) => committee(id, { size: id % 9 === 8 ? 7 : 4, validators: 50 }));
  const blocks = times(12, (index) => block(SLOT - 300 - index * (Math.round(1_000_000 / size) + 1)));
  const earned = rewards(size, (age) => (age % 5 === 2 ? { lost_by_cause: { wrong_head: 2_400 * Math.ceil(size / 50) } } : {}), blocks);
  const clusters = times(size / 50, (id) => cluster(id, { committee: committees[id] }));
  return { status: status(validators), slots: slots(size), committees, clusters, rewards: earned, peers: times(48, (id) => peer(id)), validators, duties: [], latency: usualLatency };
}

/** Its last block is too new for the rewards. @returns {Sample} */
function good() {
  const sample = healthy(200);
  const slot = SLOT - 20;
  sample.slots[SLOT - slot].proposals = 1;
  sample.duties.push({ ...submittedDuty(slot, 900), role: "proposer", block: { origin: "builder", value_wei: "52700000000000000" }, included: { slot } });
  return sample;
}

const large = () => healthy(3000);

/** Its records are perfect, and it signs nothing. @returns {Sample} */
function stopped() {
  const sample = healthy(200);
  /** @type {Partial<Cause>} */
  const follows = { is_obstacle: true, urgency: "page", explained_by: "disk_full" };
  const causes = [
    cause("disk_full", "the disk of the data directory is full", "Free some space on it. The node goes on by itself.", { urgency: "page" }),
    cause("history_failed", "the slashing protection database cannot be written, so no attestation or block is signed", "Check the disk.", { ...follows, stops: "signing" }),
    cause("journal_failed", "the journal cannot be written", "Check the disk.", { ...follows, stops: "records" }),
  ];
  Object.assign(sample.status, { ready: false, condition: "not_ready", causes, disks: [disk({ free_bytes: 8192, is_low: true, is_full: true })] });
  return sample;
}

/** Ready, with one committee dead and others weak. @returns {Sample} */
function trouble() {
  const unusable = { state: "share_unusable", because: "the share in the registration is encrypted for another key" };
  const liquidated = { state: "liquidated", because: "the cluster is liquidated; the owner must reactivate it with a deposit" };
  const validators = times(600, (id) => validator(id, id % 150 === 5 ? unusable : id % 100 === 7 ? liquidated : {}));
  const committees = times(12, (id) => committee(id, { size: id % 9 ? 4 : 7, validators: 50, down: [109, 110], slow: 117 }));
  const bad = [
    peer(90, { score: -420.5, rejected: 31, last_rejection: "wrong_signature" }),
    peer(91, { state: "disconnected: flooding", score: -3 }),
    peer(92, { state: "disconnected: other_network", agent: null, score: 0 }),
  ];
  const failed = slots(600, (slot) => (slot % 37 === 0 && slot > SLOT - 200 ? 120 : slot > SLOT - 62 && slot % 3 === 0 ? 5 : 0))
    // the node was off for an epoch
    .map((one) => (one.epoch === Math.floor(SLOT / EPOCH) - 11 ? { ...one, epoch: null, submitted: 0, not_selected: 0 } : one));
  /** @type {Record<number, Partial<Cluster>>} */
  const weak = { 1: { problems: [committees[1].summary] }, 2: { runway_days: 12, problems: ["12 days of runway"] }, 3: { liquidated: true, balance: "0", runway_days: null, problems: ["liquidated"] } };
  const refused = { reason: "submission_refused", beacon_answer: "400: attestation is not valid: unknown head block", committee_id: hex(2), validator_index: 1_200_400 };
  return {
    status: status(validators, {
      condition: "needs_attention",
      causes: [
        cause("committee_no_quorum", `committee ${hex(1)} (50 validators) has no quorum: no messages from operators 109, 110 since slot ${SLOT - 62}`, "Ask the silent operators to check their nodes.", { fault: "other_operators", stops: "some_duties", urgency: "page", operators: [109, 110], committee: hex(1) }),
        cause("spare_beacon_node_down", "the beacon node http://192.0.2.7:5051 cannot serve duties", "Repair it before the other one fails.", { fault: "beacon_node" }),
        cause("relay_failing", "the relay of http://127.0.0.1:5052 is failing", "Check MEV-Boost and its relays.", { fault: "relay" }),
        cause("share_unusable", `${hex(5, 48)} and 3 more have a share that cannot sign`, "Their owner must register them again.", { fault: "owner", stops: "some_duties" }),
      ],
      beacon: {
        nodes: [
          beaconNode("http://127.0.0.1:5052", { relay: "failing", relay_problem: "502: no successful relay response" }),
          beaconNode("http://192.0.2.7:5051", { not_ready_because: "connection refused", relay: "unknown", version: "teku/v25.11.0", head_slot: SLOT - 412 }),
        ],
      },
      forks: [{ detail: "the fork heka starts at epoch 300000 (2027-01-15 08:00 UTC), and this version of Capstan does not support it: upgrade Capstan before then, or it stops signing at the fork", is_urgent: false }],
    }),
    slots: failed,
    rewards: rewards(
      600,
      (age) => {
        if (age === 9) return null;
        /** @type {Partial<Amounts>} */
        const missed = age === 2 ? { missed_payloads_by_cause: { not_decided: { gwei: 40_000_000, unknown: 0 } } } : {};
        return age < 5 ? { lost_by_cause: { not_decided: 500_000, wrong_head: 100_000 }, lost_by_operator: { 109: 250_000, 110: 250_000, 117: 60_000 }, ...missed } : {};
      },
      [block(NEWEST * EPOCH - 60, { missed_because: "not_decided", value_wei: "40000000000000000", origin: null }), block(SLOT - 2000), block(SLOT - 9000, { value_wei: null, origin: null })],
    ),
    latency: (slot) => usualLatency(slot) + (slot > SLOT - 200 ? 500 + 1900 * noise(slot + 1) ** 3 : 0),
    clusters: committees.map((one, id) => cluster(id, { committee: one, ...(id in weak ? { condition: "needs_attention", ...weak[id] } : {}) })),
    committees,
    peers: [...times(45, (id) => peer(id)), ...bad],
    validators,
    duties: failed.filter((one) => one.failed > 0).flatMap(({ slot, failed: lost }) => [...times(lost - 1, (index) => failedDuty(slot, index)), failedDuty(slot, 400, refused)]),
  };
}

/** All is well again: ten hours ago, an epoch's duties failed, a block among them. @returns {Sample} */
function outage() {
  const sample = healthy(200);
  const age = 94;
  const first = (NEWEST - age) * EPOCH;
  const missed = block(first + 9, { validator_index: 1_200_007, missed_because: "not_decided", origin: null });
  sample.duties.push(failedDuty(missed.slot, 7, { role: "proposer" }));
  for (const one of sample.slots.filter(({ epoch }) => epoch === NEWEST - age)) {
    sample.duties.push(...times(one.submitted, (index) => failedDuty(one.slot, index)));
    Object.assign(one, { submitted: 0, failed: one.submitted, reasons: { not_decided: one.submitted } });
  }
  sample.rewards = rewards(200, (other) => (other === age ? { lost_by_cause: { not_decided: 49_000_000 } } : {}), [missed]);
  return sample;
}

/** @returns {Sample} */
function single() {
  const validators = [validator(1)];
  const all = slots(0).map((slot) => (slot.slot % EPOCH === 6 ? { ...slot, submitted: 1 } : slot));
  const upcoming = { proposals: [], proposals_known_until: SLOT + 24, sync_committees: [{ ...PERIOD, validators: [] }] };
  return { status: status(validators, { upcoming, operator: { id: 42, earnings: null } }), slots: all, committees: [committee(1)], rewards: rewards(1, () => null), peers: times(3, (id) => peer(id)), validators, duties: [], latency: usualLatency };
}

/** A node in its first seconds, which knows nothing yet. @returns {Sample} */
function started() {
  const nothing = {
    ready: false,
    condition: "not_ready",
    causes: [
      cause("beacon_unavailable", "no beacon node can serve duties (http://127.0.0.1:5052: not asked yet)", "Check that a node in beacon.urls is running, reachable and synced.", { fault: "beacon_node", stops: "all_duties", urgency: "page", is_obstacle: true }),
      cause("starting", "the node is starting: its beacon chain is not known yet", "Wait.", { stops: "all_duties", urgency: "page", is_obstacle: true, explained_by: "beacon_unavailable" }),
    ],
    upcoming: { proposals: [], proposals_known_until: null, sync_committees: [] },
    slot_millis: 0,
    slots_per_epoch: 0,
    genesis_time: 0,
    next_forks: null,
    operator: { id: null },
    registry: { block: null, head_block: null, digest: null, completeness: { is_proven: false, proven_block: null, holes: 0, repaired: 0, snapshot: null } },
    beacon: { nodes: [{ name: "http://127.0.0.1:5052", not_ready_because: "not asked yet", relay: "unknown" }] },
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
    status: status(validators, {
      causes: [cause("moths", HOSTILE, HOSTILE, { fault: "the_moon", stops: "the_tides", urgency: "none" })],
      operator_names: { by_id: { 42: HOSTILE, 108: HOSTILE, 109: HOSTILE, 110: HOSTILE, 115: HOSTILE, 116: HOSTILE, 117: HOSTILE }, problem: HOSTILE },
      beacon: { nodes: [beaconNode("http://127.0.0.1:5052", { version: HOSTILE, relay: "dancing" })] },
      disks: [disk({ path: HOSTILE, free_bytes: null, total_bytes: null })],
    }),
    slots: all,
    clusters: [cluster(1, { condition: "needs_attention", problem: HOSTILE, problems: [HOSTILE] })],
    rewards: { epoch: () => unknownEpoch(HOSTILE), blocks: [] },
    committees: [committee(1), { ...committee(2), state: "dreaming", summary: HOSTILE }],
    peers: [peer(1, { agent: HOSTILE, node_version: HOSTILE, rejected: 1, last_rejection: "made_of_cheese" }), peer(2, { state: "pondering", direction: null, score: null })],
    validators,
    duties: [duty],
  };
}

export const SAMPLES = { good, trouble, outage, stopped, large, single, started, strange };
