import assert from "node:assert/strict";
import { test } from "node:test";
import { judgePrepared, judgeSubscribed, judgeSyncSubscribed } from "../judge/announced.mjs";
import { Announced } from "../network/evidence/announced.mjs";
import { publishedIn } from "../network/evidence/published.mjs";
import { Traffic } from "../network/evidence/traffic.mjs";
import { aggregateBy, attestationData, post, trafficOf, voteBy } from "./exchanges.mjs";

const keysOf = (entry) => publishedIn(entry).map(({ key, isAccepted }) => `${key}${isAccepted ? "" : " refused"}`);

test("every kind of published object is read with its duty", () => {
  assert.deepEqual(keysOf(voteBy(3)), ["attester/17/3"]);
  assert.deepEqual(keysOf(post("/eth/v1/beacon/pool/sync_committees", [{ slot: "17", validator_index: "4" }])), ["sync_committee/17/4"]);
  assert.deepEqual(keysOf(aggregateBy(5)), ["aggregator/17/5"]);
  const contribution = { message: { aggregator_index: "6", contribution: { slot: "17", subcommittee_index: "2" }, selection_proof: "0x" } };
  assert.deepEqual(keysOf(post("/eth/v1/validator/contribution_and_proofs", [contribution])), ["sync_committee_contribution/17/6/2"]);
  assert.deepEqual(keysOf(post("/eth/v1/beacon/pool/voluntary_exits", { message: { epoch: "6", validator_index: "7" } })), ["voluntary_exit/6/7"]);
  assert.deepEqual(keysOf(post("/eth/v1/validator/prepare_beacon_proposer", [])), []);
  assert.deepEqual(keysOf({ ...post("/eth/v2/beacon/pool/attestations", []), method: "GET" }), []);
});

test("blocks are read by their first bytes, full and blinded, in SSZ and in JSON", () => {
  const signed = Buffer.alloc(4 + 96 + 16);
  signed.writeBigUInt64LE(17n, 100);
  signed.writeBigUInt64LE(9n, 108);
  const offsets = Buffer.alloc(12);
  offsets.writeUInt32LE(12);
  const [full] = publishedIn(post("/eth/v2/beacon/blocks", Buffer.concat([offsets, signed])));
  assert.deepEqual([full.key, full.detail.isBlinded], ["proposer/17/9", false]);
  const [blinded] = publishedIn(post("/eth/v2/beacon/blinded_blocks", signed));
  assert.deepEqual([blinded.key, blinded.detail.isBlinded], ["proposer/17/9", true]);
  assert.deepEqual(keysOf(post("/eth/v2/beacon/blocks", '{"signed_block":{"message":{"slot":"18","proposer_index":"9","parent')), ["proposer/18/9"]);
  assert.throws(() => keysOf(post("/eth/v2/beacon/blocks", '{"signed_block":')), /no slot/);
});

test("an object counts as taken only when a node took that very one", () => {
  const votes = [1, 2].map((index) => ({ attester_index: String(index), data: attestationData() }));
  const path = "/eth/v2/beacon/pool/attestations";
  const failures = JSON.stringify({ failures: [{ index: "1", message: "no" }] });
  assert.deepEqual(keysOf(post(path, votes, { status: 400, response_body: failures })), ["attester/17/1", "attester/17/2 refused"]);
  for (const answer of [{ status: 400, response_body: "no" }, { status: 500, response_body: failures }, { status: null }]) {
    assert.deepEqual(keysOf(post(path, votes, answer)), ["attester/17/1 refused", "attester/17/2 refused"]);
  }
});

