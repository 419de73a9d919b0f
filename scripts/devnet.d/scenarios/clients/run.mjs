// Each operator has the habits of another beacon client and another execution client before its nodes, with default settings and no relay.
// The chain goes from Fulu to Gloas. A committee would hide one operator that fails, so each is also judged alone.
import { PTC_SIZE } from "@lodestar/params";
import { claimBlocks, claimFinality, claimRecipients, claimSync, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { claimSelected, noteLedgers, selectedIn } from "../../judge/ledger-claims.mjs";
import { accountPayloads, accountSeats } from "../../judge/payloads.mjs";
import { keyOf } from "../../lib/keys.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { ALL_DUTIES, validatorsOf } from "../../lib/plans.mjs";
import { examples, inPercent } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { inWindow, slotsOf, windowOf } from "../../lib/window.mjs";
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * One beacon node for each: a second would stand in for the first.
 * @satisfies {Plan}
 */
export const CLIENTS = {
  ...ALL_DUTIES,
  name: "clients",
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1, gloas: 5 },
  doppelganger: [],
  asksBuilder: true,
  habits: {
    1: { beacon: "lighthouse", execution: "geth" },
    2: { beacon: "prysm", execution: "nethermind" },
    3: { beacon: "lighthouse", execution: "besu" },
    4: { beacon: "nimbus", execution: "reth" },
    5: { beacon: "grandine", execution: "erigon" },
    6: { beacon: "teku", execution: "geth" },
    7: { beacon: "lodestar", execution: "nethermind" },
  },
};

const EPOCHS = { first: 2, last: 6, settling: 1 };
/** Of an operator's own votes and of the heads that it is told. Where its committee has a quorum without it, a busy machine may drop one. */
const OWN_SHARE = 0.95;
const SEATS_SHARE = 0.95;

/** @param {Network} net */
export async function runClients(net) {
  const { report } = net;
  report.section("each operator with other clients: the chain");
  const window = windowOf(EPOCHS.first, EPOCHS.last);
  const end = EPOCHS.last + EPOCHS.settling;
  await net.reachEndOf(end);
  await net.readLedgers(window);
  claimFinality(net, { from: EPOCHS.first, to: end, slotsPerEpoch: SLOTS_PER_EPOCH });
  claimBlocks(net, window);
  claimRecipients(net, window, recipientsOf(net));
  claimVotes(net, window);
  claimSync(net, window);
  claimSelected(net, window, await selectedIn(net, window));
  claimPayloads(net, windowOf(CLIENTS.forks.gloas, EPOCHS.last));

  report.section("each operator alone");
  for (const [id, { beacon, execution }] of Object.entries(CLIENTS.habits)) {
    const operator = Number(id);
    const who = `operator ${operator} (${beacon}, ${execution})`;
    claimOwnWork(net, window, operator, who);
    const status = await net.status(operator);
    const validators = validatorsOf(net.plan, operator).length;
    report.check(`${who} is ready with all its validators`, status?.ready === true && status.validators.ready === validators, status ? `${status.validators.ready} of ${validators}${examples(status.not_ready_because)}` : "no answer");
  }
  await claimOneRegistry(net);
  noteLedgers(net, window);
  noteRefusals(net);
}

/**
 * @param {Network} net
 * @param {Window} window
 */
function claimPayloads({ report, evidence: { blocks } }, window) {
  const { due, full, missing } = accountPayloads({ window, blocks });
  const lost = missing.filter((slot) => blocks.has(slot));
  report.check("every block of Gloas has its payload", full > 0 && lost.length === 0, `${full} in ${due} slots${examples(lost)}`);
  const seats = accountSeats({ window, blocks, seats: PTC_SIZE });
  report.check(`${inPercent(SEATS_SHARE)} of the payload attestations are in the next block`, seats.due > 0 && ratio(seats.right, seats.due) >= SEATS_SHARE, `${seats.right} of ${seats.due} seats${examples(seats.missing)}`);
}

/**
 * A digest covers its block's number, so the operators are asked until all stand at one block.
 * @param {Network} net
 */
async function claimOneRegistry(net) {
  const atOneBlock = async () => {
    const registries = await Promise.all(net.plan.operators.map(async (operator) => (await net.status(operator))?.registry));
    return registries.every((one) => one?.digest && one.block === registries[0]?.block) && registries;
  };
  const registries = await waitFor("block that all operators stand at", atOneBlock, { deadlineMillis: SLOTS_PER_EPOCH * net.slotMillis, everyMillis: 100 });
  const digests = new Set(registries.map((one) => one?.digest));
  net.report.check("all have read the same registry", digests.size === 1, `block ${registries[0]?.block}: ${[...digests].join(" ")}`);
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {number} operator
 * @param {string} who
 */
function claimOwnWork(net, window, operator, who) {
  const { report, evidence } = net;
  const traffic = valueAt(evidence.traffic, operator);
  const own = new Set(validatorsOf(net.plan, operator));
  const due = evidence.duties.filter(({ slot, validator }) => inWindow(window, slot) && own.has(validator));
  const accepted = traffic.accepted("attester", window);
  const taken = due.filter(({ slot, validator }) => accepted.has(keyOf("attester", slot, validator))).length;
  report.check(`${who}: its beacon node took ${inPercent(OWN_SHARE)} of its attestations`, due.length > 0 && ratio(taken, due.length) >= OWN_SHARE, `${taken} of ${due.length}`);

  const blocks = [...slotsOf(window)].filter((slot) => evidence.blocks.has(slot));
  const told = blocks.filter((slot) => traffic.heads.some((head) => head.slot === slot)).length;
  report.check(`${who}: it was told of ${inPercent(OWN_SHARE)} of the heads`, blocks.length > 0 && ratio(told, blocks.length) >= OWN_SHARE, `${told} of ${blocks.length}`);

  const rows = net.rows(operator, window);
  const registrations = rows.filter(({ role }) => role === "validator_registration");
  const failed = rows.filter(({ outcome }) => outcome === "failed");
  report.check(
    `${who}: none of its duties has failed, and registrations were among them`,
    registrations.length > 0 && failed.length === 0,
    `${failed.length} of ${rows.length} failed; ${registrations.length} registrations${examples(failed, ({ role, slot, reason }) => `${role}/${slot} ${reason}`)}`,
  );
}
