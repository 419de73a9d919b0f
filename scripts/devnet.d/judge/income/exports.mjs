// The answers of `capstan rewards` against the balances on both chains, and against themselves: pure judgements, in whole gwei and wei.
import { valueOrNew } from "../../lib/maps.mjs";
import { range } from "../../lib/plans.mjs";
/** @import { Range } from "../../lib/types.mjs" */

/** @typedef {{ owner: string, recipient: string }} Holder */

/**
 * @typedef {object} ChainEpoch
 * @property {number} time of its start, in Unix seconds
 * @property {number[]} closing balances at its last slot, by validator
 * @property {number[]} opening the same after the transition that follows, before the next block
 * @property {{ validator: number, gwei: number }[]} withdrawals
 * @property {{ slot: number, validator: number, kind: "local" | "builder" | "missed", wei: string }[]} blocks ours, with the change of the fee recipient's account in each
 * @property {Record<string, string>} gains the change of each fee recipient's account over the whole epoch, in wei
 */

/**
 * `holders` and the balances at `genesis` are by validator, and `epochs` by number, from 0 to the one after the last that is `judged`.
 * @typedef {{ judged: Range, holders: Holder[], genesis: number[], epochs: ChainEpoch[] }} Chain
 */

/** @typedef {Record<string, string | undefined>} Row */
/** @typedef {Record<string, bigint>} Amounts by column */

export const VIEWS = /** @type {const} */ (["epoch", "day", "month", "validator", "cluster", "block"]);
/** @typedef {Record<(typeof VIEWS)[number], string>} Exports the CSV of each view */

const WEI_PER_GWEI = 10n ** 9n;

/**
 * @param {string} text as RFC 4180 has it, without line breaks in fields
 * @returns {Row[]}
 */
