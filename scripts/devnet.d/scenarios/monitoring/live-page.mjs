// The operator's page of a running node in trouble, in headless Chromium.
import { demandAccessible, demandText, launch } from "../../../page.d/browser.mjs";
/** @import { Network } from "../../network/network.mjs" */

const MOST_BYTES = 300_000;

/**
 * @param {Network} net
 * @param {{ operator: number, dead: number }} input `operator` has a liquidated cluster and failed duties
 */
export async function claimPage({ layout, report }, { operator, dead }) {
  const browser = await launch();
  try {
    for (const width of [1280, 390]) {
      const page = await browser.newPage({ viewport: { width, height: 900 } });
      await page.goto(layout.apiUrl(operator));
      await demandText(page, "#committees-summary", new RegExp(`Missing:.*operator ${dead}`));
      await demandText(page, "#clusters-worst", /Liquidated/);
      await page.locator('#grid [data-state="failed"]').last().click();
      await demandText(page, "#stories", /What to do/);
      const bytes = await page.evaluate(() => performance.getEntries().reduce((sum, entry) => sum + (entry instanceof PerformanceResourceTiming ? entry.transferSize : 0), 0));
      await demandAccessible(page);
      const file = layout.path(`page-${width}.png`);
      await page.screenshot({ path: file, fullPage: true });
      report.check(`the page at ${width} pixels shows the dead operator, a missed duty and the liquidated cluster, and passes axe`, bytes < MOST_BYTES, `${bytes} bytes, ${file}`);
      await page.close();
    }
  } finally {
    await browser.close();
  }
}
