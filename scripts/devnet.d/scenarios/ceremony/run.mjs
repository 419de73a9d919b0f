// Validators whose keys never existed whole: made by four operators in a ceremony before genesis, given to seven by the same operators at work.
import { readFileSync } from "node:fs";
import path from "node:path";
import { claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { LAST_EPOCH, claimTakeover } from "../../judge/takeover.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { inPercent } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { replace } from "../../network/moving.mjs";
import { reshareValidators } from "../../network/setup/ceremony.mjs";
/** @import { Ceremony, DepositEntry } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Votes of the first epoch have a target that is their source. */
const FIRST_EPOCH = 2;
/** Each committee is judged by one epoch, in which each of the sixteen validators votes once: one vote may be missing. */
const SHARE = 0.93;

/**
 * The beacon chain's validators must be those of the deposits, and stay the same.
 * @param {Network} net
 * @param {string} claim
 * @param {Ceremony} made
 * @param {DepositEntry[]} deposits
 */
function claimKeys(net, claim, { validators }, deposits) {
  const same = validators.filter(({ public_key }, at) => public_key === `0x${deposits[at]?.pubkey}`);
  net.report.check(claim, same.length === deposits.length && validators.length === deposits.length, `${same.length} of ${deposits.length}`);
}

/** @param {Network} net */
export async function runCeremony(net) {
  const { capstan, layout, plan, report, state } = net;
  const [cluster] = state.clusters;
  report.section("validators whose keys were made in a ceremony");
  const first = windowOf(FIRST_EPOCH);
  await net.reach(first.to);

  const began = Date.now();
  const made = await reshareValidators({ layout, capstan, cluster, to: plan.operators });
  report.note(`operators ${cluster.operators.join(" ")} gave ${made.validators.length} keys to ${made.operators.join(" ")} in ${((Date.now() - began) / 1000).toFixed(1)} s, from slot ${net.slot} on`);
  /** @type {DepositEntry[]} */
  const deposits = JSON.parse(readFileSync(path.join(cluster.folder ?? "", "deposit_data.json"), "utf8"));
  claimKeys(net, "the keys are the same after their shares were given to seven operators", made, deposits);

  const register = async () => (await capstan.registerValidators({ ...layout.sender(cluster.account), keyshares: made.keyshares })).transactions;
  const publicKeys = made.validators.map(({ public_key }) => public_key);
  const { since, registeredIn, removedIn } = await replace(net, { account: cluster.account, publicKeys, operators: cluster.operators, register });
  report.note(`removed in slot ${removedIn}, registered in slot ${since} of epoch ${registeredIn}`);
  const second = windowOf(registeredIn + LAST_EPOCH);
  await net.reachEndOf(epochOf(second.to) + 1);

  const votes = `${inPercent(SHARE)} of the attestations are in blocks`;
  claimVotes(net, first, { share: SHARE, claim: `with the shares of the ceremony, ${votes}` });
  const seen = signaturesSeen(net.evidence);
  // The others have signed for these validators before: whoever is new has nothing but the new shares.
  const newcomers = plan.operators.filter((operator) => !cluster.operators.includes(operator));
  claimTakeover(net, seen, { to: { name: "new", operators: newcomers, beacons: plan.beacons }, since, registeredIn });
  claimVotes(net, second, { share: SHARE, claim: `with the new shares, ${votes}` });
  claimPairs(net, seen);
  await net.readLedgers(second);
  noteLedgers(net, second);
  noteRefusals(net);
}
