// One operator is restarted, reloaded and drained again and again, and then restored from an outdated backup. The other three never stop, so
// their ledger says what there was to do.
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { claimVotes } from "../../judge/claims.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { capture } from "../../lib/command.mjs";
import { keyOf } from "../../lib/keys.mjs";
import { countBy } from "../../lib/maps.mjs";
import { STATUSES, range } from "../../lib/plans.mjs";
import { span } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { inWindow } from "../../lib/window.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
/** @import { DutyRow, Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @satisfies {Plan} */
export const UPKEEP = { ...STATUSES, name: "upkeep", operators: [1, 2, 3, 4], clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 24 }] };

const CHANGED = 2;
const WITNESS = 3;
const KINDS = ["reload", "restart", "drain"];
/** After the slot in which it is up, a node searches a whole one for a second copy. */
const SEARCH_SLOTS = 1;
const DRAIN_SLOTS = 4;

/** @param {string} [text] */
export function countOfChanges(text = process.env.UPKEEP_CHANGES || "21") {
  if (!/^\d{1,5}$/.test(text) || Number(text) < KINDS.length) throw new Error(`UPKEEP_CHANGES must be a whole number from ${KINDS.length} to 99999, not "${text}"`);
  return Number(text);
}

/**
 * @param {Network} net
 * @param {...string} args
 */
const attempt = (net, ...args) => capture(net.program, [...args, "--config", "capstan.toml", "--json"], { cwd: net.layout.operatorDir(CHANGED) });

/**
 * @param {Network} net
 * @param {...string} args
 */
async function command(net, ...args) {
  const { code, stdout } = await attempt(net, ...args);
  if (code !== 0) throw new Error(`capstan ${args.join(" ")} ended with ${code}: ${stdout}`);
  return JSON.parse(stdout);
}

/**
 * Starts the operator and returns the last slot of its absence.
 * @param {Network} net
 */
async function start(net) {
  await net.restart(CHANGED);
  return net.slot + SEARCH_SLOTS;
}

/**
 * Changes between the operator's proxies and the clients behind them, and between two log levels.
 * @param {Network} net
 */
async function reload(net) {
  const { layout } = net;
  const file = layout.configFile(CHANGED);
  const pairs = [[layout.beaconUrlsOf(CHANGED)[0], layout.beaconUrl], [layout.executionUrlOf(CHANGED), layout.executionUrl], ['"info"', '"info,daemon=debug"']];
  const config = pairs.reduce((text, [a, b]) => (text.includes(a) ? text.replace(a, b) : text.replace(b, a)), readFileSync(file, "utf8"));
  writeFileSync(file, config);
  await command(net, "reload");
  await net.reach(net.slot + 1, 0.5);
  const { beacon, registry } = await command(net, "status");
  if (!config.includes(beacon.node) || !config.includes(registry.client)) throw new Error(`after a reload it uses ${beacon.node} and ${registry.client}`);
}

/**
 * Duties that the witness did and the changed operator did not.
 * @param {Network} net
 * @param {Window} window
 */
function missed(net, window) {
  const done = (/** @type {number} */ operator) => net.rows(operator, window).filter(({ outcome }) => outcome === "submitted");
  const key = (/** @type {DutyRow} */ row) => keyOf(row.role, row.slot, row.validator_index);
  const own = new Set(done(CHANGED).map(key));
  return done(WITNESS).filter((row) => !own.has(key(row)));
}

/** @param {DutyRow[]} rows */
const listed = (rows) => [...countBy(rows, ({ slot, role }) => `${role}@${slot}`)].map(([what, count]) => `${count} ${what}`).join(", ") || "nothing";

