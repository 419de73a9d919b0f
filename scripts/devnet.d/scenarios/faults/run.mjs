// Faults, one after the other on one network. Each is injected from outside and lasts two epochs. The healthy operators' ledgers must show its
// cause, and the chain and the proxies must show that every duty that was still possible was done.
import { behind, lostRows, missingShare, named, onTimeShare, warnedShare } from "../../judge/faults.mjs";
import { dutiesSeen, selectedIn, noteLedgers } from "../../judge/ledger-claims.mjs";
import { ASSIGNED_ROLES } from "../../judge/ledgers.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { validatorOfKey } from "../../lib/keys.mjs";
import { faulty, range } from "../../lib/plans.mjs";
import { inPercent, millis, percent } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { startWithWrongClock } from "../../network/faketime.mjs";
import { startFar, startFromFar } from "../../network/far/far.mjs";
import { BEACON_FAULTS } from "./beacon-faults.mjs";
import { LIMITS, MOST, HEALTHY, claimDone, during, everybody, rowsOf } from "./during.mjs";
import { noteDutyReport } from "./duty-report.mjs";
import { TRAITOR_FAULTS } from "./traitor-faults.mjs";
/** @import { Selected } from "../../judge/ledger-claims.mjs" */
/** @import { Cluster, DutyRow, Status, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * A fault when it is judged: its window, and what was `seen` at its end.
 * @template S
 * @typedef {{ window: Window, seen: S, selection: Selected }} Judged
 */

/**
 * `ledgers` are the operators whose ledgers are read, `example` the row that `capstan duty` is asked about.
 * @typedef {{
 *   claim: string,
 *   run(net: Network): Promise<{ window: Window, seen: unknown }>,
 *   judge(net: Network, judged: Judged<unknown>): void,
 *   ledgers?: number[],
 *   example?(net: Network, window: Window): DutyRow | undefined,
 * }} Fault
 */

/** The healthy operator at which `capstan duty` is run. */
const WITNESS = 4;
const FAR = { operator: 6, millis: 400 };
const CLOCK = { operator: 5, seconds: 0.2 };
/** No more than f of any cluster, and one more of two of them. */
const DOWN = [1, 5];
const ONE_MORE = 2;

/**
 * With f operators down, the leader of the first round is one of them now and then: its block comes after the votes' third of the
 * slot, and the slot's sync messages, made for the block before, are of no use to the next one. Two such slots of sixteen may be.
 */
const DOWN_LIMITS = { ...LIMITS, sync: 0.85 };
/**
 * Where most slots stay empty, few duties are left to count (48 votes, 6 to 11 blocks): a single slot that goes wrong is more than
 * three of a hundred, and some of its voters are told of a head that nobody will build on.
 */
const SPARSE_LIMITS = { done: 0.95, votes: 0.9, blocks: 0.9, sync: 0.85, aggregates: 0.9 };
/** In how many duties a distant operator must be heard, late as it is. */
const HEARD_SHARE = 0.8;
/** Why a committee that cannot decide has not done its duty. */
const NO_QUORUM = ["no_proposal", "not_decided", "pre_signatures_missing", "partial_signatures_missing"];
const ALARM_DEADLINE_MILLIS = 60_000;

/**
 * @param {Cluster} cluster
 * @param {number[]} down
 */
const isAlive = (cluster, down) => cluster.operators.filter((operator) => down.includes(operator)).length <= faulty(cluster);

/**
 * An attestation of the cluster that all operators are in, in the middle of the window.
 * @param {Network} net
 * @param {Window} window
 */
function exampleOf(net, { from, to }) {
  const largest = net.plan.clusters.reduce((a, b) => (b.operators.length > a.operators.length ? b : a));
  const middle = (from + to) / 2;
  const rows = net.rows(WITNESS, { from, to }).filter((row) => row.role === "attester" && row.validator_index >= largest.first && row.validator_index <= largest.last);
  if (rows.length === 0) throw new Error("the ledger has no attestation of the largest cluster");
  return rows.reduce((a, b) => (Math.abs(b.slot - middle) < Math.abs(a.slot - middle) ? b : a));
}

