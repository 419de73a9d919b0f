// The networks as SSV Labs' Go programs have them: ssv, ssv-spec and ssv-dkg.
import { evaluate } from "../constants.mjs";
import { Text } from "../files.mjs";
import { equal, lists, unchanged } from "../findings.mjs";
import { Builtin, NETWORKS, UNSCHEDULED, addressIn, bootnodesIn, domainText, epochText, scheduleText } from "./builtin.mjs";
/** @import { Commit } from "../clones.mjs" */
/** @import { Check, Sides } from "../findings.mjs" */

const TYPES = "networkconfig/ssv.go";
const DOMAINS = "types/domain_type.go";

/**
 * A domain that ssv-spec names.
 * @param {Commit} spec
 * @param {string} name
 */
function namedDomain(spec, name) {
  const text = Text.of(spec, DOMAINS);
  const bytes = text.find(new RegExp(`\\b${name} += DomainType\\{(.+)\\}`), `domain ${name}`);
  return domainText(bytes.replace(/(\w+)\.Byte\(\)/, (_, id) => text.find(new RegExp(`\\b${id} += NetworkID\\{(.+)\\}`), id)));
}

/**
 * The ssv-spec that ssv is built with, which may have a name that the newest has dropped.
 * @param {Sides} sides
 */
function specOfSsv({ theirs, clones }) {
  const version = Text.of(theirs, "go.mod").find(/github\.com\/ssvlabs\/ssv-spec (v\S+)/, "version of ssv-spec");
  const spec = clones.of("ssv-spec");
  return spec.commit(version.replace(/.*-(?=[0-9a-f]{12}$)/, "")) ?? spec.head;
}

/** One file of ssv's `networkconfig`. */
class GoNetwork {
  #sides;
  #name;

  /**
   * @param {Sides} sides
   * @param {string} name
   */
  constructor(sides, name) {
    this.#sides = sides;
    this.#name = name;
  }

  #file() {
    return Text.of(this.#sides.theirs, `networkconfig/${this.#name}.go`);
  }

