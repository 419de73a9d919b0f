// The claims about a window of slots in which everybody runs: each is measured and said in one line.
import { readFileSync } from "node:fs";
import { epochOf, firstSlotOf } from "../lib/beacon-api.mjs";
import { dutyKey } from "../lib/keys.mjs";
import { SLOTS_PER_EPOCH } from "../lib/layout.mjs";
import { countBy, valueAt } from "../lib/maps.mjs";
import { clusterOf, clusterValidators, range, validatorsOf } from "../lib/plans.mjs";
import { examples, percent, span } from "../lib/report.mjs";
import { Announced } from "../network/evidence/announced.mjs";
import { keysOf } from "../network/evidence/published.mjs";
import { judgePrepared, judgeSubscribed, judgeSyncSubscribed } from "./announced.mjs";
import { accountBlocks, accountForks, accountFull, accountRecipients, judgeFinality } from "./chain.mjs";
import { accountSync, accountVotes, ratio } from "./inclusion.mjs";
import { domainsOf, judgeForkMessages } from "./listening.mjs";
/** @import { Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */
/** @import { Astray, ListenerLine } from "./listening.mjs" */

export const LIMITS = { blocks: 0.98, votes: 0.99, sync: 0.99 };
const SHOWN = 6;

/**
 * @param {Network} net
 * @param {{ from: number, to: number, slotsPerEpoch: number }} input
 */
