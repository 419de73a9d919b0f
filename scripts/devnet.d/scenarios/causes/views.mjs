// The four views of an operator, each read as its user would: status and alerts in every slot, page and doctor when they are asked for.
import { appendFileSync } from "node:fs";
import path from "node:path";
import { launch } from "../../../page.d/browser.mjs";
import { capture } from "../../lib/command.mjs";
import { repository } from "../../lib/layout.mjs";
import { sleep } from "../../lib/wait.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
/** @import { Cause } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Look, Named, Reading } from "./judge.mjs" */

/** Each decrypts a key first. Five at once would starve the beacon node, which would be one more cause. */
const DOCTOR_GAP_MILLIS = 1_000;

/** @typedef {{ grade: string, what: string, code?: string | null, explained_by?: string | null }} Check */

/** @type {(causes?: Cause[]) => Named[]} */
const namedIn = (causes = []) => causes.map(({ code, fault, operators, explained_by }) => ({ code, fault, operators, isRoot: !explained_by }));

export class Views {
  #net;
  #prometheus;
  /** One tab for all: an open page would work in every slot. */
  #tab = launch().then((browser) => browser.newPage());
  /** @type {Promise<unknown>} */
  #browsing = Promise.resolve();
  #nextDoctor = 0;

  /** @param {Network} net */
  constructor(net) {
    this.#net = net;
    const nodes = Object.fromEntries(net.plan.operators.map((operator) => [operator, net.layout.apiUrl(operator)]));
    this.#prometheus = new Prometheus(net, { ruleFiles: [path.join(repository, "deploy", "alerts.yml")], jobs: { capstan: nodes }, keepsOrder: true });
  }

  async open() {
    await Promise.all([this.#tab, this.#prometheus.ready()]);
  }

  async close() {
    await (await this.#tab).context().browser()?.close();
  }

  /** The slot, with its fraction. */
  get now() {
    return (Date.now() - this.#net.genesisMillis) / this.#net.slotMillis;
  }

  /**
   * Writes down what was seen or done, in full.
   * @param {object} entry
   */
  keep(entry) {
    appendFileSync(this.#net.layout.path("logs", "causes.jsonl"), `${JSON.stringify({ at: Number(this.now.toFixed(2)), ...entry })}\n`);
  }

  /** @returns {Promise<Look>} */
  async look() {
    const [net, at] = [this.#net, this.now];
    const [raised, ...told] = await Promise.all([this.#prometheus.alertsNow(), ...net.plan.operators.map((operator) => this.#status(operator))]);
    const alerts = raised.map(({ instance, name, labels, severity, state, codes }) => ({ operator: Number(instance), name, id: JSON.stringify(labels), severity, isFiring: state === "firing", codes }));
    this.keep({ view: "alerts", alerts });
    return { at, statuses: told.flat(), alerts };
  }

  /**
   * @param {number} operator
   * @returns {Promise<Reading[]>} none without an answer
   */
  async #status(operator) {
    const [at, status] = [this.now, await this.#net.status(operator)];
    this.keep({ view: "status", operator, ready: status?.ready, causes: status?.causes ?? status?.not_ready_because });
    return status ? [{ view: "status", operator, at, isReady: status.ready, causes: namedIn(status.causes) }] : [];
  }

  /**
   * @param {number} operator
   * @returns {Promise<Reading>}
   */
  page(operator) {
    const read = this.#browsing.then(() => this.#readPage(operator));
    this.#browsing = read.catch(() => {});
    return read;
  }

  /**
   * @param {number} operator
   * @returns {Promise<Reading>}
   */
  async #readPage(operator) {
    const tab = await this.#tab;
    await tab.goto(this.#net.layout.apiUrl(operator));
    const { ready, causes, text } = await tab.locator('#state:not([data-level="none"])').evaluate((state) => ({
      ready: state.dataset.ready,
      text: /** @type {HTMLElement} */ (state).innerText,
      causes: [.../** @type {NodeListOf<HTMLElement>} */ (state.querySelectorAll("li[data-code]"))].map(({ dataset }) => ({ ...dataset })),
    }));
    const at = this.now;
    await tab.goto("about:blank");
    this.keep({ view: "page", operator, causes, text });
    const named = causes.map(({ code = "", fault, operators = "", explainedBy }) => ({ code, fault, operators: operators.split(",").filter(Boolean).map(Number), isRoot: !explainedBy }));
    return { view: "page", operator, at, isReady: ready === "true", causes: named };
  }

  /**
   * @param {number} operator
   * @param {Record<string, string>} env of its machine
   * @returns {Promise<Reading>}
   */
  async doctor(operator, env) {
    const { program, layout } = this.#net;
    const turn = Math.max(Date.now(), this.#nextDoctor);
    this.#nextDoctor = turn + DOCTOR_GAP_MILLIS;
    await sleep(turn - Date.now());
    const { stdout } = await capture(program, ["doctor", "--config", "capstan.toml", "--json"], { cwd: layout.operatorDir(operator), env });
    /** @type {{ causes?: Cause[], checks: Check[] }} */
    const { causes, checks } = JSON.parse(stdout);
    this.keep({ view: "doctor", operator, causes, checks: checks.filter(({ grade }) => grade !== "ok") });
    // Without a code, only a failure counts: a warning is no verdict on a cause.
    const findings = checks.filter(({ grade, code, explained_by }) => !explained_by && (grade === "failed" || (grade === "warning" && code))).map(({ code, what }) => code ?? `${what} check`);
    return { view: "doctor", operator, at: this.now, causes: namedIn(causes), findings };
  }
}
