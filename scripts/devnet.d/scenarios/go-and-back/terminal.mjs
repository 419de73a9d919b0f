// Types the commands of the manual's page on the Go node, on the folder of one operator of the local network.
import { mkdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import { capture } from "../../lib/command.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** The page's waits are for such slots. */
const PUBLIC_SLOT_SECONDS = 12;
/** Of one command: an epoch and a half. */
const PATIENCE_SLOTS = 48;

export class Terminal {
  /**
   * Those that commands have set.
   * @type {Record<string, string>}
   */
  variables = {};
  #net;
  #dir;
  /** What a reader's machine has in other places. */
  #places;
  /**
   * No package manager, Docker or systemd runs here: what is done in the place of their commands.
   * @type {[RegExp, string, (() => unknown)?][]}
   */
  #insteads;

  /**
   * @param {Network} net
   * @param {number} operator
   * @param {() => void} startGoNode
   */
  constructor(net, operator, startGoNode) {
    const { layout, processes, program } = net;
    this.#net = net;
    this.#dir = layout.operatorDir(operator);
    const [bin, etc, data] = ["bin", "etc", "lib"].map((name) => path.join(this.#dir, name));
    this.#places = {
      "import ssv config.yaml": `import ssv config.yaml --network '${layout.networkFile}'`,
      // The commands find the package's file by themselves, and it is elsewhere here.
      "capstan doctor": "capstan doctor --config etc/capstan.toml",
      "history show": "history show --config etc/capstan.toml",
      "/etc/capstan": "etc",
      "/var/lib/capstan": '"$PWD"/lib',
      "http://127.0.0.1:5052": layout.beaconUrl,
    };
    const install = () => {
      for (const folder of [bin, etc, data]) mkdirSync(folder, { mode: 0o700 });
      symlinkSync(path.resolve(program), path.join(bin, "capstan"));
    };
    const start = () => processes.start(operatorName(operator), { command: program, args: ["run", "--config", path.join(etc, "capstan.toml")], cwd: data });
    const stop = () => net.stopOperator(operator);
    this.#insteads = [
      [/^sudo apt install /, "the program is put on the path", install],
      [/^sudo chown /, "nothing, as there is one user"],
      [/ docker stop ssv_node$/, "the Go node's process gets SIGTERM", stop],
      [/ docker start ssv_node$/, "the Go node's process is started", startGoNode],
      [/^sudo systemctl enable --now capstan$/, "capstan run is started", start],
      [/^sudo systemctl disable --now capstan$/, "its process gets SIGTERM", stop],
    ];
  }

  /**
   * Returns how the last command that was really typed ended. Throws at one that fails, unless `mayFail`.
   * @param {string} block
   */
  async type(block, { mayFail = false } = {}) {
    /** @type {Awaited<ReturnType<typeof capture>>} */
    let ended = { code: 0, stdout: "", stderr: "" };
    for (const line of block.split("\n")) {
      const [, words, act] = this.#insteads.find(([pattern]) => pattern.test(line)) ?? [];
      this.#net.report.note(`slot ${this.#net.slot}: ${line}${words ? `   # instead: ${words}` : ""}`);
      if (words) await act?.();
      else ended = await this.#run(line);
      if (ended.code !== 0 && !mayFail) throw new Error(`${line} ended with ${ended.code}: ${ended.stdout}${ended.stderr}`);
    }
    return ended;
  }

  /** @param {string} line */
  async #run(line) {
    const { slotMillis } = this.#net;
    const own = Object.entries(this.#places)
      .reduce((text, [printed, here]) => text.replaceAll(printed, () => here), line)
      .replace(/sudo (-u capstan )?capstan /, "capstan ")
      .replace(/sleep (\d+)/, (_all, seconds) => `sleep ${(Number(seconds) / PUBLIC_SLOT_SECONDS) * (slotMillis / 1000)}`);
    // A new command of the page must not reach this machine's own services.
    if (!/^(\w+=\$\()?capstan |^(sleep|until) /.test(own) || own.includes("sudo ")) throw new Error(`the scenario does not know what to do for: ${line}`);
    const variable = /^(\w+)=/.exec(own)?.[1];
    const env = { ...this.variables, PATH: `${path.join(this.#dir, "bin")}:${process.env.PATH}` };
    const ended = await capture("bash", ["-o", "pipefail", "-c", variable ? `${own} && printf %s "$${variable}"` : own], { cwd: this.#dir, env, timeoutMillis: PATIENCE_SLOTS * slotMillis });
    if (variable) this.variables[variable] = ended.stdout;
    return ended;
  }
}
