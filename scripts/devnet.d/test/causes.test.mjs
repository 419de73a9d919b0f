import assert from "node:assert/strict";
import { test } from "node:test";
import { injusticesOf, leftOf, rowsOf, surplusPagesOf, tableOf } from "../scenarios/causes/judge.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { ROUNDS, roundsNamed } = await import("../scenarios/causes/causes.mjs");

const FAULTS = { disk_full: "this_machine", clock_off: "this_machine", beacon_unavailable: "beacon_node", registry_too_old: "execution_client", committee_needs_everyone: "other_operators" };
const root = (code, more) => ({ code, fault: FAULTS[code] ?? "nobody", isRoot: true, operators: [], ...more });
const alert = (operator, name, codes, more) => ({ operator, name, id: `${name} ${operator}`, severity: "page", isFiring: true, codes, ...more });
const truthOf = (name) => ROUNDS.flat().find((truth) => truth.name === name);

/** The disk of operator 6 is full from slot 10 to 15, and everybody says what they should. */
function goodRound() {
  const causes = () => [root("disk_full"), root("registry_too_old", { isRoot: false })];
  const looks = [10, 11, 12, 13, 14, 15, 16].map((slot) => {
    const isFull = slot >= 11 && slot <= 15;
    const statuses = [
      { view: "status", operator: 6, at: slot + 0.6, isReady: !isFull, causes: isFull ? causes() : [] },
      { view: "status", operator: 1, at: slot + 0.6, isReady: true, causes: isFull ? [root("committee_needs_everyone", { operators: [6] })] : [] },
    ];
    return { at: slot + 0.6, statuses, alerts: isFull ? [alert(6, "CapstanDiskFull", ["disk_full"], { isFiring: slot >= 13 })] : [] };
  });
  const readings = [
    { view: "page", operator: 6, at: 11.9, isReady: false, causes: causes() },
    { view: "doctor", operator: 6, at: 14.5, causes: causes(), findings: ["disk_full", "node check"] },
  ];
  return { truths: [truthOf("disk full")], began: 10, mended: 15, before: [], looks, readings };
}

function complaints(spoil) {
  const round = goodRound();
  spoil(round);
  return [...rowsOf(round).flatMap(({ flaws }) => flaws), ...injusticesOf(round), ...surplusPagesOf(round)].join("\n");
}

test("four views that name the cause pass, and the table has their slots", () => {
  assert.equal(complaints(() => {}), "");
  const rows = rowsOf(goodRound());
  assert.ok(rows[0].isAnswered);
  assert.equal(tableOf(rows)[2].replace(/ +/g, " "), "| disk full | 6 | disk_full 2 | disk_full 2 | disk_full 5 | disk_full 4 | 1 | 2 | yes |");
});

test("a view that disagrees, wavers or is silent fails", () => {
  const cases = [
    [({ readings }) => readings[0].causes.reverse(), /^page: its first cause is registry_too_old/],
    [({ readings }) => (readings[0].isReady = true), /^page: it is ready/],
    [({ readings }) => (readings[1].causes[0].fault = "nobody"), /^doctor: disk_full is the fault of nobody/],
    [({ readings }) => readings.pop(), /^doctor: no answer/],
    [({ looks }) => (looks[3].statuses[0].causes = []), /^status: later its first cause is none/],
    [({ looks }) => looks.forEach(({ statuses }) => statuses.shift()), /^status: no answer/],
    [({ looks }) => looks.forEach((look) => (look.alerts = [])), /^no page for disk_full/],
    [({ looks }) => looks.forEach(({ alerts }) => alerts.forEach((one) => (one.severity = "ticket"))), /first alert is CapstanDiskFull, a ticket/],
    [({ looks }) => looks[2].alerts.push(alert(6, "CapstanStarved", [], { severity: "ticket" })), /^the first alert is CapstanStarved/],
    [(round) => (round.before = round.looks[4].alerts) && round.looks.splice(0, 3), /^no page for disk_full/],
  ];
  for (const [spoil, expected] of cases) assert.match(complaints(spoil), expected);
});

