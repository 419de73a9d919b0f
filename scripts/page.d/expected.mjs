// What the page must show of each sample.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
import { demandCauses, demandChart, lookAgain } from "./demands.mjs";
import { HOSTILE } from "./samples.mjs";
/** @import { Page } from "playwright-core" */

/** The first screen of a wide window: is it working, what did it earn and lose, who is the problem. @type {Record<string, Record<string, RegExp>>} */
export const ANSWERS = {
  good: { state: /Ready.*Nothing to do/s, working: /100 % submitted.*of the duties recorded/s, rewards: /0\.098582 ETH earned.*Lost0\.000058 ETH/s, operators: /All 13 take part/ },
  trouble: {
    state: /Ready.*no quorum/s,
    working: /91\.9 % submitted.*not decided118/s,
    rewards: /0\.1499 ETH earned.*1 not fully known.*Lost0\.002400 ETH.*not decided0\.002000 ETH.*wrong head.*missed0\.040000 ETH/s,
    operators: /Check operators 109 and 110.*110: silent.*0\.001000.*109 \(Harbour #2\): silent.*117.*640 ms/s,
  },
  stopped: { state: /Not ready/, working: /Signing affected/ },
  large: { state: /Ready/, working: /100 % submitted/, rewards: /ETH earned.*Lost/s, operators: /All 41 take part/ },
  started: { state: /Not ready/, working: /All duties affected/, rewards: /Not known/, operators: /Not known/ },
};

/** On a phone, the section that follows the banner and begins on the first screen. @type {Record<string, string>} */
export const TROUBLE = { trouble: "committees", stopped: "chain", started: "beacon" };

/** The sample has ten days of rewards, and a day of duties. @param {Page} page */
async function demandRanges(page) {
  /** @type {[string, RegExp, RegExp][]} */
  const ranges = [
    ["24h", /in 224 epochs$/, /^last 24 hours$/],
    ["30d", /in 2,249 epochs, all that are on record$/, /^only the last 27 h/],
    ["1h", /in 9 epochs$/, /^last hour$/],
    ["3h", /in 28 epochs$/, /^last 3 hours$/],
  ];
  for (const [key, rewards, duties] of ranges) {
    await page.locator(`[data-range="${key}"]`).click();
    await demandText(page, "#rewards-summary", rewards);
    for (const id of ["#history-range", "#latency-range"]) await demandText(page, id, duties);
    assert.ok((await page.locator("#rewards-chart li").count()) <= 33 && page.url().endsWith(`?range=${key}`), key);
    if (key !== "1h") continue;
    await page.reload();
    await demandText(page, "#rewards-summary", rewards);
  }
}

/** @type {Record<string, (page: Page) => Promise<void>>} */
export const EXPECTED = {
  good: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    assert.equal(await page.locator("#findings li").count(), 0);
    assert.ok(await page.locator("#committees-worst .members").first().isVisible(), "the committees are folded away");
    await demandChart(page, "duties-chart", { unit: /duties/, columns: 29, unknown: 0, marked: 0 });
    // the newest epoch has not been read yet, which is no flaw
    await demandChart(page, "rewards-chart", { unit: /%/, columns: 28, unknown: 0, marked: 0 });
    await demandChart(page, "latency-chart", { unit: /ms/, columns: 14, unknown: 0, marked: 0 });
    assert.doesNotMatch(await page.locator("#rewards").innerText(), /known/);
    await demandText(page, "#score", /estimate.*99\.75 % in 24 hours.*99\.90 % in 30 days; 10 days counted.*lead0\.25.*101 \(North rack\).*Hour from/s);
    await demandText(page, "#upcoming", /Proposal in 2 min.*9123474.*Sync committeevalidator 1200001 until/s);
    await demandText(page, "#blocks-table", /9123443.*in the chain, by a builder0\.052700 ETH offerednot read yet.*9123163.*0\.046000 ETH/s);
    assert.equal(await page.locator("#blocks-table tr").count(), 6, "the blocks of days are shown under a range of hours");
    await demandText(page, "#beacon-nodes", /127\.0\.0\.1:5052 in use · relay working.*192\.0\.2\.7:5051 ready · no relay/s);
    await demandText(page, "#facts", /143 GiB free of 220 GiB/);
    await demandRanges(page);
    await page.locator("#duties-chart summary").click();
    const answered = page.waitForResponse(/v1\/slots/);
    await lookAgain(page);
    await answered;
    await page.waitForTimeout(500);
    assert.ok(await page.locator("#duties-chart li").first().isVisible(), "the values were closed by the next look");
  },
  large: async (page) => {
    await demandChart(page, "duties-chart", { unit: /duties/, columns: 8, unknown: 0, marked: 0 });
    await demandText(page, "#history-range", /^only the last 46 min/);
    await demandText(page, "#rewards-summary", /in 28 epochs$/);
  },
  outage: (page) => demandText(page, "#blocks-summary", /1 missed/),
  stopped: async (page) => {
    await demandCauses(page, ["disk_full", "history_failed", "journal_failed"], /Free some space/);
    assert.doesNotMatch(await page.locator("#working").innerText(), /100 %/);
    await demandText(page, "#upcoming", /unless the node is ready/);
    await demandText(page, "#facts", /full: 8 KiB free/);
  },
  trouble: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    assert.equal(await page.locator("#state").getAttribute("data-level"), "watch");
    await demandCauses(page, ["committee_no_quorum", "spare_beacon_node_down", "relay_failing", "share_unusable"], /Ask the silent/);
    for (const place of ["#first-cause", '#committees-worst [data-health="no_quorum"]']) await demandText(page, place, /Contact:? operators 109 \(Harbour #2\) and 110/);
    await demandText(page, "#beacon-nodes", /relay failing.*no successful relay response.*not ready.*Connection refused.*412 slots behind/s);
    await demandText(page, "#blocks-table", /missed: not decided0\.040000 ETH lost.*not known/s);
    // the monitoring scenario of the local network looks for this
    await demandText(page, "#committees-summary", /Missing:.*operator 109/);
    await demandChart(page, "duties-chart", { unit: /duties/, columns: 26, unknown: 1, marked: 7 });
    await demandChart(page, "rewards-chart", { unit: /%/, columns: 28, unknown: 1, marked: 4 });
    await demandChart(page, "latency-chart", { unit: /ms/, columns: 13, unknown: 0, marked: 0 });
    await demandText(page, "#clusters-worst", /Liquidated.*12 days of runway.*1\.5 ETH/s);
    await page.getByRole("link", { name: "4 share unusable" }).click();
    await demandText(page, "#view-validators", /encrypted for another key/);
    await page.goBack();
    // by keyboard alone, from the newest slot to the last one that failed
    await page.locator('#grid [tabindex="0"]').focus();
    for (let steps = 0; steps < 64 && (await page.locator('#grid [data-state="failed"]:focus').count()) === 0; steps += 1) await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("Enter");
    await demandText(page, "#stories", /What to do.*Missing.*109 \(Harbour #2\) and 110 were not heard at all.*Leader/s);
    await demandText(page, "#stories", /unknown head block/);
  },
  single: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    await demandText(page, "#validators-summary", /1 ready/);
    await demandText(page, "#upcoming", /No proposal in the next 5 min.*no seat/s);
    await demandText(page, "#blocks-summary", /None on record/);
    await demandText(page, "#rewards", /Not known.*no account/s);
    assert.doesNotMatch(await page.locator("#rewards").innerText(), /ETH/);
    await demandText(page, "#operators tr:last-child td:last-child", /^\?$/);
  },
  started: async (page) => {
    await demandText(page, "h1", /^Not ready$/);
    await demandText(page, "#who", /not\sknown\syet/);
    for (const id of ["duties", "rewards", "latency"]) await demandText(page, `#${id}-chart`, /^Not known yet/);
  },
  strange: async (page) => {
    /** @param {string[]} places */
    const demandInert = async (...places) => {
      for (const place of places) await page.locator(place).filter({ hasText: HOSTILE }).waitFor({ timeout: 30_000 });
    };
    await page.locator("#peers-more summary").click();
    await demandInert("#first-cause", "#findings", "#operators", "#committees-worst", "#beacon-nodes", "#rewards", "#peers-bad", "#clusters-worst", "#facts");
    await page.locator("#failures a").click();
    await demandInert("#stories");
    await page.locator("#view-duties").getByRole("link", { name: "1200001" }).click();
    await demandInert("#validator-facts", "#view-cluster");
    await page.locator("#trail").getByRole("link", { name: "Owner" }).click();
    await demandInert("#view-validators");
    assert.equal(await page.locator("body img, body script").count(), 0, "a stranger's markup became an element");
    assert.doesNotMatch(await page.title(), /harmed/);
  },
};
