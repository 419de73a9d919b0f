// What the machines of one operator have signed together: by a peer that listens, by their histories and by their ledgers.
import path from "node:path";
import { listenerLog } from "../all-duties/liars.mjs";
import { WIRE_ROLE } from "../all-duties/listening.mjs";
import { capture } from "../lib/command.mjs";
import { ledgerRows } from "../lib/ledger.mjs";
import { valueOrNew } from "../lib/maps.mjs";
import { Tail } from "../lib/tail.mjs";
import { slotsOf } from "../lib/window.mjs";
import { OPERATOR, PLACES } from "./machine.mjs";
/** @import { Network } from "../judge/network.mjs" */
/** @import { Window } from "../lib/types.mjs" */

/** @typedef {{ slot: number, role: number, kind: string, operators?: number[], validators: number[], step: string, roots: string[] }} Line */
/** @typedef {{ share: string, source: number | null, target_or_slot: number, root: string }} Signed a vote, or a block if it has no source */

/**
 * @param {Network} net
 * @returns {Line[]}
 */
const heard = (net) => new Tail(listenerLog(net.layout)).read();

/** @param {Line} line */
const isOwn = ({ operators }) => operators?.length === 1 && operators[0] === OPERATOR;

/**
 * The slots in which the operator sent no partial signatures of votes, or fewer than another operator.
 * @param {Network} net
 * @param {Window} window
 */
export function slotsWithoutDuties(net, window) {
  const votes = heard(net).filter(({ role, kind }) => role === WIRE_ROLE.committee && kind === "partial_signatures");
  /** @param {Line[]} lines */
  const most = (lines) => Math.max(0, ...lines.map(({ validators }) => validators.length));
  return [...slotsOf(window)].filter((slot) => {
    const sent = votes.filter((line) => line.slot === slot);
    return most(sent.filter(isOwn)) < Math.max(1, most(sent));
  });
}

/** @param {Network} net */
export function claimWire(net) {
  const roles = [WIRE_ROLE.committee, WIRE_ROLE.proposer, WIRE_ROLE.aggregatorCommittee];
  /** @type {Map<string, Set<string>>} */
  const versions = new Map();
  for (const line of heard(net).filter((each) => isOwn(each) && roles.includes(each.role))) {
    valueOrNew(versions, `${line.slot}/${line.role}/${line.step}`, () => new Set()).add(line.roots.toSorted().join());
  }
  const doubled = [...versions].filter(([, roots]) => roots.size > 1).map(([step]) => step);
  net.report.check("on the wire no consensus step and no signature of the operator has two versions", versions.size > 0 && doubled.length === 0, `${versions.size} steps, ${doubled.length} doubled ${doubled.join(" ")}`);
}

/**
 * Gossip shows two equal messages as one, so the ledgers are asked too.
 * @param {Network} net
 * @param {Window} window
 */
export async function slotsOfBoth(net, window) {
  const ledgers = await Promise.all(PLACES.map((place) => ledgerRows(net.layout, place, window)));
  return [...slotsOf(window)].filter((slot) => ledgers.every((rows) => rows.some((row) => row.slot === slot && ["attester", "sync_committee"].includes(row.role))));
}

/**
 * Stricter than slashing: the same vote on two machines counts too.
 * @type {(one: Signed, other: Signed) => boolean}
 */
const conflict = (one, other) => {
  const later = one.target_or_slot - other.target_or_slot;
  if (one.source === null || other.source === null) return one.source === other.source && later === 0;
  return later === 0 || later * (one.source - other.source) < 0;
};

/**
 * The machines must be stopped.
 * @param {Network} net
 */
export async function claimHistories(net) {
  /** @type {Map<string, Signed[]>} */
  const byShare = new Map();
  const counts = [];
  let pairs = 0;
  for (const place of PLACES) {
    const { code, stdout, stderr } = await capture(net.tools.records, [path.join(net.layout.operatorDir(place), "data")]);
    if (code !== 0) throw new Error(`the history of machine ${place} cannot be read: ${stderr}`);
    const lines = stdout.split("\n").filter(Boolean);
    counts.push(lines.length);
    for (const line of lines) {
      /** @type {Signed} */
      const signed = JSON.parse(line);
      const earlier = valueOrNew(byShare, signed.share, () => []);
      pairs += earlier.filter((other) => conflict(signed, other)).length;
      earlier.push(signed);
    }
  }
  net.report.check("the histories of both machines together hold no slashable pair, and nothing twice", pairs === 0 && !counts.includes(0), `${counts.join(" and ")} records, ${pairs} pairs`);
}