/** @param {Network} net */
async function drainInOutage(net) {
  const { report } = net;
  report.section("a drain without a beacon node");
  await net.setProxyMode(CHANGED, "beacon", { mode: "freeze" });
  await waitFor("unready beacon node", async () => (await net.status(CHANGED))?.not_ready_because.some((why) => why.includes("beacon.urls")));
  // Four epochs, whose proposers nobody knows.
  const drain = (/** @type {number} */ seconds) => attempt(net, "drain", "--slots", "32", "--timeout", String(seconds));
  const brief = await drain(1);
  report.check("a moment without one does not stop the node", brief.code === 1 && net.isRunning(CHANGED), `code ${brief.code}`);
  const began = net.slot;
  const { code } = await drain(100);
  report.check("a lasting outage does", code === 0, `code ${code} after ${net.slot - began} slots`);
  await net.setProxyMode(CHANGED, "beacon", { mode: "pass" });
  await net.stopOperator(CHANGED);
  await net.reach((await start(net)) + 1);
}

/** @param {Network} net */
async function changeOften(net) {
  const { report } = net;
  const count = countOfChanges();
  report.section(`${count} reloads, restarts and drains`);
  const first = net.slot + 1;
  /** @type {(Window & { kind: string })[]} */
  const changes = [];
  for (const number of range({ first: 0, last: count - 1 })) {
    // At ever other moments of a slot, and after a whole slot of work.
    await net.reach((changes.at(-1)?.to ?? first) + 2, (number * 0.37) % 1);
    const kind = KINDS[number % KINDS.length];
    let from = net.slot;
    if (kind === "reload") await reload(net);
    if (kind === "restart") await net.stopOperator(CHANGED);
    if (kind === "drain") {
      from = (await command(net, "drain")).last_slot + 1;
      await net.processes.stop(operatorName(CHANGED));
    }
    changes.push({ kind, from, to: kind === "reload" ? net.slot : await start(net) });
  }
  const window = { from: first, to: net.slot + 3 };
  await net.reach(window.to + 3);
  await net.readLedgers(window, [CHANGED, WITNESS]);
  for (const change of changes) report.note(`${change.kind}, ${span(change)}: missed ${listed(missed(net, change))}`);
  const beyond = missed(net, window).filter(({ slot }) => !changes.some((change) => change.kind !== "reload" && inWindow(change, slot)));
  const all = net.rows(WITNESS, window).filter(({ outcome }) => outcome !== "not_selected");
  report.check("the operator misses no duty beyond the slots of a restart", all.length > 0 && beyond.length === 0, `${listed(beyond)} of ${all.length}`);
  const proposals = all.filter(({ role }) => role === "proposer");
  const near = proposals.filter(({ slot }) => changes.some(({ kind, from }) => kind === "drain" && inWindow({ from, to: from + DRAIN_SLOTS - 1 }, slot)));
  report.check("no proposal follows a drain", proposals.length > 0 && near.length === 0, `${near.length} of ${proposals.length}`);
  report.note(`the committee failed at ${listed(all.filter(({ outcome }) => outcome === "failed"))}`);
  claimVotes(net, window);
}

/**
 * Early in an epoch, so that a node which trusted the backup would vote in it again.
 * @param {Network} net
 */
async function restoreOutdated(net) {
  const { report } = net;
  report.section("an outdated backup");
  await net.reachEndOf(net.epoch);
  await net.reach(net.slot + 1, 0.6);
  await net.stopOperator(CHANGED);
  const stopped = net.slot;
  const { code } = await attempt(net, "restore", "early.tar");
  report.check("it is refused over the newer history", code === 3, `code ${code}`);
  const data = net.layout.dataDir(CHANGED);
  renameSync(data, `${data}-lost`);
  await command(net, "restore", "early.tar");
  await net.reachEndOf(epochOf(await start(net)) + 1);
  const window = { from: stopped, to: net.slot };
  await net.readLedgers(window, [CHANGED]);
  const votes = net.rows(CHANGED, window).filter(({ role, outcome }) => role === "attester" && outcome === "submitted");
  const first = Math.min(...votes.map(({ slot }) => slot));
  report.check("in an empty directory the node attests again, but not in the epoch of the stop", votes.length > 0 && epochOf(first) > epochOf(stopped), `stopped in slot ${stopped}, attestations from ${first}`);
  claimNoSlashableVotes(net);
}

/** @param {Network} net */
export async function runUpkeep(net) {
  await net.reachEndOf(1);
  await command(net, "backup", "--out", "early.tar");
  await drainInOutage(net);
  await changeOften(net);
  await restoreOutdated(net);
}
