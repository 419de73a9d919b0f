// The network of the scenario `go-node`.
import { givenCount, givenProgram } from "../../lib/given.mjs";
import { GAS_LIMIT } from "../../lib/layout.mjs";
import { mixedPlanOf } from "../../lib/mixed-plan.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

export const CAPSTANS = [1, 2];
export const GO_NODES = [3, 4];
/** By it the beacon node tells the Go nodes apart. */
export const graffitiOf = (/** @type {number} */ operator) => `go node ${operator}`;

export const goProgram = () => givenProgram("CAPSTAN_GO_NODE", "the Go node, ssvnode");

export const readSettings = (env = process.env) => ({
  validators: givenCount("CAPSTAN_GO_NODE_VALIDATORS", { usual: 96, least: 64, most: 1_000 }, env),
  syncMembers: givenCount("CAPSTAN_GO_NODE_SYNC_MEMBERS", { usual: 2, least: 0, most: 32 }, env),
  slots: givenCount("CAPSTAN_GO_NODE_SLOTS", { usual: 32, least: 2, most: 3_200 }, env),
});

/**
 * @param {{ validators: number, syncMembers: number }} settings
 * @returns {Plan}
 */
export const planOf = (settings) => ({ ...mixedPlanOf(settings), name: "go-node", gasLimits: Object.fromEntries(GO_NODES.map((operator) => [operator, GAS_LIMIT])) });
