// The picture of the page that the README shows.
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { launch } from "./browser.mjs";
import { LAST } from "./check.mjs";
import { SAMPLES } from "./samples.mjs";
import { answerFrom, serve } from "./server.mjs";

const FILE = fileURLToPath(new URL("../../deploy/page.png", import.meta.url));
const MOST_BYTES = 150_000;

export async function picture() {
  const sample = SAMPLES.good();
  const browser = await launch();
  const server = await serve((asked) => answerFrom(sample, asked), 0);
  try {
    const page = await browser.newPage({ viewport: { width: 1280, height: 780 }, colorScheme: "light", timezoneId: "UTC" });
    // so that the file changes only when the page does
    await page.clock.setFixedTime("2027-01-04T12:00:00Z");
    await page.goto(server.url);
    await page.locator(LAST).waitFor();
    const image = await page.screenshot();
    if (image.length >= MOST_BYTES) throw new Error(`the picture has ${image.length} bytes, and must stay below ${MOST_BYTES}`);
    writeFileSync(FILE, image);
    console.log(`${FILE}: ${image.length} bytes`);
  } finally {
    server.close();
    await browser.close();
  }
}
