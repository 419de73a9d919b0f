// The judgements over one window of slots: pure functions of what was seen. Each returns what it counted.
import { keyOf } from "../lib/keys.mjs";
import { countBy, valueAt } from "../lib/maps.mjs";
import { inWindow, slotsOf } from "../lib/window.mjs";
import { without } from "./ledgers.mjs";
/** @import { Attestation, BlockBody, Blocks, DutyRow, SlotDuty, Window } from "../lib/types.mjs" */
/** @import { Published } from "../network/evidence/published.mjs" */

/** How far finality may be behind the running epoch at its end. */
const FINALITY_DISTANCE = 3;

/**
 * Finality at the end of every epoch from `from` to `to`: the last look within it. What is final stays so, so a look before
 * the end can only be too strict.
 * @param {{ looks: { slot: number, finalized: number }[], from: number, to: number, slotsPerEpoch: number }} input
 */
export function judgeFinality({ looks, from, to, slotsPerEpoch }) {
  const ends = [];
  for (let epoch = from; epoch <= to; epoch++) {
    const last = looks.findLast((look) => Math.floor(look.slot / slotsPerEpoch) === epoch);
    ends.push({ epoch, finalized: last?.finalized ?? null, isGood: last !== undefined && last.finalized >= epoch - FINALITY_DISTANCE });
  }
  return { ends, bad: ends.filter(({ isGood }) => !isGood) };
}

/**
 * Slots whose block is one that an operator published. `proposerOf(slot)` is the beacon node's word on who was to propose.
 * @param {object} input
 * @param {Window} input.window
 * @param {Map<number, { message: { proposer_index: string } }>} input.blocks of the canonical chain, by slot
 * @param {Set<string>} input.published keys of published blocks
 * @param {(slot: number) => number | undefined} input.proposerOf
 * @param {(proposer: number | undefined, slot: number) => boolean} [input.isCounted]
 */
export function accountBlocks({ window, blocks, published, proposerOf, isCounted = () => true }) {
  /** @type {Record<"empty" | "foreign", { slot: number, proposer: number | undefined }[]> & { due: number, ours: number }} */
  const account = { due: 0, ours: 0, empty: [], foreign: [] };
  for (const slot of slotsOf(window)) {
    const proposer = proposerOf(slot);
    if (!isCounted(proposer, slot)) continue;
    account.due += 1;
    const block = blocks.get(slot);
    if (!block) account.empty.push({ slot, proposer });
    else if (Number(block.message.proposer_index) !== proposer || !published.has(keyOf("proposer", slot, proposer))) account.foreign.push({ slot, proposer });
    else account.ours += 1;
  }
  return account;
}

/**
 * Blocks that an operator sent and that the chain has, whatever it was answered: a node that took the same block of another
 * operator a moment earlier says that it knows it, and one that did not build a blinded block cannot complete it.
 * @param {{ published: Iterable<Published>, blocks: Blocks, window: Window }} input
 */
export function publishedInChain({ published, blocks, window }) {
  /** @param {Published} published */
  const isInChain = ({ role, slot, validator }) => role === "proposer" && inWindow(window, slot) && Number(blocks.get(slot)?.message.proposer_index) === validator;
  return [...published].filter(isInChain).map(({ key }) => key);
}

/**
 * What was selected against what a node took, and what was published without being selected, whatever the nodes said to it.
 * @param {{ selected: Set<string>, published: Set<string>, accepted: Set<string> }} input
 */
export function comparePublished({ selected, published, accepted }) {
  const missing = without(selected, accepted);
  return { selected: selected.size, done: selected.size - missing.length, missing, extra: without(published, selected) };
}

/**
 * The slots of the window that have a block.
 * @param {Window} window
 * @param {Blocks} blocks
 */
const blocksIn = (window, blocks) => [...slotsOf(window)].flatMap((slot) => (blocks.has(slot) ? { slot, ...valueAt(blocks, slot) } : []));

/**
 * Blocks of the window that no operator published full: whoever has only the header must leave it to others.
 * @param {object} input
 * @param {Window} input.window
 * @param {Blocks} input.blocks
 * @param {Iterable<Published>} input.published by all operators
 */
export function accountFull({ window, blocks, published }) {
  const full = new Set([...published].filter(({ role, detail }) => role === "proposer" && !detail.isBlinded).map(({ key }) => key));
  const due = blocksIn(window, blocks);
  const missing = due.filter(({ slot, message }) => !full.has(keyOf("proposer", slot, Number(message.proposer_index)))).map(({ slot }) => slot);
  return { due: due.length, full: due.length - missing.length, missing };
}

/**
 * The root of the canonical block at a slot or before it; undefined at the end of the chain, as the last block's root stands nowhere.
 * @param {Blocks} blocks
 */
