// The scenario `manual`: does what the guides describe, writes down what the program prints, and holds the manual's samples against that.
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { samplesOf, subjectOf, unseenLines } from "../../judge/samples.mjs";
import { repository } from "../../lib/layout.mjs";
import { CLUSTER } from "../../lib/plans.mjs";
import { Tour } from "./tour.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * Nobody signs for validators 16 and 17 until the tour registers them.
 * @satisfies {Plan}
 */
export const MANUAL = { ...CLUSTER, name: "manual", validators: 64, helper: { first: 18, last: 63 }, clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 15 }], forks: { fulu: 0 }, shardCommitteePeriod: 1, isTimed: false };

/** @param {Network} net */
export async function runManual(net) {
  const tour = new Tour(net, [16, 17]);
  try {
    await tour.walk();
  } finally {
    writeFileSync(net.layout.path("logs", "transcript.txt"), tour.runs.map(({ command, lines }) => `$ ${command}\n${lines.join("\n")}\n`).join("\n"));
  }
  net.report.section("the manual's samples");
  const manual = path.join(repository, "deploy/manual");
  const samples = readdirSync(manual).flatMap((page) => samplesOf(readFileSync(path.join(manual, page), "utf8")).map((sample) => ({ page, sample })));
  net.report.check("the manual has samples", samples.length > 0, String(samples.length));
  for (const { page, sample } of samples) {
    const unseen = unseenLines(sample, tour.runs);
    net.report.check(`${page}: ${subjectOf(sample.command)}`, unseen.length === 0, unseen.length === 0 ? `${sample.lines.length} lines` : `not printed:\n${unseen.join("\n")}`);
  }
}
