// Every beacon node, with its relay.
import { aside, item, make, para, put, say } from "./elements.mjs";
import { node, slotNow } from "./node.mjs";
import { count, plural, sentence } from "./words.mjs";
/** @import { BeaconNode } from "./types.d.ts" */

/** @type {Record<string, string>} */
const RELAYS = { working: "relay working", none: "no relay", failing: "relay failing" };

/** @param {BeaconNode} one */
const remarks = ({ not_ready_because: why, optimistic, standing, unanswered = [], wrong_date_millis: date, is_left_out_at_fork, relay_problem, fee_recipients_refused: refused }) =>
  [
    why ?? (optimistic && "optimistic: its execution client has not verified the head"),
    standing === "other_branch" && "follows another branch, and is not used",
    unanswered.length > 0 && `does not respond to: ${unanswered.join(", ")}`,
    standing === "behind" && "lacks blocks that another beacon node has",
    is_left_out_at_fork && "lacks a scheduled fork, and is left out from then on",
    date != null && `its Date header is ${count(Math.abs(date))} ms ${date > 0 ? "behind" : "ahead"}`,
    relay_problem && `relay: ${relay_problem}`,
    refused && `refused the fee recipients: ${refused}`,
  ].flatMap((text) => (text ? [sentence(text)] : []));

/** @param {BeaconNode} one @param {number} at */
function block(one, at) {
  const { name, not_ready_because: why, relay, version, head_slot: head, latency_micros: micros } = one;
  const said = remarks(one);
  const state = why ? "not ready" : one.unanswered?.length ? "responds in part" : at === 0 ? "in use" : "ready";
  // the block of the slot that has just begun is not there yet
  const behind = head != null && slotNow() - head > 1 ? `, ${plural(slotNow() - head, "slot")} behind` : "";
  const about = [version, head == null ? "no head seen" : `head at slot ${head}${behind}`, !why && micros != null && `responds in ${count(Math.ceil(micros / 1000))} ms`];
  const title = make("p", { class: "spread" }, make("b", {}, name), " ", make("span", {}, `${state} · ${RELAYS[relay] ?? "relay not known"}`));
  return item(why ? "bad" : said.length ? "watch" : "good", title, ...said.map(para), aside(about.filter(Boolean).join(" · ")));
}

export function showBeaconNodes() {
  const all = node.status?.beacon?.nodes ?? [];
  say("beacon-summary", all.length ? `${all.filter((one) => !one.not_ready_because).length} of ${all.length} ready.` : "Not known yet.");
  put("beacon-nodes", all.map(block));
}
