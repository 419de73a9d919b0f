//! The rules that compare a message with earlier ones of the same message ID.

use std::hash::RandomState;

use types::Root;

use super::note::{Note, Step, fingerprint, saturate_u32};
use super::{BuilderMessage, Observation, Update};
use crate::refusal::{Refusal, Result};

/// The accepted messages that share a new message's ID.
pub(crate) struct EarlierMessages<'a> {
    all: &'a [Note],
    /// Notes of the message's slot, in arrival order.
    of_slot: &'a [Note],
    update: &'a Update,
    /// The message's note, without time or builder root.
    note: Note,
    key: &'a RandomState,
    slots_per_epoch: u64,
}

/// A signer's progress in a slot, as forwarded by one peer.
#[derive(Default)]
struct SignerProgress {
    /// Latest round; the next two fields refer to it.
    round: u8,
    proposal: Option<u32>,
    has_same_decided: bool,
    has_taken_step: bool,
}

/// The notes of the slots from `first` to `last`.
fn notes_in_slots(notes: &[Note], first: u32, last: u32) -> &[Note] {
    let (_, rest) = notes.split_at(notes.partition_point(|note| note.slot < first));
    rest.split_at(rest.partition_point(|note| note.slot <= last)).0
}

/// Yields each set bit's mask.
fn bits(mask: u16) -> impl Iterator<Item = u16> {
    (0..u16::BITS).map(|place| 1 << place).filter(move |bit| mask & bit != 0)
}

impl<'a> EarlierMessages<'a> {
    pub(super) fn new(
        all: &'a [Note],
        update: &'a Update,
        key: &'a RandomState,
        slots_per_epoch: u64,
    ) -> Self {
        let signer = update.signers.first().map_or(0, |signer| saturate_u32(signer.get()));
        let (step, signer, round, root) = match update.observation {
            Observation::Consensus { round, decided: true, .. } => {
                (Step::Decided, update.signer_mask.into(), round.get(), None)
            }
            Observation::Consensus { round, kind, full_data, .. } => {
                (Step::of(kind), signer, round.get(), full_data)
            }
            Observation::PartialSignatures(phase) => (Step::Signatures(phase), signer, 0, None),
            Observation::BuilderRoots { kind, .. } => (Step::Builder(kind), signer, 0, None),
        };
        let slot = saturate_u32(update.slot.get());
        let note = Note {
            slot,
            at: 0,
            forwarder: fingerprint(key, &update.forwarder),
            signer,
            // 0 means no value.
            root: root.map_or(0, |root| fingerprint(key, root).max(1)),
            round: u8::try_from(round).unwrap_or(u8::MAX),
            step,
        };
        Self { all, of_slot: notes_in_slots(all, slot, slot), update, note, key, slots_per_epoch }
    }

    /// The signers that this message shares with `other`, as a committee bit mask.
    fn shared_signers(&self, other: &Note) -> u16 {
        let mask = self.update.signer_mask;
        if other.step == Step::Decided {
            return u16::try_from(other.signer).unwrap_or(0) & mask;
        }
        if self.note.step != Step::Decided {
            return if other.signer == self.note.signer { mask } else { 0 };
        }
        let place = self.update.signers.iter().position(|signer| saturate_u32(signer.get()) == other.signer);
        place.and_then(|place| bits(mask).nth(place)).unwrap_or(0)
    }

    /// Yields the notes from the same peer that share signers with this message, and those signers.
    fn forwarded(&self, notes: &'a [Note]) -> impl Iterator<Item = (&'a Note, u16)> {
        let same_peer = notes.iter().filter(|note| note.forwarder == self.note.forwarder);
        same_peer.map(|note| (note, self.shared_signers(note))).filter(|(_, signers)| *signers != 0)
    }

    /// Whether `other` has the same step, signer and round as this message.
    fn is_repeated_by(&self, other: &Note) -> bool {
        (other.step, other.signer, other.round) == (self.note.step, self.note.signer, self.note.round)
    }

    /// Rules 46 to 49 and 68: no signer repeats a step or goes back.
    pub(crate) fn check_step_is_new(&self) -> Result<()> {
        let forwarded = self.forwarded(self.of_slot);
        match self.update.observation {
            Observation::Consensus { decided: true, .. } => {
                let forwarded: Vec<_> = forwarded.collect();
                let is_known = |signer| self.progress(forwarded.iter().copied(), signer).has_same_decided;
                refuse_if(bits(self.update.signer_mask).any(is_known), Refusal::DecidedWithSameSigners)
            }
            Observation::Consensus { .. } => {
                let (progress, Note { round, root, .. }) =
                    (self.progress(forwarded, self.update.signer_mask), self.note);
                refuse_if(round < progress.round, Refusal::RoundAlreadyAdvanced)?;
                let is_other = root != 0 && progress.proposal.is_some_and(|proposal| proposal != root);
                refuse_if(round == progress.round && is_other, Refusal::DifferentProposalData)?;
                refuse_if(progress.has_taken_step, Refusal::DuplicatedMessage)
            }
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => {
                self.check_new_among(forwarded.map(|(note, _)| note))
            }
        }
    }

