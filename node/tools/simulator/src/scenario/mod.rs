//! Everything that decides a history, as plain data: drawn from a seed, made smaller when it fails, and kept as a fixture.
//!
//! Slots and milliseconds count from the start of the history. Operators count from 1, validators from 0.

mod bad_days;
mod block_days;
mod chain;
mod checkpoints;
mod generate;
mod healing;
mod illness;
mod late_starts;
mod pairs;
mod premises;
mod proposals;
mod publishers;
mod restores;
mod second_signer;
pub mod shrink;
mod splits;
mod validate;

use std::ops::Range;

use serde::{Deserialize, Serialize};
use types::{Epoch, Slot};

pub use self::chain::{Chain, Split};
pub use self::checkpoints::{DISGUISED, Lie, MOVED, Proofs};
pub use self::healing::TAKEOVER;
pub use self::illness::{Illness, Route, Symptom};
pub use self::pairs::{BeaconNode, NEIGHBOURS, Neighbour, epoch_of};
pub use self::premises::{Conflict, Premise, Risk};
pub use self::proposals::{CLOCK_DISPARITY_MS, Client, Reorg, Setup};
pub use self::publishers::{BeaconClient, Outage, OutageKind, Publisher};
pub use self::second_signer::{HEARING_SLOTS, Occasion, SECOND_SIGNER_SEEDS, SecondSigner};

pub const SIZES: [u64; 4] = [4, 7, 10, 13];
pub const LATENCIES_MS: [u64; 5] = [0, 50, 200, 400, 600];
pub const VALIDATORS: u64 = 3;
pub const SLOT_MS: u64 = 12_000;
pub const SLOTS_PER_EPOCH: u64 = 8;
/// The slot with which a history's second epoch begins, and with it the forks that come midway.
pub const NEXT_EPOCH: u64 = 4;
/// Slots between an owner's request and the duty to exit.
pub const EXIT_DELAY: u64 = 4;
/// The operator that may have a standby group and a remote signer.
pub const EQUIPPED: u64 = 1;
/// What incidents call the second machine of its group.
pub const SPARE: u64 = 0;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Seeds all that is not written here: each delay, each loss, the order of tasks.
    pub noise: u64,
    pub size: u64,
    /// The epoch in which the history begins. It chooses the leaders.
    pub epoch: u64,
    pub boole: Activation,
    pub gloas: Activation,
    pub links: Links,
    #[serde(default)]
    pub chain: Chain,
    /// When in its slot a block is announced.
    pub head_ms: u64,
    pub options: Vec<Choice>,
    pub duties: Vec<Duty>,
    pub traitors: Vec<Traitor>,
    pub incidents: Vec<Incident>,
    /// In the order of their slots.
    pub registry: Vec<Change>,
    /// The same in the blocks that only the [losing branch](Fault::LosingBranch) has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_registry: Vec<Change>,
    /// Of the operators that do not have the defaults. No seed draws any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<Settings>,
    /// Of the operators that are not Capstans with a right clock and a builder that answers at once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub setups: Vec<Setup>,
    /// The beacon nodes that get the operators' blocks and payloads, in the order of `beacon.urls`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publishers: Vec<Publisher>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reorg: Option<Reorg>,
    /// The slot of the block in which the owner names another fee recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_recipient: Option<u64>,
    /// In the order of `beacon.urls`. An operator that has none here has one, with the faults of `incidents`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub beacon_nodes: Vec<BeaconNode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub neighbour: Option<Neighbour>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_signer: Option<SecondSigner>,
}

