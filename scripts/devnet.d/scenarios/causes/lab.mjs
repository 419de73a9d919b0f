// What a cause can lay its hands on: each operator's machine, execution client and signer, and the contract.
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { post, rpc, setListening } from "../../lib/http.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { farEnvironment } from "../../network/far/far.mjs";
import { Host } from "../../network/host.mjs";
import { buildDiskLibrary } from "../../network/preload.mjs";
import { startRpcFilter } from "../../network/rpc-filter.mjs";
import { changeConfiguration, writePlainKey } from "../../network/setup/operators.mjs";
import { assignValidators, publicKeyHex } from "../../network/setup/validators.mjs";
import { SignerMachine } from "../../network/signer-machine.mjs";
import { CORE, GHOSTS, REMOTE } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Call } from "../../network/rpc-filter.mjs" */
/** @import { AnyFault, AnyKind } from "../../network/stand-in.mjs" */

/** A validator attests so many epochs after that of its registration. */
const WAITED_EPOCHS = 2;

/** An operator's execution client. */
class Client {
  /** Its head, if it gets no more blocks. @type {number | null} */
  #stalledAt = null;
  #real;
  #filter;

  /** @param {string} real */
  constructor(real) {
    this.#real = real;
    this.#filter = startRpcFilter(real, (call) => this.#answerTo(call));
  }

  async url() {
    return (await this.#filter).url;
  }

  /** @param {Call} call */
  #answerTo(call) {
    if (this.#stalledAt === null) return undefined;
    const [head, [block, ...others] = []] = [`0x${this.#stalledAt.toString(16)}`, call.params];
    if (call.method === "eth_blockNumber") return { result: head };
    if (block === "latest") return /** @type {Promise<object>} */ (post(this.#real, { ...call, params: [head, ...others] }));
    return call.method === "eth_getBlockByNumber" && Number(block) > this.#stalledAt ? { result: null } : undefined;
  }

  /** @param {boolean} isRunning */
  async setRunning(isRunning) {
    const { server, url } = await this.#filter;
    setListening(server, url, isRunning);
  }

  /** @param {boolean} isStalled */
  async setStalled(isStalled) {
    this.#stalledAt = isStalled ? Number(await rpc(this.#real, "eth_blockNumber")) : null;
  }
}

export class Lab {
  /** @type {Map<number, Host>} */
  hosts = new Map();
  /** @type {Map<number, Client>} */
  clients = new Map();
  /** Each is present while its slots say so. @type {AnyFault[]} */
  #faults;
  /** @type {Promise<unknown> | undefined} */
  #ghosts;

  /**
   * @param {Network} net
   * @param {{ kind: AnyKind, operator: number }[]} faults those that machines must be ready for
   */
  constructor(net, faults) {
    this.net = net;
    this.#faults = faults.map(({ kind, operator }) => ({ kind, operators: [operator], from: Infinity, to: Infinity }));
    this.signer = new SignerMachine(net, REMOTE, "socket");
  }

  /** Moves every operator onto its machine. */
  async open() {
    const { net } = this;
    const diskLibrary = await buildDiskLibrary(net.layout);
    const move = async (/** @type {number} */ operator) => {
      const [client, host] = [new Client(net.layout.executionUrl), new Host(net, { operator, faults: this.#faults, diskLibrary })];
      await net.stopOperator(operator);
      if (operator === REMOTE) await this.signer.moveIn();
      const url = await client.url();
      changeConfiguration(net.layout, operator, (text) => text.replace(net.layout.executionUrlOf(operator), url));
      await host.open();
      this.clients.set(operator, client);
      this.hosts.set(operator, host);
    };
    await Promise.all(net.plan.operators.map(move));
  }

  async close() {
    await Promise.all([...this.hosts.values()].map((host) => host.close()));
    await Promise.all([...this.clients.values()].map((client) => client.setRunning(false)));
  }

  /**
   * Begins or ends a fault of a machine, now.
   * @param {{ kind: AnyKind, operator: number, amount?: number }} which
   * @param {boolean} isPresent
   */
  setFault({ kind, operator, amount }, isPresent) {
    const fault = this.#faults.find((one) => one.kind === kind && one.operators.includes(operator));
    if (!fault) throw new Error(`the machine of operator ${operator} is not ready for the fault ${kind}`);
    Object.assign(fault, { amount, from: isPresent ? 0 : Infinity });
    const host = valueAt(this.hosts, operator);
    host.prepare(this.net.slot);
    host.enter(this.net.slot);
  }

  /**
   * Restarts an operator where discovery works and no connection comes about, or back among its peers.
   * @param {number} operator
   * @param {boolean} isCutOff
   */
  async setCutOff(operator, isCutOff) {
    await valueAt(this.hosts, operator).restart(isCutOff ? { ...(await farEnvironment(this.net)), FAR_HIDDEN: "1" } : {});
  }

  /**
   * Changes the configuration of a running operator.
   * @param {number} operator
   * @param {(text: string) => string} change
   */
  async reload(operator, change) {
    changeConfiguration(this.net.layout, operator, change);
    await this.net.capstan.json("reload", "--config", this.net.layout.configFile(operator));
  }

  async #registerGhosts() {
    const { capstan, layout } = this.net;
    const register = async (/** @type {number} */ account) => {
      const key = layout.path("operators", `ghost-${account}.pem`);
      await writePlainKey(key, 2_048);
      const { operator_id: id } = await capstan.registerOperator({ ...layout.sender(account), key });
      if (!GHOSTS.includes(id)) throw new Error(`an operator that never runs was registered as ${id}`);
    };
    await Promise.all(CORE.map(register));
  }

  /**
   * Registers validators with `operator` and three that never run. Returns the slot in which their attestations begin.
   * @param {{ account: number, operator: number, indices: number[] }} input
   */
  async registerWithGhosts({ account, operator, indices }) {
    const { net } = this;
    await (this.#ghosts ??= this.#registerGhosts());
    await assignValidators(net.layout, net.capstan, { account, address: net.state.accounts[account], indices, operators: [operator, ...GHOSTS] });
    return firstSlotOf(net.epoch + WAITED_EPOCHS);
  }

  /**
   * @param {number} account their owner
   * @param {number[]} indices
   */
  removeValidators(account, indices) {
    const { capstan, layout } = this.net;
    return capstan.json("validator", "remove", "--public-key", indices.map(publicKeyHex).join(), "--allow-live", ...senderArgs(layout.sender(account)));
  }
}
