// The time range of rewards, blocks and charts. It stands in the address, so that a reload or a bookmark keeps it.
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

/** @param {string | null | undefined} wanted */
const named = (wanted) => RANGES.find(({ key }) => key === wanted);

let chosen = named(new URLSearchParams(location.search).get("range")) ?? USUAL;

export const range = () => chosen;

/** Whether somebody has asked for more than every visit costs the node. */
export const isLong = () => chosen.seconds > USUAL.seconds;

const show = () => put("range", RANGES.map((one) => make("button", { "data-range": one.key, "aria-pressed": String(one === chosen) }, one.label)));

/** @param {() => void} changed */
export function onRange(changed) {
  show();
  byId("range").addEventListener("click", ({ target }) => {
    chosen = (target instanceof HTMLElement && named(target.dataset.range)) || chosen;
    history.replaceState(null, "", `?range=${chosen.key}${location.hash}`);
    show();
    changed();
  });
}