  #config() {
    return this.#file().block(/= &SSV\{/, "&SSV{");
  }

  /** @param {string} name */
  #field(name) {
    return this.#config().find(new RegExp(`^\\s*${name}: +(.+), *$`, "m"), `field ${name}`);
  }

  /** @param {string} field */
  #domain(field) {
    const value = this.#field(field);
    const named = /^spectypes\.(\w+)$/.exec(value);
    return named ? namedDomain(specOfSsv(this.#sides), named[1]) : domainText(value.replace(/^spectypes\.DomainType\{(.*)\}$/, "$1"));
  }

  chainId = () => evaluate(this.#field("ChainID"), [this.#file()]);
  contract = () => addressIn(new Text(this.#file().file, this.#field("RegistryContractAddr")));
  firstBlock = () => evaluate(this.#field("RegistrySyncOffset").replace(/^(new\(big\.Int\)\.SetU?[Ii]nt64|big\.NewInt)/, ""), [this.#file()]);
  validators = () => evaluate(this.#field("TotalEthereumValidators"), [this.#file()]);
  bootnodes = () => bootnodesIn(this.#config());
  discoveryId = () => this.#field("DiscoveryProtocolID").replace(/^\[6\]byte\{|[', }]/g, "");
  alanDomain = () => this.#domain("DomainType");
  booleDomain = () => this.#domain("NextDomainType");

  /** @param {string} name */
  fork(name) {
    const type = forkTypes(this.#sides.theirs).find(new RegExp(`^\\s*${name} +(\\S+)`, "m"), `fork ${name}`);
    const forks = this.#config().block(/\bForks: +SSVForks\{/, "field Forks");
    // A field that is left out is nil or zero.
    if (!new RegExp(`\\b${name}:`).test(forks.text)) return type.startsWith("*") ? UNSCHEDULED : epochText(0);
    const epoch = forks.find(new RegExp(`\\b${name}: +(?:&\\w+\\{\\s*Epoch: +)?([^,}]+)`), `epoch of ${name}`);
    return ["math.MaxUint64", "nil"].includes(epoch) ? UNSCHEDULED : epochText(evaluate(epoch, [this.#file()]));
  }

  gasSchedule = () => {
    Text.of(this.#sides.theirs, TYPES).block(/type SSV struct \{/, "type SSV").find(/\b(GasLimitSchedule) /, "field GasLimitSchedule");
    const value = /\bGasLimitSchedule: +(\w*)/.exec(this.#config().text);
    if (!value) return scheduleText([]);
    const start = value[1] ? `\\b${value[1]} += ` : "\\bGasLimitSchedule: +";
    const entries = this.#file().block(new RegExp(`${start}\\[\\]GasLimitScheduleEntry\\{`), "gas limit schedule");
    const texts = entries.findAll(/\{([^{}]+)\}/g, "entry of the gas limit schedule").map((entry) => new Text(entries.file, entry));
    return scheduleText(texts.map((entry) => ["Epoch", "GasLimit"].map((key) => evaluate(entry.find(new RegExp(`\\b${key}:([^,]+)`), key), [this.#file()]))));
  };
}

/** @param {Commit} ssv */
const forkTypes = (ssv) => Text.of(ssv, TYPES).block(/type SSVForks struct \{/, "type SSVForks");

/**
 * @param {Sides} sides
 * @param {string} name
 */
function ssvNetwork(sides, name) {
  const theirs = new GoNetwork(sides, name);
  const ours = new Builtin(sides.ours, name);
  return [
    equal(`${name}: chain id`, theirs.chainId, ours.chainId),
    equal(`${name}: contract`, theirs.contract, ours.contract),
    equal(`${name}: first block`, theirs.firstBlock, ours.firstBlock),
    equal(`${name}: domain`, theirs.alanDomain, ours.alanDomain),
    equal(`${name}: next domain`, theirs.booleDomain, ours.booleDomain),
    equal(`${name}: discovery id`, theirs.discoveryId, ours.discoveryId),
    equal(`${name}: validators for peer scores`, theirs.validators, ours.validators),
    ...lists(`${name}: bootnode`, theirs.bootnodes, ours.bootnodes),
    equal(`${name}: fork Boole`, () => theirs.fork("Boole"), ours.boole),
    equal(`${name}: fork Glamsterdam`, () => theirs.fork("Glamsterdam"), ours.glamsterdam),
    equal(`${name}: gas limit schedule`, theirs.gasSchedule, ours.gasSchedule),
  ];
}

/** @type {Check} */
export function ssvNetworks(sides) {
  const forks = () => forkTypes(sides.theirs).findAll(/^\s*(\w+) /gm, "fork").map((name) => name.toLowerCase());
  /** @param {Commit} commit */
  const networks = (commit) => Text.of(commit, TYPES).block(/supportedSSVConfigs = .*\{/, "list of networks").findAll(/(\w+),/g, "network");
  /** @param {Commit} commit */
  const fields = (commit) => Text.of(commit, TYPES).block(/type SSV struct \{/, "type SSV").findAll(/^\s*(\w+) /gm, "field");
  return [
    ...lists("fork", forks, new Builtin(sides.ours, "mainnet").forks),
    ...unchanged("network", sides.clone, networks),
    ...unchanged("network field", sides.clone, fields),
    ...NETWORKS.flatMap((name) => ssvNetwork(sides, name)),
  ];
}

/** @type {Check} */
export function specDomain({ theirs, ours }) {
  const forks = () => Text.of(theirs, DOMAINS).block(/func mainnetForks\(.*\{/, "mainnetForks").findAll(/Domain: +(\w+)/g, "fork");
  return [equal("mainnet: domain of the last fork", () => namedDomain(theirs, forks().at(-1) ?? ""), new Builtin(ours, "mainnet").alanDomain)];
}

/** @type {Check} */
export function dkgNetworks({ theirs, ours }) {
  /** @param {string} name */
  const entry = (name) => Text.of(theirs, "pkgs/crypto/network.go").block(new RegExp(`\\{(?=\\s*Name: +"${name}")`), `network ${name}`);
  // An operator of ssv-dkg refuses whoever announces another version than its own.
  const announced = () => Text.of(ours, "node/rules/dkg/src/protocol.rs").findAll(/=> "(v\d[^"]+)"/g, "version").at(-1) ?? "";
  return [
    equal("version", () => theirs.release(), announced),
    ...["mainnet", "hoodi"].map((name) => equal(`${name}: contract`, () => addressIn(entry(name)), new Builtin(ours, name).contract)),
  ];
}
