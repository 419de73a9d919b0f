// The commands of scripts/devnet.
import { parseArgs } from "node:util";
import { messageOf } from "./lib/errors.mjs";
import { endOnInterrupt } from "./lib/interrupt.mjs";
import { Layout, OPERATORS } from "./lib/layout.mjs";
import { installPackages } from "./lib/packages.mjs";
import { Processes, endAll } from "./lib/processes.mjs";
import { Report } from "./lib/report.mjs";
import { loadState } from "./lib/state.mjs";
import { Summary } from "./lib/summary.mjs";
import { formatTable, snapshot, watch } from "./network/table.mjs";
import { up } from "./network/up.mjs";
import { welcome } from "./network/welcome.mjs";
/** @import { ParseArgsConfig } from "node:util" */

// the beacon node's libraries read their preset when they load
process.env.LODESTAR_PRESET = "minimal";

const USAGE = `usage: scripts/devnet COMMAND [options]

  up            install, build, start and register everything; returns at the first attestations, and leaves it running
  check         measure whether the network does what it should (starts one first if none runs)
                --short: the quick version
                --verbose: print every claim, in the place of a summary and the file check.log
  check NAME... run these scenarios, each on a network of its own:
                chain relay faults gloas moved copies ceremony empty-slots
                bad-days geth monitoring causes events install newcomer podman manual upkeep clients kills standby signer pool large pool-script moves income out-of-date peers go-peers traces dead-leader best-block gas-limit lighthouse prysm reth go-node anchor anchor-cost go-and-back trial ssv-dkg arm64 slow
                --short: the quick version of install
                --fault TEXT: in the scenario faults, run only the faults with TEXT in their name; may be repeated
                --cause TEXT: the same for the scenario causes
                --all-duties, instead of names: the scenarios in the first row
  status        print the status table; --json for programs, --watch to keep it updated
  kill N        SIGKILL operator N
  restart N     start operator N again, with its existing data directory
  down          stop every process; logs are kept

Ctrl-C during up or check stops everything that the command started; a network that was already running is left alone.

options: --dir DIR (default .devnet), --base-port N (default 19600),
         --seconds-per-slot N (default: 3 to 12, by a measurement of the machine),
         --binary FILE (use this capstan instead of building), --until-finalized N (up returns only when this epoch is finalized)
`;

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  dir: { type: "string" },
  "base-port": { type: "string", default: "19600" },
  "seconds-per-slot": { type: "string" },
  "until-finalized": { type: "string" },
  binary: { type: "string" },
  short: { type: "boolean", default: false },
  verbose: { type: "boolean", default: false },
  "all-duties": { type: "boolean", default: false },
  fault: { type: "string", multiple: true, default: [] },
  cause: { type: "string", multiple: true, default: [] },
  json: { type: "boolean", default: false },
  watch: { type: "boolean", default: false },
  help: { type: "boolean", default: false, short: "h" },
};

const read = () => parseArgs({ options: OPTIONS, allowPositionals: true });

/** @typedef {ReturnType<typeof read>["values"]} Options */

class UsageError extends Error {}

/**
 * @param {string | undefined} text
 * @param {string} name
 */
function whole(text, name) {
  if (!/^\d+$/.test(text ?? "")) throw new UsageError(`${name} must be a whole number`);
  return Number(text);
}

/** @param {string | undefined} text */
function operatorOf(text) {
  const operator = whole(text, "the operator");
  if (!OPERATORS.includes(operator)) throw new UsageError(`there is no operator ${operator}`);
  return operator;
}

/** @param {Options} options */
function askedSlotSeconds({ "seconds-per-slot": text }) {
  if (text === undefined) return undefined;
  const seconds = whole(text, "--seconds-per-slot");
  if (seconds === 0) throw new UsageError("--seconds-per-slot must be at least 1");
  return seconds;
}

/**
 * What `up` is told; `check` uses the same when it has to start a network.
 * @param {Options} options
 */
function upOptions(options) {
  return {
    secondsPerSlot: askedSlotSeconds(options),
    binary: options.binary,
    untilFinalized: options["until-finalized"] === undefined ? undefined : whole(options["until-finalized"], "--until-finalized"),
  };
}

/** @param {Options} options */
const newLayout = (options) => new Layout({ dir: options.dir, basePort: whole(options["base-port"], "--base-port") });

/** @param {Options} options */
const newReport = (options) => (options.verbose ? new Report() : new Summary(newLayout(options).path("check.log")));

/** @param {Options} options */
async function start(options) {
  const layout = newLayout(options);
  console.log(welcome(layout, await up(layout, upOptions(options))));
}

