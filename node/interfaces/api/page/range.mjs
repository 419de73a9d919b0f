// The time range of rewards, blocks and charts. It stands in the address, so that a reload or a bookmark keeps it.
import { amend, here, onMove } from "./address.mjs";
import { byId, make, put } from "./elements.mjs";

const HOUR = 3600;
const RANGES = [
  { key: "1h", label: "1 h", words: "hour", seconds: HOUR },
  { key: "3h", label: "3 h", words: "3 hours", seconds: 3 * HOUR },
  { key: "24h", label: "24 h", words: "24 hours", seconds: 24 * HOUR },
  { key: "7d", label: "7 d", words: "7 days", seconds: 7 * 24 * HOUR },
  { key: "30d", label: "30 d", words: "30 days", seconds: 30 * 24 * HOUR },
];
const USUAL = RANGES[1];

export const range = () => RANGES.find(({ key }) => key === here().get("range")) ?? USUAL;

/** Whether somebody has asked for more than every visit costs the node. */
export const isLong = () => range().seconds > USUAL.seconds;

const show = () => put("range", RANGES.map((one) => make("button", { "data-range": one.key, "aria-pressed": String(one === range()) }, one.label)));

export function startRange() {
  show();
  onMove(show);
  byId("range").addEventListener("click", ({ target }) => {
    if (target instanceof HTMLElement && target.dataset.range) amend({ range: target.dataset.range });
  });
}
