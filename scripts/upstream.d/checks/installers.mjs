// The settings that an operator brings along: those of eth-docker and ssv-stack, and those of the clients themselves.
import { Text } from "../files.mjs";
import { lists, unchanged } from "../findings.mjs";
/** @import { Commit } from "../clones.mjs" */
/** @import { Files } from "../files.mjs" */
/** @import { Check, Sides } from "../findings.mjs" */

const GUIDE = "deploy/manual/INSTALLERS.md";

/** Variables that our files bring into an installer. */
const OUR_OWN = /^(CAPSTAN_|HISTORY_ADDR$)/;

/** Variables of eth-docker that may bear on income or safety, although its SSV services do not read them. */
const BEARING = /^(EPBS|MEV)_|BUILDER|BUILD_FACTOR|_BID$|GAS_LIMIT|DOPPELGANGER|^GRAFFITI$/;

const WITHOUT_BEARING = [
  // How other programs are built and found.
  /_(TAG|REPO|DOCKERFILE|TARGET|ALIAS)$|^COMPOSE_FILE$/,
  // These go to mev-boost and the beacon node, which stay.
  /^MEV_(RELAYS|EXTRAS|NODE)$/,
  // Capstan needs neither QUIC nor WebSocket.
  /^(SSV_QUIC_PORT|EL_WS_NODE)$/,
  // The Go node's own files, and a port that ssv-stack's compose file fixes.
  /^(DB_PATH|LOG_FILE_\w+|SSV_API_PORT)$/,
];

/**
 * The variables that Compose puts into a file.
 * @param {Files} files
 * @param {string} file
 */
const variablesIn = (files, file) => Text.of(files, file).findAll(/(?<!\$)\$\{?([A-Z]\w*)/g, "variable");

/**
 * The variables of a file of settings, also those that are only offered in a comment.
 * @param {Commit} installer
 * @param {string} file
 */
const settingsIn = (installer, file) => new Text(file, installer.read(file)).findAll(/^(?:# ?)?([A-Z]\w*)=/gm, "variable");

/**
 * @param {Files} files
 * @param {string} file
 */
function servicesIn(files, file) {
  const services = Text.of(files, file).find(/^(services:(?:\n(?: .*)?)+)/m, "services");
  return new Text(file, services).findAll(/^ {2}([\w-]+):/gm, "service");
}

/** @param {Commit} ssv */
const ssvVariables = (ssv) => ssv.search(/env:"([A-Z0-9_]+)"/, ["*.go", ":!*_test.go", ":!ssvsigner"], "variable");

/**
 * @param {Sides} sides
 * @param {string} file ours
 * @param {{ offered: () => string[], bearing: () => string[], services: () => string[] }} installer
 */
function compare({ ours }, file, { offered, bearing, services }) {
  const read = () => variablesIn(ours, file).filter((name) => !OUR_OWN.test(name));
  const named = () => [...read(), ...new Text(GUIDE, ours.read(GUIDE)).findAll(/\b([A-Z][A-Z0-9_]+)\b/g, "variable")];
  const settings = () => bearing().filter((name) => !WITHOUT_BEARING.some((pattern) => pattern.test(name)));
  return [
    ...lists("variable", offered, read, { needed: "ours" }),
    ...lists("setting", settings, named, { needed: "theirs", lacking: "neither read nor named in INSTALLERS.md" }),
    // Under another name the old node would run beside Capstan.
    ...lists("service", services, () => servicesIn(ours, file), { needed: "ours" }),
  ];
}

/** @type {Check} */
export function ethDocker(sides) {
  const files = ["ssv.yml", "anchor.yml"];
  const offered = () => Text.of(sides.theirs, "default.env").findAll(/^([A-Z]\w*)=/gm, "variable");
  return compare(sides, "deploy/eth-docker/capstan.yml", {
    offered,
    bearing: () => [...files.flatMap((file) => variablesIn(sides.theirs, file)), ...offered().filter((name) => BEARING.test(name))],
    services: () => files.flatMap((file) => servicesIn(sides.theirs, file)),
  });
}

/** @type {Check} */
export function ssvStack(sides) {
  const example = () => settingsIn(sides.theirs, "ssv.example.env");
  // The whole file goes to the Go node, so any of its variables may stand there.
  const ssv = sides.clones.of("ssv").head;
  return compare(sides, "deploy/ssv-stack/docker-compose.override.yaml", {
    offered: () => [...example(), ...ssvVariables(ssv)],
    bearing: example,
    services: () => servicesIn(sides.theirs, "docker-compose.yaml"),
  });
}

/**
 * What `capstan import ssv` meets.
 * @type {Check}
 */
export function ssvSettings({ clone }) {
  /** @param {Commit} ssv */
  const keys = (ssv) => ssv.search(/yaml:"([A-Za-z0-9]+)/, ["*.go", ":!*_test.go", ":!ssvsigner", ":!scripts"], "key");
  return [...unchanged("variable", clone, ssvVariables), ...unchanged("key", clone, keys)];
}

/**
 * What a trial meets.
 * @type {Check}
 */
export function anchorFlags({ clone }) {
  /** @param {Commit} anchor */
  const flags = (anchor) => Text.of(anchor, "anchor/cli/src/cli.rs").findAll(/^ +pub (\w+):/gm, "flag").map((name) => `--${name.replaceAll("_", "-")}`);
  return unchanged("flag", clone, flags);
}
