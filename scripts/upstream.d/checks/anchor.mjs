// Anchor's networks. Its gas limit schedule is Lighthouse's, and so not in its repository.
import { evaluate } from "../constants.mjs";
import { Text } from "../files.mjs";
import { equal, lists } from "../findings.mjs";
import { Builtin, NETWORKS, UNSCHEDULED, addressIn, bootnodesIn, epochText } from "./builtin.mjs";
/** @import { Commit } from "../clones.mjs" */
/** @import { Check } from "../findings.mjs" */

const CRATE = "anchor/common/ssv_network_config";

/**
 * @param {Commit} anchor
 * @param {string} network
 * @param {string} name
 */
const fileOf = (anchor, network, name) => Text.of(anchor, `${CRATE}/built_in_network_configs/${network}/ssv_${name}`);

/**
 * @param {Commit} anchor
 * @param {string} network
 */
function boole(anchor, network) {
  const schedule = fileOf(anchor, network, "fork_schedule.yaml");
  if (/^\s*(\{\})?\s*$/.test(schedule.text)) return UNSCHEDULED;
  return epochText(evaluate(schedule.find(/^boole:\s*\n(?: .*\n)*? +epoch:(.+)/m, "epoch of Boole")));
}

/**
 * @param {Commit} anchor
 * @param {string} network
 */
function glamsterdam(anchor, network) {
  const code = Text.of(anchor, `${CRATE}/src/lib.rs`);
  const arms = code.block(/glamsterdam_epoch: match name \{/, "epochs of Glamsterdam");
  const epoch = arms.find(new RegExp(`(?:"${network}"[^=\\n]*|\\b_ )=> (.+),`), `epoch for ${network}`);
  return epoch === "None" ? UNSCHEDULED : epochText(evaluate(epoch.replace(/^Some/, ""), [code]));
}

/** @type {Check} */
export const anchorNetworks = ({ theirs, ours }) =>
  NETWORKS.flatMap((name) => {
    const builtin = new Builtin(ours, name);
    const domain = () => `0x${fileOf(theirs, name, "domain_type.txt").find(/^([0-9a-f]{8})$/im, "domain").toLowerCase()}`;
    return [
      equal(`${name}: contract`, () => addressIn(fileOf(theirs, name, "contract_address.txt")), builtin.contract),
      equal(`${name}: first block`, () => evaluate(fileOf(theirs, name, "contract_block.txt").text), builtin.firstBlock),
      equal(`${name}: domain`, domain, builtin.alanDomain),
      // Ours are ssv's. That Anchor lacks one of them takes nothing from us.
      ...lists(`${name}: bootnode`, () => bootnodesIn(fileOf(theirs, name, "boot_enr.yaml")), builtin.bootnodes, { needed: "theirs" }),
      equal(`${name}: fork Boole`, () => boole(theirs, name), builtin.boole),
      equal(`${name}: fork Glamsterdam`, () => glamsterdam(theirs, name), builtin.glamsterdam),
    ];
  });

/** @type {Check} */
export function anchorForks({ theirs, ours }) {
  const variant = /^\s*([A-Z]\w*)/gm;
  const theirForks = () => Text.of(theirs, "anchor/common/fork/src/fork.rs").block(/enum Fork \{/, "enum Fork").findAll(variant, "fork");
  const ourForks = () => Text.of(ours, "node/rules/types/src/role.rs").block(/enum SsvFork \{/, "enum SsvFork").findAll(variant, "fork");
  return lists("fork", theirForks, ourForks);
}
