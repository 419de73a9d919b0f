// The picture that the README shows: the page as a running node serves it.
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { demandText, filled, launch } from "./browser.mjs";

const FILE = fileURLToPath(new URL("../../deploy/page.png", import.meta.url));
const MOST_BYTES = 150_000;
const WIDTH = 1280;

/** @param {string} node the address of its API */
export async function picture(node) {
  const browser = await launch();
  try {
    const page = await browser.newPage({ viewport: { width: WIDTH, height: 1400 }, colorScheme: "light", timezoneId: "UTC" });
    await page.goto(node);
    await filled(page);
    await demandText(page, "#rewards-big", /earned/).catch(() => {
      throw new Error(`${node} knows no rewards yet: try again in a few epochs`);
    });
    // With the charts it would be too large.
    const height = await page.locator("#blocks").evaluate((section) => Math.ceil(section.getBoundingClientRect().bottom) + 8);
    const image = await page.screenshot({ clip: { x: 0, y: 0, width: WIDTH, height } });
    if (image.length >= MOST_BYTES) throw new Error(`the picture has ${image.length} bytes, and must stay below ${MOST_BYTES}`);
    writeFileSync(FILE, image);
    console.log(`${FILE}: ${image.length} bytes`);
  } finally {
    await browser.close();
  }
}
