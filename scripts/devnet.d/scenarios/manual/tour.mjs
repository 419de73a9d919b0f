// The commands of the guides, typed in the directory of operator 1.
import { randomBytes } from "node:crypto";
import { copyFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { capture } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { range } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { chargeFees, topUp } from "../../network/calls.mjs";
import { writeKeystores } from "../../network/setup/validators.mjs";
/** @import { AddressInfo } from "node:net" */
/** @import { Sample } from "../../judge/samples.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const OWNER = 6;
const CONFIG = "--config capstan.toml";
const SENDING = `${CONFIG} --signer-key-file owner.key`;

export class Tour {
  /** @type {Sample[]} */
  runs = [];

  /**
   * @param {Network} net
   * @param {number[]} validators those that the tour registers and exits
   */
  constructor(net, validators) {
    this.net = net;
    this.validators = validators;
    this.dir = net.layout.operatorDir(1);
    this.api = net.layout.apiUrl(1);
  }

  /**
   * Types a command, claims its exit code, and keeps what it printed.
   * @param {string} command
   * @param {number[]} [codes] the exit codes that it may end with
   */
  async #type(command, codes = [0]) {
    const script = `set -o pipefail; capstan() { "$0" "$@"; }; exec 2>&1; ${command}`;
    const { code, stdout } = await capture("bash", ["-c", script, this.net.program], { cwd: this.dir });
    this.runs.push({ command, lines: stdout.trimEnd().split("\n") });
    const isExpected = codes.some((expected) => expected === code);
    this.net.report.check(command, isExpected, isExpected ? `exit code ${code}` : `exit code ${code}: ${stdout}`);
    return stdout;
  }

  /** @param {string} route */
  async #get(route) {
    const body = await request(this.api + route);
    this.runs.push({ command: `curl -s '${this.api}${route}' | jq`, lines: JSON.stringify(body, null, 2).split("\n") });
  }

  /**
   * @param {string} what
   * @param {() => Promise<unknown>} isSo
   */
  #await(what, isSo) {
    return waitFor(what, isSo, { deadlineMillis: 40 * this.net.slotMillis, everyMillis: this.net.slotMillis / 2 });
  }

  async walk() {
    await this.net.ready(1);
    await topUp(this.net, this.net.plan.clusters[0], 10n ** 18n);
    await chargeFees(this.net);
    await this.#setUp();
    // `register` asks who has attested in the last two epochs, and the clusters begin in epoch 1.
    await this.net.reachEndOf(2);
    await this.#register();
    await this.net.reachEndOf(this.net.epoch + 3);
    await this.#watch();
    await this.#receiveEvent();
    await this.#exit();
    await this.#loseQuorum();
    await this.#restore();
    this.runs.push({ command: "journalctl -u capstan -o cat", lines: readFileSync(this.net.layout.path("logs", "operator-1.log"), "utf8").split("\n") });
  }

  async #setUp() {
    const { layout, report } = this.net;
    report.section("a new operator");
    const clients = `--beacon-url ${layout.beaconUrl} --execution-url ${layout.executionUrl} --network ${layout.networkFile}`;
    await this.#type(`capstan init ${clients} --config new/capstan.toml --data-dir new/data`, [0, 1]);
    await this.#type("capstan operator register --config new/capstan.toml --fee 1770000000 --calldata");
    await this.#type(`capstan operator show ${CONFIG} --id 1`);
  }

  async #register() {
    const { layout, report } = this.net;
    report.section("registering validators");
    copyFileSync(layout.accountFile(OWNER), path.join(this.dir, "owner.key"));
    writeKeystores(this.dir, this.validators);
    const owner = `--owner ${this.net.state.accounts[OWNER]}`;
    await this.#type(`capstan operators ${CONFIG}`);
    await this.#type(`capstan operators --network ${layout.networkFile} --execution-url ${layout.executionUrl} --beacon-url ${layout.beaconUrl} --running`);
    await this.#type(`capstan cluster check ${CONFIG} --operators 1,2,3,4 ${owner} --validators 2 --effective-balance 32`);
    await this.#type(`capstan validator split ${CONFIG} ${owner} --operators 1,2,3,4 --keystore keystores --password-file password --out keyshares.json`);
    await this.#type(`capstan validator register ${CONFIG} --keyshares keyshares.json --days 365 --safe-batch batch.json`);
    await this.#type(`capstan validator register ${SENDING} --keyshares keyshares.json --days 365`);
    await this.#type(`capstan account fee-recipient ${SENDING} --recipient ${this.net.state.accounts[OWNER + 1]}`);
    await this.#type(`capstan cluster deposit ${SENDING} --operators 1,2,3,4 --days 500`);
    await this.#type(`capstan cluster list ${CONFIG} ${owner}`);
  }

  async #watch() {
    const { net } = this;
    net.report.section("watching");
    const operators = net.plan.operators.map((id) => `--operator-api ${id}=${net.layout.apiUrl(id)}`).join(" ");
    // The validators of genesis have no withdrawal address.
    await this.#type(`capstan validator ready ${CONFIG} --keyshares keyshares.json --waive withdrawal --api-url ${this.api} ${operators}`, [0, 1, 3]);
    const asked = ["status", "doctor", "validators", "duties", `duty ${net.slot - 3}`, `duty ${net.slot - 4} --role attester`, "rewards", "rewards --by block", "registry digest", "events --type validator.assigned"];
    for (const command of [...asked, "checkpoint write --out hoodi.checkpoint", "report --out report.tar"]) await this.#type(`capstan ${command} ${CONFIG}`);
    await this.#type("capstan checkpoint show hoodi.checkpoint");
    for (const route of ["/v1/status", "/v1/validators?limit=1", "/v1/clusters", "/v1/peers", `/v1/duties?from_slot=${net.slot - 6}&to_slot=${net.slot - 3}`]) await this.#get(route);
  }

  async #receiveEvent() {
    this.net.report.section("a webhook");
    const receiver = createServer((delivery, response) => delivery.resume().on("end", () => response.end()));
    await new Promise((resolve) => receiver.listen(0, "127.0.0.1", () => resolve(null)));
    const { port } = /** @type {AddressInfo} */ (receiver.address());
    const webhook = `[[webhook]]\nname = "receiver"\nurl = "http://127.0.0.1:${port}/"\nsecret_file = "webhook.secret"\nallow_private = ["127.0.0.1"]\n`;
    writeFileSync(path.join(this.dir, "subscribers.toml"), webhook);
    for (const secret of ["webhook.secret", "api.token"]) writeFileSync(path.join(this.dir, secret), randomBytes(32).toString("base64"), { mode: 0o600 });
    const config = path.join(this.dir, "capstan.toml");
    writeFileSync(config, readFileSync(config, "utf8").replace("[api]", '[events]\nsubscribers_file = "subscribers.toml"\n\n[api]\ntoken_file = "api.token"'));
    await this.#type(`capstan reload ${CONFIG}`);
    await this.#type(`capstan events test ${CONFIG}`);
    await this.net.reach(this.net.slot + 1);
    await this.#type(`capstan events subscribers ${CONFIG}`);
    receiver.close().closeAllConnections();
  }

  async #exit() {
    this.net.report.section("exiting validators");
    const status = `capstan validator status ${CONFIG} --beacon-url ${this.net.layout.beaconUrl} --keyshares keyshares.json`;
    await this.#type(status);
    await this.#type(`capstan validator exit ${SENDING} --keyshares keyshares.json`);
    await this.#await("the exit", async () => (await this.net.beacon.validator(this.validators[0])).status === "active_exiting");
    await this.#type(status);
    await this.#type(`capstan validator remove ${SENDING} --keyshares keyshares.json`, [1]);
  }

  async #loseQuorum() {
    const { net } = this;
    net.report.section("a lost quorum");
    await Promise.all([3, 4].map((operator) => net.stopOperator(operator)));
    const slot = net.slot + 1;
    await net.reach(slot + 2 * 8);
    await this.#type(`capstan status ${CONFIG}`);
    await this.#type(`capstan duties ${CONFIG} --failed`);
    // Each operator leads the first round in one of four slots.
    for (const failed of range({ first: slot, last: slot + 7 })) await this.#type(`capstan duty ${failed} ${CONFIG} --role attester`, [0, 1]);
    await net.stopOperator(2);
    await this.#await("the loss of all peers", async () => (await net.status(1))?.causes.some(({ code }) => code === "no_peers"));
    await this.#type(`capstan status ${CONFIG}`);
    for (const operator of [2, 3, 4]) net.startOperator(operator);
  }

  async #restore() {
    const { net } = this;
    net.report.section("backup and restore");
    await this.#type(`capstan backup ${CONFIG} --out backup.tar`);
    await this.#type(`capstan drain ${CONFIG}`);
    await this.#await("the end of the process", async () => !net.isRunning(1));
    await this.#type(`capstan run --check ${CONFIG}`);
    for (const command of ["show", "export --out history.json", "import history.json"]) await this.#type(`capstan history ${command} ${CONFIG}`);
    renameSync(path.join(this.dir, "data"), path.join(this.dir, "data.lost"));
    await this.#type(`capstan restore backup.tar ${CONFIG}`);
    net.startOperator(1);
    await this.#await("the restored operator", async () => (await net.status(1))?.ready);
  }
}
