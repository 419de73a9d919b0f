//! All health reasons, by precedence: a cause is listed before whatever it explains.
//!
//! An entry's comment, its remedy and its terms become its row in `deploy/manual/TROUBLESHOOTING.md`. A
//! fitness above `Eligible` can move a standby group's lease, so it is only for what another machine might
//! not suffer from.

use std::sync::Arc;

use types::{OperatorId, Slot};

use self::Code as C;
use crate::Fitness::{self, Barred, Eligible, Impaired, Unable, Unproven};
use crate::committee::Committee;
use crate::declare::reasons;
use crate::evidence::{ClockOffset, Disk, Failures, LIVENESS_FLAGS, MOVED_WAIT, RegistryAge};
use crate::outdated::Outdated;

/// This node's duties fail.
const FAILING: &[C] = &[C::BeaconNodeFailsDuties, C::SignerFailsDuties, C::DutiesFailing];
/// Slow components.
const SLOW: &[C] = &[C::BeaconNodeSlow, C::SignerSlow, C::DiskSlow, C::EtcdSlow];
/// Others seem late.
const HELD_UP: &[C] = &[C::OthersHoldUpDuties, C::DutiesHeldUp];
/// Other operators seem gone, as they do to a node that takes no part itself.
const UNHEARD: &[C] = &[
    C::SubnetDeaf,
    C::StandbyCutOff,
    C::CommitteeNoQuorum,
    C::CommitteeNeverDecides,
    C::CommitteeNotHeard,
    C::CommitteeNeedsEveryone,
    C::NoCommitteeWorks,
    C::SubnetSilent,
];
/// Data that only a beacon node has is missing.
const NO_BEACON_DATA: &[C] = &[
    C::SharesWaiting,
    C::JustifiedEpochUnknown,
    C::ValidatorsUnknown,
    C::DutiesRefused,
    C::DutiesUnknown,
    C::LivenessUnknown,
    C::ValidatorsNotRefreshed,
    C::JustifiedEpochAwaited,
];
/// Side effects of a beacon node being down.
const BEACON_SYMPTOMS: &[C] =
    &[C::BeaconNodeSlow, C::BeaconNodeNoEvents, C::RelayFailing, C::FeeRecipientsRefused];
/// Startup is incomplete.
const UNSTARTED: &[C] = &[C::Preparing, C::StandbyNotLoaded, C::StandbyStarting];
/// The newest block seems old.
const STALE_HEAD: &[C] = &[C::ExecutionStalled, C::ChainHalted, C::NoNewBlocks, C::RegistryTooOld];
/// Consequences of an execution client failure.
const WITHOUT_EXECUTION: &[C] =
    &[C::BeaconOptimistic, C::RegistryTooOld, C::StandbyStarting, C::SpareExecutionClientDown];

