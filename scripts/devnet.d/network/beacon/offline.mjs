// Stand-ins for the beacon node's p2p network and range sync: no peers but those of ./gossip.mjs, and nothing to catch up with.
import { EventEmitter } from "node:events";
import { ssz } from "@lodestar/types";
import { SyncState } from "../../node_modules/@lodestar/beacon-node/lib/sync/interface.js";
import { RangeSyncStatus } from "../../node_modules/@lodestar/beacon-node/lib/sync/range/range.js";
import { BeaconSync } from "../../node_modules/@lodestar/beacon-node/lib/sync/sync.js";
/** @import { BeaconChain } from "../../node_modules/@lodestar/beacon-node/lib/chain/index.js" */
/** @import { INetwork } from "../../node_modules/@lodestar/beacon-node/lib/network/index.js" */
/** @import { IBeaconSync } from "../../node_modules/@lodestar/beacon-node/lib/sync/index.js" */
/** @import { CustodyConfig } from "../../node_modules/@lodestar/beacon-node/lib/util/dataColumns.js" */
/** @import { Gossip } from "./gossip.mjs" */

/** @type {Omit<Partial<INetwork>, "custodyConfig"> & { custodyConfig: Omit<Partial<CustodyConfig>, "updateTargetCustodyGroupCount"> }} */
const known = {
  events: new EventEmitter(),
  closed: false,
  custodyConfig: { targetCustodyGroupCount: 4, sampledColumns: [], custodyColumns: [], sampleGroups: [] },
  shouldAggregate: () => true,
  isSubscribedToGossipCoreTopics: () => true,
  getConnectedPeerCount: () => 0,
  getConnectedPeers: () => [],
  dumpPeers: async () => [],
  getNetworkIdentity: async () => ({
    peerId: "none",
    enr: "",
    p2pAddresses: [],
    discoveryAddresses: [],
    metadata: { seqNumber: 0n, attnets: ssz.phase0.AttestationSubnets.defaultValue(), syncnets: ssz.altair.SyncSubnets.defaultValue() },
  }),
};

/**
 * What the API layer asks of a network. `gossip` says what is published to whom; what it does not name reaches nobody,
 * and subscriptions change nothing.
 * @param {Pick<Gossip, "publishers">} gossip
 */
export const network = (gossip) =>
  /** @type {INetwork} */ (
    new Proxy(known, {
      get(target, name) {
        if (name in target) return Reflect.get(target, name);
        if (name === "then") return undefined; // not a promise
        return Reflect.get(gossip.publishers, name) ?? (async () => (String(name).startsWith("publish") ? 0 : undefined));
      },
    })
  );

/**
 * @param {BeaconChain} chain
 * @param {{ currentSlot: number }} clock
 * @returns {IBeaconSync}
 */
export const alwaysSynced = (chain, clock) => ({
  state: SyncState.Synced,
  isSyncing: () => false,
  isSynced: () => true,
  close() {},
  getSyncChainsDebugState: () => [],
  getSyncStatus() {
    const headSlot = chain.forkChoice.getHead().slot;
    return { headSlot, syncDistance: Math.max(0, clock.currentSlot - headSlot), isSyncing: false, isOptimistic: false, elOffline: false };
  },
});

/** Lodestar's default: a head that is more slots behind the clock is not synced. */
const SLOT_IMPORT_TOLERANCE = 32;

/**
 * Lodestar's own report (behind, optimistic, execution client offline). Its constructor is left out, which would start a range sync.
 * @param {BeaconChain} chain
 * @returns {IBeaconSync}
 */
export const reportedSync = (chain) =>
  Object.assign(Object.create(BeaconSync.prototype), {
    chain,
    opts: { isSingleNode: true },
    slotImportTolerance: SLOT_IMPORT_TOLERANCE,
    rangeSync: { state: { status: RangeSyncStatus.Head } },
  });
