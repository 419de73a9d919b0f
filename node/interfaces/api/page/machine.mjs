// This machine's disks, clock, registry and guards.
import { byId, make, put, row } from "./elements.mjs";
import { diskFact, facts } from "./facts.mjs";
import { node, statusAge } from "./node.mjs";
/** @import { Disk, Fact } from "./types.d.ts" */

/** @param {Fact} fact */
const line = ({ name, text, level, lacks = [] }) => row(name, [text, ...lacks], { "data-level": level });

/** @param {Disk} disk */
function diskLine(disk) {
  const fact = diskFact(disk);
  const made = line(fact);
  const bar = (/** @type {number} */ share, /** @type {string} */ kind) => make("svg:rect", { width: `${(100 * share).toFixed(1)}%`, height: 6, rx: 3, class: kind });
  if (fact.used !== null) made.lastChild?.appendChild(make("svg:svg", { class: "meter", "aria-hidden": "true" }, bar(1, "track"), bar(fact.used, "used")));
  return made;
}

export function showMachine() {
  const { status } = node;
  if (!status) return;
  const all = facts(status, statusAge());
  const details = all.filter((fact) => fact.isDetail);
  put("facts", [...(status.disks ?? []).map(diskLine), ...all.filter((fact) => !fact.isDetail).map(line)]);
  put("facts-all", details.map(line));
  byId("facts-more").hidden = details.length === 0;
}
