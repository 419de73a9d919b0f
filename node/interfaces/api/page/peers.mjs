// The peers, the bad ones first.
import { ask } from "./answers.mjs";
import { WORST, aside, heading, item, on, para, put, say, showMore } from "./elements.mjs";
import { peerFault, peerSummary, plain, plural, sentence } from "./words.mjs";
/** @import { Peer } from "./types.d.ts" */

/** @type {Peer[]} */
let peers = [];
let isRead = false;

/** @param {Peer} peer */
function peerBlock(peer) {
  const fault = peerFault(peer);
  const name = [peer.agent, peer.node_version].filter(Boolean).join(", ") || "unnamed";
  const title = heading(fault ? sentence(fault) : plain(peer.state));
  const where = [peer.direction, peer.address, peer.id].filter(Boolean).join(" · ");
  return item(fault ? "watch" : "none", title, para(name), aside(where));
}

export async function lookAtPeers() {
  peers = (await ask("peers")).peers;
  isRead = true;
  showPeers();
}

function showPeers() {
  if (!isRead) return;
  const bad = peers.filter((peer) => peerFault(peer));
  say("peers-summary", `${peerSummary(peers)}${bad.length > 0 ? ` ${plural(bad.length, "bad one")}.` : ""}`);
  put("peers-bad", bad.slice(0, WORST).map(peerBlock));
  showMore("peers", peers.length, () => [...bad, ...peers.filter((peer) => !bad.includes(peer))].map(peerBlock));
}

on("peers-more", "toggle", showPeers);
