// Faults of a traitor: an operator that sends bad partial signatures, and in most windows malformed consensus messages too. Each fault may cost
// its committees a round of consensus, but no duty.
import { badSigners, heardShare } from "../../judge/faults.mjs";
import { inPercent, percent } from "../../lib/report.mjs";
import { startTraitor } from "../../network/setup/testkit.mjs";
import { LIMITS, HEALTHY, claimDone, during, everybody, rowsOf } from "./during.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Fault, Judged } from "./run.mjs" */

const TRAITOR = 2;
/** In how many of its committees' votes and sync messages a bad signer must be named; where the others are a quorum before its signature comes, nobody looks at it. */
const NAMED_SHARE = 0.7;
/** The same where its signatures wait behind its own megabytes, and mostly come too late to be looked at. */
const NAMED_SHARE_BEHIND_MEGABYTES = 0.1;
const TRAITOR_LIMITS = { ...LIMITS, votes: 0.99 };
/** By how much the memory of an honest operator may differ from what it was before: the allocator keeps some of what was freed. */
const GROWTH = { share: 0.25, megabytes: 32 };

/**
 * What the healthy operators had in use before there was a liar.
 * @type {number[]}
 */
let calm = [];
/** @param {Network} net */
const memoryOf = (net) => HEALTHY.map((operator) => net.processes.megabytesOf(`operator-${operator}`));
/** @param {number[]} memory */
const inMegabytes = (memory) => HEALTHY.map((operator, at) => `operator ${operator} ${memory[at]} MB`).join(", ");

/**
 * How many messages each healthy operator refused by a rule of gossip, since it started.
 * @param {Network} net
 * @param {string} rule
 */
const refusedBy = (net, rule) => Promise.all(HEALTHY.map(async (operator) => (await net.status(operator))?.refused?.[rule] ?? 0));

/**
 * A window in which the traitor has this `conduct`. `heard` tells what of it the ledgers note, and in which share of the duties at least;
 * `refused` by which rule of gossip it must be refused, `named` how often the liar must be.
 * @param {{ does: string, conduct: string, heard?: { step: string, share: number }, refused?: string, named?: number }} lie
 * @returns {Fault}
 */
const lie = ({ does, conduct, heard, refused, named: leastNamed = NAMED_SHARE }) => ({
  claim: `operator ${TRAITOR} ${does}`,
  /** @param {Network} net */
  run: (net) =>
    during(net, {
      begin: async () => {
        if (calm.length === 0) calm = memoryOf(net);
        await net.stopOperator(TRAITOR);
        await startTraitor(net, TRAITOR, conduct);
      },
      look: async () => ({
        memory: memoryOf(net),
        refusals: refused ? await refusedBy(net, refused) : [],
      }),
      end: async () => {
        await net.processes.stop("traitor");
        await net.restart(TRAITOR);
      },
    }),
  /**
   * @param {Network} net
   * @param {Window} window
   */
  example: (net, window) => rowsOf(net, window, [4]).find((row) => row.bad_partial_signatures?.includes(TRAITOR)),
  /**
   * @param {Network} net
   * @param {Judged<{ memory: number[], refusals: number[] }>} judged
   */
  judge(net, { window, seen: { memory, refusals }, selection }) {
    claimDone(net, window, selection, { validators: everybody(net), claim: this.claim, limits: TRAITOR_LIMITS });
    const rows = rowsOf(net, window);
    const { due, named, share, wronged, submitted } = badSigners(rows, TRAITOR);
    net.report.check(
      `${this.claim}: the ledgers name it in ${inPercent(leastNamed)} of the attestations and sync messages of its clusters, and nobody else in any duty`,
      share >= leastNamed && wronged === 0,
      `named in ${named} of ${due} (${percent(share)}), ${submitted} of them submitted all the same; others named in ${wronged}`,
    );
    if (heard) {
      const came = heardShare(rows, TRAITOR, heard);
      net.report.check(`${this.claim}: they really came`, came.share >= heard.share, `heard in ${came.heard} of ${came.rows} attestations of its clusters (${percent(came.share)})`);
    }
    if (refused) net.report.check(`${this.claim}: they really came, and are not passed on`, refusals.every((count) => count > 0), `${refused} at operators ${HEALTHY.join(" ")}: ${refusals.join(" ")}`);
    const isFlat = memory.every((megabytes, at) => megabytes <= calm[at] * (1 + GROWTH.share) + GROWTH.megabytes);
    net.report.check(`${this.claim}: the others' memory is what it was before there was a liar`, isFlat, `${inMegabytes(memory)}; before ${inMegabytes(calm)}`);
  },
});

export const TRAITOR_FAULTS = [
  lie({ does: "sends bad partial signatures", conduct: "bad-signatures" }),
  lie({ does: "commits to the right value in its own words", conduct: "odd-commits", refused: "UnexpectedDataRound" }),
  lie({ does: "asks for rounds with justifications that mean nothing", conduct: "junk-justifications", heard: { step: "round_changes", share: 0.1 } }),
  lie({ does: "asks for rounds with megabytes that mean nothing", conduct: "junk-data", refused: "Overweight", named: NAMED_SHARE_BEHIND_MEGABYTES }),
];
