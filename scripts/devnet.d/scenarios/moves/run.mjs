// The four moves of `capstan validator move`, side by side, each killed at every step: nothing is signed twice, nothing is sent twice, and no
// validator is without duties for more than four epochs.
import { judgeHandover } from "../../judge/gaps.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { LAST_EPOCH } from "../../judge/takeover.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { range } from "../../lib/plans.mjs";
import { windowOf } from "../../lib/window.mjs";
import { booksOf } from "../../network/books.mjs";
import { chargeFees } from "../../network/calls.mjs";
import { keysharesFile, splitValidators } from "../../network/setup/validators.mjs";
import { CLIENTS, openClients } from "./clients.mjs";
import { Brake, Mover } from "./mover.mjs";
import { INTO, OPERATORS, OUT, OWNER } from "./plan.mjs";
/** @import { Signed } from "../../judge/signatures.mjs" */
/** @import { Range } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Clients } from "./clients.mjs" */
/** @import { Point } from "./mover.mjs" */
/** @import { Home, Move } from "./plan.mjs" */

/** In which everybody is at work. The moves begin in the middle of the next, where some of the validators have voted and others have not. */
const FIRST_EPOCH = 2;
const MOST_MISSED_EPOCHS = 4;
const LEAST_SILENT_EPOCHS = 2;
const DAYS = 60;
/** The exit code of a run that leaves the rest to another. */
const UNFINISHED = 3;

/** @type {Point} */
const CHECKING = { step: "checking", at: 0 };
/** @type {(step: Point["step"]) => Point[]} */
const sending = (step) => [{ step, at: "unsent" }, { step, at: "pending" }];
/** @type {(slots?: number) => Point[]} */
const waiting = (slots = 0) => [{ step: "waiting", at: 0 }, { step: "waiting", at: slots + 0.75 * SLOTS_PER_EPOCH }];

/** @typedef {{ net: Network, brake: Brake, clients: Clients }} Stage */

/**
 * A command with the code that it ended with, the code that it should end with, and the transactions that it needs.
 * @typedef {{ mover: Mover, code: number | string, expected: number, needs: number }} Ended
 */

/**
 * @param {Mover} mover
 * @returns {Promise<Ended>}
 */
const ending = async (mover, expected = 0) => ({ mover, code: await mover.finish(), expected, needs: mover.points.filter(({ at }) => at === "pending").length });

/**
 * Splits the keys for their new home; returns the arguments of the command.
 * @param {Network} net
 * @param {Move & { to: {} }} move
 */
async function argsFor({ layout, capstan, state }, { validators, from, to }) {
  const keyshares = await splitValidators(layout, capstan, { ...to, address: state.accounts[to.account], indices: range(validators), isMoving: from !== null });
  return ["--keyshares", keyshares, "--days", String(DAYS)];
}

/** @param {Stage} stage */
async function moveInto({ net, brake, clients }) {
  // The handbook advises to stop the old client at the end of an epoch: in the middle, some validators would miss one more.
  const endOfNextEpoch = () => windowOf(net.epoch + 1).to;
  const points = [CHECKING, ...waiting(endOfNextEpoch() - net.slot), ...sending("registering")];
  const mover = new Mover(net, { name: "into", account: INTO.to.account, args: await argsFor(net, INTO), points, brake });
  const ended = ending(mover);
  await Promise.race([ended, mover.waiting]);
  // The command may have held back for a proposal.
  const lastSlot = endOfNextEpoch();
  await net.reach(lastSlot);
  await clients.stop(INTO.validators);
  const outcome = await ended;
  // The nodes' own wait would hide from the votes a command that registered early.
  const { waiting: from = Infinity, registering = -1 } = mover.began;
  const isPatient = from < lastSlot && registering >= lastSlot + LEAST_SILENT_EPOCHS * SLOTS_PER_EPOCH;
  net.report.check(`into: it waits for the old client to stop, and ${LEAST_SILENT_EPOCHS} epochs more`, isPatient, `waiting from slot ${from}, stopped in ${lastSlot}, registering in ${registering}`);
  return [outcome];
}

/** @param {Stage} stage */
async function moveOperators({ net, brake }) {
  const points = [CHECKING, ...sending("removing"), ...waiting(), ...sending("registering")];
  return [await ending(new Mover(net, { name: "operators", account: OPERATORS.to.account, args: await argsFor(net, OPERATORS), points, brake }))];
}

/** @param {Stage} stage */
async function moveOwner({ net, brake }) {
  const args = await argsFor(net, OWNER);
  const taker = new Mover(net, { name: "new-owner", account: OWNER.to.account, args, points: [CHECKING, ...waiting(), ...sending("registering")], brake });
  const giver = new Mover(net, { name: "old-owner", account: OWNER.from.account, args, points: [CHECKING, ...sending("removing")], brake });
  const taken = ending(taker);
  await Promise.race([taken, taker.waiting]);
  return Promise.all([taken, ending(giver, UNFINISHED)]);
}

