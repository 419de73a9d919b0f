//! From the state in use, or from none, to that of a confirmed checkpoint in one commit; and what holds while the registry rests on it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::sync::Arc;

use checkpoint::{CheckpointError, Registration};
use contracts_abi::RegistryEvent;
use execution::BlockRef;
use keyshares::ShareBlob;
use types::PublicKeyBytes;

use super::candidate::Candidate;
use super::work::Work;
use super::{Difference, EventBlock, Keeper, KeeperError, Report, UNDO_BLOCKS, archiving};
use crate::state::apply::{Malformed, Outcome};
use crate::state::faults::{self, ShareFault};
use crate::state::ports::SharePlace;
use crate::state::rows::ShareRow;
use crate::state::set::ValidatorSet;
use crate::state::word::{UnprovenShares, Word};
use crate::state::{Change, Changed};
use crate::storage::activity::Activity;
use crate::storage::basis::{Basis, Taken};
use crate::storage::db::UndoBlock;
use crate::storage::origin::Finding;

/// Owns the shares whose first validator cannot be told. It is no key.
const NO_VALIDATOR: PublicKeyBytes = PublicKeyBytes([0xff; 48]);

/// A checkpoint of which the chain has confirmed all that it can.
pub(crate) struct Confirmed {
    pub candidate: Candidate,
    /// Unix seconds of its block, by the chain.
    pub time: u64,
    /// See [`Word::is_operator_new`].
    pub is_operator_new: bool,
}

impl Keeper {
    /// The checkpoint that it was last taken from.
    pub(crate) fn basis(&self) -> Option<Basis> {
        self.taken.as_ref().map(Taken::basis)
    }

    fn word(&self) -> Option<&Word> {
        self.taken.as_ref().and_then(Taken::word)
    }

    /// Whether the state rests on a checkpoint that is not audited yet.
    pub(crate) fn is_from_checkpoint(&self) -> bool {
        self.word().is_some()
    }

    /// Takes a checkpoint's state, and its file as the base of the archive. The signing history stays as it is.
    pub(crate) fn take_checkpoint(
        &mut self,
        Confirmed { mut candidate, time, is_operator_new }: Confirmed,
        unproven: UnprovenShares,
        file: &Path,
    ) -> Result<(Report, Difference), KeeperError> {
        let end = BlockRef { number: candidate.head.block, hash: candidate.head.block_hash };
        let mut work = Work { has_own_archive: true, ..Work::default() };
        self.open_shares(&mut candidate, &mut work)?;
        let mut word = Word::default();
        (word.unproven, word.is_operator_new, word.proven) =
            (unproven, is_operator_new, self.still_proven(&candidate).collect());
        candidate.ignored.iter().for_each(|(key, owner)| word.add_rival(*key, *owner, end.number));
        let (digest, finding) = (candidate.head.digest, Finding::Unread);
        work.taken = Some(Taken {
            block: end.number,
            block_hash: end.hash,
            digest,
            finding,
            word,
            unclaimed: Vec::new(),
        });

        // Any of them may have been with other operators until that block, also those that were ours before.
        work.returned = candidate.state.shares.keys().map(|validator| (*validator, time)).collect();
        work.again = candidate.state.shares.keys().copied().collect();
        let had_operator = self.state.operator_with(&self.setup.own_text).is_some();
        work.removal =
            (had_operator || candidate.own_operator.is_some()).then_some(candidate.own_operator.is_none());
        let difference;
        (work.changes, difference) = self.changes_to(&candidate.state);
        drop(candidate);
        // Events up to its block are not known, and the event log says so. They are no reason to take any back.
        let after = Activity { first_block: end.number.saturating_add(1), ..Activity::default() };
        let repair = difference.repair(end).filter(|_| !self.first_reading);
        work.activity = Some(self.activity.replaced_by(&after, repair));
        work.forgotten = self.undo.keys().copied().filter(|number| *number != end.number).collect();
        work.undo.insert(end.number, UndoBlock { hash: end.hash, rows: Vec::new() });

        // An exit is asked for under one registration, and nobody knows whether that has ended since.
        let had: Vec<PublicKeyBytes> = self.state.shares.keys().copied().collect();
        if !had.is_empty() {
            self.setup.armer.remove_exits(&had).map_err(KeeperError::Exits)?;
        }
        // In this order no crash leaves an archive beside a registry that it does not belong to.
        archiving::tell(self.archive.clear());
        self.replace_state(&mut work, end, false)?;
        archiving::tell(self.archive.begin(Some(file)));
        Ok((work.report, difference))
    }

