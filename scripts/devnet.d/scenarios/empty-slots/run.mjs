// A bad day on a public network: operators with default settings read the contract 8 blocks behind the head, and many slots have no block.
import { claimBlocks, claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { FIRST_EPOCH } from "../../judge/takeover.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { rpc } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples, inPercent, span } from "../../lib/report.mjs";
import { inWindow, windowOf } from "../../lib/window.mjs";
import { slotOfBlock } from "../../network/moving.mjs";
import { startScript } from "../../network/setup/consensus.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
import { READING_SLOTS, accountEmpty, judgePickUp } from "./judge.mjs";
import { FOLLOW_DISTANCE, JOINER, emptyPlaces } from "./plan.mjs";
/** @import { Status, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Look } from "./judge.mjs" */

/** Nobody signs the votes of epoch 0, and nothing is justified before epoch 2 ends. */
const JUDGED = windowOf(1, 2);
/** Early enough for a block of epoch 0, and late enough for the row of empty slots to lie within the follow distance. */
const REGISTRATION_SLOT = 22;
/** The window has 96 votes and about 12 proposals: one of each may be lost. */
const LIMITS = { votes: 0.98, blocks: 0.9 };

/**
 * What the operators say at the end of every slot; the list grows while the network runs.
 * @param {Network} net
 */
function watchOperators(net) {
  /** @type {(Look & { statuses: (Status | null)[] })[]} */
  const looks = [];
  const before = clusterValidators(net.plan).length;
  net.onSlot = async (slot) => {
    const statuses = await Promise.all(net.plan.operators.map((operator) => net.status(operator)));
    const head = Number(await rpc(net.layout.executionUrl, "eth_blockNumber"));
    looks.push({ slot, head, statuses, knowing: statuses.filter((status) => status && status.validators.mine > before).length });
  };
  return looks;
}

/**
 * To the next slot with a block, which has the votes up to now.
 * @param {Network} net
 */
async function reachNextBlock(net) {
  const now = net.slot;
  do await net.reach(net.slot + 1);
  while (!net.evidence.blocks.has(net.slot) && net.slot < now + SLOTS_PER_EPOCH / 2);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {(slot: number) => boolean} isMeantEmpty
 */
async function claimEmpty(net, window, isMeantEmpty) {
  const executionSlots = [];
  for (let block = Number(await rpc(net.layout.executionUrl, "eth_blockNumber")); (executionSlots.at(-1) ?? window.from) >= window.from; block--) executionSlots.push(await slotOfBlock(net, block));
  const { due, empty, longestRow, odd } = accountEmpty({ window, isMeantEmpty, blocks: net.evidence.blocks, executionSlots });
  net.report.check(
    "the slots that were to be empty are, and the execution chain has a block exactly where the beacon chain has one",
    empty.length > 0 && odd.length === 0,
    `${span(window)}: ${empty.length} of ${due} empty, up to ${longestRow} in a row; ${odd.length} odd${examples(odd)}`,
  );
}

/**
 * @param {Network} net
 * @param {ReturnType<typeof watchOperators>} looks
 */
function claimFresh(net, looks) {
  const epochSeconds = (SLOTS_PER_EPOCH * net.slotMillis) / 1000;
  const ages = looks.flatMap(({ slot, statuses }) => statuses.flatMap((status) => (status ? { slot, ...status.safety.registry } : [])));
  const unknown = looks.filter(({ statuses }) => statuses.includes(null));
  // After a block early in its epoch the limit is shorter, by the follow distance at most.
  const isDefault = (/** @type {number} */ limit) => limit <= epochSeconds && limit >= epochSeconds - (FOLLOW_DISTANCE * net.slotMillis) / 1000;
  const bad = new Set([...unknown, ...ages.filter((age) => age.is_too_old || !isDefault(age.limit_seconds))].map(({ slot }) => slot));
  net.report.check(
    "no operator's registry is ever stale, by the default limit of an epoch",
    ages.length > 0 && bad.size === 0,
    `at most ${Math.max(...ages.map(({ seconds }) => seconds ?? 0))} s of ${epochSeconds} s; not so in ${bad.size} of ${looks.length} slots${examples([...bad])}`,
  );
}

/** @param {Network} net */
export async function runEmptySlots(net) {
  const { evidence, layout, plan, report } = net;
  const places = emptyPlaces();
  /** @param {number} slot */
  const isMeantEmpty = (slot) => places.includes(slot % SLOTS_PER_EPOCH);
  startScript(net.processes, "pacer", ["network/pacer.mjs", "--beacon", layout.beaconUrl, "--execution", layout.executionUrl]);
  report.section(`a follow distance of ${FOLLOW_DISTANCE} blocks, and ${places.length} of ${SLOTS_PER_EPOCH} slots empty`);
  await net.reach(REGISTRATION_SLOT, 0);
  const looks = watchOperators(net);
  const [{ account, address, operators }] = net.state.clusters;
  const [{ block }] = await assignValidators(layout, net.capstan, { account, address, operators, indices: [JOINER] });
  const registeredIn = await slotOfBlock(net, block);
  await net.reach(JUDGED.to);

  const pickUp = judgePickUp({ looks, block, distance: FOLLOW_DISTANCE, operators: plan.operators.length });
  // the first whole epoch in which the operators both know the validator and may sign for it
  const firstEpoch = Math.max(epochOf(registeredIn) + FIRST_EPOCH, epochOf((pickUp.deepIn ?? JUDGED.to) + READING_SLOTS) + 1);
  await net.reachEndOf(firstEpoch);
  await reachNextBlock(net);

  await claimEmpty(net, JUDGED, isMeantEmpty);
  claimFresh(net, looks.filter(({ slot }) => inWindow(JUDGED, slot)));
  const { justified } = await net.beacon.finality();
  report.check(`the chain has justified epoch ${epochOf(JUDGED.from)}, which takes Capstan's attestations`, justified >= epochOf(JUDGED.from), `epoch ${justified} in slot ${net.slot}`);
  claimVotes(net, JUDGED, { share: LIMITS.votes, claim: `${inPercent(LIMITS.votes)} of Capstan's attestations are in blocks, those of empty slots too` });
  const ours = clusterValidators(plan);
  /** @type {(proposer: number | undefined, slot: number) => boolean} */
  const isCounted = (proposer, slot) => proposer !== undefined && ours.includes(proposer) && !isMeantEmpty(slot);
  claimBlocks(net, JUDGED, { share: LIMITS.blocks, isCounted, claim: `${inPercent(LIMITS.blocks)} of Capstan's proposals in the other slots are in the chain` });

  report.section("a validator that is registered meanwhile");
  const { waiting, early, deepIn, knownIn, isInTime } = pickUp;
  report.check(`no operator has it before ${FOLLOW_DISTANCE} more blocks have come`, waiting > 0 && early.length === 0, `registered in slot ${registeredIn}; had in ${early.length} of ${waiting} slots${examples(early)}`);
  report.check(`all have it within ${READING_SLOTS} slots after that`, isInTime, `the blocks had come in slot ${deepIn ?? "-"}, all had it in slot ${knownIn ?? "-"}`);
  const voted = [...evidence.included.values()].filter(({ validator }) => validator === JOINER).map(({ slot }) => slot);
  const isInItsEpochs = voted.every((slot) => slot >= firstSlotOf(epochOf(registeredIn) + FIRST_EPOCH)) && voted.some((slot) => epochOf(slot) === firstEpoch);
  report.check(`its attestation of epoch ${firstEpoch} is in a block, and none from before a whole epoch had passed`, isInItsEpochs, `attestations of slots: ${voted.join(" ") || "none"}`);
  claimPairs(net, signaturesSeen(evidence));
  await net.readLedgers(JUDGED);
  noteLedgers(net, JUDGED);
  noteRefusals(net);
}
