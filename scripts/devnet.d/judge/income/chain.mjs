// What the two chains paid, from their states alone: no route about rewards is asked. Both drop old states, so each epoch is read when it has ended.
import { createCachedBeaconState, createPubkeyCache, processSlots } from "@lodestar/state-transition";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { rpc } from "../../lib/http.mjs";
import { slotsOf, windowOf } from "../../lib/window.mjs";
import { quantity } from "../../network/geth/transactions.mjs";
/** @import { Connection } from "../../network/helper/client.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { ChainEpoch, Holder } from "./exports.mjs" */

/** @typedef {{ number: string, miner: string, withdrawals: { validatorIndex: string, amount: string }[] }} RpcBlock */

/**
 * @param {Connection} beacon
 * @param {number} slot
 */
export async function stateAt({ api, config }, slot) {
  const answer = await api.debug.getStateV2({ stateId: slot });
  answer.assertOk();
  return config.getForkTypes(slot).BeaconState.deserializeToViewDU(answer.ssz());
}

/**
 * The balances at the end of an epoch, and after the transition that follows. The API has no state between that and the next block, so the
 * transition is run here.
 * @param {Connection} beacon
 * @param {number} epoch
 */
async function balancesAround(beacon, epoch) {
  const slot = windowOf(epoch).to;
  const cached = createCachedBeaconState(await stateAt(beacon, slot), { config: beacon.config, pubkeyCache: createPubkeyCache() });
  return { closing: cached.balances.getAll(), opening: processSlots(cached, slot + 1).balances.getAll() };
}

/**
 * @param {Network} net
 * @param {Connection} beacon
 * @param {number} epoch which has just ended
 * @param {Holder[]} holders by index: the clusters have the first validators
 * @returns {Promise<ChainEpoch>}
 */
export async function readEpoch(net, beacon, epoch, holders) {
  const url = net.layout.executionUrl;
  /** @type {(account: string, block: number) => Promise<bigint>} */
  const balance = async (account, block) => BigInt(await rpc(url, "eth_getBalance", [account, quantity(block)]));
  /** @type {(account: string, blocks: number[]) => Promise<string>} */
  const gain = async (account, blocks) => String((await balance(account, Math.max(...blocks))) - (await balance(account, Math.min(...blocks) - 1)));
  const { closing, opening } = await balancesAround(beacon, epoch);
  /** @type {ChainEpoch} */
  const found = { time: net.slotStartMicros(firstSlotOf(epoch)) / 1e6, closing, opening, withdrawals: [], blocks: [], gains: {} };
  const numbers = [];
  for (const slot of slotsOf(windowOf(epoch))) {
    if (slot === 0) continue;
    const signed = await net.beacon.versionedBlock(slot);
    const validator = signed ? Number(signed.message.proposer_index) : net.evidence.proposerOf(slot);
    if (validator === undefined) throw new Error(`nobody knows who was to propose in slot ${slot}`);
    const recipient = holders.at(validator)?.recipient;
    if (!signed) {
      if (recipient) found.blocks.push({ slot, validator, kind: "missed", wei: "0" });
      continue;
    }
    const { execution_payload: payload, signed_execution_payload_bid: bid } = signed.message.body;
    /** @type {RpcBlock} */
    const { number, miner, withdrawals } = await rpc(url, "eth_getBlockByHash", [(payload ?? bid?.message)?.block_hash, false]);
    numbers.push(Number(number));
    found.withdrawals.push(...withdrawals.map(({ validatorIndex, amount }) => ({ validator: Number(validatorIndex), gwei: Number(amount) })));
    if (recipient) found.blocks.push({ slot, validator, kind: miner === recipient ? "local" : "builder", wei: await gain(recipient, [Number(number)]) });
  }
  if (numbers.length === 0) throw new Error(`epoch ${epoch} has no block`);
  for (const recipient of new Set(holders.map((holder) => holder.recipient))) found.gains[recipient] = await gain(recipient, numbers);
  return found;
}