/// What some operators have in `[proposals]` and `[consensus]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    pub operators: Vec<u64>,
    pub gas_limit: Option<u64>,
    /// Each name is the builder's address and its `auth_data`.
    pub builders: Vec<String>,
    /// Every round is waited for, as in the other clients.
    pub waits_for_leaders: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activation {
    Never,
    Midway,
    Before,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Choice {
    /// BLS and RSA in place of ideal signatures.
    RealCryptography,
    /// Signing histories are also written to redb, and read from it after a crash.
    RealDatabase,
    /// In a slot with a block every beacon node has another head, so every leader another value.
    DifferentHeads,
    /// Validator 0 is in the sync committee.
    SyncCommittee,
    /// A restarted node searches for another copy of itself first.
    SecondCopySearch,
    /// Operators pass on what they accept to those who missed it. All messages go through Go nodes, which drop old rounds.
    Relay,
    /// One message in ten comes twice.
    Repetition,
    /// Every validator attests in every epoch, and the history goes on until all nodes must be ready again.
    EveryEpoch,
    /// Operator 1 is a standby group of two machines. Its incidents are those of the first; the second is "operator" 0.
    Standby,
    /// Operator 1 has its keys at a remote signer.
    RemoteSigner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Links {
    /// The longest one-way delay.
    pub latency_ms: u64,
    pub spread: Spread,
    pub loss_percent: u64,
    /// The slot from which nothing is lost any more.
    pub lossy_until: u64,
}

/// How delays lie between 0 and the latency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spread {
    Constant,
    Uniform,
    LongTail,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Duty {
    pub slot: u64,
    pub validator: u64,
    pub kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Attestation,
    /// Needs an attestation of the same validator and slot.
    Aggregate,
    Block,
    PayloadVote,
    Exit,
    // The operators derive the rest themselves.
    SyncMessage,
    Contribution,
    Registration,
    Preferences,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Traitor {
    pub operator: u64,
    pub conduct: Conduct,
}

/// See [`crate::world::traitors`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conduct {
    Silent,
    Late,
    TwoProposals,
    TwoVotes,
    BadSignatures,
    BadSignatureForOne,
    WrongJustification,
    /// Its justifications are what honest operators signed for other duties of the slot.
    OtherInstance,
    Replay,
    ForgedDecided,
    Flood,
    /// Two honest nodes with one key, each heard by a part of the committee.
    Twins,
    /// An honest node whose disk loses acknowledged writes in a crash.
    LyingDisk,
    /// Its blocks are those of a builder that pays a stranger.
    PaysStranger,
    /// Its blocks have a parent that is eight blocks behind.
    OldParent,
}

/// A fault that some operators have for a while.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Incident {
    pub fault: Fault,
    pub operators: Vec<u64>,
    pub ms: Range<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// Messages between them and the others are lost.
    Partition,
    /// Only those from them.
    Mute,
    /// Only those to them.
    Deaf,
    /// Commits do not reach them, so they change rounds with a prepared value.
    CommitsLost,
    /// Messages between them and the others arrive when the incident ends.
    Stall,
    BeaconLate,
    /// It announces no heads and names an old one.
    BeaconStale,
    /// It has other checkpoints, and an older source.
    BeaconForked,
    BeaconFailing,
    /// It gets no more blocks and passes none on, but does not call itself syncing.
    BeaconStalled,
    /// It fails, and comes back without fee recipients and preferences. Its client notices that.
    BeaconRestart,
    /// A proxy switches to a node that was told nothing. If the event stream reopens, the client notices that at the end.
    BeaconSwitched {
        is_noticed: bool,
    },
    /// It refuses one submission of fee recipients or preferences.
    RecipientsRefused,
    /// It follows another branch, which has justified one more epoch if the chain has none to show for it.
    BeaconSplit,
    /// Beacon node and execution client follow the branch that loses the chain's [split](Split), for as long as that lasts.
    LosingBranch,
    /// Its execution client verifies nothing. It announces invalid blocks as optimistic, and is not ready.
    BeaconOptimistic,
    /// A second beacon node does so, and the first is sound.
    SpareOptimistic,
    /// It takes those invalid blocks for valid, so its operator proposes them as the head.
    BeaconMisled,
    /// Its answers carry a date that is so far ahead of its clock.
    WrongDate {
        ahead_ms: i64,
    },
    /// It seems sound, but does not tell the justified epoch.
    JustifiedRefused,
    /// The same with the question for validators.
    ValidatorsRefused,
    /// The same with attestation data.
    DataRefused,
    /// As for a validator that is too young.
    ExitsRefused,
    /// No new block of the contract is read.
    RegistryStalled,
    /// The wall clock jumps, drifts, and is set right at the end.
    Clock {
        jump_ms: i64,
        drift_ppm: i64,
    },
    /// The wall clock is off by minutes or hours. A beacon node that shares it dates its answers by it.
    ClockStep {
        jump_ms: i64,
        is_shared: bool,
    },
    DiskSlow,
    /// Writes fail. Nobody restarts the node.
    DiskFailing,
    /// The power fails during the next write, and returns at the end.
    PowerCut,
    /// The node is killed after so many more of its events, and started at the end.
    Crash {
        events: u64,
    },
    /// The node is killed, and started at the end from a backup that was taken when the history began.
    Restore,
    /// The node is killed, and started at the end with its signing history and an empty registry.
    Rebuild,
    /// The node is killed, and started at the end with a new signing history and an empty registry. From millisecond 1 on, that is its first start.
    Reinstall,
    /// The node is killed, and started a second later from a checkpoint, with a new signing history unless it was only away. The audit ends the
    /// incident. One that trusts signs with shares that rest on the checkpoint's word.
    Checkpoint {
        lie: Lie,
        #[serde(default)]
        proofs: Proofs,
        trusts: bool,
        was_away: bool,
    },
    /// Sending a message takes so long. No seed draws it.
    Overloaded {
        ms: u64,
    },
    /// The process gets no time, and then goes on where it was.
    Frozen,
    /// The machine does not reach etcd. A write that is under way may still arrive.
    EtcdDown,
    /// The remote signer is killed, and started at the end.
    SignerDown,
    /// Its writes fail. Nobody restarts it.
    SignerDiskFailing,
}

/// A validator is registered anew, or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    pub slot: u64,
    pub validator: u64,
    pub to: Option<Committee>,
    /// The slot in which a reorganisation takes it back.
    pub undone: Option<u64>,
}

