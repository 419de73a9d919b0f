// The clusters' blocks, judged by the chain.
import { claimBlocks, claimRecipients, recipientsOf } from "../../judge/claims.mjs";
import { accountPayloads } from "../../judge/payloads.mjs";
import { CHANGING_OWNER, VALIDATORS } from "../../lib/layout.mjs";
import { examples, span } from "../../lib/report.mjs";
import { slotsOf } from "../../lib/window.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Context } from "./context.mjs" */

/**
 * Whether the proposer of a slot is in a cluster; one that has just joined may not sign yet.
 * @param {Context} ctx
 * @param {number} slot
 */
const isOurs = (ctx, slot) => ctx.members(slot, slot).has(ctx.evidence.proposerOf(slot) ?? Number.NaN);

/**
 * Only the next block says whether a payload is in the chain, so the newest one is not judged.
 * @param {Context} ctx
 * @param {Window} window
 */
export function checkPayloads(ctx, window) {
  const { blocks } = ctx.evidence;
  const newest = Math.max(...blocks.keys());
  const due = [...slotsOf(window)].filter((slot) => slot < newest && blocks.has(slot) && ctx.isComplete(slot) && isOurs(ctx, slot));
  const missing = accountPayloads({ window, blocks }).missing.filter((slot) => due.includes(slot));
  ctx.report.check("while all four operators run, every such block has its payload in the chain", due.length > 0 && missing.length === 0, `${span(window)}: ${due.length - missing.length} of ${due.length}${examples(missing)}`);
}

/**
 * No block is missing in the slots of the window in which all operators ran, and since genesis none pays a stranger.
 * @param {Context} ctx
 * @param {Window} window
 */
export function checkBlocks(ctx, window) {
  claimBlocks(ctx, window, { share: 1, claim: "while all four operators run, every block of the clusters is in the chain", isCounted: (_proposer, slot) => ctx.isComplete(slot) && isOurs(ctx, slot) });
  const ownerOf = recipientsOf(ctx);
  /** @param {number} validator */
  const recipientOf = (validator) => ownerOf(validator === VALIDATORS.joiner ? CHANGING_OWNER.first : validator);
  claimRecipients(ctx, { from: 1, to: window.to }, recipientOf, (proposer) => !ctx.helpers.has(proposer));
}

/**
 * The window is short, so the lot may give the clusters none of its slots.
 * @param {Context} ctx
 * @param {Window} window
 */
export function checkBlocksWithOneDead(ctx, window) {
  if (![...slotsOf(window)].some((slot) => isOurs(ctx, slot))) ctx.report.note(`one operator killed: blocks are not judged, the clusters had none in ${span(window)}`);
  else claimBlocks(ctx, window, { share: 1, claim: "one operator killed: every block of the clusters is in the chain", isCounted: (_proposer, slot) => isOurs(ctx, slot) });
}
