// The operator's page of a running node in trouble, in headless Chromium.
import { demandAccessible, demandText, launch } from "../../../page.d/browser.mjs";
import { walk } from "../../../page.d/walk.mjs";
/** @import { Network } from "../../network/network.mjs" */

const MOST_BYTES = 300_000;

/** In the browser: what it had loaded when it could show committees and clusters. The history comes on after that, for as long as it takes. */
function bytesUntilShown() {
  const entries = performance.getEntries().filter((entry) => entry instanceof PerformanceResourceTiming);
  const shown = Math.max(...["/v1/committees", "/v1/clusters"].map((route) => entries.find(({ name }) => name.includes(route))?.responseEnd ?? Infinity));
  return entries.reduce((sum, entry) => sum + (entry.responseEnd <= shown ? entry.transferSize : 0), 0);
}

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
      const bytes = await page.evaluate(bytesUntilShown);
      await page.locator('#grid [data-state="failed"]').last().click();
      await demandText(page, "#stories", /What to do/);
      await demandAccessible(page);
      await page.goBack();
      await page.locator("#grid").waitFor();
      await demandAccessible(page);
      const file = layout.path(`page-${width}.png`);
      await page.screenshot({ path: file, fullPage: true });
      report.check(`the page at ${width} pixels shows the dead operator, a missed duty and the liquidated cluster, and passes axe`, bytes < MOST_BYTES, `${bytes} bytes, ${file}`);
      await page.close();
    }
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
    await walk(page, layout.apiUrl(operator), (name) => page.screenshot({ path: layout.path(`page-${name}.png`), fullPage: true }));
    report.check("the page leads from a search to a validator, its owner, a slot and a duty that the chain has", true, layout.path("page-duty.png"));
  } finally {
    await browser.close();
  }
}
