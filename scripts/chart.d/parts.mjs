// Runs the parts that `main.mjs` names. What they start ends with this program.
import { Layout } from "../devnet.d/lib/layout.mjs";
import { Processes } from "../devnet.d/lib/processes.mjs";
import { Report } from "../devnet.d/lib/report.mjs";
import { Cluster } from "./cluster.mjs";
import { checkForms } from "./forms.mjs";
import { Helm } from "./helm.mjs";
import { Machines } from "./machines.mjs";
import { checkTemplates } from "./templates.mjs";

/** @type {import("./main.mjs").Order} */
const { parts, dir, program, image } = JSON.parse(process.argv[2]);
const layout = new Layout({ dir });
const processes = new Processes(layout);
const report = new Report();

const helm = new Helm(layout.path("kubernetes"));
if (parts.includes("templates")) await report.attempt("the part templates", () => checkTemplates(helm, report));
if (image) {
  const cluster = new Cluster(helm, processes);
  const machines = new Machines(cluster, processes);
  await report.attempt("the cluster", async () => {
    await Promise.all([cluster.start(), machines.prepare(image)]);
    await machines.join();
    const world = { helm, cluster, machines, report, program };
    if (parts.includes("forms")) await report.attempt("the part forms", () => checkForms(world));
    // The local network has packages that the other parts do without.
    if (parts.includes("duties")) await report.attempt("the part duties", async () => (await import("./duties.mjs")).checkDuties(world, dir));
  });
  if (report.failed > 0) report.note(`the logs are in ${layout.logDir}`);
}
process.exit(report.finish());
