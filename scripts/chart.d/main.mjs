// Makes the program and the image, and runs the parts in a program of their own, which has no network.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { onInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { ISOLATED_NODE } from "../devnet.d/lib/isolation.mjs";
import { Layout, repository } from "../devnet.d/lib/layout.mjs";
import { installPackages } from "../devnet.d/lib/packages.mjs";
import { Processes } from "../devnet.d/lib/processes.mjs";
import { buildProgram } from "../devnet.d/lib/programs.mjs";
import { clearFolder } from "../devnet.d/network/up.mjs";
import { usageOf } from "../vectors.d/usage.mjs";
import { PARTS, needsChartTools } from "./needs.mjs";

/** @typedef {{ parts: string[], dir: string, program: string, image: string }} Order */

const script = (/** @type {string} */ name) => path.join(repository, "scripts", name);

/**
 * @param {string} program
 * @param {string} folder
 */
async function pack(program, folder) {
  await outputOf(script("package"), ["--binary", program, "--out", folder, "image"], { timeoutMillis: 600_000 });
  return path.join(folder, readdirSync(folder).filter((name) => name.endsWith(".tar"))[0]);
}

async function main() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { binary: { type: "string" }, image: { type: "string" }, dir: { type: "string", default: path.join(repository, "target/chart") }, help: { type: "boolean", short: "h" } },
  });
  if (values.help || positionals.some((part) => !PARTS.includes(part))) {
    console.log(usageOf("chart"));
    return values.help ? 0 : 2;
  }
  const parts = positionals.length > 0 ? positionals : PARTS;
  needsChartTools(parts);
  const layout = new Layout({ dir: values.dir });
  clearFolder(layout, new Processes(layout));
  rmSync(layout.path("kubernetes"), { recursive: true, force: true });
  mkdirSync(layout.path("kubernetes"));

  // Whatever downloads comes first.
  if (parts.includes("templates")) await outputOf(script("promtool"), ["--version"]);
  /** @type {Order} */
  const order = { parts, dir: layout.dir, program: "", image: "" };
  const runsPods = parts.some((part) => part !== "templates");
  if (runsPods) {
    await outputOf(script("etcd"), ["--version"]);
    await installPackages();
    order.program = await buildProgram("capstan", { given: values.binary });
    order.image = values.image ? path.resolve(values.image) : await pack(order.program, layout.path("kubernetes", "package"));
  }
  // As the first process of a namespace it takes all others with it, however it ends.
  const apart = ["unshare", "--pid", "--mount-proc", "--kill-child", ISOLATED_NODE.execPath, ...ISOLATED_NODE.execArgv];
  const [command, ...args] = runsPods ? apart : [process.execPath];
  const child = spawn(command, [...args, fileURLToPath(new URL("parts.mjs", import.meta.url)), JSON.stringify(order)], { stdio: "inherit" });
  const ended = once(child, "close");
  onInterrupt(() => child.kill("SIGKILL") && ended);
  const [code] = await ended;
  return code ?? 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`chart: ${messageOf(error)}`);
  process.exitCode = 1;
}
