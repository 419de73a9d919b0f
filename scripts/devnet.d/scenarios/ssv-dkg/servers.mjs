// Each operator twice with one key, once as Capstan and once as ssv-dkg. Owners' signatures are checked at an execution client; no other chain runs.
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { waitFor } from "../../lib/wait.mjs";
import { CERTIFICATE, authoritiesFile, createCertificates, startCeremonyServer } from "../../network/setup/ceremony.mjs";
import { accepts } from "../../network/setup/consensus.mjs";
import { anvil, writeAccountKeys } from "../../network/setup/execution.mjs";
import { createKeys } from "../../network/setup/operators.mjs";
import { playNetwork, publicKeyOf, ssvDkg } from "./networks.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {"Capstan" | "ssv-dkg"} Program */
/** @typedef {Program | "mixed"} Operators of mixed ones, those with odd ids are Capstan */

/** In the folder `ceremonies`: the certificates of all operators. */
export const AUTHORITIES = "certificates.pem";

/**
 * No node runs, so ssv-dkg has the port of its API.
 * @param {Layout} layout
 * @param {Program} program
 * @param {number} operator
 */
const portOf = (layout, program, operator) => layout.ports(operator)[program === "Capstan" ? "dkg" : "api"];

/**
 * The file in the folder `ceremonies` by which both initiators find these operators.
 * @param {Layout} layout
 * @param {Operators} operators
 */
export function writeOperatorsFile(layout, operators) {
  const listed = layout.plan.operators.map((id) => {
    const ofMixed = id % 2 === 1 ? "Capstan" : "ssv-dkg";
    return { id, public_key: publicKeyOf(layout, id), ip: `https://127.0.0.1:${portOf(layout, operators === "mixed" ? ofMixed : operators, id)}` };
  });
  const file = `${operators}.json`;
  writeFileSync(layout.path("ceremonies", file), JSON.stringify(listed));
  return file;
}

/**
 * @param {Network} net
 * @param {{ step: (text: string) => void }} input
 */
export async function startServers({ layout, processes, capstan }, { step }) {
  const { operators } = layout.plan;
  step(`starting the execution client, and ${operators.length} operators of each program`);
  writeAccountKeys(layout, await anvil.start(layout, processes));
  await createKeys(layout, capstan);
  await createCertificates(layout);
  mkdirSync(layout.path("ceremonies"));
  copyFileSync(authoritiesFile(layout), layout.path("ceremonies", AUTHORITIES));
  await playNetwork(layout);
  for (const operator of operators) {
    const port = portOf(layout, "ssv-dkg", operator);
    processes.start(`ssv-dkg-${operator}`, {
      command: ssvDkg(),
      args: [
        ...["start-operator", "--operatorID", String(operator), "--privKey", "operator.json", "--privKeyPassword", "operator.pass", "--port", String(port)],
        ...["--serverTLSCertPath", CERTIFICATE.certificate, "--serverTLSKeyPath", CERTIFICATE.secret, "--ethEndpointURL", layout.executionUrl],
        ...["--outputPath", "ssv-dkg", "--logFilePath", "ssv-dkg.json", "--logLevel", "info"],
      ],
      cwd: layout.operatorDir(operator),
    });
    await Promise.all([startCeremonyServer({ layout, processes, capstan }, operator), waitFor(`ssv-dkg of operator ${operator}`, () => accepts(port), { deadlineMillis: 20_000 })]);
  }
}