/** @type {Fault[]} */
const FAULTS = [
  ...BEACON_FAULTS,
  {
    claim: `operator ${FAR.operator} ${FAR.millis} ms away`,
    /** @param {Network} net */
    run: async (net) => {
      await net.stopOperator(FAR.operator);
      await startFar(net, FAR);
      return during(net, {
        begin: async () => {
          await startFromFar(net, FAR.operator);
          await net.ready(FAR.operator);
        },
        end: async () => {
          await net.stopOperator(FAR.operator);
          await net.processes.stop("far");
          await net.restart(FAR.operator);
        },
      });
    },
    /**
     * @param {Network} net
     * @param {Judged<undefined>} judged
     */
    judge(net, { window, selection }) {
      claimDone(net, window, selection, { validators: everybody(net), claim: this.claim });
      const rows = rowsOf(net, window);
      const far = FAR.millis * 1000;
      const late = behind(rows, FAR.operator, far);
      net.report.check(
        `${this.claim}: by the ledgers its partial signatures come, ${FAR.millis} ms and more behind the others'`,
        late.heardShare >= HEARD_SHARE && late.earlyShare <= 0.05,
        `heard in ${late.heard} of ${late.rows} duties (${percent(late.heardShare)}), ${millis(late.median)} behind the others at the median, in ${late.early} less than ${FAR.millis} ms`,
      );
      const others = HEALTHY.map((operator) => onTimeShare(rows, operator, far / 2).share);
      net.report.check(`${this.claim}: and nobody else's`, others.every((share) => share >= HEARD_SHARE), `those of operators ${HEALTHY.join(" ")} within ${FAR.millis / 2} ms of the others' in ${others.map(percent).join(", ")}`);
    },
  },
  ...TRAITOR_FAULTS,
  {
    claim: `operator ${CLOCK.operator}'s clock is ${CLOCK.seconds * 1000} ms ahead`,
    /** @param {Network} net */
    run: (net) =>
      during(net, {
        begin: async () => {
          await net.stopOperator(CLOCK.operator);
          await startWithWrongClock(net, CLOCK);
          await net.ready(CLOCK.operator);
          // it knows of its clock after some answers of the beacon nodes, and its duties say so from then on
          await waitFor("alarm about the clock", async () => (await net.status(CLOCK.operator))?.safety?.clock?.is_off === true, { deadlineMillis: ALARM_DEADLINE_MILLIS });
        },
        look: () => net.status(CLOCK.operator),
        end: async () => {
          await net.stopOperator(CLOCK.operator);
          await net.restart(CLOCK.operator);
        },
      }),
    ledgers: [...HEALTHY, CLOCK.operator],
    /**
     * @param {Network} net
     * @param {Judged<Status | null>} judged
     */
    judge(net, { window, seen, selection }) {
      claimDone(net, window, selection, { validators: everybody(net), claim: this.claim });
      const clock = seen?.safety?.clock ?? null;
      const { ahead_millis: ahead, is_off: isOff } = clock ?? {};
      const error = Math.abs((ahead ?? 0) - CLOCK.seconds * 1000);
      net.report.check(`${this.claim}: it measures that itself and raises the alarm`, isOff === true && error <= 60, `clock ${JSON.stringify(clock)}`);
      const { assigned } = dutiesSeen(net, window, CLOCK.operator, selection);
      const booked = [...assigned.values()].reduce((total, keys) => total + keys.size, 0);
      const own = warnedShare(rowsOf(net, window, [CLOCK.operator]), "clock_off");
      net.report.check(
        `${this.claim}: its own ledger says so of ${inPercent(MOST)} of its duties`,
        booked > 0 && own.warned >= MOST * booked,
        `clock_off in ${own.warned} of ${own.rows} rows, ${booked} duties assigned`,
      );
      const { rows, missing, share } = missingShare(rowsOf(net, window), CLOCK.operator);
      net.report.check(`${this.claim}: its signatures are of use all the same`, rows > 0 && share <= 0.2, `missing in ${missing} of ${rows} duties of its clusters (${percent(share)})`);
    },
  },
  {
    claim: `operators ${DOWN.join(" and ")} down, at most f of any cluster`,
    /** @param {Network} net */
    run: (net) => during(net, { begin: () => Promise.all(DOWN.map((operator) => net.stopOperator(operator, "SIGKILL"))) }),
    /**
     * @param {Network} net
     * @param {Judged<undefined>} judged
     */
    judge(net, { window, selection }) {
      claimDone(net, window, selection, { validators: everybody(net), claim: this.claim, limits: DOWN_LIMITS });
      const missing = DOWN.map((operator) => missingShare(rowsOf(net, window), operator));
      net.report.check(
        `${this.claim}: the ledgers miss them in every duty`,
        missing.every(({ rows, share }) => rows > 0 && share === 1),
        DOWN.map((operator, at) => `operator ${operator} in ${missing[at].missing} of ${missing[at].rows}`).join(", "),
      );
    },
  },
  {
    claim: `operator ${ONE_MORE} down too, f + 1 of two clusters`,
    /** @param {Network} net */
    run: (net) =>
      during(net, {
        begin: () => net.stopOperator(ONE_MORE, "SIGKILL"),
        end: () => Promise.all([...DOWN, ONE_MORE].map((operator) => net.restart(operator))),
      }),
    /**
     * @param {Network} net
     * @param {Judged<undefined>} judged
     */
    judge(net, { window, selection }) {
      const down = [...DOWN, ONE_MORE];
      const dead = new Set(net.plan.clusters.filter((cluster) => !isAlive(cluster, down)).flatMap(range));
      const alive = new Set([...everybody(net)].filter((validator) => !dead.has(validator)));
      claimDone(net, window, selection, { validators: alive, claim: `${this.claim}, of the third`, limits: SPARSE_LIMITS });
      /** @param {string} key */
      const isTheirs = (key) => dead.has(validatorOfKey(key));
      const taken = ASSIGNED_ROLES.flatMap((role) => [...net.evidence.accepted(role, window)].filter(isTheirs));
      net.report.check(`${this.claim}: nothing of theirs was taken by a beacon node`, dead.size > 0 && taken.length === 0, `${taken.length} objects of ${dead.size} validators${taken.length > 0 ? `: ${taken.slice(0, 4).join(" ")}` : ""}`);
      const due = HEALTHY.flatMap((operator) => [...dutiesSeen(net, window, operator, selection).assigned.values()].flatMap((keys) => [...keys].filter(isTheirs))).length;
      const lost = lostRows(rowsOf(net, window).filter((row) => dead.has(row.validator_index)), NO_QUORUM);
      net.report.check(
        `${this.claim}: every duty of theirs failed, and the ledgers say why`,
        due > 0 && lost.due === due && lost.submitted === 0 && lost.unexplained.length === 0,
        `${due} assigned, ${lost.due} booked, ${lost.submitted} submitted, ${[...lost.counts].map(([reason, count]) => `${count} ${reason}`).join(", ")}${lost.unexplained.length > 0 ? `; unexplained ${lost.unexplained.slice(0, 4).map(named).join(", ")}` : ""}`,
      );
    },
  },
];

