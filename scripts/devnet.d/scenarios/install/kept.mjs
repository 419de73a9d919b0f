// What the previous release has recorded, and whether this one still answers with it.
import { readdirSync } from "node:fs";
import { eventsOf, idsOf } from "../../judge/events/log.mjs";
import { MOVER } from "../../judge/installed.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { request } from "../../lib/http.mjs";
import { keyOf } from "../../lib/keys.mjs";
import { ledgerRows } from "../../lib/ledger.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { run } from "../../network/debian/machine.mjs";
/** @import { DutyRow, Window } from "../../lib/types.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ epoch: number, is_finalized: boolean, sums: { gwei: { earned: number, ideal: number } | null } | null }} EpochRewards */
/** @typedef {{ first_epoch: number, last_epoch: number, percent: number }} ScoreWindow */
/** @typedef {{ duties: string[], events: string[], rewards: string[], score: ScoreWindow }} Records */

/** Final rewards and the first score come four or five epochs after a start. */
const DEADLINE_EPOCHS = 8;
/** The slots of one file of duty records. It is written as many slots after its last. */
const FILE_SLOTS = 32;
const RESTORED = "/var/backups/capstan/restored";

/** @param {DutyRow[]} rows */
const endedDuties = (rows) => rows.filter(({ outcome }) => outcome !== "running").map((row) => `${keyOf(row.role, row.slot, row.validator_index)} ${row.outcome}`);

/**
 * The rewards that no reorg can change.
 * @param {Network} net
 */
async function rewardsOf(net) {
  /** @type {{ epochs: EpochRewards[] }} */
  const { epochs } = await request(`${net.layout.apiUrl(MOVER)}/v1/rewards?from_epoch=0&to_epoch=${net.epoch}`);
  const finalized = epochs.filter((one) => one.is_finalized);
  return finalized.flatMap(({ epoch, sums }) => (sums?.gwei ? [`epoch ${epoch}: ${sums.gwei.earned} of ${sums.gwei.ideal} gwei`] : []));
}

/**
 * Null until there is something of every kind.
 * @param {Network} net
 * @returns {Promise<Records | null>}
 */
async function readRecords(net) {
  /** @type {{ score: { month: ScoreWindow } | null }} */
  const status = await request(`${net.layout.apiUrl(MOVER)}/v1/status`);
  const score = status.score?.month;
  const duties = endedDuties(await ledgerRows(net.layout, MOVER, { from: 0, to: net.slot }));
  const events = idsOf(await eventsOf(net, MOVER));
  const rewards = await rewardsOf(net);
  return score && [duties, events, rewards].every((list) => list.length > 0) ? { duties, events, rewards, score } : null;
}

/** @param {Network} net */
export function awaitRecords(net) {
  const deadlineMillis = firstSlotOf(DEADLINE_EPOCHS) * net.slotMillis;
  return waitFor("duties, events, final rewards and score", () => readRecords(net), { deadlineMillis, everyMillis: net.slotMillis });
}

/**
 * Waits until the oldest duty records have left the database for a file, and returns its slots.
 * @param {Network} net
 * @param {Machine} machine
 */
export async function awaitDutyFile(net, machine) {
  const find = () => readdirSync(machine.path("/var/lib/capstan/journal/duties")).find((name) => /^\d+$/.test(name));
  const options = { deadlineMillis: 3 * FILE_SLOTS * net.slotMillis, everyMillis: net.slotMillis };
  const from = Number(await waitFor("file of duty records", find, options));
  return { from, to: from + FILE_SLOTS - 1 };
}

/**
 * @param {Network} net
 * @param {string} kind
 * @param {string[]} before
 * @param {string[]} after
 */
function claimKept({ report }, kind, before, after) {
  const kept = new Set(after);
  const lost = before.filter((one) => !kept.has(one));
  report.check(`it has the ${kind} of the previous release`, before.length > 0 && lost.length === 0, lost.length === 0 ? `all ${before.length}` : `${lost.length} of ${before.length} are lost, such as ${lost[0]}`);
}

/**
 * @param {Network} net
 * @param {Records} before
 */
export async function claimRecordsKept(net, before) {
  const after = await awaitRecords(net);
  claimKept(net, "duty records", before.duties, after.duties);
  claimKept(net, "events", before.events, after.events);
  claimKept(net, "rewards", before.rewards, after.rewards);
  const isContinued = after.score.first_epoch === before.score.first_epoch && after.score.last_epoch >= before.score.last_epoch;
  const describe = (/** @type {ScoreWindow} */ score) => `${score.percent} % in epochs ${score.first_epoch} to ${score.last_epoch}`;
  net.report.check("its score goes on from that of the previous release", isContinued, `${describe(before.score)}, then ${describe(after.score)}`);
}

/**
 * Restores a backup beside the node, and compares the duties of a file that the backup has compressed.
 * @param {Network} net
 * @param {Machine} machine
 * @param {string} backup
 * @param {Window} slots those of the file
 */
export async function claimBackupRestores(net, machine, backup, slots) {
  const compressed = (await run("tar", "-tf", machine.path(backup))).match(/^journal\/duties\/.*\.lz4$/gm) ?? [];
  net.report.check("the previous release has compressed its backup", compressed.length > 0, `${compressed.length} files of duty records`);
  const before = await ledgerRows(net.layout, MOVER, slots);
  const beside = (/** @type {string} */ words) => machine.shell(`sudo -u capstan capstan ${words} --data-dir ${RESTORED} --json`);
  await beside(`restore ${backup}`);
  /** @type {{ duties: DutyRow[] }} */
  const { duties } = JSON.parse(await beside(`duties --from-slot ${slots.from} --to-slot ${slots.to} --limit 1000000`));
  claimKept(net, "duty records in a backup", endedDuties(before), endedDuties(duties));
}
