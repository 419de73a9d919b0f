// An execution client that has dropped its old receipts, and refuses them as geth does.
import { startRpcFilter } from "../../network/rpc-filter.mjs";

/**
 * Listens on a free port, before the client at `target`.
 * @param {string} target
 * @param {number} oldest the first block that it has
 * @param {{ keepsBlocks?: boolean }} [options] whether it drops receipts alone
 */
export const startPruned = (target, oldest, { keepsBlocks = false } = {}) =>
  startRpcFilter(target, ({ method, params: [first] = [] }) => {
    const block = typeof first === "object" ? first.fromBlock : first;
    const isDropped = ["eth_getLogs", "eth_getBlockReceipts", ...(keepsBlocks ? [] : ["eth_getBlockByNumber"])].includes(method) && Number(block) < oldest;
    return isDropped ? { error: { code: 4444, message: "pruned history unavailable" } } : undefined;
  });