/** Epochs until everybody is in step with everybody. */
const WARM_UP_EPOCHS = 2;
/** When even late duties have their end and the chain has their votes. */
const SETTLING_EPOCHS = 2;

/**
 * The faults with one of these texts in their name; all of them without a text.
 * @param {string[]} texts
 */
export const faultsNamed = (texts) => FAULTS.filter(({ claim }) => texts.length === 0 || texts.some((text) => claim.includes(text)));

/**
 * @param {Network} net
 * @param {{ faults?: Fault[] }} input
 */
export async function runFaults(net, { faults = FAULTS }) {
  const { report } = net;
  await net.reachEndOf(WARM_UP_EPOCHS - 1);
  const done = [];
  for (const fault of faults) {
    const outcome = await report.attempt(fault.claim, () => fault.run(net));
    if (outcome === null) continue;
    report.note(`${fault.claim}: slots ${outcome.window.from} to ${outcome.window.to}`);
    done.push({ fault, ...outcome });
  }
  await net.reachEndOf(epochOf(net.slot) + SETTLING_EPOCHS);
  for (const { fault, window, seen } of done) {
    report.section(fault.claim);
    await report.attempt(fault.claim, async () => {
      await net.readLedgers(window, fault.ledgers ?? HEALTHY);
      fault.judge(net, { window, seen, selection: await selectedIn(net, window) });
      noteLedgers(net, window, [WITNESS]);
      await noteDutyReport(net, WITNESS, fault.example?.(net, window) ?? exampleOf(net, window));
    });
  }
}
