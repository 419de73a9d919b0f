// The builder behind the relay. geth builds its payloads, from transactions that are in no pool: one that may have blobs, and the payment of the bid.
import { ForkName } from "@lodestar/params";
import { prefixedHex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { ACCOUNTS, addressOf } from "./accounts.mjs";
import { nonceOf, signTransaction } from "./transactions.mjs";
import { parseExecutionPayload, serializePayloadAttributes } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/types.js";
/** @import { electra } from "@lodestar/types" */
/** @import { Built } from "../bids.mjs" */
/** @import { ProvenBlob } from "./blobs.mjs" */

/** Far more than the tips of a local payload, and no whole number of gwei. */
export const BID_WEI = 10n ** 18n + 123_456_789n;
const GAS = 100_000;

/**
 * A payload of Fulu that pays `recipient`, for the slot of which a beacon node has told.
 * @param {string} url of geth
 * @param {electra.SSEPayloadAttributes} event
 * @param {{ recipient: string, blobs?: ProvenBlob[] }} content
 */
export async function buildPayload(url, { parentBlockHash, payloadAttributes }, { recipient, blobs }) {
  const { builder, receiver } = ACCOUNTS;
  const nonce = await nonceOf(url, builder);
  const transactions = [
    signTransaction(builder, nonce, { to: addressOf(receiver), gas: GAS, blobs }),
    signTransaction(builder, nonce + 1, { to: recipient, gas: GAS, value: BID_WEI }),
  ];
  const attributes = serializePayloadAttributes({ ...payloadAttributes, suggestedFeeRecipient: addressOf(builder) });
  const { executionPayload, blobsBundle, executionRequests } = parseExecutionPayload(ForkName.fulu, await rpc(url, "testing_buildBlockV1", [prefixedHex(parentBlockHash), attributes, transactions, null]));
  if (!blobsBundle || !executionRequests) throw new Error("geth built a payload without blobs or requests");
  return /** @type {Built} */ ({ executionPayload, blobsBundle, executionRequests });
}
