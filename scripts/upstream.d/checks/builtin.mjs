// Capstan's built-in networks, read from their source, and the forms in which both sides' values are compared.
import { constant, evaluate } from "../constants.mjs";
import { Text } from "../files.mjs";
/** @import { Files } from "../files.mjs" */

const FILE = "node/rules/types/src/rules/builtin.rs";

/** The networks that the upstreams and we both have. */
export const NETWORKS = ["mainnet", "hoodi", "sepolia"];

export const UNSCHEDULED = "not scheduled";

/** @param {number} epoch */
export const epochText = (epoch) => (epoch > Number.MAX_SAFE_INTEGER ? UNSCHEDULED : `epoch ${epoch}`);

/** @param {number[][]} entries each an epoch and a gas limit */
export const scheduleText = (entries) => entries.map(([epoch, limit]) => `${limit} from epoch ${epoch}`).join(", ") || "none";

/** @param {string} bytes expressions between commas */
export const domainText = (bytes) => `0x${bytes.split(",").map((byte) => evaluate(byte).toString(16).padStart(2, "0")).join("")}`;

/** @param {Text} text one that has a single address */
export const addressIn = (text) => text.find(/(0x[0-9a-fA-F]{40})\b/, "address").toLowerCase();

/** @param {Text} text */
export const bootnodesIn = (text) => text.findAll(/(enr:[\w-]+)/g, "bootnode");

/** One built-in network. Nothing is read before it is asked for, so a value that is missing hides no other. */
export class Builtin {
  #ours;
  #name;

  /**
   * @param {Files} ours
   * @param {string} name
   */
  constructor(ours, name) {
    this.#ours = ours;
    this.#name = name;
  }

  #file() {
    return Text.of(this.#ours, FILE);
  }

  #row() {
    return this.#file().block(new RegExp(`Row \\{(?=\\s*name: "${this.#name}")`), `network ${this.#name}`);
  }

  /** @param {string} name */
  #field(name) {
    return this.#row().find(new RegExp(`^\\s*${name}: (.+),$`, "m"), `field ${name}`);
  }

  chainId = () => evaluate(this.#field("chain_id"), [this.#file()]);
  contract = () => addressIn(new Text(FILE, this.#field("contract")));
  firstBlock = () => evaluate(this.#field("deploy_block"), [this.#file()]);
  validators = () => evaluate(this.#field("total_ethereum_validators"), [this.#file()]);
  bootnodes = () => bootnodesIn(this.#row());
  discoveryId = () => this.#file().find(/DISCOVERY_PROTOCOL_ID: .* = \*b"(\w+)"/, "DISCOVERY_PROTOCOL_ID");
  alanDomain = () => domainText(this.#row().find(/alan: DomainType\(\[(.+)\]\)/, "field alan"));
  booleDomain = () => domainText(this.#row().find(/boole: DomainType\(\[(.+)\]\)/, "field boole"));

  /** The forks after Alan for which a row has a field. */
  forks = () => this.#row().findAll(/(\w+): (?:DomainType|Glamsterdam)\b/g, "fork").filter((name) => name !== "alan");

  /** Boole has one epoch for all networks, until one of them schedules it. */
  boole = () => {
    const epoch = this.#file().find(/Some\(\(row\.boole, (.+?)\)\)\)\?/, "epoch of Boole");
    if (epoch === "Epoch::FAR_FUTURE") return UNSCHEDULED;
    return epochText(evaluate(epoch.startsWith("row.") ? this.#field(epoch.slice("row.".length)) : epoch));
  };

  #glamsterdamEpoch() {
    const date = this.#field("glamsterdam");
    return date === "Glamsterdam::Never" ? Infinity : evaluate(date.replace(/^Glamsterdam::(At|WithGloas)/, ""));
  }

  glamsterdam = () => epochText(this.#glamsterdamEpoch());

  gasSchedule = () => {
    const limit = constant("GLAMSTERDAM_GAS_LIMIT", [this.#file()]);
    const epoch = this.#glamsterdamEpoch();
    return scheduleText(epoch === Infinity ? [] : [[epoch, limit]]);
  };
}
