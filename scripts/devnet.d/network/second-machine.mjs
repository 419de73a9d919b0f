// The second machine of an operator.
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
/** @import { Network } from "./network.mjs" */

/** @typedef {{ is_active: boolean, is_eligible: boolean, fencing_number: number | null, fenced: number, machines: { name: string, not_eligible_codes: string[] }[] }} Standby */

/**
 * A folder with the operator's key and configuration, and nothing else.
 * @param {Network} net
 * @param {number} operator
 * @param {number} place
 */
export function newFolder({ layout }, operator, place) {
  const [from, to] = [layout.operatorDir(operator), layout.operatorDir(place)];
  mkdirSync(to, { mode: 0o700 });
  for (const file of ["operator.json", "operator.pass"]) copyFileSync(path.join(from, file), path.join(to, file));
  const moved = readFileSync(path.join(from, "capstan.toml"), "utf8").replace(/(?<=port = )\d+/g, (port) => String(Number(port) + place - operator));
  writeFileSync(path.join(to, "capstan.toml"), moved);
}
