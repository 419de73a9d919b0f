// The machine of an operator's signer. It is set up by the commands of deploy/manual/SIGNER.md, as they are printed there.
import { copyFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { capture } from "../lib/command.mjs";
import { withoutSamples } from "../lib/pages.mjs";
import { waitFor } from "../lib/wait.mjs";
/** @import { Network } from "./network.mjs" */

const KEY_FILES = ["operator.json", "operator.pass"];

export class SignerMachine {
  /**
   * @param {Network} net
   * @param {number} operator
   * @param {"tls" | "socket" | "web3signer"} kind
   */
  constructor(net, operator, kind) {
    this.net = net;
    this.operator = operator;
    this.kind = kind;
    this.name = `signer-${operator}`;
    this.dir = net.layout.path("operators", this.name);
    this.nodeDir = net.layout.operatorDir(operator);
    // No key ceremonies here, so their port is free.
    this.port = net.layout.ports(operator).dkg;
    this.configFile = path.join(this.nodeDir, "capstan.toml");
    this.localConfig = readFileSync(this.configFile, "utf8");
    mkdirSync(this.dir);
  }

  /**
   * The handbook's code block with these words, for this network.
   * @param {string} words
   */
  #printed(words) {
    const page = withoutSamples("SIGNER.md");
    const blocks = [...page.matchAll(/^```\w+\n([^`]+)```$/gm)].map(([, block]) => block);
    const found = blocks.find((block) => block.includes(words));
    if (!found) throw new Error(`SIGNER.md has no block with "${words}"`);
    return found
      .replace(/10\.0\.0\.5(:\d+)?/g, (_address, port) => (port ? `127.0.0.1:${this.port}` : "127.0.0.1"))
      .replace("hoodi", "../../network.toml")
      .replace(/^capstan /, 'exec "$0" ');
  }

  /**
   * @param {string} cwd
   * @param {string} words
   */
  async #run(cwd, words) {
    const { code, stdout, stderr } = await capture("sh", ["-ec", this.#printed(words), this.net.program], { cwd });
    if (code !== 0) throw new Error(`"${words}" of the manual ended with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  /**
   * @param {string} from
   * @param {string} to
   * @param {string[]} files
   */
  #move(from, to, files) {
    for (const file of files) renameSync(path.join(from, file), path.join(to, file));
  }

  async makeCertificates() {
    await this.#run(this.dir, "openssl req");
    this.#move(this.dir, this.nodeDir, ["node.pem", "node.key"]);
    copyFileSync(path.join(this.dir, "ca.pem"), path.join(this.nodeDir, "ca.pem"));
  }

  /** Moves the stopped operator to this signer. */
  async moveIn() {
    if (this.kind === "web3signer") {
      writeFileSync(this.configFile, this.localConfig + this.#printed("web3signer_url"));
    } else {
      await this.#run(this.nodeDir, "export --config");
      this.#move(this.nodeDir, this.dir, ["history.json", ...KEY_FILES]);
      await this.#run(this.dir, "import --data-dir");
      const key = (await this.#run(this.dir, "key show")).trim().replace(/^.* /s, "");
      let sections = this.#printed("public_key").replace(/LS0t\w+\.\.\./, key);
      if (this.kind === "socket") sections = sections.replace(/address = .*/s, `socket = "../${this.name}/signer.sock"\n`);
      writeFileSync(this.configFile, this.localConfig.replace(/\[operator\]\n.*\n.*\n/, sections));
      this.start();
    }
    await waitFor(`good check of operator ${this.operator}`, () => this.#run(this.nodeDir, "--check"), { deadlineMillis: 20_000 });
  }

  /** Gives the stopped operator its key back. */
  async moveBack() {
    if (this.kind !== "web3signer") {
      await this.stop();
      await this.#run(this.dir, "export --data-dir");
      this.#move(this.dir, this.nodeDir, ["signer-history.json", ...KEY_FILES]);
      await this.#run(this.nodeDir, "import --config");
    }
    writeFileSync(this.configFile, this.localConfig);
  }

  start() {
    const printed = this.#printed("capstan signer");
    const command = this.kind === "socket" ? printed.replace(/--listen .*/, "--socket signer.sock") : printed;
    this.net.processes.start(this.name, { command: "sh", args: ["-c", command, this.net.program], cwd: this.dir });
  }

  /** @param {NodeJS.Signals} [signal] */
  stop(signal) {
    return this.net.processes.stop(this.name, { signal });
  }

  /**
   * What a command of the node prints, whatever its exit code.
   * @param {string} command
   */
  async ask(command) {
    return (await capture(this.net.program, [command, "--config", "capstan.toml", "--json"], { cwd: this.nodeDir })).stdout;
  }

  /** @returns {Promise<{ ready: boolean, signer: { is_up: boolean, shares_loaded: number, signed: number, refused: number, unanswered: number } }>} */
  async status() {
    return JSON.parse(await this.ask("status"));
  }
}