    /// Our shares that were read from the logs, and whose registration the checkpoint has unchanged.
    fn still_proven<'a>(
        &'a self,
        candidate: &'a Candidate,
    ) -> impl Iterator<Item = (PublicKeyBytes, PublicKeyBytes)> + 'a {
        let own =
            self.state.operator_with(&self.setup.own_text).filter(|own| candidate.own_operator == Some(*own));
        self.state.shares.iter().filter(|(_, share)| share.usable).filter_map(move |(validator, _)| {
            let (before, now) =
                (self.state.validators.get(validator)?, candidate.state.validators.get(validator)?);
            let place = SharePlace { validator: *validator, share: before.share_of(own?)? };
            let is_same = (before.owner, &before.committee) == (now.owner, &now.committee);
            (is_same && self.word().is_none_or(|word| word.is_proven(&place)))
                .then_some((place.validator, place.share))
        })
    }

    /// Opens our shares, and lists all that we were ever given, for the signing history to note whose they are.
    fn open_shares(&self, candidate: &mut Candidate, work: &mut Work) -> Result<(), KeeperError> {
        let Some(own) = candidate.own_operator else { return Ok(()) };
        // Share keys whose first registration is removed, so that nobody can tell whether it was the real one or a copy that does not decrypt.
        let mut first = BTreeMap::new();
        for row in std::mem::take(&mut candidate.own) {
            let Some((at, (_, share))) = row.members().enumerate().find(|(_, (id, _))| *id == own.get())
            else {
                continue;
            };
            let place = SharePlace { validator: row.key, share };
            if let Some(ciphertext) = ciphertext(&row, at) {
                let opened = self.setup.decryptor.check(ciphertext, &share).map_err(KeeperError::Arm)?;
                let combines =
                    || candidate.state.validators.get(&row.key).is_some_and(|row| faults::combine(row));
                let fault = opened
                    .as_ref()
                    .err()
                    .copied()
                    .or_else(|| (!combines()).then_some(ShareFault::NotCombining));
                if let Some(why) = fault {
                    tracing::warn!(validator = %row.key, %why, "this operator's share of the validator cannot be used");
                }
                let stored = ShareRow { usable: fault.is_none(), ciphertext: ciphertext.to_vec(), fault };
                candidate.state.absorb(&Change::Share(Changed::added(row.key, Arc::new(stored))));
                let Ok(secret) = opened else { continue };
                work.secrets.insert(place, secret);
            }
            match first.entry(share) {
                Entry::Vacant(entry) => _ = entry.insert((!row.is_accepted()).then_some(work.given.len())),
                Entry::Occupied(entry) => {
                    let removed = entry.get().and_then(|at| work.given.get_mut(at));
                    removed
                        .filter(|first| first.validator != row.key)
                        .into_iter()
                        .for_each(|first| first.validator = NO_VALIDATOR);
                }
            }
            work.given.push(place);
        }
        Ok(())
    }

    /// Decides anew about the shares that rest on the checkpoint.
    pub(crate) fn treat_unproven(&mut self, unproven: UnprovenShares) -> Result<Report, KeeperError> {
        let mut work = Work { has_own_archive: true, ..Work::default() };
        if let Some((mut taken, end)) = self.taken.clone().zip(self.cursor)
            && taken.word().is_some_and(|word| word.unproven != unproven)
        {
            taken.word.unproven = unproven;
            work.given =
                taken.unclaimed.drain(..).map(|(validator, share)| SharePlace { validator, share }).collect();
            work.taken = Some(taken);
            self.replace_state(&mut work, end, self.proven)?;
        }
        Ok(work.report)
    }

    /// The signing history keeps for ever whose a share is said to be, and would overrule the audit. So it is not told of shares that wait for that.
    pub(super) fn put_off_claims(&self, work: &mut Work) {
        let Some(taken) = work.taken.as_ref().or(self.taken.as_ref()) else { return };
        let Some(word) = taken.word().filter(|word| word.unproven == UnprovenShares::Hold) else { return };
        let waiting: Vec<_> = work.given.extract_if(.., |place| !word.is_proven(place)).collect();
        if !waiting.is_empty() {
            let mut taken = taken.clone();
            taken.unclaimed.extend(waiting.iter().map(|place| (place.validator, place.share)));
            work.taken = Some(taken);
        }
    }

    /// Marks the shares that the checkpoint's word is not enough for.
    pub(super) fn hold_back(&self, set: &mut ValidatorSet) {
        let Some(word) = self.word() else { return };
        let held = set.own_active().filter_map(|(row, share)| {
            Some((row.key, word.hold(&SharePlace { validator: row.key, share }, row.owner)?))
        });
        let held: Vec<_> = held.collect();
        held.into_iter().for_each(|(validator, why)| set.hold(validator, why));
    }

    /// Follows the registrations that we ignore: with a false nonce or owner in the checkpoint, other nodes do not.
    pub(super) fn notice_rival(
        &self,
        event: &RegistryEvent,
        outcome: Outcome,
        block: &EventBlock,
        work: &mut Work,
    ) {
        let (RegistryEvent::ValidatorAdded { owner, public_key, .. }
        | RegistryEvent::ValidatorRemoved { owner, public_key, .. }) = event
        else {
            return;
        };
        let (Some(taken), Ok(key)) = (&self.taken, PublicKeyBytes::try_from(public_key.as_slice())) else {
            return;
        };
        let (Some(_), Outcome::Skipped(why)) = (taken.word(), outcome) else { return };
        // Such a registration counts, and only our share of it does not.
        if why == Malformed::OwnShare {
            return;
        }
        // Anybody can register the key of a running validator with a signature that is none, and that must not stop it.
        let is_rival = why == Malformed::OtherOwner || !self.state.validators.contains_key(&key);
        let word = &mut work.taken.get_or_insert_with(|| taken.clone()).word;
        if matches!(event, RegistryEvent::ValidatorRemoved { .. }) {
            // Its operators may sign for as long as after any other removal.
            if word.remove_rival(&key, *owner, block.block.number) {
                work.returned.insert(key, block.timestamp);
                work.again.insert(key);
            }
        } else if is_rival {
            word.add_rival(key, *owner, block.block.number);
        }
    }

    /// What is to be stored of the checkpoint as of block `end`, if that is something new.
    pub(super) fn taken_at(&self, work: &mut Work, end: BlockRef) -> Option<Taken> {
        let goes_back = self.cursor.is_some_and(|cursor| end.number < cursor.number);
        let mut taken = work.taken.take().or_else(|| self.taken.as_ref().filter(|_| goes_back).cloned())?;
        taken.word.move_to(end.number, end.number.saturating_sub(UNDO_BLOCKS));
        Some(taken).filter(|taken| Some(taken) != self.taken.as_ref())
    }

    /// What a reading of the whole history says of the checkpoint. Reads all rows of its archive.
    pub(super) fn audited(&self, other: &Self, difference: &Difference) -> Option<Taken> {
        let taken = self.taken.as_ref().filter(|taken| taken.word().is_some())?;
        let is_same = match other.archive.head_at(taken.block, taken.block_hash) {
            Ok(head) => Some(head.digest == taken.digest),
            Err(CheckpointError::Block(_)) => None,
            // Without that archive, the states at the present block are compared.
            Err(_) => Some(difference.is_none()),
        };
        let finding = is_same
            .map_or(Finding::OtherBlock, |same| if same { Finding::Same } else { Finding::OtherState });
        Some(Taken { finding, word: Word::default(), unclaimed: Vec::new(), ..*taken })
    }
}

/// The encrypted share at this place of the committee; a removed registration has none.
fn ciphertext(row: &Registration, at: usize) -> Option<&[u8]> {
    ShareBlob::split(&row.shares, row.operators.len())?.ciphertexts().nth(at)
}