fn join_operators(operators: &[OperatorId]) -> String {
    operators.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn pluralize(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn and_more(more: usize) -> String {
    if more == 0 { String::new() } else { format!(" and {more} more") }
}

fn name_validators(indices: &[u64]) -> String {
    const NAMED: usize = 4;
    let named: Vec<_> = indices.iter().take(NAMED).map(u64::to_string).collect();
    let noun = if indices.len() == 1 { "validator" } else { "validators" };
    format!("{noun} {}{}", named.join(", "), and_more(indices.len().saturating_sub(NAMED)))
}

fn doppelganger_sentence(watched: usize, alive: usize) -> String {
    format!(
        "{watched} validators are in the doppelganger check and sign nothing slashable yet; {alive} of them are live, \
         elsewhere or through their committee"
    )
}

fn end_of_brake(owner: &str, until: Option<u64>) -> String {
    until.map_or_else(
        || format!("when nothing else signs with its keys, run `capstan release-brake {owner}`"),
        |epoch| format!("those that stay silent resume by themselves in epoch {epoch}"),
    )
}

reasons! {
    /// The node was told to stop.
    "stopping" Stopping => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: None, fitness: Unable,
        explains: [],
        says: ("the node is stopping"),
        remedy: "Wait for it to exit.",
    }

    // The machine.

    /// A disk of the node has under 64 MiB free.
    "disk_full" DiskFull { disk: Disk } => {
        // The writes that fail are the obstacles.
        is: Note, fault: ThisMachine, stops: Signing, urgency: Page, fitness: Eligible,
        explains: [&[C::HistoryFailed, C::RegistryStorageFailed, C::RegistryTooOld, C::DiskSlow, C::JournalFailed]],
        says: ("the disk is full: {disk}"),
        remedy: "Free up space or enlarge the disk; the node recovers without a restart. Never delete history.redb.",
    }
    /// The slashing protection database takes no writes.
    "history_failed" HistoryFailed { why: Option<String> } => {
        is: Obstacle, fault: ThisMachine, stops: Signing, urgency: Page, fitness: Unable,
        explains: [&[C::RegistryStorageFailed, C::SharesWaiting, C::StandbyGroupUnusable, C::DiskSlow, C::DutiesFailing, C::JournalFailed]],
        says: (
            "the slashing protection database could not be written ({}): fix the disk, and signing resumes automatically",
            why.as_deref().unwrap_or("see the log")
        ),
        remedy: "Check the disk of data_dir: space, quota, permissions, and the kernel's log. Never delete history.redb.",
    }
    /// The contract's events cannot be stored.
    "registry_storage_failed" RegistryStorageFailed { detail: String } => {
        is: Obstacle, fault: ThisMachine, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [&[C::RegistryTooOld, C::StandbyStarting]],
        says: ("{detail}"),
        remedy: "Check the disk of data_dir, and see the log. Another execution client does not help.",
    }
    /// The clock is more than 500 ms off that of the beacon nodes.
    "clock_off" ClockOff { offset: ClockOffset, slot_millis: u64 } => {
        // Consensus started in a future slot would silence the whole standby group until then.
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page,
        fitness: if offset.lead_millis() > *slot_millis { Barred } else { Unable },
        explains: [
            &[C::SilentUntil, C::SharesWaiting, C::DutiesUnknown, C::DuplicateCheckInconclusive, C::StandbyClockJumped, C::BeaconNodeSlow, C::BeaconNodeFailing],
            STALE_HEAD, FAILING, UNHEARD, HELD_UP
        ],
        says: ("{offset}"),
        remedy: "Run chrony or systemd-timesyncd on this machine and on those of the beacon nodes.",
    }
    /// The chain has a block of a slot that this machine's clock has not reached.
    "clock_behind_chain" ClockBehindChain { slot: Slot } => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::SharesWaiting, C::DutiesUnknown, C::DuplicateCheckInconclusive], FAILING, UNHEARD, HELD_UP],
        says: ("this machine's clock is behind the chain, which has a block at slot {slot}: check that time synchronisation runs"),
        remedy: "Run chrony or systemd-timesyncd on this machine and on those of the beacon nodes.",
    }
    /// The other operators attest in a slot that this machine's clock has not reached.
    "clock_behind_committee" ClockBehindCommittee { slot: Slot } => {
        // Only the active machine can see it.
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Eligible,
        explains: [FAILING, UNHEARD, HELD_UP],
        says: ("this machine's clock is behind the other operators, who attest in slot {slot}: check that time synchronisation runs"),
        remedy: "Run chrony or systemd-timesyncd on this machine and on those of the beacon nodes.",
    }
    /// The operator has already spoken in a slot to come, under a clock that was ahead.
    "silent_until" SilentUntil { slot: Slot } => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::DutiesFailing], UNHEARD, HELD_UP],
        says: (
            "silent until slot {slot}: this operator already sent messages for that slot while its clock was ahead; check that time \
             synchronisation runs, and wait"
        ),
        remedy: "Check that time synchronisation runs, and wait for that slot. A restart does not help.",
    }

    // The clients.

    /// A fork that this process cannot follow is less than a day away, or has begun.
    "fork_unsupported" ForkUnsupported { detail: String, has_begun: bool } => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Fitness::unable_if(*has_begun),
        explains: [NO_BEACON_DATA, FAILING, UNHEARD, HELD_UP],
        says: ("{detail}"),
        remedy: "Upgrade Capstan, or restart it if only the fork's date has changed. See FORKS.md.",
    }
    /// The beacon nodes differ about a fork that is less than a day away, or has begun.
    "fork_disputed" ForkDisputed { detail: String, has_begun: bool } => {
        is: Obstacle, fault: BeaconNode, stops: AllDuties, urgency: Page, fitness: Fitness::unable_if(*has_begun),
        explains: [NO_BEACON_DATA, FAILING, UNHEARD, HELD_UP],
        says: ("{detail}"),
        remedy: "Upgrade the beacon node that is wrong, or remove it from beacon.urls. See FORKS.md.",
    }
    /// Fewer beacon nodes than beacon.agreement are reachable and synced.
    "beacon_unavailable" BeaconUnavailable { detail: String } => {
        // An execution client gets its blocks from a beacon node.
        is: Obstacle, fault: BeaconNode, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [
            &[C::Starting, C::DuplicateCheckInconclusive],
            STALE_HEAD, UNSTARTED, NO_BEACON_DATA, BEACON_SYMPTOMS, FAILING, UNHEARD, HELD_UP
        ],
        says: ("{detail}"),
        remedy: "Start the beacon node or let it sync, and check the way to it. A second one in beacon.urls takes over by itself.",
    }
    /// No execution client responds, or none serves this chain.
    "execution_unavailable" ExecutionUnavailable { detail: String } => {
        // It is the registry's age that stops signing.
        is: Obstacle, fault: ExecutionClient, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [WITHOUT_EXECUTION],
        says: ("{detail}: check that a client in execution.urls is running, reachable and on the right chain"),
        remedy: "Start the execution client, or add another one to execution.urls. For one that prunes, see REGISTRY.md.",
    }
    /// The execution client is syncing, or behind what was already read.
    "execution_behind" ExecutionBehind { detail: String } => {
        is: Obstacle, fault: ExecutionClient, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [WITHOUT_EXECUTION],
        says: ("{detail}"),
        remedy: "Let it sync, or add a synced one to execution.urls.",
    }
    /// The execution client's responses contradict each other.
    "execution_inconsistent" ExecutionInconsistent { detail: String } => {
        is: Obstacle, fault: ExecutionClient, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [&[C::RegistryTooOld, C::StandbyStarting]],
        says: ("{detail}"),
        remedy: "See its log, and add another client to execution.urls. Behind a load balancer, name one client directly.",
    }
    /// The execution client responds, but lacks blocks that a beacon node has.
    "execution_stalled" ExecutionStalled { age: RegistryAge } => {
        is: Obstacle, fault: ExecutionClient, stops: Signing, urgency: Page, fitness: Unable,
        explains: [&[C::BeaconOptimistic], FAILING],
        says: ("{age}"),
        remedy: "See its log and restart it, or add another client to execution.urls.",
    }
    /// The beacon nodes respond, but their execution clients are offline or have not verified the head.
    "beacon_optimistic" BeaconOptimistic { detail: String } => {
        is: Obstacle, fault: ExecutionClient, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [
            &[C::ChainHalted, C::NoNewBlocks, C::RegistryTooOld, C::Starting, C::DuplicateCheckInconclusive],
            UNSTARTED, NO_BEACON_DATA, BEACON_SYMPTOMS, FAILING, UNHEARD, HELD_UP
        ],
        says: ("{detail}"),
        remedy: "Start the beacon node's execution client or let it sync, and check the engine URL and the JWT secret.",
    }
    /// Neither the execution client nor a beacon node has a recent block.
    "chain_halted" ChainHalted { age: RegistryAge } => {
        is: Obstacle, fault: Chain, stops: Signing, urgency: Page, fitness: Unable,
        explains: [&[C::DutiesFailing], HELD_UP],
        says: ("{age}"),
        remedy: "Compare with a block explorer. If the chain goes on, check the peers of both clients; otherwise wait.",
    }
    /// At the start, the execution client has no recent block.
    "no_new_blocks" NoNewBlocks { detail: String } => {
        is: Obstacle, fault: NotKnown, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [&[C::StandbyStarting]],
        says: ("{detail}"),
        remedy: "Compare with a block explorer. If the chain goes on, check the execution client; otherwise wait.",
    }
    /// The remote signer does not respond, or cannot sign.
    "signer_down" SignerDown { address: String, problem: String } => {
        is: Obstacle, fault: Signer, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::SignerSlow, C::SignerFailsDuties, C::DutiesFailing, C::CommitteeNeverDecides], UNSTARTED, HELD_UP],
        says: ("the signer at {address} is down: {problem}"),
        remedy: "Start the signer, and check the way to it and the certificates. See SIGNER.md.",
    }
    /// The beacon nodes were just asked for the first time.
    "connecting" Connecting { detail: String } => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::Starting], UNSTARTED],
        says: ("{detail}"),
        remedy: "Wait. If they do not respond, this becomes `beacon_unavailable`.",
    }
    /// The node is still starting.
    "starting" Starting => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [UNSTARTED],
        says: ("the node is starting: its beacon chain is not known yet"),
        remedy: "Wait. If it takes minutes, the log says what it waits for.",
    }

    // The registry.

    /// No client has the contract's old blocks, and no registry checkpoint could be loaded.
    "checkpoint_missing" CheckpointMissing { detail: String } => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::RegistryTooOld, C::StandbyStarting]],
        says: ("{detail}"),
        remedy: "Correct checkpoint.sources, or set execution.history_urls. See CHECKPOINTS.md.",
    }
    /// The contract is not read to its head yet.
    "registry_syncing" RegistrySyncing { detail: String } => {
        is: Obstacle, fault: Nobody, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [&[C::RegistrationsInDoubt, C::RegistryTooOld, C::StandbyStarting]],
        says: ("{detail}"),
        remedy: "Wait: `capstan status` shows the progress. A registry checkpoint shortens a first start (CHECKPOINTS.md).",
    }
    /// All shares come from a registry checkpoint, and none is proven yet.
    "checkpoint_audit" CheckpointAudit => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [],
        says: (
            "all shares are waiting for the audit of the registry checkpoint or for their proofs: add a source with proofs to checkpoint.sources, or set \
             execution.history_urls (CHECKPOINTS.md)"
        ),
        remedy: "Add a source with proofs to checkpoint.sources, or a client with old receipts to execution.history_urls. See CHECKPOINTS.md.",
    }
    /// The operator has no validator, and the registry may lack their registrations.
    "registrations_in_doubt" RegistrationsInDoubt { detail: String } => {
        is: Obstacle, fault: NotKnown, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::NoValidators]],
        says: ("this operator's validators may be missing from the registry: {detail}"),
        remedy: "Let the registry audit finish: it may need execution.audit_requests_per_s or execution.history_urls. `capstan registry verify` with another client tells sooner. See REGISTRY.md.",
    }
    /// The registry is too old to sign by.
    "registry_too_old" RegistryTooOld { age: RegistryAge } => {
        is: Obstacle, fault: NotKnown, stops: Signing, urgency: Page, fitness: Unable,
        explains: [FAILING],
        says: ("{age}"),
        remedy: "The sentence in `capstan status` ends with what the registry waits for. See GUARDS.md.",
    }
    /// The operator was removed from the contract.
    "operator_removed" OperatorRemoved => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::StandbyStarting]],
        says: (
            "this operator was removed from the contract, and its key cannot be registered again: create a new key (`capstan \
             operator key new`), register it, and start a node with it in a new data directory"
        ),
        remedy: "Create and register a new key, and start with a new data directory.",
    }
    /// The operator's key is not on the contract.
    "operator_unregistered" OperatorUnregistered => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::StandbyStarting]],
        says: (
            "this operator's key is not registered on the contract (yet): run `capstan operator register`. If the contract reports \
             that the operator already exists, the operator was removed and needs a new key"
        ),
        remedy: "Check operator.key_file and the network, then run `capstan operator register`.",
    }
    /// The registry is read, and duties are about to begin.
    "preparing" Preparing => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::StandbyStarting]],
        says: ("preparing duties"),
        remedy: "Wait. If it takes minutes, the log says what it waits for.",
    }

    // The processor and the network.

    /// Work waits too long for the CPU.
    "overloaded" Overloaded { millis: u64 } => {
        // Whatever a starved process times seems slow.
        is: Obstacle, fault: ThisMachine, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::StandbyStuck, C::BeaconNodeNoEvents, C::BeaconNodeFailing], SLOW, FAILING, UNHEARD, HELD_UP],
        says: ("this machine is overloaded: tasks wait {millis} ms for the CPU; give the node more CPU, or stop other workloads"),
        remedy: "Give the node more CPU, raise its container's limit, or stop other workloads.",
    }
    /// The node has validators, and no peer.
    "no_peers" NoPeers => {
        is: Obstacle, fault: Network, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [
            &[C::DuplicateCheckInconclusive, C::DutiesFailing, C::SubnetNoMesh, C::TrustedPeersMissing, C::DuplicateCheck],
            UNHEARD, HELD_UP
        ],
        says: (
            "no other operator's node is connected: check this machine's network, that a bootnode responds, and that the [p2p] ports are open \
             to the internet"
        ),
        remedy: "Check this machine's network, and open the TCP and the UDP port. See PEERS.md.",
    }
    /// The node has just started, and has found no peer yet.
    "seeking_peers" SeekingPeers => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [&[C::TrustedPeersMissing]],
        says: ("looking for the first peer"),
        remedy: "Wait. After a few slots without a peer, this becomes `no_peers`.",
    }
    /// The search for a duplicate instance of this operator hears none of its committees.
    "duplicate_check_inconclusive" DuplicateCheckInconclusive => {
        is: Obstacle, fault: Network, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [UNHEARD],
        says: (
            "duplicate instance check is inconclusive, so duties are paused: no connected peer relays messages from this operator's committees"
        ),
        remedy: "Add your committee's operators to p2p.trusted_peers. See GUARDS.md.",
    }

    // The shares and their duties.

    /// Shares are not activated while the present slot is in doubt.
    "shares_waiting" SharesWaiting { count: usize, are_most_silent: bool } => {
        is: Obstacle, fault: NotKnown, stops: Signing, urgency: Page, fitness: Fitness::unable_if(*are_most_silent),
        explains: [&[C::DutiesFailing]],
        says: (
            "{count} shares are waiting to be activated: this machine's clock and the beacon nodes disagree about the time; check that both are \
             synced"
        ),
        remedy: "Check this machine's clock, and that the beacon nodes are synced.",
    }
    /// Newly activated shares cannot attest until the justified epoch is known.
    "justified_epoch_unknown" JustifiedEpochUnknown { count: usize, are_most_silent: bool } => {
        is: Obstacle, fault: BeaconNode, stops: Signing, urgency: Page, fitness: Fitness::unable_if(*are_most_silent),
        explains: [&[C::DutiesFailing, C::JustifiedEpochAwaited]],
        says: (
            "justified epoch not known: {count} shares cannot attest on this chain until the synced beacon nodes serve finality_checkpoints and \
             agree; the log names the node"
        ),
        remedy: "Fix the beacon node that the log names, or remove it from beacon.urls.",
    }
    /// Slashing protection refuses the chain's present attestations.
    "watermarks_ahead" WatermarksAhead { count: usize, are_most_silent: bool } => {
        is: Obstacle, fault: NotKnown, stops: Signing, urgency: Page, fitness: Fitness::unable_if(*are_most_silent),
        explains: [&[C::DutiesFailing]],
        says: (
            "slashing protection watermarks are ahead of the chain: {count} shares have a source or target watermark above the \
             chain's current attestations; check that the beacon node follows the right chain, then see \"Watermarks ahead of the \
             chain\" in SLASHING-PROTECTION.md"
        ),
        remedy: "Check that the beacon node follows the right chain, then see SLASHING-PROTECTION.md.",
    }
    /// The beacon nodes do not respond for some validators.
    "validators_unknown" ValidatorsUnknown { count: usize, why: String } => {
        is: Obstacle, fault: BeaconNode, stops: SomeDuties, urgency: Page, fitness: Unable,
        explains: [],
        says: (
            "{count} validators cannot be looked up, so their duties are not known: check the beacon node and any gateway in front of it ({why})"
        ),
        remedy: "Check the beacon node, and that no gateway in front of it refuses the request.",
    }
    /// No beacon node returns the duties of one kind.
    "duties_refused" DutiesRefused { kind: &'static str } => {
        is: Obstacle, fault: BeaconNode, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::DutiesUnknown]],
        says: ("the {kind} duties are not known: no beacon node returns them; see the log"),
        remedy: "The log has the beacon node's response. Check that no gateway in front of it refuses the request.",
    }
    /// This epoch's duties are not known yet.
    "duties_unknown" DutiesUnknown => {
        is: Obstacle, fault: NotKnown, stops: AllDuties, urgency: Page, fitness: Unable,
        explains: [],
        says: ("the duties of this epoch are not known yet"),
        remedy: "It takes a moment after a start. If it lasts, the log has the beacon node's response.",
    }
    /// The doppelganger check cannot end, because no beacon node tells who is live.
    "liveness_unknown" LivenessUnknown => {
        is: Obstacle, fault: BeaconNode, stops: Signing, urgency: Page, fitness: Impaired,
        explains: [&[C::DoppelgangerCheck]],
        says: ("no beacon node reports validator liveness: {LIVENESS_FLAGS}"),
        remedy: "Turn on the beacon node's liveness tracking. See GUARDS.md.",
    }
    /// Validators are in the doppelganger check.
    "doppelganger_check" DoppelgangerCheck { watched: usize, alive: usize, are_most_silent: bool } => {
        is: Obstacle, fault: Nobody, stops: Signing, urgency: Ticket, fitness: Fitness::unable_if(*are_most_silent),
        explains: [],
        says: ("{}", doppelganger_sentence(*watched, *alive)),
        remedy: "Wait two epochs. If it lasts, a validator runs elsewhere: find that instance and stop it.",
    }
    /// Reactivated shares leave out the rest of this epoch.
    "sitting_out" SittingOut => {
        // No other machine may attest in an epoch that this one skips for safety.
        is: Obstacle, fault: Nobody, stops: Signing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("the shares were reactivated and attest from the next epoch, in case they already attested elsewhere in this epoch: wait"),
        remedy: "Wait for the next epoch.",
    }
    /// A subnet's peers bring no messages, though some are being sent.
    "subnet_deaf" SubnetDeaf { detail: String } => {
        // Not an obstacle: a stranger can cause it, for up to 32 epochs.
        is: Note, fault: Network, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::StandbyCutOff, C::DutiesFailing, C::CommitteeNotHeard, C::NoCommitteeWorks], HELD_UP],
        says: ("{detail}"),
        remedy: "The node searches for other peers. If it lasts, add your committee's operators to p2p.trusted_peers.",
    }

    // The standby group.

    /// etcd does not respond, or rejects requests.
    "etcd_unavailable" EtcdUnavailable { detail: String } => {
        is: Obstacle, fault: Etcd, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [&[C::StandbyNoLease, C::StandbyNotLoaded, C::StandbyCutOff, C::EtcdSlow, C::DutiesFailing], HELD_UP],
        says: ("{detail}"),
        remedy: "Check standby.etcd_urls, the certificates, and that a majority of etcd's members run. See STANDBY.md.",
    }
    /// The group in etcd is missing, was rolled back, or does not fit this machine.
    "standby_group_unusable" StandbyGroupUnusable { detail: String } => {
        is: Obstacle, fault: NotKnown, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [&[C::StandbyNotLoaded]],
        says: ("{detail}"),
        remedy: "Do what the sentence in `capstan status` says. See STANDBY.md.",
    }
    /// etcd has granted this machine no lease.
    "standby_no_lease" StandbyNoLease { why: Option<String> } => {
        is: Obstacle, fault: Etcd, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [],
        says: ("{}", why.as_deref().unwrap_or("this machine has no etcd lease yet")),
        remedy: "It takes a moment after a start. If it lasts, see etcd's log and alarms.",
    }
    /// The group's slashing protection records are not loaded yet.
    "standby_not_loaded" StandbyNotLoaded => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [],
        says: ("the shared slashing protection data is not loaded yet"),
        remedy: "Wait. If it takes minutes, the log says what it waits for.",
    }
    /// This machine of a standby group is still starting.
    "standby_starting" StandbyStarting => {
        is: Obstacle, fault: Nobody, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [],
        says: ("this machine is starting"),
        remedy: "Wait. If it takes minutes, the log says what it waits for.",
    }
    /// The scheduler has begun no slot for three slots.
    "standby_stuck" StandbyStuck => {
        is: Obstacle, fault: ThisMachine, stops: AllDuties, urgency: Page, fitness: Barred,
        explains: [],
        says: ("this machine's duty scheduler is stuck: if this persists, restart the node"),
        remedy: "If it lasts, save the output of `capstan report` and restart the node.",
    }
    /// The clock has just jumped.
    "standby_clock_jumped" StandbyClockJumped => {
        is: Obstacle, fault: ThisMachine, stops: Failover, urgency: Ticket, fitness: Barred,
        explains: [],
        says: ("this machine's clock has just jumped"),
        remedy: "It passes after two slots. If it recurs, let time synchronisation slew the clock instead of stepping it.",
    }
    /// Another machine of the group hears committees that this one does not.
    "standby_cut_off" StandbyCutOff => {
        is: Obstacle, fault: Network, stops: Failover, urgency: Ticket, fitness: Unproven,
        explains: [],
        says: (
            "another machine in the standby group has received newer committee messages than this one: if this persists, check this machine's \
             network"
        ),
        remedy: "Check this machine's network and peers. See PEERS.md.",
    }
    /// Two machines of the group have the same network key.
    "standby_same_key" StandbySameKey => {
        is: Obstacle, fault: ThisMachine, stops: Failover, urgency: Ticket, fitness: Impaired,
        explains: [],
        says: (
            "another machine in the standby group has the same network key: unless that entry is this machine's from before a crash, delete \
             p2p.key_file on one of them"
        ),
        remedy: "After a crash it passes with the old lease. Otherwise delete p2p.key_file on one machine, and restart it.",
    }
    /// This machine has joined its group in this epoch.
    "standby_joining" StandbyJoining => {
        is: Obstacle, fault: Nobody, stops: Failover, urgency: None, fitness: Impaired,
        explains: [],
        says: ("this machine has just joined the standby group: its shares attest from the next epoch"),
        remedy: "Wait for the next epoch.",
    }

    // Duty results only impair a machine: it hands over to one without obstacles, and takes over again
    // whenever no machine is fitter.

    /// A cause is over, and no attestation has failed since.
    "recovering" Recovering { after: Code, until: Slot } => {
        is: Note, fault: Nobody, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [&[C::BeaconNodeFailing], FAILING, HELD_UP],
        says: ("recovering from {after}: it ended by slot {until}, and no later attestation has failed"),
        remedy: "Wait for the next attestations.",
    }
    /// Duties are late, and the beacon node was measured to be slow.
    "beacon_node_slow" BeaconNodeSlow { millis: u64 } => {
        is: Obstacle, fault: BeaconNode, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::BeaconNodeFailsDuties, C::DutiesFailing, C::RelayFailing], HELD_UP],
        says: ("the beacon node is slow: it took {millis} ms to respond"),
        remedy: "Check its load and the way to it, or list a faster one in beacon.urls.",
    }
    /// Duties are late, and the remote signer was measured to be slow.
    "signer_slow" SignerSlow { millis: u64 } => {
        is: Obstacle, fault: Signer, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::SignerFailsDuties, C::DutiesFailing], HELD_UP],
        says: ("the remote signer is slow: it took {millis} ms to sign"),
        remedy: "Check its load, its disk and the way to it. See SIGNER.md.",
    }
    /// Duties are late, and the slashing protection database was measured to be slow.
    "disk_slow" DiskSlow { millis: u64 } => {
        is: Obstacle, fault: ThisMachine, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::DutiesFailing], HELD_UP],
        says: ("the disk is slow: a write to the slashing protection database took {millis} ms"),
        remedy: "Put data_dir on a local SSD that no client syncs to.",
    }
    /// Duties are late, and etcd was measured to be slow.
    "etcd_slow" EtcdSlow { millis: u64 } => {
        is: Obstacle, fault: Etcd, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::DutiesFailing], HELD_UP],
        says: ("etcd is slow: it took {millis} ms to record a signature"),
        remedy: "Check the disks of etcd's members, and the way to them. See STANDBY.md.",
    }
    /// Recent attestations failed at the beacon nodes.
    "beacon_node_fails_duties" BeaconNodeFailsDuties { failures: Failures, advice: String } => {
        is: Obstacle, fault: BeaconNode, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [&[C::RelayFailing]],
        says: ("duties fail at this node: {failures}. {advice}"),
        remedy: "See the logs of the beacon nodes. `capstan status` names the requests that each one fails, and `capstan duties --failed` has the responses.",
    }
    /// Recent attestations failed at the remote signer.
    "signer_fails_duties" SignerFailsDuties { failures: Failures, advice: String } => {
        is: Obstacle, fault: Signer, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [],
        says: ("duties fail at this node: {failures}. {advice}"),
        remedy: "See the signer's log, and check that it has all shares. See SIGNER.md.",
    }
    /// Recent attestations failed at this node.
    "duties_failing" DutiesFailing { failures: Failures, advice: String } => {
        is: Obstacle, fault: NotKnown, stops: SomeDuties, urgency: Page, fitness: Impaired,
        explains: [],
        says: ("duties fail at this node: {failures}. {advice}"),
        remedy: "Run `capstan duties --failed`, and look up the reason in REASONS.md.",
    }

    // Committees. Anybody can register one with dead operators, and another machine would fare no better.

    /// Too few operators of a committee are heard.
    "committee_no_quorum" CommitteeNoQuorum { committee: Arc<Committee> } => {
        is: Note, fault: OtherOperators, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::NoCommitteeWorks, C::SubnetSilent], HELD_UP],
        says: ("{committee}"),
        remedy: "Contact the silent operators and the owner. If it is dead for good, add it to committees.acknowledged.",
    }
    /// A quorum of a committee is heard, but it decides nothing.
    "committee_never_decides" CommitteeNeverDecides { committee: Arc<Committee> } => {
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::NoCommitteeWorks], HELD_UP],
        says: ("{committee}"),
        remedy: "Compare the beacon nodes' heads and the clocks with the other operators. `capstan duty` shows each round.",
    }
    /// A committee does not work, and is listed in committees.acknowledged.
    "committee_acknowledged" CommitteeAcknowledged { committee: Arc<Committee> } => {
        is: Note, fault: Nobody, stops: SomeDuties, urgency: None, fitness: Eligible,
        explains: [&[C::SubnetSilent, C::OthersHoldUpDuties]],
        says: ("acknowledged: {committee}"),
        remedy: "Nothing. Only the owner can remove its validators.",
    }
    /// None of this operator's committees works.
    "no_committee_works" NoCommitteeWorks { committee: Arc<Committee> } => {
        is: ObstacleOfOperator, fault: NotKnown, stops: AllDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::CommitteeNotHeard]],
        says: ("no committee works: {committee}"),
        remedy: "`capstan status` says of each committee why. If none is heard at all, check this node's peers first.",
    }
    /// This node does not hear a committee that may well work.
    "committee_not_heard" CommitteeNotHeard { committee: Arc<Committee> } => {
        is: Note, fault: Network, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [&[C::SubnetSilent], HELD_UP],
        says: ("{committee}"),
        remedy: "Check this node's peers and clock, and add the committee's operators to p2p.trusted_peers.",
    }
    /// A committee works, but has no operator to spare.
    "committee_needs_everyone" CommitteeNeedsEveryone { committee: Arc<Committee> } => {
        is: Note, fault: OtherOperators, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [&[C::OthersHoldUpDuties]],
        says: ("{committee}"),
        remedy: "Contact the silent operators, and put off your own maintenance.",
    }
    /// A committee in committees.acknowledged works again.
    "acknowledged_committee_works" AcknowledgedCommitteeWorks { committee: Arc<Committee> } => {
        is: Note, fault: Nobody, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("acknowledged as dead, but works: {committee}"),
        remedy: "Remove it from committees.acknowledged and run `capstan reload`, or its next failure stays silent.",
    }

    // Reasons that stop no duties, or only some owners'.

    /// The journal takes no writes.
    "journal_failed" JournalFailed { why: String } => {
        // No duty is lost, whereas a failover might lose some.
        is: Obstacle, fault: ThisMachine, stops: Records, urgency: Page, fitness: Eligible,
        explains: [],
        says: (
            "journal writes are failing ({why}): duties continue, but duty records and events are delayed; free up space or fix the \
             disk, and writes resume automatically"
        ),
        remedy: "Check the disk of data_dir: space, quota, permissions, and the kernel's log.",
    }
    /// A validator of this node was slashed.
    "validator_slashed" ValidatorSlashed { first: String, more: usize } => {
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [],
        says: ("slashed: {first}{}; the owner's keys may also be signing elsewhere, so notify the owner and the committee", and_more(*more)),
        remedy: "Tell the owner and the committee at once, and keep the output of `capstan report`.",
    }
    /// After a slashing or a double vote, nothing slashable is signed for an owner.
    "slashing_brake" SlashingBrake { owner: String, validators: usize, until: Option<u64> } => {
        is: Note, fault: Owner, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [],
        says: (
            "slashing brake engaged: no attestations or blocks are signed here for {} of the owner {owner}; {}",
            pluralize(*validators, "validator"),
            end_of_brake(owner, *until)
        ),
        remedy: "Have the owner stop whatever else signs with its keys. Silent validators resume by themselves; with safety.slashing_brake_release = \"manual\", run `capstan release-brake OWNER`.",
    }
    /// A validator is held, because somebody else signs for it.
    "second_signer" SecondSigner { first: u64, count: usize } => {
        // No obstacle: anybody can register a validator that runs elsewhere.
        is: Note, fault: Owner, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::DoppelgangerNewcomers]],
        says: (
            "doppelganger: this node holds {} that somebody else signs for, such as validator {first}; have the owner stop the other client",
            pluralize(*count, "validator")
        ),
        remedy: "`capstan validators` names them. Have the owner stop the other client, or remove the validator. It signs here after two silent epochs.",
    }
    /// A beacon node reports a slashing or a double vote that nothing proves.
    "slashing_unconfirmed" SlashingUnconfirmed { first: String, count: usize } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: (
            "slashing not confirmed, so it engages no brake: a beacon node reports a slashing or a double vote of {}, such as {first}, \
             and no second beacon node confirms it; check a block explorer and the beacon nodes",
            pluralize(*count, "validator")
        ),
        remedy: "Search the log for `not confirmed`, and look the validator up in a block explorer. The proof of a double vote needs two working beacon nodes. Replace one whose report is wrong.",
    }
    /// A disk of the node has under a tenth free (at least 128 MiB, at most 2 GiB).
    "disk_low" DiskLow { disk: Disk } => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("little disk space: {disk}, and a full disk stops all signing"),
        remedy: "Free up space or enlarge the disk. Never delete history.redb.",
    }
    /// A file system does not tell its free space.
    "disk_unmeasured" DiskUnmeasured { path: String } => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("free disk space is not known: it cannot be measured at {path}"),
        remedy: "Check that data_dir is still mounted, and watch its space by other means.",
    }
    /// The clock is more than 100 ms off that of the beacon nodes.
    "clock_drifting" ClockDrifting { offset: ClockOffset } => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{offset}"),
        remedy: "Run chrony or systemd-timesyncd on this machine and on those of the beacon nodes.",
    }
    /// The registrations, the contract or the peers show that SSV has changed since this version.
    "out_of_date" OutOfDate { signs: Vec<Outdated> } => {
        // Whatever it costs has its own reason, and no other machine of a group would do better.
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{}", Outdated::sentence(signs)),
        remedy: "Read SSV's announcements, and upgrade Capstan or the network file. See FORKS.md.",
    }
    /// A fork that this node cannot follow as things are is more than a day away.
    "fork_ahead" ForkAhead { detail: String } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Before the fork, upgrade what the sentence in `capstan status` names. See FORKS.md.",
    }
    /// One of the node's own TLS certificates expires within 14 days, or has expired.
    "certificate_expiring" CertificateExpiring { file: String, date: String, has_expired: bool } => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("the certificate in {file} {} at {date}: renew it", if *has_expired { "expired" } else { "expires" }),
        remedy: "Renew it. The API and ceremonies take the new file by themselves; for the signer or etcd, restart the node.",
    }
    /// Another process uses this node's network key.
    "network_key_shared" NetworkKeyShared { detail: String } => {
        is: Note, fault: ThisMachine, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Give each node a p2p.key_file of its own.",
    }
    /// One beacon node cannot serve duties, while others do.
    "spare_beacon_node_down" SpareBeaconNodeDown { name: String, why: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("beacon node {name}: no fallback, as it cannot serve duties ({why})"),
        remedy: "Start it or let it sync, or remove it from beacon.urls.",
    }
    /// One beacon node lacks a fork that the others have.
    "beacon_node_outdated" BeaconNodeOutdated { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Upgrade it, or remove it from beacon.urls.",
    }
    /// The execution client of one beacon node is offline or syncing, while duties go on.
    "beacon_node_optimistic" BeaconNodeOptimistic { detail: String } => {
        is: Note, fault: ExecutionClient, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Start that execution client or let it sync, and check the engine URL and the JWT secret.",
    }
    /// The beacon nodes follow different branches of the chain. Duties stay with the first of beacon.urls.
    "beacon_node_other_branch" BeaconNodeOtherBranch { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Page, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Find out which branch is valid, and list a node of that branch first in beacon.urls. See BEACON-NODES.md.",
    }
    /// One beacon node reports that it is synced, but fails some requests.
    "beacon_node_failing" BeaconNodeFailing { detail: String, last: Slot } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Check its log and any proxy in front of it, or restart it. Other beacon nodes serve those requests. See BEACON-NODES.md.",
    }
    /// The chain of one beacon node could not be compared with that of the one before it, so it is not used.
    "beacon_node_unconfirmed" BeaconNodeUnconfirmed { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Let both beacon nodes serve /eth/v1/beacon/headers. This is no sign of a split.",
    }
    /// One beacon node lacks blocks that another has.
    "beacon_node_behind" BeaconNodeBehind { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Check its peers and its execution client.",
    }
    /// The Date header of a beacon node contradicts its blocks.
    "beacon_node_wrong_date" BeaconNodeWrongDate { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Set the clock of the proxy in front of it.",
    }
    /// One beacon node reports a block of the future.
    "beacon_node_future_block" BeaconNodeFutureBlock { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "If this machine's clock is right, remove that node from beacon.urls.",
    }
    /// A beacon node does not announce its blocks, so attestations may start late.
    "beacon_node_no_events" BeaconNodeNoEvents { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Let /eth/v1/events pass every proxy, unbuffered.",
    }
    /// A beacon node's relay fails, so its blocks carry no MEV.
    "relay_failing" RelayFailing { detail: String } => {
        is: Note, fault: Relay, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Check mev-boost and its relays. See MEV.md.",
    }
    /// A beacon node has no relay.
    "relay_missing" RelayMissing { detail: String } => {
        is: Note, fault: Nobody, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "For MEV, connect it to mev-boost. See MEV.md.",
    }
    /// Gloas is less than a week away or has begun, a relay has worked, and no builder is listed.
    "builders_missing" BuildersMissing => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("proposals.builders is empty: from Gloas on the beacon nodes' relay is not asked, so blocks lose its bids"),
        remedy: "List your relays in proposals.builders, as the other operators do, and restart. See MEV.md.",
    }
    /// A beacon node does not take the fee recipients.
    "fee_recipients_refused" FeeRecipientsRefused { detail: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Let /eth/v1/validator/prepare_beacon_proposer pass every proxy. From Gloas on, also proposer_preferences.",
    }
    /// An execution client that is not in use could not take over.
    "spare_execution_client_down" SpareExecutionClientDown { name: String, why: String } => {
        is: Note, fault: ExecutionClient, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("execution client {name}: no fallback, as it could not take over ({why})"),
        remedy: "Start it or let it sync, or remove it from execution.urls.",
    }
    /// The validators are known, but their states cannot be refreshed.
    "validators_not_refreshed" ValidatorsNotRefreshed { why: String } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("validators cannot be looked up, so exits and slashings are not seen: {why}"),
        remedy: "Check the beacon node, and that no gateway in front of it refuses the request.",
    }
    /// Shares were activated without the justified epoch, which matters only on a chain that stops
    /// justifying.
    "justified_epoch_awaited" JustifiedEpochAwaited { count: usize } => {
        is: Note, fault: BeaconNode, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: (
            "justified epoch not known: until the synced beacon nodes serve finality_checkpoints and agree, {count} newly activated shares \
             cannot attest if the chain stops justifying epochs"
        ),
        remedy: "If it lasts, fix the beacon node that the log names.",
    }
    /// Shares from a registry checkpoint do not sign, because a receipt is missing.
    "shares_unproven" SharesUnproven { waiting: usize, proven: usize, detail: String } => {
        is: Note, fault: ThisMachine, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: (
            "{} waiting for a proof, {proven} proven: {detail}{}",
            pluralize(*waiting, "share"),
            if *proven > 0 { ". If an owner removes such a validator, the proven shares of all other owners wait too" } else { "" }
        ),
        remedy: "Add a source with proofs to checkpoint.sources, or a client with old receipts to execution.history_urls. See CHECKPOINTS.md.",
    }
    /// Only a registry checkpoint says where an owner's fees go.
    "fee_recipient_unproven" FeeRecipientUnproven { owners: usize } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("only the registry checkpoint names the fee recipient of {}", pluralize(*owners, "owner")),
        remedy: "Add a source with proofs to checkpoint.sources, set execution.history_urls, or have the owner set the fee recipient again. See CHECKPOINTS.md.",
    }
    /// The audit has found the registry checkpoint to be wrong.
    "checkpoint_wrong" CheckpointWrong { detail: String } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Remove its source from checkpoint.sources. See CHECKPOINTS.md.",
    }
    /// The contract does not confirm some clusters or operators of the registry checkpoint.
    "checkpoint_unconfirmed" CheckpointUnconfirmed { named: Vec<String>, more: usize } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("in the registry checkpoint, and not confirmed by the contract: {}{}", named.join(", "), and_more(*more)),
        remedy: "A true contract history can have these, and the audit ends the note. If they are many, compare the digest with another source's. See ODD-CLUSTERS.md.",
    }
    /// A source of registry checkpoints failed, or differed from the others.
    "checkpoint_warning" CheckpointWarning { detail: String } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Check that entry of checkpoint.sources. See CHECKPOINTS.md.",
    }
    /// The registry may lack contract events, while the duties of the known validators go on.
    "registry_in_doubt" RegistryInDoubt { detail: String } => {
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("the registry may be incomplete: {detail}"),
        remedy: "Let the registry audit finish: it may need execution.audit_requests_per_s or execution.history_urls. `capstan registry verify` with another client tells sooner. See REGISTRY.md.",
    }
    /// The registry audit is off, or would need a hosted execution client.
    "audit_not_running" AuditNotRunning { detail: String } => {
        is: Note, fault: Nobody, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("contract history not verified: {detail}"),
        remedy: "Set execution.audit_requests_per_s and run `capstan reload`, if the cost is acceptable. See REGISTRY.md.",
    }
    /// The node's own host name or its port mapping does not work.
    "address_problem" AddressProblem { detail: String } => {
        is: Note, fault: Network, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Others may not be able to dial this node. See PEERS.md.",
    }
    /// Trusted peers are not connected.
    "trusted_peers_missing" TrustedPeersMissing { named: Vec<String>, missing: usize, trusted: usize } => {
        is: Note, fault: NotKnown, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: (
            "trusted peers not connected, {missing} of {trusted}: {}{}", named.join(", "), if *missing > named.len() { ", ..." } else { "" }
        ),
        remedy: "Check their entries in p2p.trusted_peers, and that they run.",
    }
    /// Nobody is heard on a subnet, and its operators may all be down.
    "subnet_silent" SubnetSilent { detail: String, operators: Vec<OperatorId> } => {
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "Ask the named operators whether they run. If they do, add them to p2p.trusted_peers.",
    }
    /// A subnet has peers but no mesh, so its messages come late.
    "subnet_no_mesh" SubnetNoMesh { detail: String } => {
        is: Note, fault: Network, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{detail}"),
        remedy: "The node searches for other peers. If it lasts, check the scores in /v1/peers.",
    }
    /// Recent attestations waited for certain other operators.
    "others_hold_up_duties" OthersHoldUpDuties { failures: Failures, operators: Vec<OperatorId> } => {
        is: Note, fault: OtherOperators, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("other operators hold up duties: {failures}; contact operators {}", join_operators(operators)),
        remedy: "Contact the named operators. `capstan duty` shows what was heard of each, and when.",
    }
    /// Recent attestations failed or were late, though every operator was heard.
    "duties_held_up" DutiesHeldUp { failures: Failures } => {
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("other operators hold up duties: {failures}; `capstan duty` shows who was late"),
        remedy: "`capstan duty` shows what was heard of each operator, and when.",
    }
    /// Duties of one role were submitted, and reached no block.
    "duties_not_included" DutiesNotIncluded { duties: &'static str, missed: u64, judged: u64, validators: Vec<u64> } => {
        // No obstacle: a stranger's committee may be late, and the chain tells only an epoch later.
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("submitted duties reach no block: {missed} of the last {judged} {duties}, of {}", name_validators(validators)),
        remedy: "`capstan duty SLOT` shows when each was submitted. If that was in time, check the beacon nodes' peers and heads, and for a block the relay.",
    }
    /// Recent blocks are on the chain without their payloads.
    "payloads_not_included" PayloadsNotIncluded { missed: u64, judged: u64, validators: Vec<u64>, slot: Slot, why: String, leaders: Vec<OperatorId> } => {
        // No obstacle, and nothing explains it: it tells of the past, and the payload is mostly another's.
        is: Note, fault: NotKnown, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("blocks are on the chain without their payloads: {missed} of the last {judged}, of {}; in slot {slot}, {why}", name_validators(validators)),
        remedy: "`capstan duty SLOT` names the cause, and who was to publish the payload.",
    }
    /// Validators that came from other operators wait until the chain shows no sign of a split.
    "moved_validators_wait" MovedValidatorsWait { count: usize } => {
        // No obstacle: any owner can move a validator here, and another machine would wait as well.
        is: Note, fault: Chain, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("{count} {MOVED_WAIT}"),
        remedy: "Check that your clients follow the right chain, and wait. See GUARDS.md.",
    }
    /// New or paused validators are held, because no beacon node tells who is live or has attested.
    "newcomers_liveness_unknown" NewcomersLivenessUnknown => {
        is: Note, fault: BeaconNode, stops: SomeDuties, urgency: Page, fitness: Eligible,
        explains: [&[C::DoppelgangerNewcomers]],
        says: ("no beacon node reports validator liveness: {LIVENESS_FLAGS}"),
        remedy: "Turn on the beacon node's liveness tracking. See GUARDS.md.",
    }
    /// Only new or paused validators are in the doppelganger check.
    "doppelganger_newcomers" DoppelgangerNewcomers { watched: usize, alive: usize } => {
        // No obstacle: anybody can register a validator that never passes, because it runs elsewhere.
        is: Note, fault: Nobody, stops: SomeDuties, urgency: None, fitness: Eligible,
        explains: [],
        says: ("{}", doppelganger_sentence(*watched, *alive)),
        remedy: "Wait two epochs. If it lasts, tell the owner that the validator runs elsewhere.",
    }
    /// A validator was registered with a share that this operator cannot use.
    "share_unusable" ShareUnusable { named: Vec<String>, more: usize, first_because: String } => {
        is: Note, fault: Owner, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("share_unusable: {}{} (the first: {first_because})", named.join(", "), and_more(*more)),
        remedy: "`capstan validators` says of each what is wrong, and what its owner has to do.",
    }
    /// A cluster of this operator is liquidated.
    "cluster_liquidated" ClusterLiquidated { named: Vec<String>, more: usize, first_because: String } => {
        is: Note, fault: Owner, stops: SomeDuties, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("liquidated: {}{} (the first: {first_because})", named.join(", "), and_more(*more)),
        remedy: "Its owner has to reactivate it, or remove its validators.",
    }
    /// etcd grants longer leases than were asked for.
    "standby_long_lease" StandbyLongLease { granted_seconds: u64, asked_seconds: u64 } => {
        is: Note, fault: Etcd, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: (
            "etcd granted a longer lease than requested, {granted_seconds} s instead of {asked_seconds} s, so failover after a crash takes that \
             long: lower etcd's election timeout, or raise standby.lease_s to match"
        ),
        remedy: "Lower etcd's election timeout, or raise standby.lease_s to match.",
    }
    /// The node listens for a duplicate instance of this operator before its first duty.
    "duplicate_check" DuplicateCheck => {
        is: Note, fault: Nobody, stops: AllDuties, urgency: None, fitness: Eligible,
        explains: [],
        says: ("checking for a duplicate instance of this operator for one slot; duties start in the next slot"),
        remedy: "Wait a slot.",
    }
    /// The data directory comes from a contract that SSV has replaced, and has no validator on the new one
    /// yet.
    "contract_replaced" ContractReplaced => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: (
            "SSV replaced this network's contract, and operator ids began again: register the same operator key on the new contract \
             (`capstan operator register`), have owners split and register their validators again, and correct any operator ids in \
             your settings"
        ),
        remedy: "Take the steps for an operator of the old contract in HOODI.md.",
    }
    /// The operator has no validator.
    "no_validators" NoValidators => {
        is: Note, fault: Nobody, stops: Nothing, urgency: None, fitness: Eligible,
        explains: [],
        says: ("no validator is assigned to this operator: there is nothing to do yet"),
        remedy: "Nothing: duties begin when an owner registers one.",
    }
    /// The observer's selection matches no validator.
    "nothing_observed" NothingObserved => {
        is: Note, fault: ThisMachine, stops: Nothing, urgency: Ticket, fitness: Eligible,
        explains: [],
        says: ("no validator on the contract matches [observer] yet"),
        remedy: "Check the observer section of the configuration, and the network.",
    }
}

