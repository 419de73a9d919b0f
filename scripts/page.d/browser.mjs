// Headless Chromium, and what is demanded of a page in it.
import assert from "node:assert/strict";
import { accessSync, constants, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { chromium } from "playwright-core";
/** @import { Page } from "playwright-core" */

const AXE = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

function findChromium() {
  for (const name of ["chromium", "chromium-browser", "google-chrome"]) {
    for (const folder of (process.env.PATH ?? "").split(path.delimiter)) {
      const file = path.join(folder, name);
      try {
        accessSync(file, constants.X_OK);
        return file;
      } catch {
        // the next one
      }
    }
  }
  throw new Error("there is no chromium on the PATH (Debian: apt-get install chromium)");
}

// Chromium's own sandbox does not work for root
export const launch = () => chromium.launch({ executablePath: findChromium(), chromiumSandbox: process.getuid?.() !== 0 });

/** What keeps people from using it. @param {Page} page */
export async function demandAccessible(page) {
  // evaluated by the debugger, since the page's own policy forbids foreign scripts
  if (await page.evaluate(() => !("axe" in globalThis))) await page.evaluate(readFileSync(AXE, "utf8"));
  const found = await page.evaluate(async () => {
    const { axe } = /** @type {{ axe: typeof import("axe-core") }} */ (/** @type {unknown} */ (globalThis));
    const { violations } = await axe.run();
    return violations.filter(({ impact }) => impact === "serious" || impact === "critical").map(({ id, nodes }) => `${id}: ${nodes[0].html.slice(0, 200)}`);
  });
  assert.deepEqual(found, []);
  const overhang = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  assert.ok(overhang <= 0, `the page is ${overhang} pixels wider than the window`);
}

/** Waits until every section has had its answers. @param {Page} page */
export const filled = (page) => page.waitForFunction(() => !document.querySelector("section[hidden]:not(#attention)"));

/** @param {Page} page @param {string} selector @param {RegExp} wanted */
export async function demandText(page, selector, wanted) {
  await page.locator(selector).filter({ hasText: wanted }).first().waitFor({ timeout: 30_000 });
}
