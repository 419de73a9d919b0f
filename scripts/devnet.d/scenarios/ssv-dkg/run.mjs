// Key ceremonies with the real ssv-dkg on either side, and in committees of both programs.
import { readFileSync } from "node:fs";
import { rpc } from "../../lib/http.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { CEREMONY } from "../../lib/plans.mjs";
import { INITIATORS, OWNER, isCompounding, verified } from "./initiators.mjs";
import { playedNetwork, ssvDkg, ssvDkgVersion } from "./networks.mjs";
import { writeOperatorsFile } from "./servers.mjs";
/** @import { DepositEntry, Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Request } from "./initiators.mjs" */
/** @import { Operators, Program } from "./servers.mjs" */

/** @satisfies {Plan} */
export const SSV_DKG = { ...CEREMONY, name: "ssv-dkg", operators: [1, 2, 3, 4, 5, 6, 7], helper: null, clusters: [] };

/** ssv-dkg 3.1 listens on all addresses, and no flag changes that. */
export function needsSsvDkg() {
  ssvDkg();
  needsIsolation();
}

/** @type {[Program, Operators][]} */
const PAIRINGS = [["Capstan", "ssv-dkg"], ["ssv-dkg", "Capstan"], ["Capstan", "mixed"], ["ssv-dkg", "mixed"]];
const [WITHDRAWAL, OTHER_WITHDRAWAL] = ["11", "22"].map((byte) => `0x${byte.repeat(20)}`);
/** As many as Capstan holds at once. */
const MANY = 20;

/** @typedef {{ keys: string, proofs: string }} Made */

/**
 * Holds a ceremony about several validators and judges its files. Returns null if it failed.
 * @param {Network} net
 * @param {{ title: string, initiator: Program, request: Request, before?: Made }} input `before` has the keys that must stay
 * @returns {Promise<Made | null>}
 */
function claimCeremony(net, { title, initiator, request, before }) {
  const claim = `${title}: ssv-dkg verify accepts the ${request.verb}, and it is as asked for`;
  return net.report.attempt(claim, async () => {
    const began = Date.now();
    await INITIATORS[initiator].hold(net, { ...request, proofs: before?.proofs });
    const folder = await verified(net, request);
    /** @param {string} name */
    const read = (name) => readFileSync(net.layout.path("ceremonies", folder, name), "utf8");
    /** @type {DepositEntry[]} */
    const deposits = JSON.parse(read("deposit_data.json"));
    /** @type {{ version: string, shares: { payload: { operatorIds: number[] } }[] }} */
    const { version, shares } = JSON.parse(read("keyshares.json"));
    const credentials = `${isCompounding(request) ? "02" : "01"}${"00".repeat(11)}${request.withdrawal.slice(2)}`;
    const committee = (request.newOperators ?? request.operators).join();
    const right = deposits.filter((deposit, at) => deposit.amount === request.gwei && deposit.withdrawal_credentials === credentials && shares[at]?.payload.operatorIds.join() === committee);
    const keys = deposits.map(({ pubkey }) => pubkey).join();
    const isSame = keys === (before?.keys ?? keys);
    const measured = `${right.length} of ${request.validators} validators with operators ${committee} in a file ${version}${isSame ? "" : ", but other keys"}, in ${Math.round((Date.now() - began) / 1000)} s`;
    const isRight = right.length === request.validators && isSame && version === request.network.fileVersion;
    return net.report.check(claim, isRight, measured) ? { keys, proofs: `${folder}/proofs.json` } : null;
  });
}

/**
 * Ping, new keys, new signatures for another withdrawal address, and new shares for a committee that loses one operator.
 * @param {Network} net
 * @param {{ title: string, initiator: Program, request: Request }} input
 */
async function claimPairing(net, { title, initiator, request }) {
  const { report, plan } = net;
  const claim = `${title}: ping finds all ready`;
  await report.attempt(claim, async () => {
    const ready = await INITIATORS[initiator].ping(net, request);
    report.check(claim, ready === plan.operators.length, `${ready} of ${plan.operators.length}`);
  });
  const first = await claimCeremony(net, { title, initiator, request });
  if (!first) return;
  const anew = { ...request, withdrawal: OTHER_WITHDRAWAL, gwei: 64e9, nonce: 2 };
  const second = await claimCeremony(net, { title, initiator, before: first, request: { ...anew, verb: "resign", out: `${request.out}-resign` } });
  if (!second) return;
  await claimCeremony(net, { title, initiator, before: second, request: { ...anew, verb: "reshare", newOperators: [2, 3, 4, 5], nonce: 4, out: `${request.out}-reshare` } });
}

/** @param {Network} net */
export async function runSsvDkg(net) {
  const { layout, plan, report } = net;
  report.section(`ceremonies with ssv-dkg ${await ssvDkgVersion()}`);
  const network = await playedNetwork();
  /** @type {string[]} */
  const accounts = await rpc(layout.executionUrl, "eth_accounts");
  /** @param {[Program, Operators]} pairing */
  const asking = ([initiator, operators]) => {
    const operatorsFile = writeOperatorsFile(layout, operators);
    /** @type {Request} */
    const request = { verb: "init", network, operatorsFile, operators: [1, 2, 3, 4], validators: 2, owner: accounts[OWNER], withdrawal: WITHDRAWAL, gwei: 32e9, nonce: 0, out: `${initiator}-asks-${operators}` };
    return { title: `${initiator} asks ${operators} operators`, initiator, request };
  };
  // Side by side: an operator of ssv-dkg 3.1 spends twenty seconds of each ceremony waiting.
  await Promise.all(PAIRINGS.map(asking).map((pairing) => claimPairing(net, pairing)));
  const many = asking(["Capstan", "mixed"]);
  await claimCeremony(net, { ...many, request: { ...many.request, operators: plan.operators, validators: MANY, out: "many" } });
}
