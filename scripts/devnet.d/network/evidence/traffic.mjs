// One operator's traffic with all its beacon nodes: what it published and announced, and what it was answered.
import { valueOrNew } from "../../lib/maps.mjs";
import { inWindow } from "../../lib/window.mjs";
import { Announced } from "./announced.mjs";
import { keysOf, publishedIn } from "./published.mjs";
/** @import { Exchange, ProxyLine, Window } from "../../lib/types.mjs" */
/** @import { Item, Published } from "./published.mjs" */

/**
 * A request that published something; `role` and `slot` are those of its first object.
 * @typedef {{ role: string, slot: number, micros: number, answeredMicros: number | null, status: number | null, answer?: string, items: Item[] }} Publication
 */

export class Traffic {
  /**
   * Everything published, by the key of its duty: first sent, and whether any node took it.
   * @type {Map<string, Published>}
   */
  published = new Map();
  /**
   * The requests that published it, each as often as it was sent.
   * @type {Publication[]}
   */
  requests = [];
  /**
   * What each node was told beforehand and took, by node.
   * @type {Map<string, Announced>}
   */
  announced = new Map();
  /** @type {{ node: string, path: string, micros: number, answeredMicros: number | null, status: number | null }[]} */
  exchanges = [];
  /**
   * First bytes of head events.
   * @type {{ slot: number, micros: number }[]}
   */
  heads = [];

  /**
   * Takes a line of the log of the proxy before `node`.
   * @param {ProxyLine} entry
   * @param {string} node
   */
  add(entry, node) {
    if (entry.type === "event" && entry.event === "head") this.heads.push({ slot: Number(JSON.parse(entry.data).slot), micros: entry.micros });
    if (entry.type !== "exchange") return;
    const { path, request_micros: micros, response_micros: answeredMicros = null, status } = entry;
    this.exchanges.push({ node, path, micros, answeredMicros, status });
    if (entry.method !== "POST") return;
    this.#addPublished(entry);
    if (status !== null && status >= 200 && status < 300) valueOrNew(this.announced, node, () => new Announced()).add(entry);
  }

  /** @param {Exchange} entry */
  #addPublished(entry) {
    const items = publishedIn(entry);
    if (items.length === 0) return;
    const [{ role, slot }] = items;
    this.requests.push({ role, slot, micros: entry.request_micros, answeredMicros: entry.response_micros ?? null, status: entry.status, answer: entry.response_body, items });
    for (const item of items) {
      const known = valueOrNew(this.published, item.key, () => item);
      known.micros = Math.min(known.micros, item.micros);
      known.isAccepted ||= item.isAccepted;
    }
  }

  /**
   * What was published for slots of the window.
   * @param {string} role
   * @param {Window} window
   */
  items(role, window) {
    return [...this.published.values()].filter((item) => item.role === role && inWindow(window, item.slot));
  }

  /**
   * Keys of what a node took of it.
   * @param {string} role
   * @param {Window} window
   */
  accepted(role, window) {
    return keysOf(this.items(role, window).filter(({ isAccepted }) => isAccepted));
  }

  /**
   * The votes of attesters, or those that aggregators put together: as often as they were sent, whatever was answered.
   * @param {"attester" | "aggregator"} role
   */
  votes(role) {
    const requests = this.requests.filter((request) => request.role === role);
    return requests.flatMap(({ micros, status, items }) => items.flatMap(({ vote }) => (vote ? [{ ...vote, micros, status }] : [])));
  }
}
