// The clusters and their money.
import { askClusters, askRewards } from "./answers.mjs";
import { WORST, advice, aside, byId, fill, heading, item, para, say, showMore } from "./elements.mjs";
import { operators, plain, plural, short } from "./words.mjs";
/** @import { Cluster } from "./types.d.ts" */

const LOW_DAYS = 30;

/** @type {Cluster[]} */
let clusters = [];

/** @param {Cluster} one */
const days = (one) => (one.liquidated ? -1 : (one.runway_days ?? 1e9));
/** @param {Cluster} one */
const levelOf = (one) => (one.liquidated ? "bad" : days(one) < LOW_DAYS || one.problem || one.stake_problem ? "watch" : "good");

/** @param {Cluster} one */
function remarks({ effective_balance: charged, expected_effective_balance: expected, runway_days_at_declared_fees: raised, problem, stake_problem: unasked }) {
  return [
    charged !== null && expected !== null && expected > charged && `Counted for ${expected} ETH; the contract charges for ${charged} until the oracles report.`,
    raised !== null && `${plural(raised, "day")} at the fees that its operators have declared.`,
    unasked && `The runway may be shorter: the beacon chain cannot be asked (${unasked}).`,
    problem,
  ].filter(Boolean).join(" ");
}

/** @param {Cluster} one */
function block(one) {
  const { liquidated, runway_days: runway, balance, asset } = one;
  const title = liquidated ? "Liquidated" : runway !== null ? `${plural(runway, "day")} of runway` : balance ? "Pays no fees" : "Funds not read yet";
  const funds = balance ? `, ${Number((Number(balance) / 1e18).toPrecision(4))} ${asset}` : "";
  const remedy = days(one) < LOW_DAYS ? `Its owner must ${liquidated ? "reactivate it" : "deposit"}.` : "";
  const about = `${short(one.owner)} with ${operators(one.operators)}: ${plural(one.validators, "validator")}${funds}`;
  return item(levelOf(one), heading(title), advice(remedy), para(remarks(one)), aside(about));
}

function show() {
  const worst = clusters.filter((one) => levelOf(one) !== "good");
  say("clusters-summary", `${plural(clusters.length, "cluster")}, ${worst.length || "none"} in need of attention.`);
  fill(byId("clusters-worst"), ...worst.slice(0, WORST).map(block));
  showMore("clusters", clusters.length, () => clusters.map(block));
}

export async function lookAtClusters() {
  clusters = (await askClusters()).clusters.sort((a, b) => days(a) - days(b));
  show();
}

/** @param {number} gwei */
const eth = (gwei) => `${(gwei / 1e9).toFixed(6)} ETH`;

export async function lookAtRewards() {
  const { total: { gwei }, epochs } = await askRewards();
  const unknown = epochs.filter(({ sums }) => sums?.unknown !== 0).length;
  const losses = Object.entries(gwei?.lost_by_cause ?? {}).sort((a, b) => b[1] - a[1]).slice(0, WORST);
  const lost = losses.map(([cause, sum]) => ` ${eth(sum)} lost: ${plain(cause)}.`).join("");
  const missed = Object.values(gwei?.missed_payloads_by_cause ?? {});
  const fees = missed.length ? ` Missed payloads: ${missed.some((one) => one.unknown) ? "unknown" : eth(missed.reduce((sum, one) => sum + Number(one.gwei), 0))}.` : "";
  say("rewards-summary", `Last ${plural(epochs.length, "epoch")}, ${unknown} unknown${gwei ? `: ${eth(gwei.earned)} of ${eth(gwei.ideal)} earned` : ""}.${lost}${fees}`);
}

export function clusterFindings() {
  const low = clusters.filter((one) => !one.liquidated && days(one) < LOW_DAYS).length;
  return low ? [{ text: `${plural(low, "cluster has", "clusters have")} less than ${LOW_DAYS} days of runway`, place: "clusters" }] : [];
}

byId("clusters-more").addEventListener("toggle", show);