    fn progress(&self, forwarded: impl Iterator<Item = (&'a Note, u16)>, signer: u16) -> SignerProgress {
        let mut progress = SignerProgress::default();
        for (note, _) in forwarded.filter(|(_, signers)| signers & signer != 0) {
            if note.round > progress.round {
                progress =
                    SignerProgress { round: note.round, proposal: None, has_same_decided: false, ..progress };
            }
            if note.step == Step::Proposal && note.root != 0 {
                progress.proposal = Some(note.root);
            }
            progress.has_same_decided |= note.step == Step::Decided && note.signer == self.note.signer;
            progress.has_taken_step |= self.is_repeated_by(note);
        }
        progress
    }

    /// Checks that none of the slot's `notes` has this signer's step. Builder messages are compared root by
    /// root.
    fn check_new_among(&self, notes: impl Iterator<Item = &'a Note>) -> Result<()> {
        let mut same = notes.filter(|note| self.is_repeated_by(note));
        match &self.update.observation {
            Observation::Consensus { .. } => refuse_if(same.next().is_some(), Refusal::DuplicatedMessage),
            Observation::PartialSignatures(_) => {
                refuse_if(same.next().is_some(), Refusal::InvalidPartialSignatureTypeCount)
            }
            Observation::BuilderRoots { kind, roots } => {
                let known = distinct(same.map(|note| note.root));
                let new = self.new_roots(roots, &known).len();
                refuse_if(new == 0 && *kind == BuilderMessage::Authorisation, Refusal::KnownAuthorisations)?;
                let is_too_much = known.len().saturating_add(new) > kind.limit();
                refuse_if(new == 0 || is_too_much, Refusal::InvalidPartialSignatureTypeCount)
            }
        }
    }

    /// The distinct fingerprints of `roots` that are not in `known`.
    fn new_roots(&self, roots: &[Root], known: &[u32]) -> Vec<u32> {
        distinct(roots.iter().map(|root| fingerprint(self.key, root)).filter(|root| !known.contains(root)))
    }

    /// Rules 51 and 66: a signer must not return to an earlier slot, if its duties are sequential.
    pub(crate) fn check_slot_order(&self) -> Result<()> {
        let later = || notes_in_slots(self.all, self.note.slot.saturating_add(1), u32::MAX);
        let is_behind = !self.update.slots_may_overlap && self.forwarded(later()).next().is_some();
        refuse_if(is_behind, Refusal::SlotAlreadyAdvanced)
    }

    /// Rules 55 and 71: no signer may exceed its limit of duties per epoch.
    pub(crate) fn check_duty_limit(&self) -> Result<()> {
        // A limit of one duty per slot cannot be exceeded, so large committees skip the count.
        let Some(limit) = self.update.duty_limit.filter(|limit| *limit < self.slots_per_epoch) else {
            return Ok(());
        };
        let first = self.update.epoch.get().saturating_mul(self.slots_per_epoch);
        let last = first.saturating_add(self.slots_per_epoch.saturating_sub(1));
        let slots = notes_in_slots(self.all, saturate_u32(first), saturate_u32(last))
            .chunk_by(|one, other| one.slot == other.slot);
        // Duties per member, including this one.
        let mut duties = [1_u64; u16::BITS as usize];
        for notes in slots.filter(|notes| notes.first().is_some_and(|note| note.slot != self.note.slot)) {
            let signers = self.forwarded(notes).fold(0, |all, (_, signers)| all | signers);
            for (place, count) in duties.iter_mut().enumerate() {
                *count = count.saturating_add(u64::from((signers >> place) & 1));
            }
        }
        refuse_if(duties.iter().any(|count| *count > limit), Refusal::TooManyDuties)
    }

    /// Rules 47, 48 and 68 across all forwarders: no signer repeats a step. Order across peers is arbitrary,
    /// so only a repeated step counts. Checked last, so that ssv 2.3's reasons take precedence.
    pub(crate) fn check_first_version(&self) -> Result<()> {
        if self.note.step == Step::Decided {
            return Ok(());
        }
        self.check_new_among(self.of_slot.iter())?;
        // We would relay both, and peers reject a round change whose value differs from its signer's proposal
        // in that round.
        let Note { signer, round, root, .. } = self.note;
        let is_other = |note: &Note| {
            (note.step, note.signer, note.round) == (Step::Proposal, signer, round) && note.root != root
        };
        refuse_if(root != 0 && self.of_slot.iter().any(is_other), Refusal::DifferentProposalData)
    }

    /// Reruns these rules in order.
    pub(super) fn recheck(&self) -> Result<()> {
        match &self.update.observation {
            Observation::Consensus { .. } => {
                self.check_step_is_new()?;
                self.check_slot_order()?;
            }
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => {
                self.check_slot_order()?;
                self.check_step_is_new()?;
            }
        }
        self.check_duty_limit()?;
        self.check_first_version()
    }

    /// The notes to store for this message: one, or one per builder root that is new from this forwarder.
    pub(super) fn notes_to_store(&self, at: u32) -> (Option<Note>, Vec<Note>) {
        let note = Note { at, ..self.note };
        let Observation::BuilderRoots { roots, .. } = &self.update.observation else {
            return (Some(note), Vec::new());
        };
        let same = self.forwarded(self.of_slot).filter(|(other, _)| self.is_repeated_by(other));
        let known = distinct(same.map(|(other, _)| other.root));
        (None, self.new_roots(roots, &known).into_iter().map(|root| Note { root, ..note }).collect())
    }
}

fn distinct(roots: impl Iterator<Item = u32>) -> Vec<u32> {
    let mut roots: Vec<_> = roots.collect();
    roots.sort_unstable();
    roots.dedup();
    roots
}

const fn refuse_if(is_broken: bool, refusal: Refusal) -> Result<()> {
    if is_broken { Err(refusal) } else { Ok(()) }
}
