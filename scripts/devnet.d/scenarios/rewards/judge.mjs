// Compares a node's accounts with the balances on the beacon chain, and with themselves.

/**
 * @typedef {{ earned: number, attestations: number, sync_committee: number, blocks: number, ideal: number, lost_by_cause: Record<string, number>, lost_by_operator: Record<string, number> }} Amounts
 * @typedef {{ gwei: Amounts | null, unknown: number, unchecked: number }} Sums
 * @typedef {{ slot: number, missed_because: string | null, fee_recipient: string | null }} Block
 * @typedef {{ total: Sums, epochs: { is_finalized: boolean, unknown_because: string | null, unknown_parts: { part: string, why: string }[] }[], validators: { index: number, sums: Sums }[], blocks: Block[] }} Rewards
 */

/** @param {Record<string, number>} amounts */
export const sum = (amounts) => Object.values(amounts).reduce((all, one) => all + one, 0);

/**
 * From the end of one epoch to the end of the next, a balance gets that epoch's rewards for blocks and sync messages, and those for the attestations
 * of two epochs before. Returns how many balances were compared, and those that changed by something else.
 * @param {{ validators: number[], epochs: number[], balances: Map<number, Map<number, number>>, accounts: Map<number, Rewards> }} input
 */
export function compareBalances({ validators, epochs, balances, accounts }) {
  const wrong = [];
  for (const epoch of epochs) {
    for (const index of validators) {
      const [now, earlier] = [epoch, epoch - 2].map((of) => accounts.get(of)?.validators.find((one) => one.index === index)?.sums.gwei);
      const [after, before] = [epoch, epoch - 1].map((of) => balances.get(of)?.get(index) ?? Number.NaN);
      const told = now && earlier ? now.earned - now.attestations + earlier.attestations : Number.NaN;
      if (told !== after - before) wrong.push(`[validator ${index} in epoch ${epoch}: ${told} told, ${after - before} paid]`);
    }
  }
  return { compared: epochs.length * validators.length, wrong };
}

/** Whether the causes explain the whole difference from the ideal, and no operator is charged beyond it. @param {Sums} sums */
export function addsUp({ gwei }) {
  if (!gwei || Object.values(gwei.lost_by_cause).some((lost) => lost <= 0)) return false;
  return sum(gwei.lost_by_cause) === gwei.ideal - gwei.earned && sum(gwei.lost_by_operator) <= gwei.ideal - gwei.earned;
}
