// The network of the scenario `anchor-cost`.
import { MEASURED_VALIDATORS } from "../../judge/processor.mjs";
import { HELPER_DELAY_MILLIS } from "../../lib/anchor.mjs";
import { mixedPlanOf } from "../../lib/mixed-plan.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

/**
 * The four operators alone, with a large committee. The epoch after the fork's is measured.
 * @satisfies {Plan}
 */
export const ANCHOR_COST = {
  ...mixedPlanOf({ validators: MEASURED_VALIDATORS, syncMembers: 2 }),
  name: "anchor-cost",
  helperDelayMillis: HELPER_DELAY_MILLIS,
  forks: { fulu: 0, gloas: 1 },
};
