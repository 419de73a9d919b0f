import assert from "node:assert/strict";
import { test } from "node:test";
import { addsUp, judgeExports, parseCsv, weiOf } from "../judge/income/exports.mjs";

const MIDNIGHT = Date.parse("2027-02-01T00:00:00Z") / 1000;
const epoch = (number, closing, opening, gain, rest) => ({ time: MIDNIGHT + (number - 1) * 384, closing, opening, gains: { "0xfe": gain }, withdrawals: [], blocks: [], ...rest });

/** Validator 0 proposes in epoch 0, while 30 gwei are withdrawn from it; validator 1 is offline, and misses a block in epoch 1, on the next day. */
const chain = () => ({
  judged: { first: 0, last: 1 },
  holders: [0, 1].map(() => ({ owner: "0xaa", recipient: "0xfe" })),
  genesis: [100, 100],
  epochs: [
    epoch(0, [120, 100], [121, 99], "1000000000000000001", { withdrawals: [{ validator: 0, gwei: 30 }], blocks: [{ slot: 9, validator: 0, kind: "builder", wei: "1000000000000000001" }] }),
    epoch(1, [121, 95], [128, 92], "0", { blocks: [{ slot: 17, validator: 1, kind: "missed", wei: "0" }] }),
    epoch(2, [128, 92], [136, 90], "0"),
  ],
});

const gwei = (amount) => `${amount < 0 ? "-" : ""}0.${String(Math.abs(amount)).padStart(9, "0")}`;
const [PAID, NOTHING, TIME] = ["1.000000000000000001", "0.000000000000000000", '"2027-01-31T23:53:36Z"'];
const sums = (key, rows) =>
  [
    `${key},earned_eth,attestations_eth,sync_committee_eth,blocks_eth,received_eth,unknown_validators,unchecked_validators,unknown_payments,unchecked_payments,time`,
    ...rows.map(([name, amounts, received]) => `${name},${amounts.map(gwei)},${received},0,0,0,0,${TIME}`),
  ].join("\n");
const inTurn = (key, first, second) => sums(key, [[first, [54, 4, 0, 50], PAID], [second, [2, 6, -4, 0], NOTHING]]);
const EXPORTS = {
  epoch: inTurn("epoch", 0, 1),
  day: inTurn("day", '"2027-01-31"', '"2027-02-01"'),
  month: inTurn("month", '"2027-01"', '"2027-02"'),
  cluster: inTurn("owner", '"0xAA"', '"0xAA"'),
  validator: sums("validator", [[0, [65, 15, 0, 50], PAID], [1, [-9, -5, -4, 0], NOTHING]]),
  block: [
    "slot,validator,reward_eth,payload_eth,state,time,received_eth,paid_to,reward_state,received_state",
    `9,0,${gwei(50)},${PAID},"proposed",${TIME},${PAID},"0xfe","known","known"`,
    `17,1,${gwei(0)},${NOTHING},"missed: a, b",${TIME},${NOTHING},unknown,"known","known"`,
  ].join("\n"),
};

/** The views that are wrong, and `doubt` if something is not called known. */
function faults(exports, truth = chain()) {
  const { views, doubts } = judgeExports(truth, exports);
  return [...views.filter(({ wrong }) => wrong.length > 0).map(({ view }) => view), ...(doubts.length > 0 ? ["doubt"] : [])].join(" ");
}

test("a right export passes, and each planted error is found in its view", () => {
  assert.equal(faults(EXPORTS), "");
  for (const [view, from, to, expected] of [
    ["epoch", gwei(54), gwei(55), "epoch"],
    ["day", PAID, "1.000000000000000000", "day"],
    ["day", "2027-02-01", "2027-01-31", "day"],
    ["month", gwei(-4), "unknown", "month"],
    ["cluster", /\n.*$/, "$&$&", "cluster"],
    ["validator", /\n.*$/, "", "validator"],
    ["epoch", /\n1(,.*)$/, "$&\n2$1", "epoch"],
    ["block", `17,1,${gwei(0)}`, `17,1,${gwei(50)}`, "block"],
    ["block", `${NOTHING},"missed`, `${PAID},"missed`, "block"],
    ["block", gwei(50), gwei(49), "block"],
    ["block", "0xfe", "0xbb", "block"],
    ["block", '"known","known"', '"known","unchecked"', "doubt"],
    ["validator", ",0,0,0,0,", ",0,1,0,0,", "doubt"],
    ["cluster", ",time", ",date", "doubt"],
  ]) {
    assert.equal(faults({ ...EXPORTS, [view]: EXPORTS[view].replace(from, to) }), expected, `${view}: ${from} to ${to}`);
  }
  assert.equal(faults({ ...EXPORTS, day: "" }), "day");
});

test("a wei that reached the account outside our blocks is a difference too", () => {
  const truth = chain();
  truth.epochs[1].gains["0xfe"] = "1";
  assert.equal(faults(EXPORTS, truth), "epoch day month cluster");
});

test("cells are read with every digit", () => {
  assert.deepEqual(parseCsv('a,b,c\n"x, ""y""",,-0.5\n'), [{ a: 'x, "y"', b: "", c: "-0.5" }]);
  assert.deepEqual(["-0.000000001", "12.000000000000000003", "unknown", "", undefined].map(weiOf), [-(10n ** 9n), 12n * 10n ** 18n + 3n, null, null, null]);
});

test("causes must explain the whole loss", () => {
  const amounts = { earned: 3, ideal: 10, lost_by_cause: { a: 5, b: 2 }, lost_by_operator: { 4: 5 } };
  const others = [{ ideal: 11 }, { lost_by_cause: { a: 8, b: -1 } }, { lost_by_operator: { 4: 8 } }];
  assert.ok(addsUp({ gwei: amounts }) && !addsUp({ gwei: null }));
  assert.ok(others.every((other) => !addsUp({ gwei: { ...amounts, ...other } })));
});
