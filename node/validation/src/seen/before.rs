//! The rules on what came before a message, read off the notes of its message id.

use std::hash::RandomState;

use types::Root;

use super::note::{Note, Step, fingerprint, short};
use super::{BuilderMessage, Observation, Update};
use crate::refusal::{Refusal, Result};

/// What was seen before a message, under its message id.
pub(crate) struct Before<'a> {
    all: &'a [Note],
    /// Those of its slot, in the order of their coming.
    of_slot: &'a [Note],
    update: &'a Update,
    /// Its own note, but for the time and a builder's root.
    note: Note,
    key: &'a RandomState,
    slots_per_epoch: u64,
}

/// Where a signer stands in a slot, by what one peer forwarded.
#[derive(Default)]
struct Standing {
    /// The latest round; the next two are of that one.
    round: u8,
    proposal: Option<u32>,
    has_decided_so: bool,
    has_taken_step: bool,
}

/// The notes of the slots from `first` to `last`.
fn between(notes: &[Note], first: u32, last: u32) -> &[Note] {
    let (_, rest) = notes.split_at(notes.partition_point(|note| note.slot < first));
    rest.split_at(rest.partition_point(|note| note.slot <= last)).0
}

/// Each bit that is set, alone.
fn bits(mask: u16) -> impl Iterator<Item = u16> {
    (0..u16::BITS).map(|place| 1 << place).filter(move |bit| mask & bit != 0)
}

impl<'a> Before<'a> {
    pub(super) fn new(
        all: &'a [Note],
        update: &'a Update,
        key: &'a RandomState,
        slots_per_epoch: u64,
    ) -> Self {
        let signer = update.signers.first().map_or(0, |signer| short(signer.get()));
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
        let slot = short(update.slot.get());
        let note = Note {
            slot,
            at: 0,
            forwarder: fingerprint(key, &update.forwarder),
            signer,
            // 0 stands for none.
            root: root.map_or(0, |root| fingerprint(key, root).max(1)),
            round: u8::try_from(round).unwrap_or(u8::MAX),
            step,
        };
        Self { all, of_slot: between(all, slot, slot), update, note, key, slots_per_epoch }
    }

    /// Which of this message's signers have signed another, as places in the committee.
    fn signers_of(&self, other: &Note) -> u16 {
        let mask = self.update.signer_mask;
        if other.step == Step::Decided {
            return u16::try_from(other.signer).unwrap_or(0) & mask;
        }
        if self.note.step != Step::Decided {
            return if other.signer == self.note.signer { mask } else { 0 };
        }
        let place = self.update.signers.iter().position(|signer| short(signer.get()) == other.signer);
        place.and_then(|place| bits(mask).nth(place)).unwrap_or(0)
    }

    /// Of these notes, those that the same peer forwarded of any of the same signers, with these signers.
    fn forwarded(&self, notes: &'a [Note]) -> impl Iterator<Item = (&'a Note, u16)> {
        let same_peer = notes.iter().filter(|note| note.forwarder == self.note.forwarder);
        same_peer.map(|note| (note, self.signers_of(note))).filter(|(_, signers)| *signers != 0)
    }

    /// Whether another message of the slot is the same step of the same signer.
    fn is_repeated_by(&self, other: &Note) -> bool {
        (other.step, other.signer, other.round) == (self.note.step, self.note.signer, self.note.round)
    }

    /// Rules 46 to 49 and 68: no signer repeats a step or goes back.
    pub(crate) fn step_is_new(&self) -> Result<()> {
        let forwarded = self.forwarded(self.of_slot);
        match self.update.observation {
            Observation::Consensus { decided: true, .. } => {
                let forwarded: Vec<_> = forwarded.collect();
                let is_known = |signer| self.standing(forwarded.iter().copied(), signer).has_decided_so;
                refuse_if(bits(self.update.signer_mask).any(is_known), Refusal::DecidedWithSameSigners)
            }
            Observation::Consensus { .. } => {
                let (standing, Note { round, root, .. }) =
                    (self.standing(forwarded, self.update.signer_mask), self.note);
                refuse_if(round < standing.round, Refusal::RoundAlreadyAdvanced)?;
                let is_other = root != 0 && standing.proposal.is_some_and(|proposal| proposal != root);
                refuse_if(round == standing.round && is_other, Refusal::DifferentProposalData)?;
                refuse_if(standing.has_taken_step, Refusal::DuplicatedMessage)
            }
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => {
                self.is_new_among(forwarded.map(|(note, _)| note))
            }
        }
    }

