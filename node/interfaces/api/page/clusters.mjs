// The clusters and their money.
import { ownerLink } from "./address.mjs";
import { ask } from "./answers.mjs";
import { SHOWN, WORST, advice, byId, heading, isOpen, item, make, namedRows, on, para, put, say, showMore } from "./elements.mjs";
import { tokens } from "./trends.mjs";
import { count, operators, plural, sentence, worstFirst } from "./words.mjs";
/** @import { Cluster, Level } from "./types.d.ts" */

/** Below so many days of runway, the owner is told to deposit. */
const LOW_DAYS = 30;
/** Owners that stand out before the list is opened. */
const OWNERS = 5;

/** The worst first. @type {Cluster[]} */
let clusters = [];
let isRead = false;

/** @param {Cluster} one */
const days = (one) => (one.liquidated ? -1 : (one.runway_days ?? 1e9));
/** The node judges, as it does for `capstan status`. @param {Cluster} one */
const needsAttention = (one) => one.condition === "needs_attention";
/** @param {Cluster} one @returns {Level} */
const levelOf = (one) => (needsAttention(one) ? (one.liquidated ? "bad" : "watch") : one.condition === "well" ? "good" : "none");

/** @param {Cluster[]} all */
export const worstClustersFirst = (all) => all.toSorted((a, b) => worstFirst({ level: levelOf(a) }, { level: levelOf(b) }) || days(a) - days(b));

/** @param {Cluster} one */
const assumption = ({ effective_balance: charged, expected_effective_balance: expected }) =>
  charged !== null && expected !== null && expected > charged ? `Assumes ${expected} ETH effective balance; the contract charges for ${charged} until the oracles report.` : "";

/** @param {Cluster} one */
function fundsWords({ liquidated, runway_days: runway, is_upper_bound: isUpperBound, balance }) {
  if (liquidated) return "liquidated";
  if (runway !== null) return `${isUpperBound ? "at most " : ""}${plural(runway, "day")} of runway`;
  return balance ? "pays no fees" : "balance not known";
}

/** Headed by what is the matter, or else by its funds. @param {Cluster} one */
export function clusterBlock(one) {
  const { liquidated, balance, asset } = one;
  const isShort = days(one) < LOW_DAYS;
  const [title = fundsWords(one), ...problems] = one.problems;
  // a short runway is among the problems
  const funds = [balance && tokens(balance, asset ?? ""), one.problems.length > 0 && !isShort && fundsWords(one)].filter(Boolean);
  const remedy = isShort ? `Its owner must ${liquidated ? "reactivate it" : "deposit"}.` : "";
  const about = make("p", { class: "aside" }, ownerLink(one.owner), ` with ${operators(one.operators)}: ${[plural(one.validators, "validator"), ...funds].join(", ")}`);
  return item(levelOf(one), heading(sentence(title)), ...problems.map((problem) => para(sentence(problem))), advice(remedy), para(assumption(one)), about);
}

/** @param {Cluster[]} all */
export function clusterSummary(all) {
  const unknown = all.filter((one) => one.condition === "not_known").length;
  const acknowledged = all.filter((one) => one.condition === "acknowledged").length;
  const others = `${unknown ? `, ${count(unknown)} not known yet` : ""}${acknowledged ? `, ${count(acknowledged)} acknowledged` : ""}`;
  return all.length === 0 ? "None yet." : `${plural(all.length, "cluster")}, ${all.filter(needsAttention).length || "none"} in need of attention${others}.`;
}

/** Those in need of attention first, and then the largest. */
function ownerRows() {
  /** @type {Map<string, { validators: number, all: number, weak: number }>} */
  const owners = new Map();
  for (const one of clusters) {
    const { validators = 0, all = 0, weak = 0 } = owners.get(one.owner) ?? {};
    owners.set(one.owner, { validators: validators + one.validators, all: all + 1, weak: weak + +needsAttention(one) });
  }
  const sorted = [...owners].sort(([, a], [, b]) => b.weak - a.weak || b.validators - a.validators);
  return sorted.map(([owner, { validators, all, weak }]) => ({ cells: [ownerLink(owner), count(validators), weak ? `${count(weak)} of ${count(all)} in need of attention` : count(all)], level: weak ? "watch" : "none" }));
}

function showOwners() {
  const rows = ownerRows();
  const names = ["Owner", "Validators", "Clusters"];
  put("owners", rows.length ? namedRows(names, rows.slice(0, OWNERS)) : []);
  byId("owners-more").hidden = rows.length <= OWNERS;
  if (!isOpen("owners")) return;
  put("owners-all", namedRows(names, rows.slice(OWNERS, OWNERS + SHOWN)));
  say("owners-rest", rows.length > OWNERS + SHOWN ? `and ${count(rows.length - OWNERS - SHOWN)} more, which the search finds` : "");
}

function show() {
  if (!isRead) return;
  say("clusters-summary", clusterSummary(clusters));
  put("clusters-worst", clusters.filter(needsAttention).slice(0, WORST).map(clusterBlock));
  showMore("clusters", clusters.length, () => clusters.map(clusterBlock));
  showOwners();
}

export async function lookAtClusters() {
  clusters = worstClustersFirst((await ask("clusters")).clusters);
  isRead = true;
  show();
}

export function clusterFindings() {
  const weak = clusters.filter(needsAttention);
  const [shared, ...others] = new Set(weak.flatMap((one) => one.problems));
  const why = shared && others.length === 0 ? `: ${shared}` : "";
  return weak.length ? [{ text: `${plural(weak.length, "cluster needs", "clusters need")} attention${why}`, place: "clusters" }] : [];
}

for (const id of ["clusters-more", "owners-more"]) on(id, "toggle", show);
