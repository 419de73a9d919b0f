// The operators' event logs, held against the chain, their ledgers, each other and the published schemas.
import { rpc } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { ledgerRows } from "../../lib/ledger.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { eventsOnChain } from "../../network/emitter.mjs";
import { claimSame, eventsOf, idsOf } from "./log.mjs";
import { schemaProblem } from "./schemas.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { NodeEvent } from "./log.mjs" */

/** The execution client calls a block finalized when it has so many after it. */
const FINALITY_BLOCKS = 64;
/** By then the beacon chain has finalized the present, and the nodes have asked. */
const FINALITY_SLOTS = 7 * SLOTS_PER_EPOCH;

/** @param {{ id: string, type?: string }} event */
const named = ({ id, type }) => `${id} ${type}`;
/** @param {NodeEvent} event */
const isOfContract = ({ data }) => "log_index" in data;

/**
 * @param {Network} net
 * @param {number[]} nodes
 */
export async function claimContractEvents(net, nodes) {
  const expected = (await eventsOnChain(net)).map(named);
  for (const operator of nodes) {
    const events = await eventsOf(net, operator);
    const reverted = new Set(events.filter(({ type }) => type === "event.reverted").map(({ data }) => data.id));
    const told = events.filter(isOfContract);
    const found = told.filter(({ id }) => !reverted.has(id)).map(named);
    claimSame(net, `node ${operator} has the chain's logs with their ids, in order, after reverting ${told.length - found.length}`, { found, expected });
  }
}

/**
 * Has the execution client call its present head finalized.
 * @param {Network} net
 */
export const finalize = (net) => rpc(net.layout.executionUrl, "anvil_mine", [FINALITY_BLOCKS, 0]);

/**
 * Waits until the newest contract event is final.
 * @param {Network} net
 * @param {number} operator
 */
export async function claimFinal(net, operator) {
  const newest = async () => (await eventsOf(net, operator)).findLast(isOfContract);
  await waitFor("finality", async () => (await newest())?.final, { deadlineMillis: FINALITY_SLOTS * net.slotMillis, everyMillis: net.slotMillis });
  const found = (await eventsOf(net, operator, "&final=true&type=operator,validator,cluster,fee_recipient")).filter((event) => isOfContract(event) && event.final);
  claimSame(net, `a reader of final events at node ${operator} gets the chain's logs and nothing that was reverted`, { found: found.map(named), expected: (await eventsOnChain(net)).map(named) });
}

/**
 * Holds the final proposals against the beacon node, for those that were reported before the newest contract event.
 * @param {Network} net
 * @param {number} operator
 */
export async function claimFinalProposals(net, operator) {
  const events = await eventsOf(net, operator);
  const settled = events.findLast(isOfContract)?.time ?? "";
  const made = events.filter(({ type, time }) => type === "proposal.made" && time < settled);
  const answers = await Promise.all(made.map(({ data }) => fetch(`${net.layout.beaconUrl}/eth/v1/beacon/headers/${data.slot}`)));
  claimSame(net, "the final proposals are those in the beacon chain", { found: idsOf(made.filter((event) => event.final)), expected: idsOf(made.filter((_, at) => answers[at].ok)) });
}

/**
 * @param {Network} net
 * @param {number} operator
 * @param {number} to the last slot; the accounts of its duties are closed
 */
export async function claimDuties(net, operator, to) {
  const rows = await ledgerRows(net.layout, operator, { from: 0, to });
  const missed = rows.filter(({ outcome, warnings }) => outcome === "failed" || warnings?.some((one) => ["not_included", "not_canonical"].includes(one)));
  const made = rows.filter(({ role, outcome }) => role === "proposer" && outcome === "submitted");
  const expected = [...missed.map((row) => `${row.role} ${row.slot} ${row.validator_index}`), ...made.map((row) => `made ${row.slot} ${row.validator_index}`)];
  const events = (await eventsOf(net, operator, "&type=duty,proposal")).filter(({ data }) => Number(data.slot) <= to);
  const found = events.map(({ data }) => `${data.role ?? "made"} ${data.slot} ${data.validator_index}`);
  claimSame(net, `operator ${operator} has one event for each of the ${missed.length} missed duties and ${made.length} blocks in its ledger`, { found: found.sort(), expected: expected.sort() });
}

/**
 * @param {Network} net
 * @param {{ steady: number[], killed: number, from: number }} input `from` is the first slot in which the steady ones all ran
 */
export async function claimAgreement(net, { steady, killed, from }) {
  const types = ["validator.ready", "validator.exiting", "validator.exited", "proposal.made", "operator.silent", "operator.back", "quorum.at_risk", "quorum.restored", "fork.ahead", "cluster.runway_low"];
  const logs = await Promise.all(steady.map((operator) => eventsOf(net, operator)));
  for (const type of types) {
    const ids = logs.map((events) => idsOf(events.filter((event) => event.type === type && Number(event.data.slot ?? from) >= from)).sort());
    net.report.check(`nodes ${steady.join(" ")} have the same ids for ${type}`, ids[0].length > 0 && new Set(ids.map(String)).size === 1, ids.map(({ length }) => length).join(", "));
  }
  const ready = (await eventsOf(net, killed)).filter(({ type }) => type === "validator.ready").length;
  const validators = clusterValidators(net.plan).length;
  net.report.check("the killed node calls each validator ready once", ready === validators, `${ready} of ${validators}`);
}

/** @param {Network} net */
export async function claimSchemas(net) {
  const events = (await Promise.all(net.plan.operators.map((operator) => eventsOf(net, operator)))).flat();
  const problem = schemaProblem(events);
  net.report.check("every event fits the schema of its type", !problem, problem || `${events.length} events of ${new Set(events.map(({ type }) => type)).size} types`);
}
