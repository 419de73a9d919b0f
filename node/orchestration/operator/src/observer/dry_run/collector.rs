//! Extracts from accepted gossip messages the values that committees decided, and what the operator's live
//! node signed.
//!
//! **Bound**: each slot holds [`MAX_VALUE_BYTES`] of values and queues [`MAX_DECISIONS`] decisions;
//! [`MAX_SIGNING_ROOTS`] roots are kept in total. The excess is dropped and counted. Validation already
//! limits each operator's commits, and allows signatures only for the committee's validators.

use std::collections::{BTreeMap, BTreeSet};

use journal::DutyRole;
use tokio::sync::mpsc;
use types::message::full_data_root;
use types::{
    CommitteeId, MessageId, OperatorId, PartialSignatureMessages, PartialSignatureType, QbftMessageType,
    Root, Round, RunnerRole, SignedSsvMessage, Slot, ValidatorIndex,
};
use validation::Content;

const MAX_VALUE_BYTES: usize = 32 << 20;
const MAX_DECISIONS: usize = 4_096;
const MAX_SIGNING_ROOTS: usize = 16_384;

/// A value that a quorum of operators committed to in QBFT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Decision {
    pub id: MessageId,
    pub committee: CommitteeId,
    pub round: Round,
    pub value: Vec<u8>,
    /// When this node had both the commit quorum and the value, in milliseconds into the slot.
    pub millis: u64,
}

/// The signing roots of validator registrations and proposer preferences.
pub(super) type SigningRoots = BTreeMap<(ValidatorIndex, DutyRole), Root>;

/// What the operator's live node, which runs alongside the dry run, signed in one slot.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LiveNodeSignatures {
    pub attesters: BTreeSet<ValidatorIndex>,
    pub signing_roots: SigningRoots,
}

/// The proposed values and commits seen for one QBFT instance.
#[derive(Default)]
struct ObservedInstance {
    values: BTreeMap<Root, Vec<u8>>,
    commits: BTreeMap<(Round, Root), BTreeSet<OperatorId>>,
    is_decided: bool,
}

/// The QBFT messages and attesters that a dry run has collected from gossip for one slot.
struct SlotMessages {
    instances: BTreeMap<MessageId, ObservedInstance>,
    bytes: usize,
    attesters: BTreeSet<ValidatorIndex>,
    decisions: mpsc::Sender<Decision>,
}

/// Reconstructs from gossip the values that committees decided, and what the operator's live node signed.
pub(super) struct DecisionCollector {
    operator: OperatorId,
    slots: BTreeMap<Slot, SlotMessages>,
    /// The signing roots of the validator registrations and proposer preferences that the operator's live
    /// node signed. They are kept apart from the per-slot messages, because proposer preferences arrive up to
    /// two epochs before we start collecting for their slot.
    signing_roots: BTreeMap<(Slot, ValidatorIndex, DutyRole), Root>,
    dropped: u64,
}

impl DecisionCollector {
    pub(super) const fn new(operator: OperatorId) -> Self {
        Self { operator, slots: BTreeMap::new(), signing_roots: BTreeMap::new(), dropped: 0 }
    }

    /// Returns the number of values, decisions and signing roots that were dropped because a buffer was full.
    pub(super) const fn dropped_count(&self) -> u64 {
        self.dropped
    }

    /// Starts collecting the decided values of `slot`, until [`Self::finish_slot`] is called.
    pub(super) fn start_slot(&mut self, slot: Slot) -> mpsc::Receiver<Decision> {
        let (decisions, receiver) = mpsc::channel(MAX_DECISIONS);
        self.slots.insert(
            slot,
            SlotMessages { instances: BTreeMap::new(), bytes: 0, attesters: BTreeSet::new(), decisions },
        );
        receiver
    }

    /// Stops collecting messages for `slot`, and returns what the operator's live node signed in it.
    pub(super) fn finish_slot(&mut self, slot: Slot) -> LiveNodeSignatures {
        let attesters = self.slots.remove(&slot).map(|open| open.attesters).unwrap_or_default();
        let of_slot = self.signing_roots.iter().filter(|((of, ..), _)| *of == slot);
        let signing_roots =
            of_slot.map(|((_, validator, role), root)| ((*validator, *role), *root)).collect();
        let first_open = self.slots.keys().next().map_or(slot.next(), |first| slot.next().min(*first));
        self.signing_roots.retain(|(of, ..), _| *of >= first_open && *of != slot);
        LiveNodeSignatures { attesters, signing_roots }
    }

    /// Collects the value, commit or partial signatures of a verified message, and emits a decision once
    /// `quorum` operators have committed. The message arrived `millis` into its slot.
    pub(super) fn on_message(
        &mut self,
        (message, content): (&SignedSsvMessage, &Content),
        (committee, quorum): (CommitteeId, usize),
        millis: u64,
    ) {
        let id = message.ssv_message.msg_id;
        let step = match content {
            Content::Consensus(step) => step,
            Content::PartialSignatures(bundle) => {
                if message.operator_ids.contains(&self.operator) {
                    self.record_live_node_signatures(id.role(), bundle);
                }
                return;
            }
        };
        let Some(open) = self.slots.get_mut(&step.height) else { return };
        let instance = open.instances.entry(id).or_default();
        if instance.is_decided {
            return;
        }
        let value = message.full_data.as_slice();
        if !value.is_empty()
            && !instance.values.contains_key(&step.root)
            && full_data_root(value) == step.root
        {
            if open.bytes.saturating_add(value.len()) <= MAX_VALUE_BYTES {
                open.bytes = open.bytes.saturating_add(value.len());
                instance.values.insert(step.root, value.to_vec());
            } else {
                self.dropped = self.dropped.saturating_add(1);
            }
        }
        if step.msg_type == QbftMessageType::Commit {
            let signers = instance.commits.entry((step.round, step.root)).or_default();
            signers.extend(message.operator_ids.iter().copied());
        }
        let decided = instance
            .commits
            .iter()
            .find(|((_, root), signers)| *root == step.root && signers.len() >= quorum);
        let Some(round) = decided.map(|((round, _), _)| *round) else { return };
        let Some(value) = instance.values.remove(&step.root) else { return };
        *instance = ObservedInstance { is_decided: true, ..ObservedInstance::default() };
        let sent = open.decisions.try_send(Decision { id, committee, round, value, millis });
        if matches!(sent, Err(mpsc::error::TrySendError::Full(_))) {
            self.dropped = self.dropped.saturating_add(1);
        }
    }

    /// Records the validators and signing roots in partial signatures sent by the operator's live node.
    fn record_live_node_signatures(&mut self, role: RunnerRole, bundle: &PartialSignatureMessages) {
        let stated = if bundle.msg_type == PartialSignatureType::ValidatorRegistration {
            DutyRole::ValidatorRegistration
        } else if bundle.msg_type == PartialSignatureType::ProposerPreferences {
            DutyRole::ProposerPreferences
        } else {
            if let Some(open) = self.slots.get_mut(&bundle.slot).filter(|_| role == RunnerRole::Committee) {
                open.attesters.extend(bundle.messages.iter().map(|one| one.validator_index));
            }
            return;
        };
        if stated == DutyRole::ValidatorRegistration && !self.slots.contains_key(&bundle.slot) {
            return;
        }
        for one in &bundle.messages {
            if self.signing_roots.len() < MAX_SIGNING_ROOTS {
                self.signing_roots.insert((bundle.slot, one.validator_index, stated), one.signing_root);
            } else {
                self.dropped = self.dropped.saturating_add(1);
            }
        }
    }
}
