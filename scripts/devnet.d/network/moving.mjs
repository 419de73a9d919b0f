// Validators that move from one side of the plan to the other, as their owner moves them: removed, split anew, registered.
import { epochOf } from "../lib/beacon-api.mjs";
import { rpc } from "../lib/http.mjs";
import { range } from "../lib/plans.mjs";
import { assignValidators, publicKeyHex } from "./setup/validators.mjs";
/** @import { Plan, Side } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

/** More blocks are taken back than there are since the removal: some may come while it is done. */
const SPARE_BLOCKS = 2;

/** @param {Plan} plan */
const movingCluster = (plan) => plan.clusters[plan.clusters.length - 1];

/**
 * The validators that move.
 * @param {Plan} plan
 */
export const moving = (plan) => new Set(range(movingCluster(plan)));

/**
 * The slot in which a block of the execution chain was made.
 * @param {Network} net
 * @param {number} block
 */
export async function slotOfBlock(net, block) {
  /** @type {{ timestamp: string }} */
  const { timestamp } = await rpc(net.layout.executionUrl, "eth_getBlockByNumber", [`0x${block.toString(16)}`, false]);
  return net.slotAt(Number(timestamp) * 1000);
}

/**
 * Takes validators from the operators that have them, and gives them to those that `register` registers them with.
 * @param {Network} net
 * @param {{ account: number, publicKeys: string[], operators: number[], register: () => Promise<{ block: number }[]> }} input
 */
export async function replace(net, { account, publicKeys, operators, register }) {
  const removal = await net.capstan.removeValidator({ ...net.layout.sender(account), publicKey: publicKeys.join(","), operators });
  const transactions = await register();
  const slots = await Promise.all([removal.block, ...transactions.map(({ block }) => block)].map((block) => slotOfBlock(net, block)));
  const since = slots[slots.length - 1];
  const registeredIn = epochOf(since);
  if (epochOf(slots[1]) !== registeredIn) throw new Error(`the registrations are spread over two epochs: slots ${slots.slice(1).join(" ")}`);
  return { since, registeredIn, removedIn: slots[0], removalBlock: removal.block };
}

/**
 * Since which slot the validators are with their new operators, the epoch of that slot, and the block of their removal.
 * @typedef {{ from: Side, to: Side, since: number, registeredIn: number, removalBlock: number }} Moved
 */

/**
 * Moves them.
 * @param {Network} net
 * @param {{ from: Side, to: Side }} sides
 * @returns {Promise<Moved>}
 */
export async function move(net, { from, to }) {
  const { capstan, layout, state } = net;
  const { account } = movingCluster(net.plan);
  const indices = [...moving(net.plan)];
  const register = () => assignValidators(layout, capstan, { account, address: state.accounts[account], indices, operators: to.operators });
  const { since, registeredIn, removedIn, removalBlock } = await replace(net, { account, publicKeys: indices.map(publicKeyHex), operators: from.operators, register });
  net.report.note(`${indices.length} validators moved from the ${from.name} operators to the ${to.name}: removed in slot ${removedIn}, registered in slot ${since} of epoch ${registeredIn}`);
  return { from, to, since, registeredIn, removalBlock };
}

/**
 * The execution chain is reorganised: it goes on without what happened since `block`.
 * @param {Network} net
 * @param {number} block
 */
export async function reorganise(net, block) {
  const url = net.layout.executionUrl;
  const head = Number(await rpc(url, "eth_blockNumber"));
  const depth = head - block + 1 + SPARE_BLOCKS;
  await rpc(url, "anvil_reorg", [depth, []]);
  await rpc(url, "evm_setTime", [Math.floor(Date.now() / 1000)]); // the new blocks are all as old as the first of them
  net.report.note(`the execution chain lost its last ${depth} blocks in slot ${net.slot}`);
}
