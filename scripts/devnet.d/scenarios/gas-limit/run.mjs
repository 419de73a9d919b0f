// Two operators of four set a gas limit and the others none: registrations have their quorum for it, and from Gloas on the preferences name the scheduled one.
import { claimBlocks, noteRefusals } from "../../judge/claims.mjs";
import { claimRegistrations, withoutGasLimit } from "../../judge/gas-limit.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { GAS_LIMIT } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { examples, span } from "../../lib/report.mjs";
import { slotsOf, windowOf } from "../../lib/window.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const GLOAS = 3;
/** Neither the default nor the schedule's, which is the chain's. */
const CHOSEN = 45_000_000;

/** @satisfies {Plan} */
export const TWO_GAS_LIMITS = {
  name: "gas-limit",
  operators: [1, 2, 3, 4],
  validators: 16,
  helper: null,
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 15 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1, gloas: GLOAS },
  shardCommitteePeriod: 64,
  asksBuilder: true,
  gasLimits: { 3: CHOSEN, 4: CHOSEN },
};

const FOLLOWERS = [1, 2];
/** In the first slots the operators have yet to learn their validators' indices. */
const REGISTERING = { from: 2, to: 15 };
const PROPOSING = windowOf(GLOAS, GLOAS + 1);

/** @param {Network} net */
function claimPreferences({ evidence, plan, report }) {
  const due = [...slotsOf(PROPOSING)];
  for (const operator of plan.operators) {
    const accepted = valueAt(evidence.traffic, operator).items("proposer_preferences", PROPOSING).filter(({ isAccepted, slot, validator }) => isAccepted && validator === evidence.proposerOf(slot));
    const missing = withoutGasLimit(due, accepted.map(({ slot, detail }) => ({ key: slot, gasLimit: detail.gasLimit })), GAS_LIMIT);
    report.check(`the beacon node takes every proposer's preferences from operator ${operator}, with the scheduled gas limit ${GAS_LIMIT}`, missing.length === 0, `${span(PROPOSING)}: ${due.length - missing.length} of ${due.length}${examples(missing)}`);
  }
}

/** @param {Network} net */
export async function runGasLimit(net) {
  net.report.section(`operators ${FOLLOWERS.join(" and ")} set no gas limit, the others ${CHOSEN} for registrations`);
  await net.reach(PROPOSING.to);
  const all = { from: REGISTERING.from, to: PROPOSING.to };
  await net.readLedgers(all);
  claimRegistrations(net, REGISTERING, { gasLimit: CHOSEN, followers: FOLLOWERS });
  claimPreferences(net);
  claimBlocks(net, PROPOSING);
  noteLedgers(net, all);
  noteRefusals(net);
}
