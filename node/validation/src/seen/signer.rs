//! What one signer has done under one message id.

use std::collections::BTreeSet;

use types::{Epoch, QbftMessage, QbftMessageType, Root, Round, SignedSsvMessage, Slot};

use super::Update;
use crate::refusal::Refusal;

/// When partial signatures are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    PreConsensus,
    PostConsensus,
}

/// What a proposer tells builders. For one slot it may come more than once: what is signed tells the bundles apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BuilderMessage {
    /// Anew when a reorganisation changes who proposes.
    Preferences,
    /// One for each builder.
    Authorisation,
}

impl BuilderMessage {
    /// Different signing roots for one slot.
    pub(crate) const fn limit(self) -> usize {
        match self {
            Self::Preferences => 4,
            Self::Authorisation => 8,
        }
    }
}

/// What a message shows of its signers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    Consensus {
        round: Round,
        kind: QbftMessageType,
        /// SHA-256 of the full data, where there is any; equal to the message's root by rule 35.
        full_data: Option<Root>,
        decided: bool,
    },
    PartialSignatures(Phase),
    BuilderRoots {
        kind: BuilderMessage,
        roots: Vec<Root>,
    },
}

impl Observation {
    pub(crate) fn of_consensus(signed: &SignedSsvMessage, message: &QbftMessage) -> Self {
        Self::Consensus {
            round: message.round,
            kind: message.msg_type,
            full_data: (!signed.full_data.is_empty()).then_some(message.root),
            decided: signed.operator_ids.len() > 1,
        }
    }
}

/// Steps a signer takes at most once in a slot, or in each round of it, as bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Steps(u64);

impl Steps {
    const PRE_CONSENSUS: u64 = 1;
    const POST_CONSENSUS: u64 = 2;
    /// Bits of a round, after those two. There is room for fifteen rounds; no role has more than twelve (rule 39).
    const OF_A_ROUND: u64 = 4;

    fn of_kind(round: Round, kind: QbftMessageType) -> u64 {
        let step: u64 = match kind {
            QbftMessageType::Proposal => 4,
            QbftMessageType::Prepare => 8,
            QbftMessageType::Commit => 16,
            QbftMessageType::RoundChange => 32,
            QbftMessageType::Other(_) => 0,
        };
        let places = round.get().saturating_sub(1).saturating_mul(Self::OF_A_ROUND);
        u32::try_from(places).ok().filter(|places| *places < 60).map_or(0, |places| step << places)
    }

    const fn of_phase(phase: Phase) -> u64 {
        match phase {
            Phase::PreConsensus => Self::PRE_CONSENSUS,
            Phase::PostConsensus => Self::POST_CONSENSUS,
        }
    }

    const fn contains(self, step: u64) -> bool {
        self.0 & step != 0
    }

    const fn insert(&mut self, step: u64) {
        self.0 |= step;
    }
}

/// What a signer has done in one slot.
#[derive(Debug)]
pub(super) struct SlotState {
    /// The latest round; `proposal` and `decided` are of that one.
    round: Round,
    steps: Steps,
    proposal: Option<Root>,
    /// Signer sets of decided messages; two or three, and 1,093 at most (the quorums of thirteen).
    decided: Vec<u16>,
    /// Of a proposer's preferences alone.
    builder_roots: Option<Box<BuilderRoots>>,
}

/// Signing roots that were seen, up to the limit of each kind.
#[derive(Debug, Default)]
struct BuilderRoots {
    preferences: Vec<Root>,
    authorisations: Vec<Root>,
}

impl BuilderRoots {
    fn roots(&mut self, kind: BuilderMessage) -> &mut Vec<Root> {
        match kind {
            BuilderMessage::Preferences => &mut self.preferences,
            BuilderMessage::Authorisation => &mut self.authorisations,
        }
    }

    fn known(&self, kind: BuilderMessage) -> &[Root] {
        match kind {
            BuilderMessage::Preferences => &self.preferences,
            BuilderMessage::Authorisation => &self.authorisations,
        }
    }
}

/// Those of `roots` that are not known, each once.
fn new_roots(known: &[Root], roots: &[Root]) -> BTreeSet<Root> {
    roots.iter().filter(|root| !known.contains(root)).copied().collect()
}

impl SlotState {
    fn new(round: Round) -> Self {
        Self { round, steps: Steps::default(), proposal: None, decided: Vec::new(), builder_roots: None }
    }

    /// Rules 46 to 49 and 68.
    pub(super) fn admits(&self, update: &Update) -> Result<(), Refusal> {
        match update.observation {
            Observation::BuilderRoots { kind, ref roots } => self.admits_builder_roots(kind, roots)?,
            Observation::PartialSignatures(phase) => {
                if self.steps.contains(Steps::of_phase(phase)) {
                    return Err(Refusal::InvalidPartialSignatureTypeCount);
                }
            }
            Observation::Consensus { decided: true, .. } => {
                if self.decided.contains(&update.signer_mask) {
                    return Err(Refusal::DecidedWithSameSigners);
                }
            }
            Observation::Consensus { round, kind, full_data, decided: false } => {
                if round < self.round {
                    return Err(Refusal::RoundAlreadyAdvanced);
                }
                if round == self.round {
                    if full_data.is_some() && self.proposal.is_some() && full_data != self.proposal {
                        return Err(Refusal::DifferentProposalData);
                    }
                    if self.steps.contains(Steps::of_kind(round, kind)) {
                        return Err(Refusal::DuplicatedMessage);
                    }
                }
            }
        }
        Ok(())
    }