/** @param {Stage} stage */
async function moveOut({ net, brake, clients }) {
  const { account } = OUT.from;
  const args = ["--out", "--keyshares", keysharesFile(net.layout, account, OUT.validators.first)];
  const ended = await ending(new Mover(net, { name: "out", account, args, points: [CHECKING, ...sending("removing"), ...waiting()], brake }));
  if (ended.code === 0) clients.start(OUT.validators);
  return [ended];
}

/** @type {{ move: Move, run: (stage: Stage) => Promise<Ended[]> }[]} */
const RUNS = [
  { move: INTO, run: moveInto },
  { move: OPERATORS, run: moveOperators },
  { move: OWNER, run: moveOwner },
  { move: OUT, run: moveOut },
];

/**
 * @param {Network} net
 * @param {Ended} ended
 */
function claimEnded({ report }, { mover, code, expected, needs }) {
  const { name, points, ahead, sent } = mover;
  const left = ahead.map(({ step, at }) => `; not reached: ${step} ${at}`).join("");
  report.check(`${name}: killed at every step, it ends with ${expected}`, code === expected && ahead.length === 0, `${points.length - ahead.length} kills, ended with ${code}${left}`);
  report.check(`${name}: no transaction is sent twice`, sent === needs, `${sent} of ${needs}`);
}

/**
 * @param {Network} net
 * @param {Move} move
 */
async function claimContract(net, { validators, from, to }) {
  if (from && from.account !== to?.account) {
    const left = (await booksOf(net, from)).validators;
    net.report.check("the old cluster is empty", left === 0, `${left} validators`);
  }
  if (!to) return;
  const books = await booksOf(net, to);
  const isPaid = Math.abs(books.runwayDays - DAYS) < 1;
  net.report.check(`the new cluster has them, paid for ${DAYS} days`, books.validators === range(validators).length && isPaid, `${books.validators} validators, ${books.runwayDays.toFixed(2)} days`);
}

/** @param {Home} home */
const signersAt = (home) => home?.operators ?? [CLIENTS];

/**
 * @param {Network} net
 * @param {Move} move
 * @param {{ seen: Signed, epochs: Range }} evidence
 */
function claimHandover({ report, evidence }, { validators, from, to }, { seen, epochs }) {
  const all = range(validators).map((validator) => judgeHandover({ validator, epochs, submitted: seen.votes, included: evidence.inBlocks, before: signersAt(from), after: signersAt(to) }));
  /** @param {"missed" | "silent"} kind */
  const told = (kind) => `epochs of each: ${all.map(({ [kind]: { length, isOpen } }) => `${length}${isOpen ? " or more" : ""}`).join(", ")}`;
  // Signers that ask one beacon node make the same votes, so two at once would make no slashable pair here.
  report.check(`nobody signs for ${LEAST_SILENT_EPOCHS} whole epochs`, all.every(({ silent }) => silent.length >= LEAST_SILENT_EPOCHS), told("silent"));
  const strays = new Set(all.flatMap((one) => one.strays));
  report.check("only the old signers attest before them, and only the new ones after", strays.size === 0, `others: ${[...strays].join(" ") || "none"}`);
  report.check(`at most ${MOST_MISSED_EPOCHS} epochs in a row have no attestation in a block`, all.every(({ missed }) => !missed.isOpen && missed.length <= MOST_MISSED_EPOCHS), told("missed"));
}

/** @param {Network} net */
export async function runMoves(net) {
  const { report } = net;
  const stage = { net, brake: new Brake(net), clients: await openClients(net) };
  stage.clients.start(INTO.validators);
  await chargeFees(net);
  await stage.brake.start();
  await net.reach(firstSlotOf(FIRST_EPOCH + 1) + SLOTS_PER_EPOCH / 2, 0);

  report.section("four moves, killed at every step");
  const outcomes = await Promise.all(RUNS.map(({ move, run }) => report.attempt(`the move ${move.name}`, () => run(stage))));
  for (const ended of outcomes.flatMap((some) => some ?? [])) claimEnded(net, ended);
  const epochs = { first: FIRST_EPOCH, last: net.epoch + LAST_EPOCH };
  await net.reach(firstSlotOf(epochs.last + 1) + SLOTS_PER_EPOCH / 2);

  const seen = signaturesSeen({ traffic: new Map([...net.evidence.traffic, [CLIENTS, stage.clients.traffic()]]) });
  claimPairs(net, seen);
  for (const { move } of RUNS) {
    report.section(move.name);
    await report.attempt("the contract's books", () => claimContract(net, move));
    claimHandover(net, move, { seen, epochs });
  }
}
