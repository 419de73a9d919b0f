// The main network's configuration in consensus-specs. A node reads most of it from its beacon nodes; this is what is compiled in.
import { evaluate } from "../constants.mjs";
import { Text } from "../files.mjs";
import { equal, lists, unchanged } from "../findings.mjs";
import { Builtin, UNSCHEDULED, epochText, scheduleText } from "./builtin.mjs";
/** @import { Commit } from "../clones.mjs" */
/** @import { Files } from "../files.mjs" */
/** @import { Check } from "../findings.mjs" */

const CONFIG = "configs/mainnet.yaml";

/**
 * @param {Files} specs
 * @param {string} key
 */
export const configValue = (specs, key, file = CONFIG) => evaluate(Text.of(specs, file).find(new RegExp(`^${key}:(.+)`, "m"), key));

/**
 * The keys that name an epoch, and have one.
 * @param {Commit} specs
 */
function scheduled(specs) {
  const keys = Text.of(specs, CONFIG).findAll(/^(\w+(?<!PER)_EPOCH):/gm, "epoch");
  return keys.filter((key) => epochText(configValue(specs, key)) !== UNSCHEDULED);
}

/**
 * The forks up to the last that is built whole.
 * @param {Files} ours
 */
function knownForks(ours) {
  const forks = Text.of(ours, "node/rules/types/src/beacon/fork.rs").block(/enum BeaconFork \{/, "enum BeaconFork").findAll(/(\w+) => "/g, "fork");
  const last = Text.of(ours, "node/services/beacon/src/node/forks.rs").find(/const LAST_KNOWN_FORK: .* = BeaconFork::(\w+)/, "LAST_KNOWN_FORK");
  return forks.slice(0, forks.indexOf(last) + 1).map((name) => name.toLowerCase());
}

/** @param {Commit} specs */
function gasSchedule(specs) {
  const entries = Text.of(specs, CONFIG).find(/^GAS_LIMIT_SCHEDULE:((?:\s*\n[ -].*)+)/m, "GAS_LIMIT_SCHEDULE").split("- ").slice(1);
  /** @param {Text} entry */
  const numbersOf = (entry) => ["EPOCH", "GAS_LIMIT"].map((key) => evaluate(entry.find(new RegExp(`\\b${key}:(.+)`), key)));
  return scheduleText(entries.map((entry) => numbersOf(new Text(CONFIG, entry))));
}

/** @type {Check} */
export function chainForks({ theirs, ours, clone }) {
  const mainnet = new Builtin(ours, "mainnet");
  const forks = () => scheduled(theirs).flatMap((key) => /^(\w+)_FORK_EPOCH$/.exec(key)?.[1].toLowerCase() ?? []);
  // Rules change without a named fork too, as when attester slashings were switched off.
  /** @param {Commit} specs */
  const otherDates = (specs) => scheduled(specs).filter((key) => !key.endsWith("_FORK_EPOCH")).map((key) => `${key} ${configValue(specs, key)}`);
  return [
    ...lists("scheduled fork", forks, () => knownForks(ours), { needed: "theirs", lacking: "unknown" }),
    equal("mainnet: fork Gloas, which begins Glamsterdam", () => epochText(configValue(theirs, "GLOAS_FORK_EPOCH")), mainnet.glamsterdam),
    equal("mainnet: gas limit schedule", () => gasSchedule(theirs), mainnet.gasSchedule),
    ...unchanged("date", clone, otherDates),
  ];
}

/** The timetable's entry for each key, as `Timetable::due_of_key` has them. */
const DEADLINES = Object.entries({
  votes_due: ["ATTESTATION_DUE_BPS", "ATTESTATION_DUE_BPS_GLOAS", "SYNC_MESSAGE_DUE_BPS", "SYNC_MESSAGE_DUE_BPS_GLOAS"],
  aggregates_due: ["AGGREGATE_DUE_BPS", "AGGREGATE_DUE_BPS_GLOAS", "CONTRIBUTION_DUE_BPS", "CONTRIBUTION_DUE_BPS_GLOAS"],
  payload_due: ["PAYLOAD_DUE_BPS"],
  payload_votes_due: ["PAYLOAD_ATTESTATION_DUE_BPS"],
}).flatMap(([entry, keys]) => keys.map((key) => ({ entry, key })));

/** @type {Check} */
export function chainDeadlines({ theirs, ours }) {
  const slot = () => evaluate(Text.of(ours, "node/rules/types/src/rules/timetable.rs").find(/const PUBLIC: Self = Self \{ slot_millis: (\w+)/, "slot length"));
  /** @param {{ entry: string, key: string }} deadline */
  function basisPoints({ entry, key }) {
    const pattern = new RegExp(`\\b${entry} = ${key.endsWith("_GLOAS") ? "\\w+, gloas " : ""}(\\w+)`);
    return Math.round((evaluate(Text.of(ours, "node/rules/types/src/rules/timetable/duties.rs").find(pattern, entry)) * 10_000) / slot());
  }
  return [
    equal("SLOT_DURATION_MS", () => configValue(theirs, "SLOT_DURATION_MS"), slot),
    ...DEADLINES.map((deadline) => equal(deadline.key, () => configValue(theirs, deadline.key), () => basisPoints(deadline))),
  ];
}
