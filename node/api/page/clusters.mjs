// The clusters and their money.
import { ask } from "./answers.mjs";
import { WORST, advice, aside, byId, heading, item, para, put, say, showMore } from "./elements.mjs";
import { operators, plural, short } from "./words.mjs";
/** @import { Cluster } from "./types.d.ts" */

const LOW_DAYS = 30;

/** @type {Cluster[]} */
let clusters = [];

/** @param {Cluster} one */
const days = (one) => (one.liquidated ? -1 : (one.runway_days ?? 1e9));
/** @param {Cluster} one */
const levelOf = (one) => (one.liquidated ? "bad" : days(one) < LOW_DAYS || one.problem || one.stake_problem ? "watch" : one.balance ? "good" : "none");

/** @param {Cluster} one */
function remarks({ effective_balance: charged, expected_effective_balance: expected, runway_days_at_declared_fees: raised, problem, stake_problem: unasked }) {
  return [
    charged !== null && expected !== null && expected > charged && `Assumes ${expected} ETH effective balance; the contract charges for ${charged} until the oracles report.`,
    raised !== null && `${plural(raised, "day")} at the declared operator fees.`,
    unasked && `Runway may be shorter: beacon node query failed (${unasked}).`,
    problem,
  ].filter(Boolean).join(" ");
}

/** @param {Cluster} one */
function block(one) {
  const { liquidated, runway_days: runway, balance, asset } = one;
  const title = liquidated ? "Liquidated" : runway !== null ? `${plural(runway, "day")} of runway` : balance ? "Pays no fees" : "Balance not known";
  const funds = balance ? `, ${Number((Number(balance) / 1e18).toPrecision(4))} ${asset}` : "";
  const remedy = days(one) < LOW_DAYS ? `Its owner must ${liquidated ? "reactivate it" : "deposit"}.` : "";
  const about = `${short(one.owner)} with ${operators(one.operators)}: ${plural(one.validators, "validator")}${funds}`;
  return item(levelOf(one), heading(title), advice(remedy), para(remarks(one)), aside(about));
}

function show() {
  const worst = clusters.filter((one) => ["bad", "watch"].includes(levelOf(one)));
  const unread = clusters.filter((one) => levelOf(one) === "none").length;
  say("clusters-summary", clusters.length === 0 ? "None yet." : `${plural(clusters.length, "cluster")}, ${worst.length || "none"} in need of attention${unread ? `, ${unread} not known` : ""}.`);
  put("clusters-worst", worst.slice(0, WORST).map(block));
  showMore("clusters", clusters.length, () => clusters.map(block));
}

export async function lookAtClusters() {
  clusters = (await ask("clusters")).clusters.sort((a, b) => days(a) - days(b));
  show();
}

export function clusterFindings() {
  const low = clusters.filter((one) => levelOf(one) === "watch").length;
  return low ? [{ text: `${plural(low, "cluster has", "clusters have")} a runway that is uncertain or under ${LOW_DAYS} days`, place: "clusters" }] : [];
}

byId("clusters-more").addEventListener("toggle", show);
