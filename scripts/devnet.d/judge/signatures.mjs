// Every vote and every block that any operator gave to a beacon node, whole and as often as it was given, whatever was answered,
// and the search for slashable pairs among them.
import { findDoubleBlocks, findSlashable, plantDouble, plantSurround } from "./slashing.mjs";
/** @import { Evidence } from "../network/evidence/evidence.mjs" */
/** @import { Vote } from "../network/evidence/votes.mjs" */
/** @import { Network } from "../network/network.mjs" */
/** @import { Pair } from "./slashing.mjs" */

const SHOWN = 6;

/**
 * A vote or a block, the time at which it was sent, and the operator that gave it.
 * @typedef {{ slot: number, validator: number, micros: number, operator: number }} Given
 */

/** @typedef {{ votes: (Vote & Given)[], blocks: ({ identity: string } & Given)[] }} Signed */

/**
 * @param {Pick<Evidence, "traffic">} evidence
 * @returns {Signed}
 */
export function signaturesSeen({ traffic }) {
  const all = [...traffic];
  const proposals = all.flatMap(([operator, { requests }]) => requests.filter(({ role }) => role === "proposer").map((request) => ({ ...request, operator })));
  return {
    votes: all.flatMap(([operator, sent]) => sent.votes("attester").map((vote) => ({ ...vote, operator }))),
    blocks: proposals.flatMap(({ operator, micros, items }) => items.map(({ slot, validator, detail: { identity = "" } }) => ({ slot, validator, identity, micros, operator }))),
  };
}

/**
 * Slashable pairs of votes and of blocks, and how many more are found when one of each kind is planted.
 * @param {Signed} seen
 */
export function judgePairs({ votes, blocks }) {
  const found = findSlashable(votes);
  const doubles = findDoubleBlocks(blocks);
  const victim = votes.findLast((vote) => vote.source > 0);
  const plants = victim === undefined ? [] : [plantDouble(victim), plantSurround(victim)].map((vote) => findSlashable([...votes, vote]).pairs.length - found.pairs.length);
  const last = blocks.at(-1);
  if (last) plants.push(findDoubleBlocks([...blocks, plantDouble(last)]).pairs.length - doubles.pairs.length);
  return { votes: found, blocks: doubles, findsPlanted: plants.length === 3 && plants.every((more) => more >= 1) };
}

/**
 * @param {Network} net
 * @param {Signed} seen
 */
export function claimPairs(net, seen) {
  const { votes, blocks, findsPlanted } = judgePairs(seen);
  /** @param {Pair<Given>[]} pairs */
  const shown = (pairs) => pairs.slice(0, SHOWN).map(({ kind, first, second }) => `${kind} ${first.slot}/${first.validator} of operators ${first.operator} and ${second.operator}`).join(", ");
  /**
   * @param {string} name
   * @param {{ distinct: number, pairs: Pair<Given>[] }} found
   */
  const tell = (name, { distinct, pairs }) => `${distinct} ${name}, ${pairs.length} pairs${pairs.length > 0 ? ` (${shown(pairs)})` : ""}`;
  net.report.check("no slashable pair among all attestations and blocks that any operator gave to a beacon node", votes.pairs.length + blocks.pairs.length === 0 && votes.distinct > 0 && blocks.distinct > 0, `${tell("attestations", votes)}; ${tell("blocks", blocks)}`);
  net.report.check("the same search finds a planted double vote, surround vote and double block", findsPlanted, findsPlanted ? "all three" : "not all three");
}