export function parseCsv(text) {
  const lines = text.trimEnd().split("\n");
  const [head, ...rows] = lines.map((line) => [...line.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)].map(([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain));
  return rows.map((row) => Object.fromEntries(head.map((name, at) => [name, row[at]])));
}

/**
 * Null for all that is no amount of ETH.
 * @param {string | undefined} cell
 */
export function weiOf(cell) {
  const [, sign, whole, fraction] = /^(-?)(\d+)\.(\d{1,18})$/.exec(cell ?? "") ?? [];
  return whole === undefined ? null : BigInt(`${sign}${whole}${fraction.padEnd(18, "0")}`);
}

/**
 * What a validator's duties of an epoch changed its balance by, in gwei. Blocks pay at once; attestations are paid by the transition after the next epoch.
 * @param {Chain} chain
 * @param {number} validator
 * @param {number} epoch
 */
export function changeOf({ genesis, epochs }, validator, epoch) {
  const [before, now, next] = [epoch === 0 ? genesis : epochs[epoch - 1].opening, epochs[epoch], epochs[epoch + 1]];
  const withdrawn = now.withdrawals.reduce((all, one) => all + (one.validator === validator ? one.gwei : 0), 0);
  return { inBlocks: now.closing[validator] + withdrawn - before[validator], attestations: next.opening[validator] - next.closing[validator] };
}

/**
 * Adds to the amounts of a key.
 * @param {Map<string, Amounts>} sums
 * @param {string} key
 * @param {Amounts} amounts
 */
function add(sums, key, amounts) {
  const sum = valueOrNew(sums, key, () => /** @type {Amounts} */ ({}));
  for (const [column, wei] of Object.entries(amounts)) sum[column] = (sum[column] ?? 0n) + wei;
}

/** @type {(chain: Chain, epoch: number) => string} */
const timeOf = ({ epochs }, epoch) => new Date(epochs[epoch].time * 1000).toISOString();

/**
 * The key of a row in each view of sums: by the chain, and in the CSV. A moved validator has two clusters, so those are added up by owner.
 * @type {Record<string, { ofChain: (chain: Chain, validator: number, epoch: number) => string, ofRow: (row: Row) => string | undefined }>}
 */
const KEYS = {
  epoch: { ofChain: (_chain, _validator, epoch) => String(epoch), ofRow: (row) => row.epoch },
  day: { ofChain: (chain, _validator, epoch) => timeOf(chain, epoch).slice(0, 10), ofRow: (row) => row.day },
  month: { ofChain: (chain, _validator, epoch) => timeOf(chain, epoch).slice(0, 7), ofRow: (row) => row.month },
  validator: { ofChain: (_chain, validator) => String(validator), ofRow: (row) => row.validator },
  cluster: { ofChain: (chain, validator) => chain.holders[validator].owner, ofRow: (row) => row.owner?.toLowerCase() },
};

/**
 * What the chains paid, by the rows of a view. A payment is the change of the whole account over an epoch, whatever caused it; only validators,
 * which share an account, get its change in their own blocks.
 * @param {Chain} chain
 * @param {string} view
 */
function paidBy(chain, view) {
  /** @type {Map<string, Amounts>} */
  const sums = new Map();
  for (const epoch of range(chain.judged)) {
    const now = chain.epochs[epoch];
    for (const [validator, { recipient }] of chain.holders.entries()) {
      const { inBlocks, attestations } = changeOf(chain, validator, epoch);
      const ofBlocks = now.blocks.reduce((all, block) => all + (block.validator === validator ? BigInt(block.wei) : 0n), 0n);
      const isFirst = chain.holders.findIndex((holder) => holder.recipient === recipient) === validator;
      const ofAccount = isFirst ? BigInt(now.gains[recipient]) : 0n;
      add(sums, KEYS[view].ofChain(chain, validator, epoch), {
        earned_eth: BigInt(inBlocks + attestations) * WEI_PER_GWEI,
        attestations_eth: BigInt(attestations) * WEI_PER_GWEI,
        "sync_committee_eth+blocks_eth": BigInt(inBlocks) * WEI_PER_GWEI,
        received_eth: view === "validator" ? ofBlocks : ofAccount,
      });
    }
  }
  return sums;
}

/**
 * The sum of some columns over rows; null if one cell is no amount.
 * @param {Row[]} rows
 * @param {string} columns with `+` between them
 */
function sumOf(rows, columns) {
  const cells = rows.flatMap((row) => columns.split("+").map((column) => weiOf(row[column])));
  return cells.reduce((all, wei) => (all === null || wei === null ? null : all + wei), /** @type {bigint | null} */ (0n));
}

/**
 * @param {Row[]} rows
 * @param {Map<string, Amounts>} paid
 * @param {(row: Row) => string | undefined} keyOf
 */
function compare(rows, paid, keyOf) {
  const wrong = rows.filter((row) => !paid.has(keyOf(row) ?? "")).map((row) => `[${keyOf(row)}: a row too many]`);
  for (const [key, amounts] of paid) {
    const own = rows.filter((row) => keyOf(row) === key);
    if (own.length === 0) wrong.push(`[${key}: no row]`);
    for (const [column, wei] of own.length === 0 ? [] : Object.entries(amounts)) {
      const told = sumOf(own, column);
      if (told !== wei) wrong.push(`[${key}, ${column}: ${told ?? "no amount"} told, ${wei} wei paid]`);
    }
  }
  return wrong;
}

/**
 * Each block has one row, with what arrived and where. Its reward is in the validator's sums, which the balances judge.
 * @param {Chain} chain
 * @param {Record<string, Row[]>} tables
 */
function compareBlocks(chain, { block: rows, validator: validators }) {
  const blocks = range(chain.judged).flatMap((epoch) => chain.epochs[epoch].blocks);
  /** @type {Amounts} */
  const nothing = { reward_eth: 0n, payload_eth: 0n };
  const paid = new Map(blocks.map(({ slot, validator, kind, wei }) => [`${slot} by ${validator}`, { received_eth: BigInt(wei), ...(kind === "missed" ? nothing : {}) }]));
  const wrong = compare(rows, paid, (row) => `${row.slot} by ${row.validator}`);
  for (const { slot, validator, kind } of blocks) {
    const [row, ...others] = rows.filter((one) => one.slot === String(slot));
    if (!row) continue;
    if (others.length > 0) wrong.push(`[${slot}: ${others.length + 1} rows]`);
    if ((row.state === "proposed") === (kind === "missed")) wrong.push(`[${slot}: ${row.state}, but ${kind}]`);
    if (kind !== "missed" && row.paid_to?.toLowerCase() !== chain.holders[validator].recipient) wrong.push(`[${slot}: paid to ${row.paid_to}]`);
  }
  for (const row of validators) {
    const told = sumOf(rows.filter((one) => one.validator === row.validator), "reward_eth");
    if (told === null || told !== weiOf(row.blocks_eth)) wrong.push(`[validator ${row.validator}: blocks of ${told} wei, but ${row.blocks_eth} ETH in its sums]`);
  }
  return wrong;
}

const COUNTS = ["unknown_validators", "unchecked_validators", "unknown_payments", "unchecked_payments"];

/**
 * Rows that do not say that their facts are known, or have no time.
 * @param {string} view
 * @param {Row[]} rows
 */
function doubtsIn(view, rows) {
  return rows.flatMap((row) => {
    const isProposed = row.state === "proposed";
    const states = isProposed ? ["reward_state", "received_state"].filter((column) => row[column] !== "known") : [];
    const counts = view === "block" ? [] : [...COUNTS, ...("unknown_epochs" in row ? ["unknown_epochs"] : [])].filter((column) => row[column] !== "0");
    const time = Number.isNaN(Date.parse(row.time ?? "")) ? ["time"] : [];
    const [name] = Object.values(row);
    return [...states, ...counts, ...time].map((column) => `[${view} ${name}: ${column} is ${row[column] ?? "absent"}]`);
  });
}

/**
 * For each view, how many rows it has and what is wrong in it; and all that is not called known.
 * @param {Chain} chain
 * @param {Exports} exports
 */
export function judgeExports(chain, exports) {
  const tables = Object.fromEntries(VIEWS.map((view) => [view, parseCsv(exports[view])]));
  const views = VIEWS.map((view) => ({ view, rows: tables[view].length, wrong: view === "block" ? compareBlocks(chain, tables) : compare(tables[view], paidBy(chain, view), KEYS[view].ofRow) }));
  return { views, doubts: VIEWS.flatMap((view) => doubtsIn(view, tables[view])) };
}

/** @typedef {{ gwei: { earned: number, ideal: number, lost_by_cause: Record<string, number>, lost_by_operator: Record<string, number> } | null }} Sums */

/** @param {Record<string, number>} amounts */
export const totalOf = (amounts) => Object.values(amounts).reduce((all, one) => all + one, 0);

/**
 * Whether the causes explain the whole difference from the ideal, and no operator is charged beyond it.
 * @param {Sums} sums
 */
export function addsUp({ gwei }) {
  if (!gwei || Object.values(gwei.lost_by_cause).some((lost) => lost <= 0)) return false;
  return totalOf(gwei.lost_by_cause) === gwei.ideal - gwei.earned && totalOf(gwei.lost_by_operator) <= gwei.ideal - gwei.earned;
}