function canonicalRoots(blocks) {
  const slots = [...blocks.keys()].sort((a, b) => a - b);
  const roots = slots.slice(0, -1).map((slot, at) => ({ slot, root: valueAt(blocks, slots[at + 1]).message.parent_root }));
  return (/** @type {number} */ slot) => (slot >= slots[slots.length - 1] ? undefined : roots.findLast((each) => each.slot <= slot)?.root);
}

/**
 * The heads of the window's votes as the chain holds them, each against the chain's own block at its slot.
 * @param {object} input
 * @param {Window} input.window
 * @param {Blocks} input.blocks
 * @param {(attestation: Attestation) => SlotDuty[]} input.votesOf whose votes an attestation is
 */
export function accountHeads({ window, blocks, votesOf }) {
  const rootAt = canonicalRoots(blocks);
  /** @type {Map<string, boolean>} */
  const isRight = new Map();
  for (const [, block] of [...blocks].sort(([a], [b]) => a - b)) {
    for (const attestation of block.message.body.attestations) {
      const root = rootAt(Number(attestation.data.slot));
      if (!inWindow(window, Number(attestation.data.slot)) || root === undefined) continue;
      for (const vote of votesOf(attestation)) {
        const key = `${vote.slot}/${vote.validator}`;
        if (!isRight.has(key)) isRight.set(key, attestation.data.beacon_block_root === root);
      }
    }
  }
  const wrong = [...isRight].filter(([, right]) => !right).map(([key]) => key);
  return { isRight, known: isRight.size, right: isRight.size - wrong.length, wrong };
}

/**
 * What ledgers say of their votes' heads against the chain.
 * @param {{ rows: DutyRow[], isRight: Map<string, boolean> }} input
 */
export function compareHeads({ rows, isRight }) {
  const votes = rows.filter((row) => row.role === "attester" && row.outcome === "submitted");
  const told = votes.filter((row) => typeof row.included?.head === "boolean");
  const odd = told.filter((row) => row.included?.head !== isRight.get(`${row.slot}/${row.validator_index}`));
  return { submitted: votes.length, told: told.length, odd: odd.map((row) => `${row.slot}/${row.validator_index}`) };
}

/**
 * What the beacon node said of a validator in an epoch.
 * @typedef {{ epoch: number, status: string, exitEpoch: number }} Look
 */

const LATE_EXIT_EPOCHS = 2;

/**
 * The way of an exit that was requested in `requested` (an epoch). `looks` are what the beacon node said of the
 * validator, in order.
 * @param {{ requested: number, looks: Look[] }} input
 */
export function judgeExit({ requested, looks }) {
  const exiting = looks.find(({ status }) => status === "active_exiting");
  const exited = looks.find(({ status }) => status.startsWith("exited") || status.startsWith("withdrawal"));
  const exitEpoch = exiting?.exitEpoch ?? exited?.exitEpoch ?? null;
  const isInTime = exiting !== undefined && exiting.epoch <= requested + LATE_EXIT_EPOCHS;
  const before = looks.filter(({ epoch }) => exitEpoch !== null && epoch < exitEpoch);
  const after = looks.filter(({ epoch }) => exitEpoch !== null && epoch >= exitEpoch);
  const isAtItsEpoch = after.length > 0 && before.every(({ status }) => status.startsWith("active")) && after.every(({ status }) => !status.startsWith("active"));
  return { isInTime, isAtItsEpoch, exitEpoch, exitingEpoch: exiting?.epoch ?? null, exitedEpoch: exited?.epoch ?? null };
}

/**
 * Whom a block pays. From Gloas on its bid says so; that of a payload which the beacon node built names the payload's fee recipient.
 * @param {BlockBody} body
 */
export const paidBy = (body) => (body.execution_payload ?? body.signed_execution_payload_bid?.message)?.fee_recipient.toLowerCase();

/**
 * Blocks pay the owner of the proposer's cluster, unless the owner set another recipient.
 * @param {object} input
 * @param {Window} input.window
 * @param {Blocks} input.blocks
 * @param {(validator: number) => string} input.recipientOf lower case address
 * @param {(proposer: number) => boolean} [input.isCounted]
 */
export function accountRecipients({ window, blocks, recipientOf, isCounted = () => true }) {
  const all = blocksIn(window, blocks).map(({ slot, message }) => ({ slot, proposer: Number(message.proposer_index), paid: paidBy(message.body) }));
  const due = all.filter(({ proposer }) => isCounted(proposer));
  const wrong = due.filter(({ proposer, paid }) => paid !== recipientOf(proposer));
  return { due: due.length, right: due.length - wrong.length, wrong };
}

/**
 * Blocks by the name of their fork, and those whose fork is not that of their epoch.
 * @param {{ window: Window, blocks: Blocks, forkOf: (slot: number) => string }} input
 */
export function accountForks({ window, blocks, forkOf }) {
  const all = blocksIn(window, blocks);
  return { counts: countBy(all, ({ version }) => version), wrong: all.filter(({ slot, version }) => version !== forkOf(slot)).map(({ slot }) => slot) };
}
