// The claims about what the ledgers say, and about who was to aggregate: the ledgers must know that too.
import { validatorOfKey } from "../lib/keys.mjs";
import { valueAt } from "../lib/maps.mjs";
import { clusterValidators, validatorsOf } from "../lib/plans.mjs";
import { examples, inPercent, span } from "../lib/report.mjs";
import { inWindow, slotsOf } from "../lib/window.mjs";
import { keysOf } from "../network/evidence/published.mjs";
import { connect } from "../network/helper/client.mjs";
import { Signer } from "../network/helper/signer.mjs";
import { comparePublished, publishedInChain } from "./chain.mjs";
import { ratio } from "./inclusion.mjs";
import { assignedByRole, compareLedger, compareInclusion, differences, summarize } from "./ledgers.mjs";
import { Selection } from "./selection.mjs";
/** @import { Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/**
 * What was to be aggregated: `keys` by role, and by role how many were `asked`, of whom some may not be selected.
 * @typedef {{ keys: Map<string, Set<string>>, asked: Map<string, number> }} Selected
 */

/**
 * Everything that was to be aggregated in the window, by the validators' secrets.
 * @param {Network} net
 * @param {Window} window
 * @returns {Promise<Selected>}
 */
export async function selectedIn(net, window) {
  const { config } = await connect(net.beacon.url);
  const validators = clusterValidators(net.plan);
  const members = new Set(validators);
  const selection = new Selection(new Signer(config, validators));
  const { evidence } = net;
  const duties = evidence.duties.filter(({ slot, validator }) => inWindow(window, slot) && members.has(validator));
  /** @type {Set<string>} */
  const contributions = new Set();
  let asked = 0;
  for (const slot of slotsOf(window)) {
    const sync = evidence.syncDutiesOf(slot).filter(({ validator }) => members.has(validator));
    for (const { positions } of sync) asked += selection.subcommittees(positions).size;
    for (const key of selection.contributors(slot, sync)) contributions.add(key);
  }
  return {
    keys: new Map([
      ["aggregator", selection.aggregators(duties)],
      ["sync_committee_contribution", contributions],
    ]),
    asked: new Map([
      ["aggregator", duties.length],
      ["sync_committee_contribution", asked],
    ]),
  };
}

const AGGREGATES = { aggregator: "aggregates", sync_committee_contribution: "contributions" };

/**
 * `share` of what was selected must be published and taken; what was not selected must not be published at all.
 * @param {Network} net
 * @param {Window} window
 * @param {Selected} selection
 * @param {{ share?: number, prefix?: string, validators?: Set<number> }} [options]
 */
export function claimSelected(net, window, { keys, asked }, { share = 1, prefix = "", validators = new Set(clusterValidators(net.plan)) } = {}) {
  /** @param {string} key */
  const isMeant = (key) => validators.has(validatorOfKey(key));
  for (const [role, name] of Object.entries(AGGREGATES)) {
    const all = valueAt(keys, role);
    const selected = new Set([...all].filter(isMeant));
    const published = keysOf(net.evidence.items(role, window).filter(({ key }) => isMeant(key)));
    const { done, missing, extra } = comparePublished({ selected, published, accepted: net.evidence.accepted(role, window) });
    net.report.check(
      `${prefix}${name} ${share === 1 ? "published = selected by the validators' secrets" : `of ${inPercent(share)} of those selected are taken, and none of others is published`}`,
      selected.size > 0 && ratio(done, selected.size) >= share && extra.length === 0,
      `${span(window)}: ${all.size} of ${asked.get(role)} selected, ${selected.size} of them meant here, ${done} published and taken, ${missing.length} missing, ${extra.length} too many${examples([...missing, ...extra])}`,
    );
  }
}

/**
 * What the beacon node assigned to an operator's validators by role, what they were selected for, and what of the operator's a node
 * took: nothing of it is the operator's word.
 * @param {Network} net
 * @param {Window} window
 * @param {number} operator
 * @param {Selected} selection
 */
export function dutiesSeen(net, window, operator, { keys }) {
  const { evidence } = net;
  const validators = new Set(validatorsOf(net.plan, operator));
  const assigned = assignedByRole(evidence, validators, window);
  const traffic = valueAt(evidence.traffic, operator);
  const accepted = new Set([...assigned.keys()].flatMap((role) => [...traffic.accepted(role, window)]));
  for (const key of publishedInChain({ published: traffic.published.values(), blocks: evidence.blocks, window })) accepted.add(key);
  const selected = new Set([...keys.values()].flatMap((all) => [...all].filter((key) => validators.has(validatorOfKey(key)))));
  return { assigned, accepted, selected };
}

/** The share of its submitted votes of which a ledger must know whether and where they were included: looking is shed under load. */
const TOLD_SHARE = 0.9;

/**
 * Each operator's ledger against duties, selection, proxies and blocks. Rows must have been read.
 * @param {Network} net
 * @param {Window} window
 * @param {Selected} selection
 * @param {{ operators?: number[] }} [options]
 */
export function claimLedgers(net, window, selection, { operators = net.plan.operators } = {}) {
  for (const operator of operators) {
    const { assigned, accepted, selected } = dutiesSeen(net, window, operator, selection);
    const rows = net.rows(operator, window);
    const compared = compareLedger({ assigned, rows, accepted, selected });
    const odd = differences(compared);
    net.report.check(
      `operator ${operator}: duties of the beacon node = ledger, submitted in the ledger = taken through the proxies`,
      odd.length === 0 && compared.running === 0 && compared.assigned > 0,
      `${compared.assigned} assigned, ${compared.booked} booked; ${compared.submitted} submitted, ${compared.taken} taken; ${compared.running} still running${examples(odd)}`,
    );
    const inclusion = compareInclusion({ rows, included: net.evidence.included });
    net.report.check(
      `operator ${operator}: the blocks that its ledger names for its attestations are those that hold them`,
      inclusion.submitted > 0 && ratio(inclusion.told, inclusion.submitted) >= TOLD_SHARE && inclusion.odd.length === 0,
      `${inclusion.told} of ${inclusion.submitted} attestations told of, ${inclusion.odd.length} otherwise in the chain${examples(inclusion.odd, ({ slot, validator, told, inChain }) => `${slot}/${validator} told ${told} is ${inChain}`)}`,
    );
  }
}

/**
 * What the ledgers say in sum, told and not judged.
 * @param {Network} net
 * @param {Window} window
 * @param {number[]} [operators]
 */
export function noteLedgers(net, window, operators = net.plan.operators) {
  for (const operator of operators) {
    const counts = summarize(net.rows(operator, window)).map(([name, count]) => `${count} ${name}`);
    net.report.note(`operator ${operator}: ${counts.join(", ")}`);
  }
}
