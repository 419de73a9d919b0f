// Four working operators move to remote signers, so that no signature of the chain is made in a node. Then signers fail, and operators move back.
import { rmSync } from "node:fs";
import path from "node:path";
import { claimBlocks, claimSync, claimVotes } from "../../judge/claims.mjs";
import { claimExit, requestExit } from "../../judge/exit.mjs";
import { claimSelected, selectedIn } from "../../judge/ledger-claims.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { countBy } from "../../lib/maps.mjs";
import { span } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { SignerMachine } from "../../network/signer-machine.mjs";
import { claimNoSecrets } from "./secrets.mjs";
import { GLOAS_REQUESTS, REQUESTS, startWeb3Signer } from "./web3signer.mjs";
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @satisfies {Plan} */
export const SIGNER = {
  name: "signer",
  operators: [1, 2, 3, 4],
  validators: 64,
  helper: null,
  clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 63 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 4, gloas: 13 },
  shardCommitteePeriod: 1,
  asksBuilder: true,
};

/**
 * An operator's votes, which it submits only with its own signature.
 * @param {SignerMachine} machine
 * @param {Window} window
 */
async function votesOf({ net, operator }, window) {
  await net.reach(window.to);
  await net.readLedgers(window, [operator]);
  const rows = net.rows(operator, window).filter(({ role }) => role === "attester");
  const done = rows.filter(({ outcome }) => outcome === "submitted").length;
  return { isAll: done > 0 && done === rows.length, text: `${span(window)}: ${done} of ${rows.length} attestations` };
}

/**
 * @param {Network} net
 * @param {SignerMachine[]} machines
 */
async function allDuties(net, machines) {
  for (const machine of machines) {
    await waitFor(`loaded shares at ${machine.name}`, async () => (await machine.status()).signer.shares_loaded === net.plan.validators, { deadlineMillis: 120_000, everyMillis: 1_000 });
  }
  const first = Math.max(SIGNER.forks.boole - 1, epochOf(net.slot + 2) + 1);
  const window = windowOf(first, first + 1);
  await net.reach(window.from, 0.1);
  const before = await Promise.all(machines.map((machine) => machine.status()));
  const exit = await requestExit(net, 23);
  await net.reach(window.to + 3);
  await net.readLedgers({ from: window.from, to: net.slot });
  claimBlocks(net, window);
  claimVotes(net, window);
  claimSync(net, window);
  claimSelected(net, window, await selectedIn(net, window));
  for (const [at, machine] of machines.entries()) {
    const { signer } = await machine.status();
    const [signed, refused, unanswered] = /** @type {const} */ (["signed", "refused", "unanswered"]).map((name) => signer[name] - before[at].signer[name]);
    net.report.check(`operator ${machine.operator} (${machine.kind}): its signer signs every request`, signed > 0 && refused + unanswered === 0, `${signed} signed, ${refused} refused, ${unanswered} unanswered`);
  }
  return exit;
}

/**
 * @param {SignerMachine} machine
 * @param {"killed" | "frozen"} fault
 */
async function outage(machine, fault) {
  const { net, name, kind } = machine;
  await net.reach(net.slot + 1, Math.random() * 0.4);
  if (fault === "killed") await machine.stop("SIGKILL");
  else net.processes.signal(name, "SIGSTOP");
  await net.reach(net.slot + 1, 0.6);
  const { ready, signer } = await machine.status();
  if (fault === "killed") machine.start();
  else net.processes.signal(name, "SIGCONT");
  const votes = await votesOf(machine, { from: net.slot + 1, to: net.slot + 2 });
  net.report.check(`signer ${fault} (${kind}): the node says so, and attests again in the slot after its return`, !ready && !signer.is_up && votes.isAll, votes.text);
}

/** @param {SignerMachine} machine */
async function restart(machine) {
  const { net } = machine;
  await net.reach(net.slot + 1, 0);
  const [from, before] = [net.slot, await machine.status()];
  await machine.stop();
  machine.start();
  const votes = await votesOf(machine, { from, to: from + 1 });
  const lost = (await machine.status()).signer.unanswered - before.signer.unanswered;
  net.report.check("signer restarted at the start of a slot: no request is lost", lost === 0 && votes.isAll, `${lost} unanswered; ${votes.text}`);
}

/** @param {SignerMachine} machine */
async function loseHistory(machine) {
  const { net } = machine;
  const next = firstSlotOf(epochOf(net.slot + 4) + 1);
  await net.reach(next - 4);
  const before = await machine.status();
  await machine.stop("SIGKILL");
  rmSync(path.join(machine.dir, "signer-data"), { recursive: true });
  machine.start();
  const votes = await votesOf(machine, { from: next, to: next + 1 });
  const refused = (await machine.status()).signer.refused - before.signer.refused;
  net.report.check("a signer that lost its history refuses the attestations of that epoch, and signs those of the next", refused > 0 && votes.isAll, `${refused} refused; ${votes.text}`);
}