test("traffic over two nodes: taken by one is taken, and the first time counts", () => {
  const traffic = new Traffic();
  traffic.add(voteBy(3, {}, { status: 503, micros: 5, response_body: "no" }), "beacon");
  assert.deepEqual([...traffic.accepted("attester", { from: 17, to: 17 })], []);
  traffic.add(voteBy(3, {}, { micros: 9 }), "beacon-b");
  assert.deepEqual([...traffic.accepted("attester", { from: 17, to: 17 })], ["attester/17/3"]);
  assert.deepEqual([...traffic.accepted("attester", { from: 18, to: 20 })], []);
  assert.equal(traffic.published.get("attester/17/3").micros, 5);
  assert.deepEqual(traffic.requests.map(({ slot, status, answer }) => [slot, status, answer]), [[17, 503, "no"], [17, 200, undefined]]);
  assert.deepEqual(traffic.votes("attester").map(({ validator, micros }) => [validator, micros]), [[3, 5], [3, 9]]);
});

const PREPARE = "/eth/v1/validator/prepare_beacon_proposer";
const SUBSCRIBE = "/eth/v1/validator/beacon_committee_subscriptions";
const SUBSCRIBE_SYNC = "/eth/v1/validator/sync_committee_subscriptions";

/** What a node took of these posts: path, body, and what is special about the exchange. */
const announcedIn = (...posts) => trafficOf(...posts.map(([path, item, rest]) => post(path, [item], { micros: 65, ...rest }))).announced.get("beacon") ?? new Announced();

/** Slots of ten microseconds; the slots 7 and 8 are judged, slot 7 begins at 70. */
const slotStart = (slot) => 10 * slot;
const window = { from: 7, to: 8 };

test("a proposer that a node was not told of in time, or of whom it knows another recipient, is found", () => {
  const told = (recipient, rest) => [PREPARE, { validator_index: "1", fee_recipient: recipient }, rest];
  const missing = (...posts) =>
    judgePrepared({ announced: announcedIn(...posts), window, validators: new Set([1]), proposerOf: (slot) => slot - 6, recipientOf: () => "0xaa", slotStart }).missing;
  assert.deepEqual(missing(told("0xAA")), []);
  assert.deepEqual(missing(), ["7/1"]);
  assert.deepEqual(missing(told("0xaa", { micros: 70 })), ["7/1"]);
  assert.deepEqual(missing(told("0xaa", { status: 500 })), ["7/1"]);
  assert.deepEqual(missing(told("0xaa"), told("0xbb", { micros: 66 })), ["7/1"]);
  assert.deepEqual(missing(told("0xbb"), told("0xaa", { micros: 66 }), told("0xbb", { micros: 71 })), []);
});

test("a vote whose subnet was not subscribed to, or too late, is found", () => {
  const duties = [{ slot: 7, validator: 1 }, { slot: 7, validator: 2 }, { slot: 9, validator: 1 }];
  const told = (slot, validator, rest) => [SUBSCRIBE, { slot: String(slot), validator_index: String(validator) }, rest];
  const judge = (...posts) => judgeSubscribed({ announced: announcedIn(...posts), window, validators: new Set([1]), duties, slotStart });
  assert.deepEqual(judge(told(7, 1)), { due: 1, good: 1, missing: [] });
  assert.deepEqual(judge(told(7, 1), told(7, 1, { micros: 75 })).missing, []);
  for (const posts of [[], [told(8, 1)], [told(7, 2)], [told(7, 1, { micros: 70 })], [told(7, 1, { status: 503 })]]) assert.deepEqual(judge(...posts).missing, ["7/1"]);
});

test("a member of the sync committee whose subnets were not all subscribed to for the whole epoch is found", () => {
  const epochs = [{ epoch: 1, members: [{ validator: 1, positions: [3, 9] }, { validator: 2, positions: [4] }] }];
  const told = (indices, until, rest) => [SUBSCRIBE_SYNC, { validator_index: "1", sync_committee_indices: indices, until_epoch: until }, rest];
  const judge = (...posts) => judgeSyncSubscribed({ announced: announcedIn(...posts), validators: new Set([1]), epochs, epochStart: () => 70 });
  assert.deepEqual(judge(told(["3", "9"], "2")), { due: 1, good: 1, missing: [] });
  for (const posts of [[], [told(["3"], "2")], [told(["3", "9"], "1")], [told(["3", "9"], "2", { micros: 70 })]]) assert.deepEqual(judge(...posts).missing, ["epoch 1/1"]);
});
