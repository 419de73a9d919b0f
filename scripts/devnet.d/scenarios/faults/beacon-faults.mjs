// Faults of one beacon node of two: the operators must notice, and do their duties with the other one.
import { accountHeads, compareHeads } from "../../judge/chain.mjs";
import { failedIn, named, promptShare } from "../../judge/faults.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { BeaconApi } from "../../lib/beacon-api.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { inPercent, percent } from "../../lib/report.mjs";
import { votesOfAttestation } from "../../network/evidence/votes.mjs";
import { LIMITS, MOST, HEALTHY, claimDone, during, everybody, rowsOf } from "./during.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Fault, Judged } from "./run.mjs" */

const FROZEN = "beacon";
/** A dead beacon node costs a vote no more than this part of a slot, and this share of the votes keeps to it. */
const DEAD_NODE = { slotPart: 1 / 6, share: 0.95 };
/** Where a duty dies if the own beacon nodes are at fault. */
const BEACON_ROOMS = ["beacon", "submission"];

/**
 * Which beacon node an operator would ask now.
 * @typedef {{ operator: number, node: string | null }} Asking
 */

/**
 * Which beacon node each healthy operator would ask now, by its own word.
 * @param {Network} net
 */
const statusesOf = (net) => Promise.all(HEALTHY.map(async (operator) => ({ operator, node: (await net.status(operator))?.beacon?.node ?? null })));

/**
 * Every healthy operator must have noticed that A is not to be asked first.
 * @param {Network} net
 * @param {string} claim
 * @param {Asking[]} statuses
 */
function claimAsksB(net, claim, statuses) {
  /** @param {Asking} asking */
  const isB = ({ operator, node }) => node !== null && node === net.layout.beaconUrlsOf(operator)[1];
  net.report.check(`${claim}: operators ${HEALTHY.join(" ")} say that they ask the other one first`, statuses.every(isB), statuses.map(({ operator, node }) => `${operator}: ${node}`).join(", "));
}

/**
 * The votes' heads as the blocks hold them, and what the ledgers say of them.
 * @param {Network} net
 * @param {Window} window
 * @param {string} claim
 */
function claimHeads(net, window, claim) {
  const { blocks, committees } = net.evidence;
  const submitted = net.evidence.accepted("attester", window).size;
  const { isRight, known, right, wrong } = accountHeads({ window, blocks, votesOf: (attestation) => votesOfAttestation(attestation, committees) });
  net.report.check(
    `${claim}: ${inPercent(LIMITS.votes)} of the attestations in blocks name the chain's own block as their head`,
    submitted > 0 && known >= MOST * submitted && ratio(right, known) >= LIMITS.votes,
    `${right} of ${known} attestations in blocks (${percent(ratio(right, known))}), ${submitted} submitted${wrong.length > 0 ? `; wrong ${wrong.slice(0, 6).join(" ")}` : ""}`,
  );
  const compared = compareHeads({ rows: rowsOf(net, window), isRight });
  net.report.check(
    `${claim}: the ledgers say of their attestations' heads what the chain says`,
    compared.submitted > 0 && compared.told >= MOST * compared.submitted && compared.odd.length === 0,
    `${compared.told} of ${compared.submitted} attestations told of, ${compared.odd.length} otherwise${compared.odd.length > 0 ? `: ${compared.odd.slice(0, 6).join(" ")}` : ""}`,
  );
}

/**
 * Answers of beacon node A to healthy operators, in the window.
 * @param {Network} net
 * @param {Window} window
 */
function answersOfA(net, window) {
  const [from, to] = [net.slotStartMicros(window.from), net.slotStartMicros(window.to)];
  const exchanges = HEALTHY.flatMap((operator) => valueAt(net.evidence.traffic, operator).exchanges);
  return exchanges.filter(({ node, answeredMicros }) => node === FROZEN && answeredMicros !== null && answeredMicros >= from && answeredMicros <= to);
}

/** @type {Fault[]} */
export const BEACON_FAULTS = [
  {
    claim: "beacon node A frozen",
    /** @param {Network} net */
    run: (net) =>
      during(net, {
        begin: () => Promise.all(net.plan.operators.map((operator) => net.setProxyMode(operator, FROZEN, { mode: "freeze" }))),
        look: () => statusesOf(net),
        end: () => Promise.all(net.plan.operators.map((operator) => net.setProxyMode(operator, FROZEN, { mode: "pass" }))),
      }),
    /**
     * @param {Network} net
     * @param {Judged<Asking[]>} judged
     */
    judge(net, { window, seen, selection }) {
      claimDone(net, window, selection, { validators: everybody(net), claim: this.claim });
      const answered = answersOfA(net, window);
      net.report.check(`${this.claim}: it really answered nothing`, answered.length === 0, `${answered.length} answers in slots ${window.from} to ${window.to - 1}`);
      claimAsksB(net, this.claim, seen);
      const rows = rowsOf(net, window);
      const failed = failedIn(rows, BEACON_ROOMS);
      net.report.check(`${this.claim}: by the ledgers no duty failed at a beacon node`, rows.length > 0 && failed.length === 0, `${failed.length} of ${rows.length}${failed.length > 0 ? `: ${failed.slice(0, 4).map(named).join(", ")}` : ""}`);
      const { slotPart, share } = DEAD_NODE;
      const prompt = promptShare(rows, slotPart * net.slotMillis * 1000);
      net.report.check(
        `${this.claim}: by the ledgers ${inPercent(share)} of the attestations had their data within ${Math.round(slotPart * net.slotMillis)} ms of their start`,
        prompt.rows > 0 && prompt.share >= share,
        `${prompt.prompt} of ${prompt.rows} (${percent(prompt.share)})`,
      );
    },
  },
  {
    claim: "beacon node A serves a stale head",
    /** @param {Network} net */
    run: async (net) => {
      await net.reachEndOf(net.epoch + 1); // what was held back while it was frozen arrives meanwhile
      const toggle = () => net.processes.signal(FROZEN, "SIGUSR2");
      const look = async () => ({ head: await new BeaconApi(net.layout.beacons[0].url).headSlot(), statuses: await statusesOf(net) });
      return during(net, { begin: toggle, look, end: toggle });
    },
    /**
     * @param {Network} net
     * @param {Judged<{ head: number, statuses: Asking[] }>} judged
     */
    judge(net, { window, seen: { head, statuses }, selection }) {
      claimDone(net, window, selection, { validators: everybody(net), claim: this.claim });
      const served = answersOfA(net, window).filter(({ status }) => status !== null && status >= 200 && status < 300);
      net.report.check(
        `${this.claim}: its head was older than the window when the window ended, and it served on`,
        head < window.from && served.length > 0,
        `head ${head} in slot ${window.to}; ${served.length} answers 2xx to operators ${HEALTHY.join(" ")} in slots ${window.from} to ${window.to - 1}`,
      );
      claimAsksB(net, this.claim, statuses);
      claimHeads(net, window, this.claim);
    },
  },
];
