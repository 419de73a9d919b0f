// The scenarios with ready programs: that they never pass without these, their plans, and their judgements.
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeShare, meanOf } from "../judge/processor.mjs";
import { badDuties } from "../judge/real-nodes.mjs";
import { capture } from "../lib/command.mjs";
import { givenCount, givenProgram } from "../lib/given.mjs";
import { packageDir, repository } from "../lib/layout.mjs";
import { readMetrics } from "../lib/metrics.mjs";
import { clusterValidators, range } from "../lib/plans.mjs";
import { refusalsIn, verdictsIn as anchorVerdictsIn } from "../scenarios/anchor/judge.mjs";
import { judgePeer, judgeRefusals, judgeScoreSince, verdictsIn } from "../scenarios/go-node/judge.mjs";
import { planOf, readSettings } from "../scenarios/go-node/plan.mjs";
import { countRequests } from "../scenarios/prysm/judge.mjs";
import { epochsOf } from "../scenarios/prysm/plan.mjs";

test("without its program a scenario says that it did not run, and fails", async () => {
  for (const [name, variable] of Object.entries({ prysm: "CAPSTAN_PRYSM", lighthouse: "CAPSTAN_LIGHTHOUSE", reth: "CAPSTAN_RETH", "go-node": "CAPSTAN_GO_NODE", "go-and-back": "CAPSTAN_GO_NODE", anchor: "CAPSTAN_ANCHOR", "anchor-cost": "CAPSTAN_ANCHOR" })) {
    const { code, stdout, stderr } = await capture("scripts/devnet", ["check", name, "--binary", "absent", "--dir", "target/no-network"], { cwd: repository, env: { [variable]: "" } });
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, new RegExp(`did not run: set ${variable} `));
  }
});

test("a folder, a plain file and a path that leads nowhere are no program", () => {
  assert.equal(givenProgram("P", "it", { P: process.execPath }), process.execPath);
  for (const P of [packageDir, `${packageDir}package.json`, `${packageDir}absent`]) assert.throws(() => givenProgram("P", "it", { P }), /did not run: .* is no program/);
});

test("a count is whole and within its bounds", () => {
  const count = (N) => givenCount("N", { usual: 5, least: 1, most: 9 }, { N });
  assert.deepEqual([undefined, "", "1", "9"].map(count), [5, 5, 1, 9]);
  for (const text of ["0", "10", "2.5", "-1", "five"]) assert.throws(() => count(text), /from 1 to 9/);
});

test("Prysm's restarts are within the run, and never in its ordinary epoch", () => {
  assert.deepEqual([1, 2, 3, 5].map((last) => epochsOf(last)).map(({ restarts, ordinary }) => [restarts, ordinary]), [[1, null], [2, 1], [2, 3], [2, 5]]);
});

test("a duty that has not ended is as bad as one that failed", () => {
  const row = (outcome, reason) => ({ slot: 40, role: "attester", outcome, reason });
  assert.deepEqual(badDuties([row("submitted"), row("not_selected")]), []);
  assert.deepEqual(badDuties([row("failed", "not_decided"), row("running", null), row("failed", "not_decided")]), ["2 attester@40 not_decided", "1 attester@40 running"]);
});

test("requests are counted by when they were sent, whatever was answered, and by route", () => {
  const sent = (micros, path, status = 200, node = "a") => ({ micros, path, status, node });
  const exchanges = [sent(9, "/early"), sent(10, "/eth/v1/data?slot=1"), sent(11, "/eth/v2/blocks/7/root", 404, "b"), sent(19, "/eth/v2/blocks/0xAb12/root", null), sent(20, "/late")];
  assert.deepEqual(countRequests(exchanges, 10, 20), { all: 3, unserved: 2, nodes: new Map([["a", 2], ["b", 1]]), routes: [["/eth/v2/blocks/*/root", 2], ["/eth/v1/data", 1]] });
});

test("the mixed committee has each validator once and not the first, over a third of the stake, and the seats that were asked for", () => {
  for (const [validators, syncMembers] of [[64, 32], [96, 2], [250, 0], [1000, 1]]) {
    const plan = planOf(readSettings({ CAPSTAN_GO_NODE_VALIDATORS: String(validators), CAPSTAN_GO_NODE_SYNC_MEMBERS: String(syncMembers) }));
    const ours = clusterValidators(plan);
    assert.deepEqual([...ours, ...range(plan.helper)], range({ first: 1, last: plan.validators - 1 }));
    assert.ok(ours.length === validators && 3 * validators > plan.validators && plan.startSlot > 0);
    assert.deepEqual(plan.syncCommittee.filter((member) => ours.includes(member)), ours.slice(0, syncMembers));
    assert.ok(plan.syncCommittee.every((member) => member < plan.validators));
  }
});

test("the Go node's verdicts are summed over the roles, by reason", () => {
  const text = `# HELP ssv_p2p_message_validations_rejected_total none
ssv_p2p_message_validations_accepted_total{ssv_runner_role="COMMITTEE"} 7
ssv_p2p_message_validations_accepted_total{ssv_runner_role="PROPOSER"} 1e+03
ssv_p2p_message_validations_rejected_total{ssv_p2p_message_validation_discard_reason="no signers",ssv_runner_role="COMMITTEE"} 2
ssv_p2p_message_validations_rejected_total{ssv_p2p_message_validation_discard_reason="no signers",ssv_runner_role="PROPOSER"} 1
ssv_p2p_message_validations_ignored_total 4
`;
  assert.deepEqual(verdictsIn(readMetrics(text)), { accepted: 1007, ignored: ["[4 no reason]"], rejected: ["[3 no signers]"] });
});

