// The registry contract: where it is deployed, its version, and its calls and events.
import { Text } from "../files.mjs";
import { equal, lists } from "../findings.mjs";
import { Builtin } from "./builtin.mjs";
/** @import { Commit } from "../clones.mjs" */
/** @import { Check, Sides } from "../findings.mjs" */

/** @typedef {{ type: string, indexed?: boolean, components?: Parameter[] }} Parameter */
/** @typedef {{ type: string, name: string, inputs: Parameter[] }} Entry */

/** @type {Check} */
export const deployments = ({ theirs, ours }) =>
  Object.entries({ mainnet: "mainnet", hoodi: "hoodi-prod" }).map(([name, folder]) => {
    const proxy = () => Text.of(theirs, `deployments/${folder}/config.json`).find(/"ssvNetworkProxy": *"(\w+)"/, "ssvNetworkProxy").toLowerCase();
    return equal(`${name}: contract`, proxy, new Builtin(ours, name).contract);
  });

/** @param {Commit} contracts */
const versionOf = (contracts) => Text.of(contracts, "contracts/libraries/CoreLib.sol").block(/function getVersion\(.*\{/, "getVersion").find(/"(.+)"/, "version");

/**
 * @param {Parameter} parameter
 * @returns {string}
 */
function typeOf({ type, indexed, components }) {
  const whole = components ? type.replace("tuple", `(${components.map(typeOf).join(",")})`) : type;
  return indexed ? `${whole} indexed` : whole;
}

/**
 * @param {Commit} contracts
 * @param {string} kind
 */
function theirSignatures(contracts, kind) {
  /** @type {Entry[]} */
  const entries = ["SSVNetwork", "SSVNetworkViews"].flatMap((name) => JSON.parse(contracts.read(`abis/${name}.json`)));
  const found = entries.filter(({ type }) => type === kind).map(({ name, inputs }) => `${name}(${inputs.map(typeOf).join(",")})`);
  if (found.length === 0) throw new Error(`no ${kind} in abis`);
  return found;
}

/**
 * Those of our newest version.
 * @param {Sides["ours"]} ours
 * @param {string} kind
 */
function ourSignatures(ours, kind) {
  const newest = ours.list("contracts-abi/abi/v*.abi").at(-1) ?? "contracts-abi/abi/v*.abi";
  const text = new Text(newest, ours.read("contracts-abi/abi/shared.abi") + ours.read(newest));
  /**
   * @param {string} parameter
   * @returns {string}
   */
  function withoutName(parameter) {
    const [type, word] = parameter.trim().split(" ");
    const members = new RegExp(`struct ${type.replace("[]", "")} \\{(.+); \\}`).exec(text.text)?.[1];
    const whole = members ? type.replace(/^\w+/, `(${members.split(";").map(withoutName).join(",")})`) : type;
    return word === "indexed" ? `${whole} indexed` : whole;
  }
  const declarations = text.findAll(new RegExp(`^${kind} (\\w+\\(.*?\\))`, "gm"), kind);
  return declarations.map((one) => one.replace(/\((.+)\)/, (_, all) => `(${all.split(",").map(withoutName).join(",")})`));
}

/** @type {Check} */
export function contractInterface({ theirs, ours }) {
  const versions = () => ours.list("contracts-abi/abi/v*.abi").map((file) => file.replace(/.*\/|\.abi$/g, ""));
  // The files in `abis` are not made anew with every change of the sources.
  const declared = () => theirs.search(/^ *event +([A-Za-z0-9_]+)/, ["contracts/interfaces"], "event");
  const named = () => ourSignatures(ours, "event").map((signature) => signature.split("(")[0]);
  return [
    ...lists("version", () => [versionOf(theirs)], versions, { needed: "theirs", lacking: "unknown" }),
    ...lists("event", () => theirSignatures(theirs, "event"), () => ourSignatures(ours, "event"), { lacking: "unknown" }),
    ...lists("declared event", declared, named, { needed: "theirs", lacking: "unknown" }),
    ...lists("function", () => theirSignatures(theirs, "function"), () => ourSignatures(ours, "function"), { needed: "ours" }),
  ];
}
