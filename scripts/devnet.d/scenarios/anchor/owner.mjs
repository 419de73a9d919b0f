// What the owner does while the network runs, and what comes of it.
import { readFileSync } from "node:fs";
import { paidBy } from "../../judge/chain.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { dutyKey } from "../../lib/keys.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples, span } from "../../lib/report.mjs";
import { inWindow } from "../../lib/window.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
import { splitByAnchor } from "../../network/anchor.mjs";
import { FORK_EPOCH, LAST_EPOCH, SPLIT } from "./plan.mjs";
/** @import { State, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const NEW_RECIPIENT = `0x${"cd".repeat(20)}`;

/** @param {Network} net */
const senderOf = ({ layout, plan }) => layout.sender(plan.clusters[0].account);

/**
 * Before genesis Anchor splits a key, and our command registers the file.
 * @param {Network} net
 * @param {State["clusters"]} clusters
 */
export async function registerAnchorsFile(net, [cluster]) {
  const keyshares = await splitByAnchor(net, cluster, { validator: SPLIT.byAnchor, nonce: clusterValidators(net.plan).length });
  await net.capstan.registerValidators({ ...senderOf(net), keyshares });
}

/**
 * Anchor 1.5 splits without proofs, whatever the fork, so every node would skip that registration.
 * @param {Network} net
 */
async function claimFileRefused(net) {
  const keyshares = await splitByAnchor(net, net.state.clusters[0], { validator: SPLIT.byCapstanAfterFork, nonce: clusterValidators(net.plan).length + 1 });
  /** @type {{ version: string }} */
  const { version } = JSON.parse(readFileSync(keyshares, "utf8"));
  const answer = await net.capstan.registerValidators({ ...senderOf(net), keyshares }).then(() => "it was paid for", messageOf);
  net.report.check("the file without proofs that Anchor splits after the fork is refused", answer.includes("proofs"), `${version}: ${answer.replace(/\s+/g, " ")}`);
}

/**
 * Early in the fork's epoch, and so after the moment whose fee recipient the next epoch's preferences name.
 * @param {Network} net
 */
export async function actAfterFork(net) {
  const { capstan, layout, report, state } = net;
  const [{ account, address, operators }] = state.clusters;
  await capstan.json("account", "fee-recipient", "--recipient", NEW_RECIPIENT, ...senderArgs(senderOf(net)));
  report.note(`the owner has changed the fee recipient in slot ${net.slot}`);
  await claimFileRefused(net);
  await assignValidators(layout, capstan, { account, address, operators, indices: [SPLIT.byCapstanAfterFork] });
  report.note(`validator ${SPLIT.byCapstanAfterFork} is registered in slot ${net.slot}`);
}

/**
 * @param {Network} net
 * @param {number} validator
 * @param {string} which
 */
export function claimAttests({ evidence, report }, validator, which) {
  const duties = evidence.duties.filter((duty) => duty.validator === validator && duty.slot > 0 && epochOf(duty.slot) <= LAST_EPOCH);
  const epochs = duties.filter((duty) => evidence.included.has(dutyKey(duty))).map(({ slot }) => epochOf(slot));
  report.check(`the validator that ${which} attests`, epochs.includes(LAST_EPOCH), `in the epochs ${epochs.join(" ") || "none"}`);
}

/**
 * Until the new fee recipient holds for preferences, a block that its beacon node builds may pay either.
 * @param {Network} net
 * @param {Window} window
 */
export function claimPaid({ evidence, plan, report, state }, window) {
  const ours = new Set(clusterValidators(plan));
  const owner = state.clusters[0].address.toLowerCase();
  const allowedIn = (/** @type {number} */ epoch) => [...(epoch < LAST_EPOCH ? [owner] : []), ...(epoch >= FORK_EPOCH ? [NEW_RECIPIENT] : [])];
  const due = [...evidence.blocks].filter(([slot, { message }]) => inWindow(window, slot) && ours.has(Number(message.proposer_index)));
  const paid = due.map(([slot, { message }]) => ({ slot, to: String(paidBy(message.body)) }));
  const wrong = paid.filter(({ slot, to }) => !allowedIn(epochOf(slot)).includes(to));
  report.check("every block pays the owner's fee recipient of its time", due.length > 0 && wrong.length === 0, `${span(window)}: ${due.length - wrong.length} of ${due.length}${examples(wrong, ({ slot, to }) => `${slot} pays ${to}`)}`);
}