test("a peer is good only if the Go node has looked at it, and never found fault with it", () => {
  const look = (changes) => ({ M: "peer scores", peer_id: "us", peer_score: "2.5", connected: true, p4_invalid_message_deliveries: 0, p7_behavior_penalty: 0, ...changes });
  const isGood = (...lines) => judgePeer(lines, "us").isGood;
  assert.ok(isGood(look({ peer_score: "0" }), look({ peer_id: "other", peer_score: "-9" }), look()));
  assert.ok(!isGood() && !isGood(look({ peer_id: "other" })) && !isGood(look({ M: "other" })));
  for (const fault of [{ peer_score: "-0.1" }, { p4_invalid_message_deliveries: 1 }, { p7_behavior_penalty: 0.5 }, { p7_behavior_penalty: undefined }]) assert.ok(!isGood(look(fault), look()));
  for (const end of [{ peer_score: "0" }, { connected: undefined }]) assert.ok(!isGood(look(), look(end)));
});

test("a peer has kept its score only if it was looked at before and since, and no look since is lower", () => {
  const looks = (...scores) => scores.map((score) => ({ M: "peer scores", peer_id: "us", peer_score: String(score), connected: true, p4_invalid_message_deliveries: 0, p7_behavior_penalty: 0 }));
  const isKept = (before, since) => judgeScoreSince(before, since, "us").isKept;
  assert.ok(isKept(looks(9, 2), looks(2, 3)));
  assert.ok(!isKept(looks(2), looks(1.9, 3)) && !isKept(looks(2), []) && !isKept([], looks(3)));
  assert.ok(!isKept(looks(2), [{ ...looks(3)[0], p4_invalid_message_deliveries: 1 }]));
});

test("a share of another client's processor time is judged with 1,000 validators, and no time at all meets no target", () => {
  const target = { client: "Anchor", most: 0.33 };
  assert.deepEqual([0.33, 0.331, 0, NaN].map((share) => describeShare(share, target, 1_000).split(":")[0]), ["met", "MISSED", "MISSED", "MISSED"]);
  assert.equal(describeShare(0.5, target, 96), "processor time, Capstan to Anchor: 0.500 (target at most 0.33 with 1,000 validators)");
  assert.equal(meanOf(new Map([[1, [10, 20]], [2, [30, 60]], [3, [900, 900]]]), [1, 2]), 30);
});

test("a wrong block that was signed, not recorded or laid on another leader is found, and so is a false accusation", () => {
  const fault = { leader: 4, flaw: "fee_recipient", was_signed: false, fee_recipient: "0x00" };
  const row = (slot, faults, more) => ({ role: "proposer", slot, outcome: "submitted", round: 2, block: { faults }, ...more });
  const judge = (...rows) => Object.values(judgeRefusals({ rows, struck: [7], leader: 4, stranger: "0x00" }));
  assert.deepEqual(judge(row(7, [fault]), row(8, undefined, { round: 1 })), [[], [], []]);
  assert.deepEqual(judge(row(7, [{ ...fault, was_signed: true }], { round: 1 })), [[7], [7], []]);
  assert.deepEqual(judge(row(7, undefined)), [[7], [], []]);
  assert.deepEqual(judge(row(7, [fault], { outcome: "failed" })), [[], [7], []]);
  for (const other of [{ leader: 1 }, { flaw: "parent" }, { fee_recipient: "0xaa" }]) assert.deepEqual(judge(row(7, [{ ...fault, ...other }])), [[7], [], [7]]);
  assert.deepEqual(judge(row(7, [fault]), row(11, [fault])), [[], [], [11]]);
  assert.deepEqual(judge(row(7, [fault], { role: "attester" })), [[7], [7], []]);
});

test("Anchor thinks well of its peers only if it has heard them, and has rejected, penalised and blocked none", () => {
  const heard = 'libp2p_gossipsub_accepted_messages_per_topic_total{hash="ssv.v2.7"} 9\nlibp2p_gossipsub_ignored_messages_per_topic_total{hash="ssv.v2.7"} 2\n';
  const isGood = (text) => anchorVerdictsIn(readMetrics(text)).isGood;
  assert.ok(isGood(heard) && !isGood(""));
  const faults = ['libp2p_gossipsub_rejected_messages_per_topic_total{hash="ssv.v2.7"} 1', 'libp2p_gossipsub_scoring_penalties_total{penalty="BrokenPromise"} 3', "libp2p_peers_blocked 1"];
  for (const fault of faults) assert.ok(!isGood(`${heard}${fault}\n`), fault);
  const log = "DEBUG Validation failure failure=LateSlotMessage peer_id=one\nINFO other\nDEBUG Validation failure failure=LateSlotMessage peer_id=one";
  assert.deepEqual([...refusalsIn(log, (id) => id.toUpperCase())], [["LateSlotMessage from ONE", 2]]);
});