test("an innocent party that is named once, by any view of any operator, fails", () => {
  const cases = [
    [({ looks }) => (looks[2].statuses[0].causes[1].isRoot = true), /^status of 6: registry_too_old, 1 times from slot 3 on$/],
    [({ looks }) => looks[6].statuses[0].causes.push(root("clock_off")), /^status of 6: clock_off/],
    [({ looks }) => looks[0].statuses[1].causes.push(root("disk_full")), /^status of 1: disk_full/],
    [({ looks }) => looks[2].statuses[1].causes[0].operators.push(2), /^status of 1: committee_needs_everyone \(6, 2\)/],
    [({ looks }) => looks[2].statuses[0].causes.push(root("committee_needs_everyone")), /^status of 6: committee_needs_everyone/],
    [({ looks }) => looks[2].statuses[0].causes.push(root("starting", { fault: "beacon_node" })), /^status of 6: starting/],
    [({ looks }) => looks[2].statuses[0].causes.push(root("unheard_of")), /^status of 6: unheard_of/],
    [({ readings }) => readings[1].findings.push("execution client check"), /^doctor of 6: execution client check/],
    [({ looks }) => looks[4].alerts.push(alert(6, "CapstanRegistryTooOld", ["registry_too_old"], { severity: "ticket" })), /^CapstanRegistryTooOld of 6: registry_too_old/],
  ];
  for (const [spoil, expected] of cases) assert.match(complaints(spoil), expected);
});

test("a second page fails, also the same one again, one after the mending and one at a bystander", () => {
  assert.match(complaints(({ looks }) => looks[6].alerts.push(alert(6, "CapstanDutiesFail", []))), /^operator 6: CapstanDiskFull, CapstanDutiesFail$/);
  assert.match(complaints(({ looks }) => (looks[4].alerts = [])), /^operator 6: CapstanDiskFull, CapstanDiskFull$/);
  assert.match(complaints(({ looks }) => looks[4].alerts.push(alert(1, "CapstanDutiesFail", []))), /^operator 1: CapstanDutiesFail$/);
});

test("of a pair both must be named, in their order, and an acknowledged committee raises no alert", () => {
  const asPair = (causes) => (round) => {
    round.truths = [{ ...truthOf("beacon node gone + disk low"), expected: [{ code: "disk_full", party: "disk", alert: "page" }, { code: "beacon_unavailable", party: "beacon node", alert: "page" }] }];
    round.readings[0].causes = causes.map((code) => root(code));
  };
  assert.match(complaints(asPair(["disk_full"])), /page: beacon_unavailable is no root cause[^]*no page for beacon_unavailable/);
  assert.match(complaints(asPair(["beacon_unavailable", "disk_full"])), /page: its first cause is beacon_unavailable/);
  assert.match(complaints((round) => (round.truths = [{ ...truthOf("a dead committee, acknowledged"), watched: [6] }])), /the first alert is CapstanDiskFull[^]*operator 6: CapstanDiskFull/);
});

test("an operator has healed when it answers, is ready, names nobody and has no alert", () => {
  const { looks, truths } = goodRound();
  assert.deepEqual(leftOf(looks[6], 6, truths), []);
  assert.deepEqual(leftOf(looks[1], 6, truths), ["not ready", "disk_full", "CapstanDiskFull"]);
  assert.deepEqual(leftOf(looks[1], 1, truths), ["committee_needs_everyone"]);
  assert.deepEqual(leftOf(looks[6], 2, truths), ["no answer"]);
  assert.deepEqual(leftOf(looks[1], 1, [{ ...truths[0], isForGood: true }]), []);
});

test("no operator is watched twice in a round, what cannot be mended comes last, and causes are chosen by name", () => {
  for (const round of ROUNDS) {
    const watched = round.flatMap((truth) => truth.watched);
    assert.equal(new Set(watched).size, watched.length);
    assert.ok(round === ROUNDS.at(-1) || round.every(({ isForGood }) => !isForGood));
  }
  assert.deepEqual(roundsNamed(["clock", "two"]).map((round) => round.map(({ name }) => name)), [["clock 2 s ahead"], ["clock 2 s ahead + execution client gone"], ["two operators dead"]]);
});