export function claimFinality(net, { from, to, slotsPerEpoch }) {
  const { ends, bad } = judgeFinality({ looks: net.evidence.finality, from, to, slotsPerEpoch });
  const text = ends.map(({ epoch, finalized }) => `${epoch}:${finalized ?? "-"}`).join(" ");
  return net.report.check("finalized >= current - 3 at the end of every epoch", bad.length === 0 && ends.length > 0, `epoch:finalized ${text}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {{ share?: number, claim?: string, isCounted?: (proposer: number | undefined, slot: number) => boolean }} [options]
 */
export function claimBlocks(net, window, { share = LIMITS.blocks, claim = "98 % of the slots have a block that an operator published", isCounted } = {}) {
  const { evidence } = net;
  const published = keysOf(evidence.items("proposer", window));
  const account = accountBlocks({ window, blocks: evidence.blocks, published, proposerOf: (slot) => evidence.proposerOf(slot), isCounted });
  const empty = examples(account.empty, ({ slot, proposer }) => `${slot}/${proposer}`);
  return net.report.check(
    claim,
    account.due > 0 && account.foreign.length === 0 && ratio(account.ours, account.due) >= share,
    `${span(window)}: ${account.ours} of ${account.due} (${percent(ratio(account.ours, account.due))}), ${account.empty.length} without a block, ${account.foreign.length} not of an operator${empty && `; empty slot/proposer ${empty.slice(2)}`}`,
  );
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {{ share?: number, claim?: string, validators?: Set<number> }} [options]
 */
export function claimVotes(net, window, { share = LIMITS.votes, claim = "99 % of the attestations are in blocks", validators = new Set(clusterValidators(net.plan)) } = {}) {
  const { duties, included } = net.evidence;
  const everybody = new Set(range({ first: 0, last: net.plan.validators - 1 }));
  const account = accountVotes({ duties, validators, aggregators: everybody, included, ...window });
  const { due, included: count, missing } = account;
  return net.report.check(claim, due > 0 && ratio(count, due) >= share, `${span(window)}: ${count} of ${due} (${percent(ratio(count, due))})${examples(missing, dutyKey)}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {{ share?: number, claim?: string, validators?: Set<number> }} [options]
 */
export function claimSync(net, window, { share = LIMITS.sync, claim = "99 % of the sync messages whose next slot has a block are in its sync aggregate", validators = new Set(clusterValidators(net.plan)) } = {}) {
  const { blocks } = net.evidence;
  const { due, included, missing, noBlock } = accountSync({ window, blocks, syncDutiesOf: (slot) => net.evidence.syncDutiesOf(slot), validators });
  return net.report.check(
    claim,
    due > 0 && ratio(included, due) >= share,
    `${span(window)}: ${included} of ${due} (${percent(ratio(included, due))}), ${noBlock} before an empty slot${examples(missing, dutyKey)}`,
  );
}

/**
 * What beacon nodes refused, told and not judged.
 * @param {Network} net
 */
export function noteRefusals(net) {
  const refused = [...net.evidence.traffic.values()].flatMap(({ requests }) => requests.filter(({ status }) => status !== null && status >= 300));
  const counts = countBy(refused, ({ role, status, answer = "" }) => `${role} ${status} ${answer.replace(/\s+/g, " ").slice(0, 120)}`);
  for (const [text, count] of [...counts].sort((a, b) => b[1] - a[1]).slice(0, SHOWN)) net.report.note(`refused ${count} times: ${text}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {(validator: number) => string} recipientOf
 * @param {(proposer: number) => boolean} [isCounted] where a helper proposes too
 */
export function claimRecipients(net, window, recipientOf, isCounted) {
  const { due, right, wrong } = accountRecipients({ window, blocks: net.evidence.blocks, recipientOf, isCounted });
  net.report.check("every block pays the owner of its proposer", due > 0 && wrong.length === 0, `${span(window)}: ${right} of ${due}${examples(wrong, ({ slot, proposer, paid }) => `${slot}/${proposer} pays ${paid}`)}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 */
export function claimForks(net, window) {
  const { fulu } = net.plan.forks;
  /** @param {number} slot */
  const forkOf = (slot) => (epochOf(slot) >= fulu ? "fulu" : "electra");
  const { counts, wrong } = accountForks({ window, blocks: net.evidence.blocks, forkOf });
  const isBoth = [...counts.values()].every((count) => count > 0) && counts.size === (epochOf(window.from) < fulu ? 2 : 1);
  net.report.check("blocks of every fork of the beacon chain, each in its epochs", wrong.length === 0 && isBoth, [...counts].map(([fork, count]) => `${count} ${fork}`).join(", "));
}

/**
 * What the listener heard around the change of the protocol's own fork: `lines` of its log.
 * @param {Network} net
 * @param {Window} window
 * @param {ListenerLine[]} lines
 */
export function claimForkMessages(net, window, lines) {
  const { forks, operators } = net.plan;
  const booleSlot = firstSlotOf(forks.boole ?? Number.POSITIVE_INFINITY);
  const domains = domainsOf(readFileSync(net.layout.networkFile, "utf8"));
  const { counts, astray, unheard } = judgeForkMessages({ lines, window, booleSlot, slotsPerEpoch: SLOTS_PER_EPOCH, domains, operators });
  /** @param {Astray} message */
  const first = ({ slot, operators: by, why }) => `${slot ?? ""}/${by ?? ""} ${why}`;
  net.report.check(
    `duties before slot ${booleSlot} are on Alan's topics, with its domain and roles, those from it on on Boole's, in every epoch those of every operator`,
    counts.alan > 0 && counts.boole > 0 && astray.length === 0 && unheard.length === 0,
    `${span(window)}: ${counts.alan} messages of Alan's slots and ${counts.boole} of Boole's heard, ${astray.length} astray${examples(astray, first)}${unheard.length === 0 ? "" : `; not heard: ${unheard.slice(0, SHOWN).join(", ")}`}`,
  );
}

/**
 * What went into the chain was published with its payload: here no builder has it.
 * @param {Network} net
 * @param {Window} window
 */
export function claimFull(net, window) {
  const { blocks } = net.evidence;
  const { due, full, missing } = accountFull({ window, blocks, published: net.evidence.items("proposer", window) });
  net.report.check("every block was published full by an operator", due > 0 && missing.length === 0, `${span(window)}: ${full} of ${due}${examples(missing)}`);
}

/**
 * What every operator told every beacon node ahead of its duties: proposers with their recipients, the subnets of votes, those of sync
 * committees.
 * @param {Network} net
 * @param {Window} window
 * @param {(validator: number) => string} recipientOf
 */
export function claimAnnounced(net, window, recipientOf) {
  const { evidence, plan } = net;
  /** @param {number} slot */
  const slotStart = (slot) => net.slotStartMicros(slot);
  /** @param {number} epoch */
  const epochStart = (epoch) => slotStart(firstSlotOf(epoch));
  const epochs = range({ first: epochOf(window.from), last: epochOf(window.to) }).map((epoch) => ({ epoch, members: evidence.dutiesOfEpoch(epoch).sync }));
  const judges = {
    "every proposer's node knew its owner's fee recipient before its slot": judgePrepared,
    "the subnet of every attestation was subscribed to before its slot": judgeSubscribed,
    "the subnets of the sync committee's members were subscribed to before each epoch": judgeSyncSubscribed,
  };
  for (const [claim, judge] of Object.entries(judges)) {
    const accounts = plan.operators.flatMap((operator) =>
      plan.beacons.map((node) => {
        const announced = valueAt(evidence.traffic, operator).announced.get(node) ?? new Announced();
        const account = judge({ announced, window, validators: new Set(validatorsOf(net.plan, operator)), duties: evidence.duties, proposerOf: (slot) => evidence.proposerOf(slot), recipientOf, slotStart, epochs, epochStart });
        return { ...account, missing: account.missing.map((key) => `${key} by operator ${operator} at ${node}`) };
      }),
    );
    /** @param {"due" | "good"} name */
    const sum = (name) => accounts.reduce((total, account) => total + account[name], 0);
    const missing = accounts.flatMap((account) => account.missing);
    net.report.check(`${claim}, by each of its operators at each beacon node`, accounts.every(({ due }) => due > 0) && missing.length === 0, `${span(window)}: ${sum("good")} of ${sum("due")}${examples(missing)}`);
  }
}

/**
 * Who is paid for a validator's block: the owner of its cluster.
 * @param {Pick<Network, "state" | "plan">} net
 */
export function recipientsOf({ state, plan }) {
  return /** @param {number} validator */ (validator) => {
    const { account } = clusterOf(plan, validator);
    return state.accounts[account].toLowerCase();
  };
}
