// One flipped bit: the beacon node must refuse a vote and a sync message that differ from good ones in a single bit,
// and accept the good ones. The good ones come from interop keys that no operator holds.
import { SYNC_COMMITTEE_SIZE } from "@lodestar/params";
import { ssz } from "@lodestar/types";
import { epochOf } from "../../lib/beacon-api.mjs";
import { prefixedHex } from "../../lib/hex.mjs";
import { VALIDATORS, range } from "../../lib/layout.mjs";
import { sleep } from "../../lib/wait.mjs";
import { connect, valueOf } from "../../network/helper/client.mjs";
import { Signer } from "../../network/helper/signer.mjs";
/** @import { BeaconApi } from "../../lib/beacon-api.mjs" */
/** @import { Report } from "../../lib/report.mjs" */
/** @import { Connection } from "../../network/helper/client.mjs" */

const VOTES = "/eth/v2/beacon/pool/attestations";
const SYNC = "/eth/v1/beacon/pool/sync_committees";

/**
 * `hex` with the lowest bit of its last byte flipped.
 * @param {string} hex
 */
function flipBit(hex) {
  const last = Number.parseInt(hex.slice(-2), 16) ^ 1;
  return hex.slice(0, -2) + last.toString(16).padStart(2, "0");
}

/** @param {{ status: number, body: string }} answer */
const shown = ({ status, body }) => `${status} ${body.replace(/\s+/g, " ").slice(0, 160)}`;

/**
 * Sends a spoilt message, then the good one; the node must tell them apart.
 * @param {Report} report
 * @param {BeaconApi} beacon
 * @param {{ what: string, path: string, spoilt: object, good: object }} input
 */
async function spoiltAndGood(report, beacon, { what, path, spoilt, good }) {
  const refused = await beacon.tryPost(path, [spoilt]);
  report.check(`${what} with one flipped bit is refused for its signature`, refused.status === 400 && /INVALID_SIGNATURE/.test(refused.body), shown(refused));
  const accepted = await beacon.tryPost(path, [good]);
  report.check(`${what} with all its bits is accepted`, accepted.status === 200, shown(accepted));
}

/**
 * Votes once for the probe validator; waits for its slot, at most one epoch away.
 * @param {Report} report
 * @param {BeaconApi} beacon
 * @param {Connection} connection
 */
async function checkVote(report, beacon, { api, config, genesisMillis, slotMillis }) {
  const slotNow = await beacon.currentSlot();
  const epochs = [epochOf(slotNow), epochOf(slotNow) + 1];
  const duties = (await Promise.all(epochs.map((epoch) => beacon.attesterDuties(epoch, [VALIDATORS.probe])))).flat();
  const duty = duties.find(({ slot }) => slot > slotNow);
  if (!duty) throw new Error(`validator ${VALIDATORS.probe} has no attestation left in epochs ${epochs.join(" and ")}`);
  await sleep(genesisMillis + duty.slot * slotMillis + slotMillis / 2 - Date.now());
  const data = valueOf(await api.validator.produceAttestationData({ slot: duty.slot, committeeIndex: 0 }));
  const signer = new Signer(config, [VALIDATORS.probe]);
  const good = {
    committee_index: String(duty.committee),
    attester_index: String(VALIDATORS.probe),
    data: ssz.phase0.AttestationData.toJson(data),
    signature: prefixedHex(signer.sign(VALIDATORS.probe, signer.attestationRoot(data))),
  };
  await spoiltAndGood(report, beacon, { what: "an attestation", path: VOTES, spoilt: { ...good, signature: flipBit(good.signature) }, good });
}

/**
 * Signs the head for a helper's sync committee member; the helper itself signs the same a little later.
 * @param {Report} report
 * @param {BeaconApi} beacon
 * @param {Connection} connection
 */
async function checkSyncMessage(report, beacon, { api, config, genesisMillis, slotMillis }) {
  const slot = (await beacon.currentSlot()) + 1;
  const [member] = await beacon.syncDuties(epochOf(slot), range(VALIDATORS.helper));
  if (!member) throw new Error(`none of the ${SYNC_COMMITTEE_SIZE} sync committee members is a helper`);
  await sleep(genesisMillis + slot * slotMillis + slotMillis / 4 - Date.now());
  const { root } = valueOf(await api.beacon.getBlockRoot({ blockId: "head" }));
  const signer = new Signer(config, [member.validator]);
  const good = {
    slot: String(slot),
    beacon_block_root: prefixedHex(root),
    validator_index: String(member.validator),
    signature: prefixedHex(signer.sign(member.validator, signer.syncMessageRoot(slot, root))),
  };
  const what = "a sync message";
  await spoiltAndGood(report, beacon, { what, path: SYNC, spoilt: { ...good, beacon_block_root: flipBit(good.beacon_block_root) }, good });
}

/**
 * @param {Report} report
 * @param {BeaconApi} beacon
 */
export async function checkRefusals(report, beacon) {
  const connection = await connect(beacon.url);
  await checkSyncMessage(report, beacon, connection);
  await checkVote(report, beacon, connection);
}
