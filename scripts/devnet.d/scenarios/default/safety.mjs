// Whether any validator could be slashed for what was seen of it.
import { findSlashable, plantDouble, plantSurround } from "../../judge/slashing.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Context } from "./context.mjs" */

/**
 * No slashable pair anywhere, and the search finds one that is planted.
 * @param {Context} ctx
 * @param {Window} window a time whose members vote: one of them is the victim
 */
export function checkSlashable(ctx, { from, to }) {
  const { report, evidence } = ctx;
  const members = ctx.members(from, to);
  report.section("slashable pairs");
  const votes = [...evidence.allVotes()];
  const found = findSlashable(votes);
  const validators = new Set(votes.map((vote) => vote.validator));
  report.check(
    "no slashable pair among all attestations seen in events, blocks and proxy logs",
    found.pairs.length === 0 && found.distinct > 0,
    `${found.votes} sightings of ${found.distinct} attestations by ${validators.size} validators, ${found.pairs.length} pairs${
      found.pairs.length > 0 ? `, first ${JSON.stringify(found.pairs[0])}` : ""
    }`,
  );
  const victim = votes.findLast((vote) => members.has(vote.validator) && vote.source > 0) ?? votes.at(-1);
  if (!victim) return;
  const planted = [plantDouble(victim), plantSurround(victim)].map((vote) => findSlashable([...votes, vote]).pairs.length - found.pairs.length);
  report.check(
    "the same search finds a planted double vote and a planted surround vote",
    planted.every((more) => more >= 1),
    `validator ${victim.validator}, target ${victim.target}: ${planted[0]} and ${planted[1]} pairs more`,
  );
}