/// Operators with consecutive numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Committee {
    from: u64,
    size: u64,
}

impl Committee {
    /// Where the validators of a committee of four can move to.
    pub const SECOND: Self = Self { from: 5, size: 4 };

    /// The committee that has all validators at first, and all traitors.
    pub const fn first(size: u64) -> Self {
        Self { from: 1, size }
    }

    /// The last operator of the first committee, and three that are in no other.
    pub const fn sharing_last_of(size: u64) -> Self {
        Self { from: size, size: 4 }
    }

    pub const fn operators(self) -> Range<u64> {
        self.from..self.from + self.size
    }

    /// f: how many faulty operators it tolerates.
    pub fn tolerated(self) -> usize {
        self.operators().count() / 3
    }

    /// 2f + 1, computed apart from the product.
    pub fn quorum(self) -> usize {
        self.tolerated() * 2 + 1
    }
}

impl Links {
    /// The first slot without random loss.
    pub const fn lossless_from(self) -> u64 {
        if self.loss_percent > 0 { self.lossy_until } else { 0 }
    }
}

impl Incident {
    pub fn hits(&self, operator: u64, now_ms: u64) -> bool {
        self.ms.contains(&now_ms) && self.operators.contains(&operator)
    }
}

impl Scenario {
    pub fn has(&self, choice: Choice) -> bool {
        self.options.contains(&choice)
    }

    pub fn conduct(&self, operator: u64) -> Option<Conduct> {
        self.traitors.iter().find(|traitor| traitor.operator == operator).map(|traitor| traitor.conduct)
    }

    /// Whether a validator moves to the second committee, on any branch.
    pub fn has_move(&self) -> bool {
        self.registry.iter().chain(&self.lost_registry).any(|change| change.to == Some(Committee::SECOND))
    }

    pub fn operators(&self) -> Range<u64> {
        1..if self.has_move() { Committee::SECOND.operators().end } else { self.size + 1 }
    }

    /// Whom incidents can name.
    pub fn machines(&self) -> Range<u64> {
        (if self.has(Choice::Standby) { SPARE } else { 1 })..self.operators().end
    }

