// A directory on the machine in which Compose runs the node.
import { chownSync, copyFileSync } from "node:fs";
import path from "node:path";
import { blocks } from "../../lib/pages.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { OUTSIDE, machineLimits } from "./machine.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "./machine.mjs" */

/** Where the machine finds its clients. */
export const CLIENTS = { beacon: `${OUTSIDE}:5052`, execution: `${OUTSIDE}:8545` };
/** What the shipped files ask for. */
const OPEN_FILES = 65_536;

/** @typedef {{ Id: string, RestartCount: number, State: { Running: boolean, ExitCode: number } }} Container */

/** The node's limits, where the machine allows them. With any limit of its own, a container gets none of the machine's defaults. */
export function nodeLimits() {
  const { nofile, nproc } = machineLimits();
  return nofile < OPEN_FILES ? { nofile, nproc } : { nproc };
}

/**
 * The commands that a page prints under a heading, as one block that has `word` in it.
 * @param {string} page
 * @param {string} heading
 * @param {string} word
 */
export function printed(page, heading, word) {
  const block = blocks(page, heading).find((one) => one.includes(word));
  if (!block) throw new Error(`${page} has no command with "${word}" under "${heading}"`);
  return block;
}

export class Installation {
  /**
   * `service` is the node's, `user` its user's number, and `keyFiles` are the operator key and its password in the folder.
   * `stop` is how the manual stops it, `drain` the arguments of that command, and `resume` how it ends the wait after exit code 3.
   * @param {Machine} machine
   * @param {{ folder: string, service: string, user: number, keyFiles: { key: string, password: string }, stop: string, drain: string, resume: string }} input
   */
  constructor(machine, { folder, service, user, keyFiles, stop, drain, resume }) {
    this.machine = machine;
    this.folder = folder;
    this.service = service;
    this.user = user;
    this.keyFiles = keyFiles;
    this.stop = stop;
    this.drain = drain;
    this.resume = resume;
  }

  /** @param {string} name */
  path(name) {
    return this.machine.path(this.folder, name);
  }

  /** @param {...string} lines */
  shell(...lines) {
    return this.machine.shell(this.folder, ...lines);
  }

  /**
   * @param {Network} net
   * @param {number} operator
   */
  giveKeyOf({ layout }, operator) {
    const sources = { [this.keyFiles.key]: "operator.json", [this.keyFiles.password]: "operator.pass" };
    for (const [file, source] of Object.entries(sources)) {
      copyFileSync(path.join(layout.operatorDir(operator), source), this.path(file));
      chownSync(this.path(file), this.user, this.user);
    }
  }

  /** Of the node's container, and not of a second one that runs a command. */
  id() {
    return this.shell(`podman ps --all --quiet --filter label=com.docker.compose.service=${this.service} --filter label=com.docker.compose.oneoff=False`);
  }

  /** @returns {Promise<Container>} */
  async container() {
    return JSON.parse(await this.shell(`podman container inspect ${await this.id()}`))[0];
  }

  /** What the node has printed in this container. */
  async log() {
    return this.shell(`podman logs ${await this.id()} 2>&1`);
  }

  /** Has the engine run the image's health check. Without systemd, Podman does so only when asked. */
  async isHealthy() {
    const { code } = await this.machine.attempt(this.folder, `podman healthcheck run ${await this.id()}`);
    if (code !== 0 && code !== 1) throw new Error(`the health check did not run: code ${code}`);
    return code === 0;
  }

  /** @param {Network} net */
  async healthy(net) {
    await waitFor("healthy container", () => this.isHealthy(), { deadlineMillis: 32 * net.slotMillis, everyMillis: net.slotMillis / 2 });
  }
}