    fn standing(&self, forwarded: impl Iterator<Item = (&'a Note, u16)>, signer: u16) -> Standing {
        let mut standing = Standing::default();
        for (note, _) in forwarded.filter(|(_, signers)| signers & signer != 0) {
            if note.round > standing.round {
                standing = Standing { round: note.round, proposal: None, has_decided_so: false, ..standing };
            }
            if note.step == Step::Proposal && note.root != 0 {
                standing.proposal = Some(note.root);
            }
            standing.has_decided_so |= note.step == Step::Decided && note.signer == self.note.signer;
            standing.has_taken_step |= self.is_repeated_by(note);
        }
        standing
    }

    /// Whether one signer's step is none of these, which are of its slot. Of what builders are told, roots count and not bundles.
    fn is_new_among(&self, notes: impl Iterator<Item = &'a Note>) -> Result<()> {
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

    /// The fingerprints of those `roots` that are not known, each once.
    fn new_roots(&self, roots: &[Root], known: &[u32]) -> Vec<u32> {
        distinct(roots.iter().map(|root| fingerprint(self.key, root)).filter(|root| !known.contains(root)))
    }

    /// Rules 51 and 66: no signer returns to an earlier slot, where duties come one after the other.
    pub(crate) fn slot_is_not_behind(&self) -> Result<()> {
        let later = || between(self.all, self.note.slot.saturating_add(1), u32::MAX);
        let is_behind = !self.update.slots_may_overlap && self.forwarded(later()).next().is_some();
        refuse_if(is_behind, Refusal::SlotAlreadyAdvanced)
    }

    /// Rules 55 and 71: no signer has more duties in an epoch than there are.
    pub(crate) fn duty_is_within_limit(&self) -> Result<()> {
        // A duty in every slot cannot be exceeded, which spares large committees the counting.
        let Some(limit) = self.update.duty_limit.filter(|limit| *limit < self.slots_per_epoch) else {
            return Ok(());
        };
        let first = self.update.epoch.get().saturating_mul(self.slots_per_epoch);
        let last = first.saturating_add(self.slots_per_epoch.saturating_sub(1));
        let slots =
            between(self.all, short(first), short(last)).chunk_by(|one, other| one.slot == other.slot);
        // Of each place in the committee, with this one.
        let mut duties = [1_u64; u16::BITS as usize];
        for notes in slots.filter(|notes| notes.first().is_some_and(|note| note.slot != self.note.slot)) {
            let signers = self.forwarded(notes).fold(0, |all, (_, signers)| all | signers);
            for (place, count) in duties.iter_mut().enumerate() {
                *count = count.saturating_add(u64::from((signers >> place) & 1));
            }
        }
        refuse_if(duties.iter().any(|count| *count > limit), Refusal::TooManyDuties)
    }

    /// Rules 47, 48 and 68 once more: no signer repeats a step by way of another forwarder. Their order is arbitrary, so only a repeated step counts.
    /// Checked last, so that the reference's reasons take precedence.
    pub(crate) fn is_first_version(&self) -> Result<()> {
        if self.note.step == Step::Decided {
            return Ok(());
        }
        self.is_new_among(self.of_slot.iter())?;
        // Our peers get both from us, and reject a round change whose value is not that of its signer's proposal in the round.
        let Note { signer, round, root, .. } = self.note;
        let is_other = |note: &Note| {
            (note.step, note.signer, note.round) == (Step::Proposal, signer, round) && note.root != root
        };
        refuse_if(root != 0 && self.of_slot.iter().any(is_other), Refusal::DifferentProposalData)
    }

    /// All of them, in their order.
    pub(super) fn still_holds(&self) -> Result<()> {
        match &self.update.observation {
            Observation::Consensus { .. } => {
                self.step_is_new()?;
                self.slot_is_not_behind()?;
            }
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => {
                self.slot_is_not_behind()?;
                self.step_is_new()?;
            }
        }
        self.duty_is_within_limit()?;
        self.is_first_version()
    }

    /// What is to be remembered of the message: one note, or one for each root that its forwarder has not brought before.
    pub(super) fn notes_of_it(&self, at: u32) -> (Option<Note>, Vec<Note>) {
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
