// A real Prometheus that scrapes a local network, with alert rules that wait seconds instead of minutes, or with the rules as they are.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { request } from "../lib/http.mjs";
import { repository } from "../lib/layout.mjs";
import { waitFor } from "../lib/wait.mjs";
/** @import { Network } from "./network.mjs" */

const PORT = 4;
/** The ranges and offsets of shortened rules, except those of subqueries. */
export const LOOKBACK_SECONDS = 30;

/**
 * Rules with the same conditions, and times that fit a run of minutes. The waits keep their order: one `step` for the pages of causes, three
 * for those of symptoms, and two for what is between and for tickets.
 * @param {string} rules
 * @param {{ step: number, keepsRanges?: boolean, keepsOrder?: boolean }} input `step` is in seconds; `keepsRanges` is for a rule that counts more events than fit into seconds;
 *   `keepsOrder` is for a run that asks which alert comes first, and how many: waits of hours stay, and no rule looks back further than the ranges
 */
export function shortenWaits(rules, { step, keepsRanges, keepsOrder }) {
  const shorten = (/** @type {string} */ rule) =>
    rule.replace(/\bfor: (\d+)([mhd])/, (wait, number, unit) => {
      if (keepsOrder && unit !== "m") return wait;
      const minutes = unit === "m" ? Number(number) : Infinity;
      if (minutes <= 3) return `for: ${step}s`;
      // Half an hour outlasts the two epochs for which a new or reactivated validator has no duties.
      if (keepsOrder && minutes >= 30 && rule.includes("severity: page")) return `for: ${9 * step}s`;
      return `for: ${(minutes > 5 && rule.includes("severity: page") ? 3 : 2) * step}s`;
    });
  // This gauge has 64 slots, which on a public network are fewer than the ranges of the rules that hold its alert back.
  const scaled = keepsOrder ? rules.replace("capstan_recent_proposals_failed > 0 or ", "") : rules;
  const text = scaled.split(/(?=- alert: )/).map(shorten).join("").replace(/keep_firing_for: \d+m/g, `keep_firing_for: ${step}s`);
  return keepsRanges ? text : text.replace(/\[\d+[mhd]\]/g, `[${LOOKBACK_SECONDS}s]`).replace(/offset \d+m/g, `offset ${LOOKBACK_SECONDS}s`).replaceAll("[1h:1m]", keepsOrder ? "[60s:1s]" : "[30s:500ms]");
}

/** @typedef {{ name: string, instance: string, severity: string, state: string, codes: string[], labels: Record<string, string>, annotations: Record<string, string> }} Alert */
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
   * @param {{ ruleFiles: string[], jobs: Record<string, Record<string, string>>, keepsRanges?: boolean, keepsOrder?: boolean, keepsRules?: boolean, step?: number }} input `jobs` has the URLs of the nodes of each job, by name
   */
  constructor({ layout, processes }, { ruleFiles, jobs, keepsRanges, keepsOrder, keepsRules, step = 6 }) {
    rmSync(layout.path("prometheus"), { recursive: true, force: true });
    const rules = ruleFiles.map((file) => readFileSync(file, "utf8")).map((text) => (keepsRules ? text : shortenWaits(text, { step, keepsRanges, keepsOrder })));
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
   * @param {number} [time] in Unix seconds; now by default
   */
  async query(query, time) {
    /** @type {{ data: { result: { metric: Record<string, string>, value: [number, string] }[] } }} */
    const { data } = await request(`${this.url}/api/v1/query?${new URLSearchParams({ query, ...(time && { time: String(time) }) })}`);
    return data.result.filter(({ value }) => value[1] !== "NaN").map(({ metric }) => metric);
  }

  /** The alerts that fire now. */
  firing() {
    return this.query('ALERTS{alertstate="firing"}');
  }

  /**
   * The alerts that fire or wait now, with the codes of their causes.
   * @returns {Promise<Alert[]>}
   */
  async alertsNow() {
    /** @type {{ data: { alerts: Pick<Alert, "labels" | "annotations" | "state">[] } }} */
    const { data } = await request(`${this.url}/api/v1/alerts`);
    return data.alerts.map(({ labels, annotations, state }) => {
      const { alertname: name, instance = "null", severity } = labels;
      return { name, instance, severity, state, codes: annotations.code?.match(/\S+/g) ?? [], labels, annotations };
    });
  }

  /** The rules whose last evaluation failed, each with its error. */
  async failedRules() {
    /** @type {{ data: { groups: { rules: { name: string, lastError?: string }[] }[] } }} */
    const { data } = await request(`${this.url}/api/v1/rules`);
    return data.groups.flatMap(({ rules }) => rules).flatMap(({ name, lastError }) => (lastError ? [`${name}: ${lastError}`] : []));
  }

  /**
   * How many panels a dashboard has, and those without data for `node`.
   * @param {string} file
   * @param {string} node
   * @param {number} [time] as for `query`
   */
  async emptyPanels(file, node, time) {
    const panels = panelsOf(JSON.parse(readFileSync(file, "utf8")));
    const empty = [];
    for (const { title, queries } of panels) {
      const answers = queries.map((query) => this.query(query.replace(/\$(pod|instance)/g, node).replaceAll("$__rate_interval", "10m"), time));
      if ((await Promise.all(answers)).flat().length === 0) empty.push(title);
    }
    return { all: panels.length, empty };
  }
}
