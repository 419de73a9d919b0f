// The order of the scenario, inside the chain's namespace. `main.mjs` starts it.
import { parseArgs } from "node:util";
import { SETTLING_SLOTS } from "../devnet.d/judge/inclusion.mjs";
import { given } from "../devnet.d/lib/given.mjs";
import { endOnInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { Report } from "../devnet.d/lib/report.mjs";
import { sleep } from "../devnet.d/lib/wait.mjs";
import { awaitGenesis, awaitOperators } from "../devnet.d/network/setup/chain.mjs";
import { claimBlocks, claimConduct, claimConductAfterCut, claimDuties, claimEnd, claimMeshes } from "./claims.mjs";
import { accountBlocks, describeBlocks, describeTally, firstWholeSlot, isIdle, tally } from "./duties.mjs";
import { NetnsLayout } from "./layout.mjs";
import { allPeers, describeMeshes, meshing } from "./meshes.mjs";
import { Namespaces } from "./namespaces.mjs";
import { NetnsNetwork } from "./network.mjs";
import { FULL, OPERATORS, PARTITION, SHORT, SLOW, SUBNETS, USUAL } from "./plan.mjs";
import { runReturns } from "./returns.mjs";

const MESH_SECONDS = 30;
const HEAL_SECONDS = 60;
/** A node ends a connection 20 s after the first packet that was not acknowledged, and sends one within a slot. */
const CONNECTIONS_END_SECONDS = 25;
/** In the first epoch everybody asks for duties at once. */
const FIRST_MEASURED_SLOT = 8;
/** What is measured begins so many slots after a change of the network. */
const CALM_SLOTS = 2;
/** What is not done in this part of the next slot counts as not done. */
const LATE = 0.25;

/**
 * Lets `slots` whole slots pass; returns them, once the last is over.
 * @param {NetnsNetwork} net
 * @param {number} slots
 */
async function pass(net, slots) {
  const from = net.slot + CALM_SLOTS;
  const window = { from, to: from + slots - 1 };
  await net.reach(window.to + 1, LATE);
  return window;
}

/** @param {NetnsNetwork} net */
async function meet(net) {
  net.report.section("ten operators meet");
  await net.change(USUAL);
  for (const operator of OPERATORS) net.startOperator(operator);
  await claimMeshes(net, `from the start of the processes, the meshes form in under ${MESH_SECONDS} s`, { since: Date.now(), limitSeconds: MESH_SECONDS });
  await awaitOperators(net.layout);
  await awaitGenesis(net.layout);
  await net.reach(FIRST_MEASURED_SLOT - CALM_SLOTS, 0);
}

/**
 * Cuts the network in two for `slots` slots and heals it; returns the window of `healedSlots` after that. `isLong` enough for peers to part.
 * @param {NetnsNetwork} net
 * @param {string} title
 * @param {{ slots: number, healedSlots: number, isLong: boolean }} input
 */
async function cut(net, title, { slots, healedSlots, isLong }) {
  const { report, layout } = net;
  report.section(title);
  const before = await net.packets();
  const since = Date.now();
  await net.change(`partition ${PARTITION.map((group) => group.join(",")).join("/")}`);
  const window = await pass(net, slots);
  const { cut_off } = await net.packets();
  const sum = tally(net.evidence, await net.readLedgers(window), window);
  report.check("without a quorum on either side nobody submits anything", isIdle(sum) && cut_off > before.cut_off, `${describeTally(sum, window)}; ${cut_off - before.cut_off} packets cut off`);
  if (isLong) {
    const all = await allPeers(layout);
    report.check("before the line is back no operator's meshes are whole", meshing(all).broken.length === OPERATORS.length, describeMeshes(all));
  }
  const healed = Date.now();
  const healedIn = net.slot;
  await net.change("heal");
  net.note(`the network was cut for ${Math.round((healed - since) / 1000)} s`);
  // Just after a short cut the meshes still look whole, on connections that are about to end.
  await sleep(since + CONNECTIONS_END_SECONDS * 1000 - Date.now());
  await claimMeshes(net, `the partition heals: all meshes are whole in under ${HEAL_SECONDS} s`, { since: healed, limitSeconds: HEAL_SECONDS });
  const after = await pass(net, healedSlots);
  await claimDuties(net, "then 95 % of the duties are submitted again", after);
  const whole = { from: healedIn, to: after.to };
  net.note(`healed in slot ${healedIn}; the first slot with every duty submitted by every operator is ${firstWholeSlot(await net.readLedgers(whole), whole)}`);
  await claimConductAfterCut(net, "the cut costs an honest node some score at most, for what did not arrive: no rejection, no parting, no other penalty", since);
  return after;
}

/**
 * @param {NetnsNetwork} net
 * @param {typeof FULL} lengths
 */
async function runDuties(net, lengths) {
  const { report, evidence } = net;
  await net.startChain();
  await meet(net);

  report.section("20 to 100 ms, 2 % loss");
  const usual = await pass(net, lengths.usual);
  await claimDuties(net, "95 % of the duties are submitted", usual);
  await claimConduct(net, "no honest node is punished");

  report.section("300 ms");
  await net.change(SLOW);
  const slow = await pass(net, lengths.slow);
  await claimDuties(net, "consensus decides: 95 % of the duties are submitted", slow);
  await claimConduct(net, "no honest node is punished");

  await net.change(USUAL);
  await cut(net, "a short partition", { slots: lengths.shortCut, healedSlots: lengths.healed, isLong: false });
  const healed = await cut(net, "a long partition, in which peers part", { slots: lengths.longCut, healedSlots: lengths.healed, isLong: true });
  await net.reach(healed.to + SETTLING_SLOTS);
  report.section("at the end");
  await claimEnd(net);

  report.section("what is in blocks of the clusters' work");
  claimBlocks(net, "20 to 100 ms, 2 % loss: 95 % of the attestations, 95 % of the sync messages", usual);
  net.note(`300 ms, where an attestation of a slot without a block comes after its aggregate is made: ${describeBlocks(accountBlocks(evidence, slow), slow)}`);
  claimBlocks(net, "after the partition: 95 % of the attestations, 95 % of the sync messages", healed);
  net.note(`head slot ${await net.beacon.headSlot()}`);
}

const { values: args } = parseArgs({
  options: { run: { type: "string" }, capstan: { type: "string" }, switch: { type: "string" }, talker: { type: "string" }, part: { type: "string" }, subnets: { type: "string" }, dir: { type: "string" }, short: { type: "boolean", default: false } },
});
const net = new NetnsNetwork({
  namespaces: new Namespaces(Number(args.run)),
  layout: new NetnsLayout({ dir: args.dir }),
  program: given(args.capstan, "capstan"),
  report: new Report(),
  tools: { netswitch: given(args.switch, "switch"), talker: given(args.talker, "talker") },
});
endOnInterrupt(net.processes);
try {
  await net.startSwitch();
  if (args.part !== "duties") await runReturns(net, Number(args.subnets ?? SUBNETS));
  if (args.part !== "returns") await runDuties(net, args.short ? SHORT : FULL);
  const { delivered, lost, cut_off, overflowed } = await net.packets();
  net.note(`packets: ${delivered} delivered, ${lost} lost, ${cut_off} cut off, ${overflowed} dropped in the switch`);
  net.note(`logs in ${net.layout.logDir}`);
} catch (error) {
  net.report.broken("the scenario itself", error);
} finally {
  await net.end();
}
process.exitCode = net.report.finish();