    /// As [`Self::admits`], across all forwarders. Their order is arbitrary, so only a repeated step counts.
    pub(super) fn admits_from_any_forwarder(&self, update: &Update) -> Result<(), Refusal> {
        match update.observation {
            Observation::Consensus { decided: true, .. } => Ok(()),
            Observation::Consensus { round, kind, .. }
                if self.steps.contains(Steps::of_kind(round, kind)) =>
            {
                Err(Refusal::DuplicatedMessage)
            }
            Observation::Consensus { .. } => Ok(()),
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => self.admits(update),
        }
    }

    /// Rule 68, where roots count and not bundles.
    fn admits_builder_roots(&self, kind: BuilderMessage, roots: &[Root]) -> Result<(), Refusal> {
        let known = self.builder_roots.as_ref().map_or(&[][..], |builder_roots| builder_roots.known(kind));
        let new = new_roots(known, roots).len();
        if new == 0 && kind == BuilderMessage::Authorisation {
            return Err(Refusal::KnownAuthorisations);
        }
        if new == 0 || known.len().saturating_add(new) > kind.limit() {
            return Err(Refusal::InvalidPartialSignatureTypeCount);
        }
        Ok(())
    }

    fn record(&mut self, update: &Update) {
        match update.observation {
            Observation::BuilderRoots { kind, ref roots } => {
                let known = self.builder_roots.get_or_insert_default().roots(kind);
                let new = new_roots(known, roots);
                known.extend(new);
            }
            Observation::PartialSignatures(phase) => self.steps.insert(Steps::of_phase(phase)),
            Observation::Consensus { round, kind, full_data, decided } => {
                if round > self.round {
                    *self = Self { steps: self.steps, ..Self::new(round) };
                }
                if kind == QbftMessageType::Proposal && full_data.is_some() {
                    self.proposal = full_data;
                }
                if decided {
                    // The same set again is refused by rule 49.
                    self.decided.push(update.signer_mask);
                } else {
                    self.steps.insert(Steps::of_kind(round, kind));
                }
            }
        }
    }
}

/// Epochs of which duties are counted: preferences are sent up to an epoch ahead, and come late by two slots.
const EPOCHS_COUNTED: usize = 4;

/// A signer's latest slots and its duties in the latest epochs.
#[derive(Debug, Default)]
pub(super) struct SignerHistory {
    /// Slots that differ modulo the number of slots kept, in no order: a slot pushes out the one that many before it. Most
    /// signers have one or a few.
    slots: Vec<(Slot, SlotState)>,
    highest_slot: Slot,
    highest_epoch: Epoch,
    /// In the highest epoch and those before it.
    duties: [u16; EPOCHS_COUNTED],
}

impl SignerHistory {
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) const fn highest_slot(&self) -> Slot {
        self.highest_slot
    }

    pub(super) fn at(&self, slot: Slot) -> Option<&SlotState> {
        self.slots.iter().find(|(at, _)| *at == slot).map(|(_, state)| state)
    }

    /// Duties in this epoch, with the one at this slot if it is new.
    pub(super) fn duties_with(&self, slot: Slot, epoch: Epoch) -> u64 {
        let age = self.age_of(epoch);
        let count = age.and_then(|age| self.duties.get(age)).copied().map_or(0, u64::from);
        count.saturating_add(u64::from(self.at(slot).is_none()))
    }

    /// Takes in a message; true if it is the first of its slot and pushes no other slot out.
    pub(super) fn record(&mut self, update: &Update, slots_kept: u64) -> bool {
        if let Some((_, state)) = self.slots.iter_mut().find(|(at, _)| *at == update.slot) {
            state.record(update);
            return false;
        }
        let round = match update.observation {
            Observation::Consensus { round, .. } => round,
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => Round::FIRST,
        };
        let mut state = SlotState::new(round);
        state.record(update);
        self.new_duty(update.slot, update.epoch);
        let place = |slot: Slot| slot.get().checked_rem(slots_kept);
        if let Some(old) = self.slots.iter_mut().find(|(at, _)| place(*at) == place(update.slot)) {
            *old = (update.slot, state);
            return false;
        }
        if self.slots.is_empty() {
            self.slots.reserve_exact(1);
        }
        self.slots.push((update.slot, state));
        true
    }

    /// How many epochs before the highest one this is: its index in `duties`.
    fn age_of(&self, epoch: Epoch) -> Option<usize> {
        usize::try_from(self.highest_epoch.get().checked_sub(epoch.get())?).ok()
    }

    fn new_duty(&mut self, slot: Slot, epoch: Epoch) {
        self.highest_slot = self.highest_slot.max(slot);
        if let Some(ahead) = epoch.get().checked_sub(self.highest_epoch.get()) {
            let ahead = usize::try_from(ahead).unwrap_or(usize::MAX).min(EPOCHS_COUNTED);
            self.duties.rotate_right(ahead);
            self.duties.iter_mut().take(ahead).for_each(|count| *count = 0);
            self.highest_epoch = epoch;
        }
        let age = self.age_of(epoch);
        if let Some(count) = age.and_then(|age| self.duties.get_mut(age)) {
            *count = count.saturating_add(1);
        }
    }
}
