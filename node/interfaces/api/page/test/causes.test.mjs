import assert from "node:assert/strict";
import { test } from "node:test";
import { denial, doubtWords, faultWords, losesDuties, placeOf, stopsBlocks, stopsWords, verdictOf } from "../causes.mjs";

const note = (changes) => ({ is_obstacle: false, urgency: "ticket", stops: "nothing", fault: "nobody", committee: null, ...changes });
const obstacle = (stops) => note({ is_obstacle: true, urgency: "page", stops });
const status = (...causes) => ({ ready: !causes.some((one) => one.is_obstacle), causes });

test("only the node's verdict that all is well is green", () => {
  const levels = ["well", "needs_attention", "not_known", "not_ready", "of_a_later_version"].map((condition) => verdictOf({ ready: true, condition }).level);
  assert.deepEqual(levels, ["good", "watch", "unknown", "bad", "unknown"]);
});

test("the obstacle that stops most replaces the share of submitted duties", () => {
  assert.equal(denial(status(obstacle("records"), obstacle("signing"))), "Signing affected");
  assert.deepEqual([null, status(), status(obstacle("failover")), status(note({ stops: "signing" }))].map(denial), ["", "", "", ""]);
  assert.deepEqual([obstacle("all_duties"), obstacle("records"), note({ stops: "signing" })].map((one) => stopsBlocks(status(one))), [true, false, false]);
});

test("a note that stops duties takes the green from them, unless it is acknowledged", () => {
  const causes = [note({ stops: "some_duties" }), note({ stops: "some_duties", urgency: "none" }), note()];
  assert.deepEqual(causes.map((one) => losesDuties(status(one))), [true, false, false]);
});

test("a cause leads to its section, and words of a later version to nothing", () => {
  assert.deepEqual([{ fault: "relay" }, { fault: "not_known", committee: "0x01" }, { fault: "network", committee: "0x01" }].map(note).map(placeOf), ["beacon", "committees", "peers"]);
  const odd = note({ fault: "the_moon", stops: "the_tides" });
  assert.deepEqual([faultWords(odd), stopsWords(odd, []), placeOf(odd)], ["", "", undefined]);
});

test("every reason for the verdict that it is not known has its own words", () => {
  const told = (changes) => doubtWords({ committees: { working: 1 }, ...changes }).replace("The node is ready, but ", "");
  assert.equal(told({ causes: [{ code: "duplicate_check" }] }), "it still looks for a duplicate instance.");
  const inclusion = [{ role: "attester", unconfirmed: true }, { role: "proposer", unconfirmed: false }];
  assert.equal(told({ committees: { unknown: 1 }, inclusion }), "1 committee has had too few duties to judge by, and some of its attestations have not been seen in a block yet.");
  assert.equal(told({ committees: {} }), "it has not judged its committees yet.");
});
