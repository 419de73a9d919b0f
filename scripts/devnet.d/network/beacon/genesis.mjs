// Chain configuration and genesis state: interop validators, every fork up to Electra active from
// genesis, Fulu and Gloas from epochs of choice.
import { PublicKey, aggregatePublicKeys } from "@chainsafe/blst";
import { Tree, toGindex } from "@chainsafe/persistent-merkle-tree";
import { createBeaconConfig, createChainForkConfig } from "@lodestar/config";
import { mainnetChainConfig, minimalChainConfig } from "@lodestar/config/configs";
import { ACTIVE_PRESET, ForkSeq, SYNC_COMMITTEE_SIZE } from "@lodestar/params";
import { createCachedBeaconState } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { bytesOf } from "../../lib/hex.mjs";
import { CHAIN_ID, GAS_LIMIT } from "../../lib/layout.mjs";
import { createPubkeyCache } from "../../node_modules/@lodestar/state-transition/lib/cache/pubkeyCache.js";
import { initializeProposerLookahead } from "../../node_modules/@lodestar/state-transition/lib/util/fulu.js";
import { interopDeposits } from "../../node_modules/@lodestar/beacon-node/lib/node/utils/interop/deposits.js";
import { getInteropState } from "../../node_modules/@lodestar/beacon-node/lib/node/utils/interop/state.js";
/** @import { ChainConfig, ChainForkConfig } from "@lodestar/config" */
/** @import { BeaconStateFulu, CachedBeaconStateElectra } from "@lodestar/state-transition" */
/** @import { DepositEntry } from "../../lib/types.mjs" */

/** @typedef {{ secondsPerSlot: number, fuluEpoch: number, gloasEpoch: number, shardCommitteePeriod: number, withdrawabilityDelay?: number, overrides?: Partial<ChainConfig> }} Chain */

/** @param {Chain} chain */
function chainConfig({ secondsPerSlot, fuluEpoch, gloasEpoch, shardCommitteePeriod, withdrawabilityDelay, overrides }) {
  // The genesis block has no payload beside it, on which the first block of Gloas could build.
  if (!(gloasEpoch > 0)) throw new Error("Gloas begins at epoch 1 or later");
  const preset = ACTIVE_PRESET === "minimal" ? minimalChainConfig : mainnetChainConfig;
  return createChainForkConfig({
    ...preset,
    ALTAIR_FORK_EPOCH: 0,
    BELLATRIX_FORK_EPOCH: 0,
    CAPELLA_FORK_EPOCH: 0,
    DENEB_FORK_EPOCH: 0,
    ELECTRA_FORK_EPOCH: 0,
    FULU_FORK_EPOCH: fuluEpoch,
    GLOAS_FORK_EPOCH: gloasEpoch,
    CONFIG_NAME: "local",
    MIN_GENESIS_TIME: 0,
    SECONDS_PER_SLOT: secondsPerSlot,
    SLOT_DURATION_MS: secondsPerSlot * 1000,
    SHARD_COMMITTEE_PERIOD: shardCommitteePeriod,
    MIN_VALIDATOR_WITHDRAWABILITY_DELAY: withdrawabilityDelay ?? preset.MIN_VALIDATOR_WITHDRAWABILITY_DELAY,
    // The operators hold this against the execution chain of their network file.
    DEPOSIT_CHAIN_ID: CHAIN_ID,
    DEPOSIT_NETWORK_ID: CHAIN_ID,
    ...overrides,
  });
}

/**
 * Deposits of interop validators, with those of `first` in the place of the first ones. Each has its proof in the tree that it is the last
 * leaf of. `tree` has them all.
 * @param {ChainForkConfig} config
 * @param {number} count
 * @param {DepositEntry[]} first
 */
function depositsOf(config, count, first) {
  const tree = ssz.phase0.DepositDataRootList.defaultViewDU();
  const interop = interopDeposits(config, ssz.phase0.DepositDataRootList.defaultViewDU(), count);
  const deposits = interop.map((deposit, index) => {
    const given = first[index];
    const data = given
      ? { pubkey: bytesOf(given.pubkey), withdrawalCredentials: bytesOf(given.withdrawal_credentials), amount: given.amount, signature: bytesOf(given.signature) }
      : deposit.data;
    tree.push(ssz.phase0.DepositData.hashTreeRoot(data));
    tree.commit();
    return { data, proof: new Tree(tree.node).getSingleProof(toGindex(tree.type.depth, BigInt(index))) };
  });
  return { deposits, tree };
}

/**
 * Gives the seats of the first sync committee to `members` in turn.
 * @param {BeaconStateFulu} state
 * @param {number[]} members
 */
function seatSyncCommittee(state, members) {
  const pubkeys = Array.from({ length: SYNC_COMMITTEE_SIZE }, (_unused, seat) => state.validators.getReadonly(members[seat % members.length]).pubkey);
  const aggregatePubkey = aggregatePublicKeys(pubkeys.map((bytes) => PublicKey.fromBytes(bytes))).toBytes();
  state.currentSyncCommittee = ssz.altair.SyncCommittee.toViewDU({ pubkeys, aggregatePubkey });
}

/**
 * Configuration, state and public keys of a new chain; `genesisTime` in Unix seconds. `deposits` are those of its first validators, the others
 * are interop validators. `executionHead` is the hash of the block of a real execution client that the first payload builds on.
 * `syncMembers` are the first sync committee, where it is not drawn.
 * @param {{ validators: number, deposits?: DepositEntry[], genesisTime: number, executionHead?: string, syncMembers?: number[] } & Chain} input
 */
export function createGenesis({ validators, deposits = [], genesisTime, executionHead, syncMembers = [], ...chain }) {
  const forkConfig = chainConfig(chain);
  const all = depositsOf(forkConfig, validators, deposits);
  // Without the tree, Lodestar hashes all earlier deposits again for each one.
  const state = getInteropState(forkConfig, { genesisTime }, all.deposits, all.tree);
  // A deposit with a wrong signature makes no validator, and the indices of all others would be others.
  if (state.validators.length !== validators) throw new Error(`${validators - state.validators.length} deposits are not valid`);
  if (executionHead) Object.assign(/** @type {BeaconStateFulu} */ (state).latestExecutionPayloadHeader, { blockHash: bytesOf(executionHead), gasLimit: GAS_LIMIT });
  if (syncMembers.length > 0) seatSyncCommittee(/** @type {BeaconStateFulu} */ (state), syncMembers);
  state.commit(); // a clone drops uncommitted changes, such as the genesis time
  const config = createBeaconConfig(forkConfig, state.genesisValidatorsRoot);

  const pubkeyCache = createPubkeyCache();
  for (let index = 0; index < state.validators.length; index++) pubkeyCache.set(index, state.validators.getReadonly(index).pubkey);

  // From Fulu on the state names its proposers two epochs ahead; left empty, validator 0 would propose all of them.
  if (config.getForkSeq(0) >= ForkSeq.fulu) {
    // taken for the upgrade from Electra, it reads nothing that the fork changes
    const cached = /** @type {CachedBeaconStateElectra} */ (createCachedBeaconState(state.clone(), { config, pubkeyCache }, { skipSyncPubkeys: true }));
    /** @type {BeaconStateFulu} */ (state).proposerLookahead = ssz.fulu.ProposerLookahead.toViewDU(initializeProposerLookahead(cached));
    state.commit();
  }
  return { config, state, pubkeyCache };
}