/** @param {Layout} layout */
async function down(layout) {
  const names = await endAll(new Processes(layout));
  console.log(names.length === 0 ? "nothing was running" : `ended ${names.join(", ")}`);
}

/**
 * The network that `up` left in the folder.
 * @param {Options} options
 */
async function existing(options) {
  const { layout, state } = loadState(options.dir);
  const { Network } = await import("./network/network.mjs");
  return new Network({ layout, program: state.program });
}

/** @param {Options} options */
async function status(options) {
  const net = await existing(options);
  if (options.watch) return watch(net);
  const now = await snapshot(net);
  console.log(options.json ? JSON.stringify(now) : formatTable(now).join("\n"));
}

/**
 * @param {Options} options
 * @param {number} operator
 */
async function restart(options, operator) {
  const net = await existing(options);
  if (net.isRunning(operator)) await net.stopOperator(operator);
  net.startOperator(operator);
  console.log(`operator ${operator} is started`);
}

/**
 * @param {Options} options
 * @param {number} operator
 */
async function kill(options, operator) {
  const net = await existing(options);
  if (!net.isRunning(operator)) throw new Error(`operator ${operator} is not running`);
  await net.stopOperator(operator, "SIGKILL");
  console.log(`operator ${operator} is killed`);
}

/**
 * @param {Options} options
 * @param {string[]} named
 */
async function checkScenarios(options, named) {
  const { SCENARIOS } = await import("./scenarios/list.mjs");
  const { runScenarios } = await import("./scenarios/run.mjs");
  const { faultsNamed } = await import("./scenarios/faults/run.mjs");
  const { roundsNamed } = await import("./scenarios/causes/causes.mjs");
  for (const name of named) if (!Object.hasOwn(SCENARIOS, name)) throw new UsageError(`there is no scenario ${name}: choose from ${Object.keys(SCENARIOS).join(", ")}`);
  for (const name of named) if (options.short && !SCENARIOS[name].short) throw new UsageError(`the scenario ${name} has no shorter version: leave out its name or the option`);
  if (options.fault.length > 0 && named.join() !== "faults") throw new UsageError("--fault goes with the scenario faults alone");
  const faults = faultsNamed(options.fault);
  if (faults.length === 0) throw new UsageError(`there is no fault with ${options.fault.join(" or ")} in its name`);
  if (options.cause.length > 0 && named.join() !== "causes") throw new UsageError("--cause goes with the scenario causes alone");
  for (const text of options.cause) if (roundsNamed([text]).length === 0) throw new UsageError(`there is no cause with ${text} in its name`);
  const layout = newLayout(options);
  endOnInterrupt(new Processes(layout));
  const secondsPerSlot = askedSlotSeconds(options);
  process.exitCode = await runScenarios({ names: named, dir: options.dir, basePort: layout.basePort, secondsPerSlot, binary: options.binary, faults, causes: options.cause, isShort: options.short }, newReport(options));
}

/**
 * @param {Options} options
 * @param {string[]} names
 */
async function check(options, names) {
  // Before anything is imported that needs them.
  await installPackages();
  if (names.length > 0 || options["all-duties"]) return checkScenarios(options, names);
  if (options.fault.length > 0) throw new UsageError("--fault goes with the scenario faults alone");
  if (options.cause.length > 0) throw new UsageError("--cause goes with the scenario causes alone");
  const { runCheck } = await import("./scenarios/default/run.mjs");
  const startNetwork = async () => {
    const layout = newLayout(options);
    await up(layout, upOptions(options));
    return () => down(layout);
  };
  process.exitCode = await runCheck({ dir: options.dir, isShort: options.short, startNetwork, report: newReport(options) });
}

async function main() {
  const { values: options, positionals } = read();
  const [command, argument] = positionals;
  if (options.help || command === undefined) {
    console.log(USAGE);
    process.exitCode = options.help ? 0 : 2;
    return;
  }
  /** @type {Record<string, () => Promise<unknown>>} */
  const commands = {
    up: () => start(options),
    check: () => check(options, positionals.slice(1)),
    status: () => status(options),
    kill: () => kill(options, operatorOf(argument)),
    restart: () => restart(options, operatorOf(argument)),
    down: () => down(new Layout({ dir: options.dir })),
  };
  if (!Object.hasOwn(commands, command)) throw new UsageError(`there is no command ${command}`);
  await commands[command]();
}

try {
  await main();
} catch (error) {
  const isUsage = error instanceof UsageError || (error instanceof Error && "code" in error && String(error.code).startsWith("ERR_PARSE_ARGS"));
  console.error(`devnet: ${messageOf(error)}${isUsage ? `\n\n${USAGE}` : ""}`);
  process.exitCode = isUsage ? 2 : 1;
}
