// Blocks that geth makes without a beacon chain.
import { rpc } from "../../lib/http.mjs";
import { ACCOUNTS, addressOf } from "./accounts.mjs";
import { quantity } from "./transactions.mjs";

const NO_ROOT = `0x${"00".repeat(32)}`;
const ATTRIBUTES = { prevRandao: NO_ROOT, parentBeaconBlockRoot: NO_ROOT, withdrawals: [], suggestedFeeRecipient: addressOf(ACCOUNTS.receiver) };
/** In the place of a list of transactions. */
const FROM_THE_POOL = null;

/**
 * @param {string} url
 * @param {number} second the block's time
 */
export const commitBlock = (url, second) => rpc(url, "testing_commitBlockV1", [{ ...ATTRIBUTES, timestamp: quantity(second) }, FROM_THE_POOL, null]);