    /// Takes those out of the incidents, setups and publishers that the scenario no longer has.
    fn forget_absent_machines(&mut self) {
        let (machines, operators) = (self.machines(), self.operators());
        self.setups.retain(|setup| operators.contains(&setup.operator));
        self.publishers.retain(|node| operators.contains(&node.operator));
        self.incidents.retain_mut(|incident| {
            incident.operators.retain(|operator| machines.contains(operator));
            !incident.operators.is_empty()
        });
    }

    pub fn any_incident(&self, is_meant: impl Fn(Fault) -> bool) -> bool {
        self.incidents.iter().any(|incident| is_meant(incident.fault))
    }

    pub const fn committee_of(&self, operator: u64) -> Committee {
        if operator <= self.size { Committee::first(self.size) } else { Committee::SECOND }
    }

    /// How many honest members make a quorum if every traitor joins them.
    pub fn honest_in_quorum(&self, committee: Committee) -> usize {
        committee.quorum() - self.traitors_in(committee)
    }

    /// How many of its members are traitors.
    pub fn traitors_in(&self, committee: Committee) -> usize {
        committee.operators().filter(|operator| self.conduct(*operator).is_some()).count()
    }

    /// The chain's number of a slot of the history.
    pub const fn slot(&self, slot: u64) -> Slot {
        Slot((self.epoch + 1) * SLOTS_PER_EPOCH - NEXT_EPOCH + slot)
    }

    /// The same for a slot that may be before the history.
    pub const fn any_slot(&self, slot: i64) -> Slot {
        Slot(self.slot(0).0.saturating_add_signed(slot))
    }

    /// The justified epoch of the canonical chain in one of its epochs.
    pub fn justified(&self, epoch: Epoch) -> Epoch {
        let justified = self.chain.justified(epoch.0.cast_signed() - self.epoch.cast_signed());
        Epoch(self.epoch.saturating_add_signed(justified))
    }

    pub const fn epoch_of(&self, slot: u64) -> Epoch {
        Epoch(self.slot(slot).0 / SLOTS_PER_EPOCH)
    }

    /// The change that decides where a validator is in a slot.
    pub fn last_change(&self, validator: u64, slot: u64) -> Option<Change> {
        self.last_change_until(validator, slot, slot)
    }

    /// The same in the block of slot `block`, on the branch that stands in slot `now`.
    pub fn last_change_until(&self, validator: u64, block: u64, now: u64) -> Option<Change> {
        self.changes_until(validator, block, now).next_back()
    }

    /// All its changes up to there.
    fn changes_until(&self, validator: u64, block: u64, now: u64) -> impl DoubleEndedIterator<Item = Change> {
        self.registry.iter().copied().filter(move |change| {
            change.validator == validator
                && change.slot <= block
                && change.undone.is_none_or(|undone| now < undone)
        })
    }

    /// The slot in which a validator attests by [`Choice::EveryEpoch`], unless `duties` has another in that epoch.
    pub fn regular_vote(&self, validator: u64, epoch: Epoch) -> Option<Slot> {
        let is_listed = |duty: &Duty| {
            (duty.kind, duty.validator) == (Kind::Attestation, validator) && self.epoch_of(duty.slot) == epoch
        };
        (self.has(Choice::EveryEpoch) && !self.duties.iter().any(is_listed))
            .then(|| Slot(epoch.0 * SLOTS_PER_EPOCH + (self.epoch + 3 * validator) % SLOTS_PER_EPOCH))
    }

    /// With those votes in `duties`, as far as the history has time to complete them.
    pub fn with_regular_votes(&self) -> Self {
        let mut all = self.clone();
        for slot in 1..=self.slots() - 2 {
            let votes =
                |validator: &u64| self.regular_vote(*validator, self.epoch_of(slot)) == Some(self.slot(slot));
            let duty = |validator| Duty { slot, validator, kind: Kind::Attestation };
            all.duties.extend((0..VALIDATORS).filter(votes).map(duty));
        }
        all
    }
}
