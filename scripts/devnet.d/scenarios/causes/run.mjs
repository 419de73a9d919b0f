// One known cause after the other is put in: status, page, doctor and the first alert must all name it, and nobody who is innocent.
import { writeFileSync } from "node:fs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { sleep } from "../../lib/wait.mjs";
import { faketimeLibrary } from "../../network/faketime.mjs";
import { startRelay } from "../../network/relay-process.mjs";
import { roundsNamed } from "./causes.mjs";
import { mountDisk } from "./disk.mjs";
import { flawOf, injusticesOf, leftOf, rowsOf, surplusPagesOf, tableOf } from "./judge.mjs";
import { Lab } from "./lab.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Injection } from "./causes.mjs" */
/** @import { Alert, Round, Row } from "./judge.mjs" */
/** @import { Views } from "./views.mjs" */

/** The most slots from an injection to the answers of all four views, and from its end to a healthy network. */
const PATIENCE = { answer: 28, healing: 20 };
/** Operators sign no votes of the first epoch. */
const WARM_SLOT = 12;
/** When in a slot the operators are asked: its attestations are done. */
const ASKED = 0.6;

export function needsCauses() {
  needsIsolation();
  faketimeLibrary();
}

/**
 * Ends before genesis: an operator that moves to its machine by then sits out no epoch.
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startCauses(net, input) {
  for (const operator of net.plan.operators) await mountDisk(net.layout.dataDir(operator));
  await startRelay(net, input.secondsPerSlot);
  await net.start({ ...input, beaconOptions: { builder: net.layout.relayUrl }, isEarly: true });
}

class Run {
  /** The alerts of the last look. @type {Alert[]} */
  #alerts = [];

  /**
   * @param {Lab} lab
   * @param {Views} views
   */
  constructor(lab, views) {
    this.lab = lab;
    this.views = views;
    this.net = lab.net;
  }

  /** @param {number} slot with its fraction */
  #until(slot) {
    return sleep((slot - this.views.now) * this.net.slotMillis);
  }

  /** Takes the beacon nodes into the next slot unless this one is young, and looks at everybody. */
  async #look() {
    const slot = Math.ceil(this.views.now - ASKED);
    await this.#until(slot);
    for (const host of this.lab.hosts.values()) host.enter(slot);
    await this.#until(slot + ASKED + 0.01);
    const look = await this.views.look();
    this.#alerts = look.alerts;
    return look;
  }

  /**
   * Does this to each cause at once. One that breaks does not stop the others.
   * @template T
   * @param {string} what
   * @param {Injection[]} injections
   * @param {(injection: Injection) => Promise<T> | T} deed
   */
  #toEach(what, injections, deed) {
    this.views.keep({ what, causes: injections.map(({ name }) => name) });
    return Promise.all(injections.map((injection) => this.net.report.attempt(`the ${what} of ${injection.name}`, () => deed(injection))));
  }

  /**
   * Opens the page of a watched operator and runs its doctor.
   * @param {Round} round
   * @param {number} operator
   */
  #consult({ readings }, operator) {
    const asked = { page: this.views.page(operator), doctor: this.views.doctor(operator, valueAt(this.lab.hosts, operator).clock) };
    return Promise.all(Object.entries(asked).map(([view, reading]) => this.net.report.attempt(`the ${view} of operator ${operator}`, async () => readings.push(await reading))));
  }

  /** @param {Round} round */
  async #awaitAnswers(round) {
    /** @type {Map<number, Promise<unknown>>} */
    const consulted = new Map();
    for (let isOver = false; !isOver; ) {
      const look = await this.#look();
      round.looks.push(look);
      isOver = look.at >= round.began + PATIENCE.answer || rowsOf(round).every(({ isAnswered }) => isAnswered);
      for (const truth of round.truths) {
        // At the end also where the status is wrong, for the table.
        const isDue = (/** @type {number} */ operator) => isOver || look.statuses.some((status) => status.operator === operator && flawOf(status, truth) === null);
        for (const operator of truth.watched) if (!consulted.has(operator) && isDue(operator)) consulted.set(operator, this.#consult(round, operator));
      }
    }
    await this.#lookWhile(round, Promise.all(consulted.values()));
  }

  /**
   * @param {Round} round
   * @param {Promise<unknown>} work
   */
  async #lookWhile({ looks }, work) {
    const done = work.then(() => true);
    while (!(await Promise.race([done, sleep(0.1 * this.net.slotMillis)]))) looks.push(await this.#look());
  }

  /**
   * Returns what is left when patience ends.
   * @param {Pick<Round, "looks" | "truths">} round
   */
  async #awaitHealth({ looks, truths }) {
    for (const last = this.views.now + PATIENCE.healing; ; ) {
      const look = await this.#look();
      looks.push(look);
      const left = this.net.plan.operators.flatMap((operator) => leftOf(look, operator, truths).map((what) => `operator ${operator}: ${what}`));
      if (left.length === 0 || look.at >= last) return left;
    }
  }

  /**
   * @param {Injection[]} injections
   * @param {boolean} isFirst
   */
  async round(injections, isFirst) {
    const { lab, views } = this;
    const { report } = this.net;
    report.section(injections.map(({ name }) => name).join("; "));
    await this.#until(0);
    const starts = await this.#toEach("preparation", injections, ({ prepare }) => prepare?.(lab));
    if (isFirst) {
      await this.#until(WARM_SLOT);
      // What was prepared may begin meanwhile.
      const prepared = injections.filter(({ prepare }) => prepare).map((injection) => ({ ...injection, isForGood: true }));
      const left = await this.#awaitHealth({ looks: [], truths: prepared });
      report.check("nothing is named before anything is put in", left.length === 0, left.join("; ") || `slot ${this.net.slot}`);
    }
    await this.#until(Math.max(...starts.map((start) => start ?? 0)));

    /** @type {Round} */
    const round = { truths: injections, began: views.now, mended: Infinity, before: this.#alerts, looks: [], readings: [] };
    await this.#lookWhile(round, this.#toEach("injection", injections, ({ inject }) => inject(lab)));
    await this.#awaitAnswers(round);
    round.mended = views.now;
    await this.#lookWhile(round, this.#toEach("mending", injections, ({ mend }) => mend(lab)));
    const left = await this.#awaitHealth(round);

    const rows = rowsOf(round);
    for (const { name, operator, status, flaws } of rows) report.check(`all four views of operator ${operator} name the cause: ${name}`, flaws.length === 0, flaws.join("; ") || status.says);
    const [unjust, surplus] = [injusticesOf(round), surplusPagesOf(round)];
    report.check("no view of any operator names an innocent party", unjust.length === 0, unjust.join("; ") || `${round.looks.length} looks at ${this.net.plan.operators.length} operators`);
    report.check("a cause pages once, and only where it stops duties", surplus.length === 0, surplus.join("; ") || `${rows.reduce((sum, { pages }) => sum + pages, 0)} pages at the watched operators`);
    report.check("everything heals", left.length === 0, [`after ${Math.ceil(views.now - round.mended)} slots`, ...left].join("; "));
    return rows;
  }
}

/**
 * @param {Network} net
 * @param {{ causes?: string[] }} options
 */
export async function runCauses(net, { causes = [] }) {
  const { layout, report } = net;
  const rounds = roundsNamed(causes);
  const lab = new Lab(net, rounds.flat().flatMap(({ faults = [] }) => faults));
  // only this needs the browser's packages
  const views = new (await import("./views.mjs")).Views(net);
  /** @type {Row[]} */
  const rows = [];
  try {
    await Promise.all([lab.open(), views.open()]);
    const run = new Run(lab, views);
    for (const injections of rounds) rows.push(...((await report.attempt("the round", () => run.round(injections, injections === rounds[0]))) ?? []));
  } finally {
    await Promise.all([lab.close(), views.close()]);
  }
  report.section("what each view names first, and after how many slots");
  const table = tableOf(rows);
  for (const line of table) report.note(line);
  writeFileSync(layout.path("logs", "causes.md"), `${table.join("\n")}\n`);
  report.note(`all that was seen is in ${layout.path("logs", "causes.jsonl")}`);
}
