// The way from an owner down to one duty on the page of a running node, held against that node's own answers.
import assert from "node:assert/strict";
import { demandAccessible, demandText } from "./browser.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Answers } from "../../node/interfaces/api/page/types.d.ts" */

/** @template {keyof Answers} P @param {string} node @param {P} route @returns {Promise<Answers[P]>} */
async function answerOf(node, route, query = "") {
  const response = await fetch(new URL(`/v1/${route}?${query}`, node), { signal: AbortSignal.timeout(30_000) });
  assert.ok(response.ok, `/v1/${route} answers ${response.status}`);
  return response.json();
}

/** The newest attestation that a block has, and its validator. @param {string} node */
async function includedDuty(node) {
  const { slot } = await answerOf(node, "status");
  const { validators } = await answerOf(node, "validators", "limit=1000");
  for (let to = slot; to >= Math.max(0, slot - 1024); to -= 64) {
    const { duties } = await answerOf(node, "duties", `from_slot=${Math.max(0, to - 63)}&to_slot=${to}&role=attester`);
    for (const duty of duties.toReversed()) {
      const validator = validators.find((one) => one.index === duty.validator_index && one.owner);
      if (duty.included && validator) return { duty, validator };
    }
  }
  throw new Error(`${node} has seen no attestation in a block lately`);
}

/** @param {Page} page @param {string} node the address of its API @param {(name: string) => Promise<unknown>} picture is given each view */
export async function walk(page, node, picture) {
  const { duty, validator } = await includedDuty(node);
  const { index, owner, public_key: key } = validator;
  /** @param {string} name */
  const arrive = async (name) => {
    assert.equal(await page.locator("#subject-trouble").textContent(), "");
    await demandAccessible(page);
    await picture(name);
  };
  await page.goto(node);
  await page.locator("#search").fill(key.slice(0, 14));
  await page.locator(`#found a[href="./?validator=${index}"]`).click();
  await demandText(page, "#validator-facts", new RegExp(`${key}.*${owner}`, "s"));
  await page.locator("#view-rewards").waitFor();
  await arrive("validator");

  await page.locator("#trail").getByRole("link", { name: "Owner" }).click();
  await demandText(page, "#subject", new RegExp(`${owner}.*in need of attention`, "s"));
  await page.locator('#view-validators [data-name="Index"]').first().waitFor();
  await arrive("owner");

  await page.goto(new URL(`/?slot=${duty.slot}`, node).href);
  await demandText(page, "#slot-summary", /\d in the chain/);
  await arrive("slot");

  await page.locator(`#view-duties a[href="./?validator=${index}&slot=${duty.slot}"]`).first().click();
  await demandText(page, "#view-attester", /In the block of slot \d+.*Started/s);
  await arrive("duty");
}
