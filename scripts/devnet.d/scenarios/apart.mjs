// The program in which `runApart` runs one scenario, with the preset that its environment names.
import { endOnInterrupt } from "../lib/interrupt.mjs";
import { Layout } from "../lib/layout.mjs";
import { Processes } from "../lib/processes.mjs";
import { Report } from "../lib/report.mjs";
import { SCENARIOS } from "./list.mjs";
import { runScenario } from "./one.mjs";
/** @import { Order, Told } from "./one.mjs" */

/** @type {Promise<unknown>} */
let sent = Promise.resolve();
/** @param {Told} told */
function tell(told) {
  sent = new Promise((resolve) => process.send?.(told, undefined, {}, resolve));
}

/** Leaves the printing to the program that started this one. */
class ToldReport extends Report {
  /** @param {string} section */
  section(section) {
    tell({ section });
  }

  /** @param {string} note */
  note(note) {
    tell({ note });
  }

  /** @param {Parameters<Report["check"]>} check */
  check(...check) {
    tell({ check });
    return super.check(...check);
  }
}

/** @type {Order} */
const { name, ...order } = JSON.parse(process.argv[2]);
endOnInterrupt(new Processes(new Layout({ dir: order.options.dir })));
// A signal to that program alone does not reach this one.
process.on("disconnect", () => process.kill(process.pid, "SIGTERM"));
await runScenario(name, { ...order, scenario: SCENARIOS[name], report: new ToldReport(() => {}), step: (step) => tell({ step }) });
await sent;
process.exit(0);
