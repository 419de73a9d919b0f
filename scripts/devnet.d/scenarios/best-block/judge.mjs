// Which bids of a relay should have won, and whether they did: pure judgements.
import { inWindow, slotsOf } from "../../lib/window.mjs";
/** @import { Blocks, Window } from "../../lib/types.mjs" */
/** @import { Traffic } from "../../network/evidence/traffic.mjs" */
/** @import { RelayLine } from "../../network/relay-process.mjs" */

/** What the mock engine says that each of its payloads pays. */
export const LOCAL_WEI = 1_000_000_000n;
/** The part of a slot that builder-specs give a relay for its bid: 1 s of 12 s (`BUILDER_PROPOSAL_DELAY_TOLERANCE`). */
const TOLERANCE = 1 / 12;

/**
 * The slots of the window with a bid, by the relay's own log, and those of them whose block has its payload. A bid is in time if any
 * request for it was answered in time.
 * @param {{ window: Window, lines: RelayLine[], blocks: Blocks, slotMicros: number }} input
 */
export function accountBids({ window, lines, blocks, slotMicros }) {
  const part = () => /** @type {{ slots: number[], taken: number[] }} */ ({ slots: [], taken: [] });
  const account = { better: part(), late: part(), worse: part() };
  const bids = lines.flatMap((line) => (line.type === "header" && line.hash !== undefined ? [line] : []));
  for (const slot of slotsOf(window)) {
    const own = bids.filter((bid) => bid.slot === slot);
    if (own.length === 0) continue;
    const better = own.filter(({ wei = "0" }) => BigInt(wei) > LOCAL_WEI);
    const isInTime = better.some(({ micros, answered_micros: answered = Number.POSITIVE_INFINITY }) => answered - micros <= TOLERANCE * slotMicros);
    const kind = better.length === 0 ? account.worse : isInTime ? account.better : account.late;
    kind.slots.push(slot);
    if (own.some(({ hash }) => hash === blocks.get(slot)?.message.body.execution_payload?.block_hash)) kind.taken.push(slot);
  }
  return account;
}

/**
 * An operator's requests for the blocks of the window.
 * @param {Traffic["exchanges"]} exchanges
 * @param {Window} window
 */
export const blockRequests = (exchanges, window) =>
  exchanges.map((exchange) => ({ ...exchange, slot: Number(/^\/eth\/v3\/validator\/blocks\/(\d+)/.exec(exchange.path)?.[1]) })).filter(({ slot }) => inWindow(window, slot));

/**
 * The node that gave an operator the first block of a slot.
 * @param {ReturnType<typeof blockRequests>} requests
 * @param {number} slot
 */
export const firstToAnswer = (requests, slot) =>
  requests.filter((request) => request.slot === slot && request.status === 200).sort((a, b) => Number(a.answeredMicros) - Number(b.answeredMicros)).at(0)?.node;
