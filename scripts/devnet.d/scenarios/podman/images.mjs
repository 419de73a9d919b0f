// The machine's images: ours from the package, and those of monitoring from Debian's programs. None is pulled.
import { cpSync, existsSync, mkdirSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../../lib/command.mjs";
import { repository } from "../../lib/layout.mjs";
import { blocks } from "../../lib/pages.mjs";
/** @import { Machine } from "./machine.mjs" */

/** Debian's packages by the services that they stand in for. Each has a program of its own name. */
const PACKAGES = { prometheus: "prometheus", alertmanager: "prometheus-alertmanager" };
/** The user of the Prometheus project's images. */
const NOBODY = "65534:65534";

/** @param {string} name */
const unpacked = (name) => path.join(repository, "target/images", name);

export function needsPackages() {
  const missing = Object.values(PACKAGES).map(unpacked).filter((folder) => !existsSync(folder));
  if (missing.length > 0) throw new Error(`the scenario podman needs ${missing.join(" and ")}: run scripts/setup --podman`);
}

/**
 * Makes `localhost/SERVICE`, with the user and the data directory of the image that the compose file names.
 * @param {Machine} machine
 * @param {string} service
 * @param {string} name of the package
 */
async function importPackage(machine, service, name) {
  const root = machine.path("roots", service);
  const program = `/usr/bin/${name}`;
  const libraries = (await outputOf("ldd", [path.join(unpacked(name), program)])).match(/\/\S+/g) ?? [];
  cpSync(path.join(unpacked(name), program), path.join(root, program));
  cpSync(path.join(unpacked(name), "usr/share/prometheus"), path.join(root, "usr/share/prometheus"), { recursive: true });
  for (const library of libraries) cpSync(library, path.join(root, library), { dereference: true });
  mkdirSync(path.join(root, service));
  const changes = [`USER ${NOBODY}`, `WORKDIR /${service}`, `ENTRYPOINT ["${program}"]`].map((change) => `--change '${change}'`);
  await machine.shell("roots", `chown ${NOBODY} ${service}/${service}`, `tar -cC ${service} . | podman import ${changes.join(" ")} - localhost/${service}`);
}

/**
 * `CAPSTAN_INSTALL_FILES` names ready packages; without it the image is made around `program`.
 * @param {Machine} machine
 * @param {string} program
 */
export async function loadImages(machine, program) {
  const ready = process.env.CAPSTAN_INSTALL_FILES;
  const packages = machine.path("packages");
  if (ready) cpSync(ready, packages, { recursive: true });
  else await outputOf(path.join(repository, "scripts/package"), ["--binary", program, "--out", packages, "image"], { timeoutMillis: 0 });
  await machine.shell("packages", ...blocks("INSTALL.md", "The image"));
  for (const [service, name] of Object.entries(PACKAGES)) await importPackage(machine, service, name);
}
