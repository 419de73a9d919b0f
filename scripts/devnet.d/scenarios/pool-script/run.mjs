// The script of POOLS.md, as printed, takes a validator from its keystore to its exit.
import { copyFileSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { capture } from "../../lib/command.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { blocks } from "../../lib/pages.mjs";
import { POOL } from "../../lib/plans.mjs";
import { sleep } from "../../lib/wait.mjs";
import { chargeFees } from "../../network/calls.mjs";
import { FORK_VERSION } from "../../network/setup/ceremony.mjs";
import { depositOf } from "../../network/setup/deposits.mjs";
import { writeKeystores } from "../../network/setup/validators.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const OPERATORS = [1, 2, 3, 4];

/**
 * Four operators at work for another owner. The script is told nothing of their nodes.
 * @satisfies {Plan}
 */
export const POOL_SCRIPT = { ...POOL, name: "pool-script", operators: OPERATORS, clusters: [{ account: 0, operators: OPERATORS, first: 0, last: 15 }] };

const OWNER = 7;
/** The first after those of genesis, so it gets the index of its key. */
const VALIDATOR = POOL_SCRIPT.validators;
/** Twice what the deposit, the activation and the exit take. */
const MOST_EPOCHS = 44;

/**
 * Writes the files that the script's reader has, and returns its variables.
 * @param {Network} net
 * @param {string} dir
 */
function prepare(net, dir) {
  const { layout, state } = net;
  const owner = state.accounts[OWNER];
  const { keystores, passwordFile } = writeKeystores(dir, [VALIDATOR]);
  renameSync(keystores, path.join(dir, "validator_keys"));
  renameSync(passwordFile, path.join(dir, "keystore.pass"));
  copyFileSync(layout.accountFile(OWNER), path.join(dir, "owner.key"));
  writeFileSync(path.join(dir, "deposit_data.json"), JSON.stringify([depositOf(VALIDATOR, { withdrawal: owner, forkVersion: FORK_VERSION })]));

  const bin = path.join(dir, "bin");
  mkdirSync(bin);
  symlinkSync(path.resolve(net.program), path.join(bin, "capstan"));
  // This network has no deposit contract: its beacon node takes the requests.
  const requests = `map({ pubkey, withdrawal_credentials, signature } + { amount: (.amount | tostring), index: "${VALIDATOR}" } | (.pubkey, .withdrawal_credentials, .signature) |= "0x" + .)`;
  const post = `curl --silent --show-error --fail --noproxy '*' --json @- ${layout.beaconUrl}/devnet/deposits`;
  writeFileSync(path.join(bin, "send-deposits"), `#!/bin/sh\njq '${requests}' "$1" | ${post}\n`, { mode: 0o700 });
  return {
    PATH: `${bin}:${process.env.PATH}`,
    NETWORK: layout.networkFile,
    EXECUTION: layout.executionUrl,
    BEACON: layout.beaconUrl,
    OWNER: owner,
    WITHDRAWAL: owner,
    OPERATORS: OPERATORS.join(),
    PAUSE: String(net.state.secondsPerSlot),
  };
}

/**
 * The epochs in which the beacon node has seen the validator attest, until `isOver`.
 * @param {Network} net
 * @param {() => boolean} isOver
 */
async function attestedEpochs(net, isOver) {
  /** @type {Set<number>} */
  const epochs = new Set();
  while (!isOver()) {
    const epoch = net.epoch - 1;
    // The beacon node knows no such validator before the deposit.
    const live = await net.beacon.live(epoch, [VALIDATOR]).catch(() => []);
    if (live.length > 0) epochs.add(epoch);
    await sleep(net.slotMillis);
  }
  return [...epochs];
}

/** @param {Network} net */
export async function runPoolScript(net) {
  const { layout, report } = net;
  const script = blocks("POOLS.md", "A script from the keystore to the exit").join("\n\n");
  const dir = layout.path("staking", "script");
  const env = prepare(net, dir);
  await chargeFees(net);
  // The operators' record on the chain begins with epoch 1.
  await net.reachEndOf(2);

  report.section("the script");
  report.check("it has no waiver, and asks no node's API", !/--(waive|allow|trust|ignore|api-url|operator-api|node-url|config)/.test(script), `${script.split("\n").length} lines`);
  let isOver = false;
  const watching = attestedEpochs(net, () => isOver);
  const timeoutMillis = MOST_EPOCHS * SLOTS_PER_EPOCH * net.slotMillis;
  const { code, stdout, stderr } = await capture("bash", ["-c", script], { cwd: dir, env, timeoutMillis }).finally(() => (isOver = true));
  writeFileSync(layout.path("logs", "script.log"), stdout + stderr);
  const attested = await watching;
  report.check("it ends with 0", code === 0, code === 0 ? `in epoch ${net.epoch}` : `${code}: ${stderr.slice(-1000)}`);
  if (code !== 0) return;

  report.check("the validator has attested", attested.length > 0, `in epochs ${attested.join(" ")}`);
  const { status } = await net.beacon.validator(VALIDATOR);
  report.check("it has exited, and was not slashed", /^(exited_unslashed|withdrawal)/.test(status), status);
  /** @type {{ clusters: { validators: number, balance: string }[] }} */
  const { clusters } = await net.capstan.json("cluster", "list", "--owner", env.OWNER, "--network", env.NETWORK, "--execution-url", env.EXECUTION);
  const left = clusters.map(({ validators, balance }) => `${validators} validators, ${balance} wei`).join("; ");
  report.check("its cluster is empty", left === "0 validators, 0 wei", left);
}
