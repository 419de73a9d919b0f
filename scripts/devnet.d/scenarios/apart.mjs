// The program in which `runPartApart` runs one part, with the preset that its environment names.
import { endOnInterrupt } from "../lib/interrupt.mjs";
import { Layout } from "../lib/layout.mjs";
import { Processes } from "../lib/processes.mjs";
import { Report } from "../lib/report.mjs";
import { PARTS } from "./list.mjs";
import { runPart } from "./part.mjs";
/** @import { Order, Told } from "./part.mjs" */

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
await runPart(name, { ...order, part: PARTS[name], report: new ToldReport(() => {}), step: (step) => tell({ step }) });
await sent;
process.exit(0);