/** @param {SignerMachine} machine */
async function moveBack(machine) {
  const { net, operator } = machine;
  await net.stopOperator(operator);
  await machine.moveBack();
  await net.restart(operator);
  const votes = await votesOf(machine, { from: net.slot + 2, to: net.slot + 3 });
  net.report.check(`operator ${operator} (${machine.kind}) moves back and attests`, votes.isAll, votes.text);
}

/** @param {SignerMachine} machine */
async function claimDoctor(machine) {
  /** @type {{ checks: { what: string, grade: string, detail: string }[] }} */
  const { checks } = JSON.parse(await machine.ask("doctor"));
  const found = checks.filter(({ what }) => what.startsWith("signer"));
  machine.net.report.check("doctor knows the signer", found.length === 3 && found.every(({ grade }) => grade !== "failed"), found.map(({ detail }) => detail).join("; "));
}

/**
 * Three of the four still have a signer, so every quorum needs one.
 * @param {Network} net
 * @param {SignerMachine[]} machines
 */
async function gloas(net, machines) {
  const window = windowOf(Math.max(SIGNER.forks.gloas, net.epoch + 1));
  await net.reach(window.to + 2);
  await net.readLedgers(window);
  claimBlocks(net, window);
  claimVotes(net, window);
  for (const { operator } of machines) {
    const roles = countBy(net.rows(operator, window).filter(({ outcome }) => outcome === "submitted"), ({ role }) => role);
    const hasAll = ["proposer", "aggregator", "payload_attester", "proposer_preferences"].every((role) => roles.has(role));
    net.report.check(`operator ${operator} does the duties of Gloas`, hasAll, [...roles].map(([role, count]) => `${count} ${role}`).join(", "));
  }
}

/**
 * @param {Network} net
 * @param {SignerMachine[]} machines
 */
async function claimNothingSlashable(net, machines) {
  claimNoSlashableVotes(net, "no slashable pair on the wire");
  for (const machine of machines) {
    await machine.stop();
    const { shares, slashable_pairs: found } = await net.capstan.showHistory({ dataDir: path.join(machine.dir, "signer-data") });
    const votes = shares.reduce((sum, share) => sum + share.votes, 0);
    net.report.check(`none in the history of ${machine.name}`, votes > 0 && found === 0, `${found} among ${votes} attestations`);
  }
}

/** @param {Network} net */
export async function runSigner(net) {
  const { report } = net;
  const machines = /** @type {const} */ (["tls", "socket", "tls", "web3signer"]).map((kind, at) => new SignerMachine(net, at + 1, kind));
  const [tls, socket, returning, web3] = machines;
  for (const machine of machines) await machine.makeCertificates();
  const genesis = await fetch(`${net.layout.beaconUrl}/eth/v1/beacon/genesis`);
  const server = startWeb3Signer(web3, JSON.parse(await genesis.text()).data.genesis_fork_version);
  try {
    report.section("every duty through a signer, by the rules of Alan and of Boole");
    await net.reach(firstSlotOf(1) + 1);
    for (const machine of machines) {
      await net.stopOperator(machine.operator);
      await machine.moveIn();
      // This node reads the contract anew, with the signer to check its shares.
      if (machine === socket) rmSync(path.join(machine.nodeDir, "data"), { recursive: true });
      await net.restart(machine.operator);
    }
    const exit = await allDuties(net, machines);
    const unused = Object.keys(REQUESTS).filter((type) => !server.signed.has(type));
    report.check("the test server for web3signer signed every type of request, under the node's root", unused.length + server.errors.length === 0, [`${server.signed.size} types`, ...unused, ...server.errors.slice(0, 3)].join("; "));
    await claimDoctor(tls);

    report.section("signers that fail, and the way back");
    const from = net.slot + 1;
    await restart(tls);
    for (const machine of [tls, socket]) {
      await outage(machine, "killed");
      await outage(machine, "frozen");
    }
    await loseHistory(tls);
    await moveBack(returning);
    claimVotes(net, { from, to: net.slot - 3 });

    report.section("Gloas, the exit, and what is left behind");
    await gloas(net, [tls, socket, web3]);
    const lacking = Object.keys(GLOAS_REQUESTS).filter((type) => !server.signed.has(`${type} of Gloas`));
    report.check("the test server for web3signer signed the requests of Gloas, under the node's root", lacking.length + server.errors.length === 0, [...lacking, ...server.errors.slice(0, 3)].join("; "));
    await moveBack(web3);
    exit.stop();
    claimExit(net, exit);
    for (const machine of [tls, socket]) {
      await net.stopOperator(machine.operator);
      await claimNoSecrets(machine);
    }
    await claimNothingSlashable(net, [tls, socket, returning]);
  } finally {
    server.close();
  }
}