impl Reason {
    /// The affected committee, if any.
    #[must_use]
    pub fn committee(&self) -> Option<&Committee> {
        if let Self::CommitteeNoQuorum { committee }
        | Self::CommitteeNeverDecides { committee }
        | Self::CommitteeAcknowledged { committee }
        | Self::NoCommitteeWorks { committee }
        | Self::CommitteeNotHeard { committee }
        | Self::CommitteeNeedsEveryone { committee }
        | Self::AcknowledgedCommitteeWorks { committee } = self
        {
            Some(committee)
        } else {
            None
        }
    }

    /// The operators that it blames.
    #[must_use]
    pub fn operators(&self) -> Vec<OperatorId> {
        if let Self::OthersHoldUpDuties { operators, .. }
        | Self::PayloadsNotIncluded { leaders: operators, .. } = self
        {
            operators.clone()
        } else {
            self.committee().map(Committee::silent).unwrap_or_default()
        }
    }
}

/// The summary of `count` more reasons with this code, if strangers can cause any number of them.
#[allow(clippy::wildcard_enum_match_arm, reason = "the configuration bounds all others")]
pub(crate) fn overflow_sentence(code: Code, count: usize) -> Option<String> {
    let committees = |what: &str| Some(format!("{count} more committees {what}"));
    match code {
        C::CommitteeNoQuorum => committees("have no quorum"),
        C::CommitteeNeverDecides => committees("never decide"),
        C::CommitteeAcknowledged => committees("are acknowledged"),
        C::CommitteeNotHeard => committees("are not heard"),
        C::CommitteeNeedsEveryone => committees("have no operator to spare"),
        C::AcknowledgedCommitteeWorks => committees("are acknowledged, and work"),
        C::SubnetDeaf | C::SubnetSilent | C::SubnetNoMesh => Some(format!(
            "troubled subnets not named here: {count}; see peers.troubled_subnets in /v1/status"
        )),
        C::SlashingBrake => Some(format!(
            "slashing brake engaged for {}: see `capstan status --json`",
            pluralize(count, "more owner")
        )),
        _ => None,
    }
}
