// A real Prometheus that scrapes a local network, with alert rules that wait seconds instead of minutes, or with the rules as they are.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { request } from "../lib/http.mjs";
import { repository } from "../lib/layout.mjs";
import { waitFor } from "../lib/wait.mjs";
/** @import { Network } from "./network.mjs" */

const PORT = 5;

/**
 * Rules with the same conditions, and times that fit a run of minutes.
 * @param {string} rules
 * @param {boolean} [keepsRanges] for a rule that counts more events than fit into seconds
 */
const shortenWaits = (rules, keepsRanges) => rules.replace(/\bfor: \d+[mhd]/g, "for: 6s").replace(/\[\d+[mhd]\]/g, (range) => (keepsRanges ? range : "[30s]"));

/** @typedef {{ title: string, targets?: { expr?: string }[], panels?: Panel[] }} Panel */

/**
 * The panels of a Grafana dashboard that have queries, those in rows too.
 * @param {{ panels?: Panel[] }} dashboard
 * @returns {{ title: string, queries: string[] }[]}
 */
const panelsOf = ({ panels = [] }) =>
  panels.flatMap((panel) => [{ title: panel.title, queries: (panel.targets ?? []).flatMap(({ expr }) => expr || []) }, ...panelsOf(panel)]).filter(({ queries }) => queries.length > 0);

export class Prometheus {
  /**
   * @param {Network} net
   * @param {{ ruleFiles: string[], jobs: Record<string, Record<string, string>>, keepsRanges?: boolean, keepsRules?: boolean }} input `jobs` has the URLs of the nodes of each job, by name
   */
  constructor({ layout, processes }, { ruleFiles, jobs, keepsRanges, keepsRules }) {
    rmSync(layout.path("prometheus"), { recursive: true, force: true });
    const rules = ruleFiles.map((file) => readFileSync(file, "utf8")).map((text) => (keepsRules ? text : shortenWaits(text, keepsRanges)));
    rules.forEach((text, index) => writeFileSync(layout.path(`rules-${index}.yml`), text));
    /** The names of all alerts. */
    this.alerts = [...rules.join("\n").matchAll(/- alert: (\w+)/g)].map(([, name]) => name);
    const scrapes = Object.entries(jobs).map(([job, nodes]) => ({
      job_name: job,
      static_configs: Object.entries(nodes).map(([name, url]) => ({ targets: [new URL(url).host], labels: { instance: name, pod: name } })),
    }));
    const config = { global: { scrape_interval: "3s", evaluation_interval: "3s" }, rule_files: ["rules-*.yml"], scrape_configs: scrapes };
    writeFileSync(layout.path("prometheus.yml"), JSON.stringify(config));
    const address = `127.0.0.1:${layout.basePort + PORT}`;
    this.url = `http://${address}`;
    const args = ["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus", `--web.listen-address=${address}`];
    processes.start("prometheus", { command: path.join(repository, "scripts", "prometheus"), args, cwd: layout.dir });
  }

  ready() {
    return waitFor("answer of Prometheus", async () => (await this.query("up")).length > 0, { deadlineMillis: 120_000 });
  }

  /**
   * The labels of the series that have a number.
   * @param {string} query
   */
  async query(query) {
    /** @type {{ data: { result: { metric: Record<string, string>, value: [number, string] }[] } }} */
    const { data } = await request(`${this.url}/api/v1/query?${new URLSearchParams({ query })}`);
    return data.result.filter(({ value }) => value[1] !== "NaN").map(({ metric }) => metric);
  }

  /** The alerts that fire now. */
  firing() {
    return this.query('ALERTS{alertstate="firing"}');
  }

  /**
   * How many panels a dashboard has, and those without data for `node`.
   * @param {string} file
   * @param {string} node
   */
  async emptyPanels(file, node) {
    const panels = panelsOf(JSON.parse(readFileSync(file, "utf8")));
    const empty = [];
    for (const { title, queries } of panels) {
      const answers = queries.map((query) => this.query(query.replace(/\$(pod|instance)/g, node).replaceAll("$__rate_interval", "10m")));
      if ((await Promise.all(answers)).flat().length === 0) empty.push(title);
    }
    return { all: panels.length, empty };
  }
}
