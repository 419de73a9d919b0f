// What an open page must make of a healthy node to which one thing after the other happens.
import assert from "node:assert/strict";
import path from "node:path";
import { demandAccessible, demandText } from "./browser.mjs";
import { demandNoGreen, lookAgain, lookUntil } from "./demands.mjs";
import { SAMPLES } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Committee } from "../../node/interfaces/api/page/types.d.ts" */
/** @import { Attempt } from "./check.mjs" */
/** @import { Sample } from "./samples.mjs" */

/** @param {Page} page @param {{ sample: Sample, outage: { paths: RegExp }, folder: string, attempt: Attempt }} what `outage` has the paths without an answer */
export async function checkChanges(page, { sample, outage, folder, attempt }) {
  outage.paths = /slots/;
  await lookAgain(page);
  await attempt("what is not known is not called good", async () => {
    for (const id of ["working", "history", "latency", "duties"]) await demandText(page, `#${id} .trouble`, /Not up to date/);
    await page.locator("#verdict").waitFor({ state: "hidden" });
  });
  outage.paths = /./;
  await lookAgain(page);
  await attempt("a node that is gone is said to be gone", async () => {
    await demandText(page, "h1", /does not respond/);
    assert.equal(await page.locator("#state").getAttribute("data-cause"), "no_answer");
    await demandNoGreen(page);
    await demandAccessible(page);
  });
  await page.screenshot({ path: path.join(folder, "down.png"), fullPage: true });
  outage.paths = /^$/;
  await lookAgain(page);
  await attempt("and back when it is back", () => demandText(page, "h1", /Ready/));
  await attempt("a cluster whose balance cannot be read is something to do", async () => {
    const { clusters } = sample;
    sample.clusters = clusters?.map((one) => ({ ...one, condition: "needs_attention", balance: null, runway_days: null, problem: "the execution client did not answer" }));
    try {
      await lookUntil(page, "#findings", /4 clusters need attention/);
    } finally {
      sample.clusters = clusters;
    }
  });
  await attempt("an answer that is no status does not end the page", async () => {
    const { status } = sample;
    Object.assign(sample, { status: { message: "a gateway's own answer" } });
    try {
      await lookUntil(page, "h1", /does not respond/);
    } finally {
      sample.status = status;
    }
    await lookUntil(page, "#verdict", /Nothing to do/);
  });
  await attempt("after an outage, old answers do not say that there is nothing to do", async () => {
    outage.paths = /./;
    await lookUntil(page, "h1", /does not respond/);
    let release = () => {};
    const released = new Promise((resolve) => (release = () => resolve(undefined)));
    await page.route("**/v1/peers*", (route) => released.then(() => route.continue()));
    outage.paths = /^$/;
    try {
      await lookUntil(page, "h1", /Ready/);
      assert.equal(await page.locator("#verdict").textContent(), "");
    } finally {
      release();
    }
    await lookUntil(page, "#verdict", /Nothing to do/);
  });
  /** @param {Partial<Committee>} verdict on every committee @param {() => Promise<void>} look */
  const judged = async (verdict, look) => {
    const { committees } = sample;
    sample.committees = committees.map((one) => ({ ...one, ...verdict, operators: one.operators.map((member) => (member.own ? member : { ...member, took_part: 0, last_slot: null })) }));
    await look().finally(() => (sample.committees = committees));
  };
  await attempt("a node that hears only itself blames nobody else", () =>
    judged({ state: "not_heard", summary: "not heard" }, async () => {
      await lookUntil(page, "#operators-big", /This node does not hear 4 committees/);
      assert.doesNotMatch(await page.locator("main").innerText(), /Contact|Missing|silent/);
    }),
  );
  await attempt("a committee that is acknowledged is listed, and is nothing to do", () =>
    judged({ state: "no_quorum", summary: "no quorum", silent: [101, 102], acknowledged: true }, async () => {
      await lookUntil(page, "#committees-summary", /^4 acknowledged\.$/);
      await lookUntil(page, "#verdict", /Nothing to do/);
      assert.doesNotMatch(await page.locator("main").innerText(), /Contact/);
    }),
  );
  await attempt("new names are shown without loading the page again", async () => {
    sample.status.operator_names = { by_id: { 101: "South rack" }, problem: null };
    await lookUntil(page, "#committees-worst", /101 \(South rack\)/);
  });
  await attempt("lost rewards are something to do, although every recorded duty was submitted", async () => {
    assert.ok(sample.rewards);
    const { epoch } = sample.rewards;
    const lost = epoch(1);
    Object.assign(lost.sums?.gwei ?? {}, { earned: 0 });
    sample.rewards.epoch = (age) => (age === 0 ? lost : epoch(age));
    // rewards are not asked for every slot
    sample.status.slot += 16;
    await lookUntil(page, "#findings", /lost over 10 %/);
    assert.equal(await page.locator("#verdict").textContent(), "");
    await page.locator(`#grid [data-slot="${sample.status.slot}"]`).waitFor();
  });
  await attempt("an epoch later the keyboard is where it was", async () => {
    const { slot } = sample.status;
    await page.locator(`#grid [data-slot="${slot}"]`).focus();
    sample.status.slot += 32;
    await lookAgain(page);
    await page.locator(`#grid [data-slot="${slot + 32}"]`).waitFor();
    assert.equal(await page.locator("#grid :focus").getAttribute("data-slot"), String(slot));
  });
  await attempt("a node that starts again is followed through its first seconds", async () => {
    const { status } = sample;
    sample.status = SAMPLES.started().status;
    await lookUntil(page, "#duties-chart", /^Not known yet/).finally(() => (sample.status = status));
    await lookUntil(page, "#duties-chart", /200 submitted/);
  });
}
