//! Replaces the state, if any, with a confirmed checkpoint's in one commit, and tracks what is needed until
//! it is audited.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::sync::Arc;

use checkpoint::{CheckpointError, Head, Registration};
use contracts_abi::RegistryEvent;
use execution::BlockRef;
use keyshares::ShareBlob;
use types::{OperatorId, PublicKeyBytes};

use super::candidate::Candidate;
use super::own_shares::unproven_recipients;
use super::work::PendingCommit;
use super::{Difference, EventBlock, Keeper, KeeperError, Report, Result, UNDO_BLOCKS, archiving};
use crate::state::apply::{Malformed, Outcome};
use crate::state::faults::{self, ShareFault};
use crate::state::oddities::Oddities;
use crate::state::ports::SharePlace;
use crate::state::receipts::{NO_VALIDATOR, Receipts, Search};
use crate::state::recipients::RecentChanges;
use crate::state::rows::ShareRow;
use crate::state::word::{UnprovenShares, Word};
use crate::state::{Change, Changed};
use crate::storage::activity::Activity;
use crate::storage::basis::{Basis, CheckpointRecord};
use crate::storage::db::UndoBlock;
use crate::storage::origin::Finding;
use crate::storage::reading::Reading;

/// A checkpoint that passed all checks against the chain.
pub(crate) struct Confirmed {
    pub candidate: Candidate,
    /// Its block's time on chain, Unix seconds.
    pub time: u64,
    /// See [`Word::is_operator_new`].
    pub is_operator_new: bool,
    pub odd: Oddities,
}

impl Confirmed {
    /// A search for the proofs of our registrations in it, and of their owners' fee recipients.
    pub(crate) fn search(&self, taken: &CheckpointRecord) -> Search {
        let Candidate { head, state, own, .. } = &self.candidate;
        let owners = own.iter().filter(|row| row.is_accepted()).map(|row| row.owner);
        let recipients = unproven_recipients(state, &taken.word, owners);
        Search::new(taken.receipts.clone().unwrap_or_default(), head.contract, head.block, recipients)
    }
}

impl Keeper {
    /// The checkpoint that was last loaded.
    pub(crate) fn basis(&self) -> Option<Basis> {
        self.taken.as_ref().map(CheckpointRecord::basis)
    }

    fn word(&self) -> Option<&Word> {
        self.taken.as_ref().and_then(CheckpointRecord::word)
    }

    /// Whether the state is based on a checkpoint not yet audited.
    pub(crate) fn is_from_checkpoint(&self) -> bool {
        self.word().is_some()
    }

    /// Builds a checkpoint's record, without proofs yet.
    pub(crate) fn record_without_proofs(
        &self,
        confirmed: &Confirmed,
        unproven: UnprovenShares,
    ) -> CheckpointRecord {
        let Confirmed { candidate, is_operator_new, .. } = confirmed;
        let Head { block, block_hash, digest, .. } = candidate.head;
        let mut word = Word::default();
        (word.unproven, word.is_operator_new, word.proven) =
            (unproven, *is_operator_new, self.still_proven(candidate).collect());
        candidate.ignored.iter().for_each(|(key, owner)| word.add_rival(*key, *owner, block));
        let known =
            self.own_owners().filter_map(|owner| Some((owner, self.state.owners.get(&owner)?.fee_recipient)));
        word.recipients =
            known.filter(|(owner, to)| self.word().is_none_or(|word| word.has_chosen(*owner, *to))).collect();
        let mut receipts = Receipts::new(candidate.own_operator.map(OperatorId::get), block);
        for row in candidate.own.iter().chain(&candidate.own_ignored) {
            receipts.list(row, |place| word.is_proven(place));
        }
        let receipts = (!is_operator_new).then_some(receipts);
        CheckpointRecord {
            block,
            block_hash,
            digest,
            finding: Finding::Unread,
            word,
            unclaimed: Vec::new(),
            receipts,
            odd: confirmed.odd.clone(),
        }
    }

    /// Loads a checkpoint's state, and makes its file the archive's base. Slashing protection watermarks
    /// stay.
    pub(crate) fn take_checkpoint(
        &mut self,
        Confirmed { mut candidate, time, .. }: Confirmed,
        taken: CheckpointRecord,
        file: &Path,
    ) -> Result<(Report, Difference)> {
        let end = BlockRef { number: candidate.head.block, hash: candidate.head.block_hash };
        let mut work =
            PendingCommit { has_own_archive: true, taken: Some(taken), ..PendingCommit::default() };
        self.open_shares(&mut candidate, &mut work)?;
        // A file does not say which checks its writer made.
        work.reading = Some(Reading {
            proofs_from: self.reading.proofs_from,
            newest_time: Some(time),
            recipients: RecentChanges::since(time, Vec::new()),
            ..Reading::default()
        });

        // Rearm all shares, even earlier ones: other operators may have had them until that block.
        work.returned = candidate.state.shares.keys().map(|validator| (*validator, time)).collect();
        work.again = candidate.state.shares.keys().copied().collect();
        let had_operator = self.state.operator_with(&self.setup.own_text).is_some();
        work.removal =
            (had_operator || candidate.own_operator.is_some()).then_some(candidate.own_operator.is_none());
        let difference;
        (work.changes, difference) = self.changes_to(&candidate.state);
        drop(candidate);
        // Events up to its block are unknown, as the event log will say. That is no reason to retract any.
        let after = Activity { first_block: end.number.saturating_add(1), ..Activity::default() };
        let repair = difference.repair(end).filter(|_| !self.first_reading);
        work.activity = Some(self.activity.replaced_by(&after, repair));
        work.forgotten = self.undo.keys().copied().filter(|number| *number != end.number).collect();
        work.undo.insert(end.number, UndoBlock { hash: end.hash, rows: Vec::new() });

        // An exit request applies to one registration, which may have ended in the skipped blocks.
        let had: Vec<PublicKeyBytes> = self.state.shares.keys().copied().collect();
        if !had.is_empty() {
            self.setup.armer.remove_exits(&had).map_err(KeeperError::Exits)?;
        }
        // In this order, no crash leaves an archive that does not match the registry.
        archiving::warn_on_error(self.archive.clear());
        self.replace_state(&mut work, end, false)?;
        archiving::warn_on_error(self.archive.begin(Some(file)));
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

    /// Decrypts our shares, and lists all we were ever given, for the signing history to bind to validators.
    fn open_shares(&self, candidate: &mut Candidate, work: &mut PendingCommit) -> Result<()> {
        let Some(own) = candidate.own_operator else { return Ok(()) };
        // Tracks share keys whose first registration is removed: it could have been the real one, or a copy
        // that does not decrypt.
        let mut first = BTreeMap::new();
        for row in std::mem::take(&mut candidate.own) {
            let Some((at, (_, share))) = row.members().enumerate().find(|(_, (id, _))| *id == own.get())
            else {
                continue;
            };
            let place = SharePlace { validator: row.key, share };
            if let Some(ciphertext) = ciphertext(&row, at) {
                let opened = self.setup.decryptor.check(ciphertext, &share).map_err(KeeperError::Arm)?;
                let combines = || {
                    candidate
                        .state
                        .validators
                        .get(&row.key)
                        .is_some_and(|row| faults::share_keys_combine(row))
                };
                let fault = opened
                    .as_ref()
                    .err()
                    .copied()
                    .or_else(|| (!combines()).then_some(ShareFault::NotCombining));
                if let Some(why) = fault {
                    tracing::warn!(name: common::NEVER_FOLDED, validator = %row.key, %why, "this operator's share of the validator cannot be used");
                }
                let stored = ShareRow { usable: fault.is_none(), ciphertext: ciphertext.to_vec(), fault };
                candidate.state.apply_change(&Change::Share(Changed::added(row.key, Arc::new(stored))));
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

    /// Applies a new policy for the checkpoint's unproven shares.
    pub(crate) fn set_unproven_policy(&mut self, unproven: UnprovenShares) -> Result<Report> {
        let is_other = |taken: &CheckpointRecord| taken.word().is_some_and(|word| word.unproven != unproven);
        let Some(mut taken) = self.taken.clone().filter(is_other) else { return Ok(Report::default()) };
        taken.word.unproven = unproven;
        let given =
            taken.unclaimed.drain(..).map(|(validator, share)| SharePlace { validator, share }).collect();
        self.commit_checkpoint_record(taken, PendingCommit { given, ..PendingCommit::default() })
    }

    /// Tracks registrations that we ignore: if the checkpoint has a wrong nonce or owner, other nodes accept
    /// them.
    pub(super) fn notice_rival(
        &self,
        event: &RegistryEvent,
        outcome: Outcome,
        block: &EventBlock,
        work: &mut PendingCommit,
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
        // The registration is valid; only our share of it is not.
        if why == Malformed::OwnShare {
            return;
        }
        // Anybody can register a running validator's key with an invalid signature, and that must not stop
        // it.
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

    /// The checkpoint record to store as of block `end`, if it has changed.
    pub(super) fn checkpoint_record_at(
        &self,
        work: &mut PendingCommit,
        end: BlockRef,
    ) -> Option<CheckpointRecord> {
        let goes_back = self.cursor.is_some_and(|cursor| end.number < cursor.number);
        let mut taken = work.taken.take().or_else(|| self.taken.as_ref().filter(|_| goes_back).cloned())?;
        taken.word.move_to(end.number, end.number.saturating_sub(UNDO_BLOCKS));
        Some(taken).filter(|taken| Some(taken) != self.taken.as_ref())
    }

    /// The checkpoint record with the audit's result. Reads all rows of `other`'s archive.
    pub(super) fn audited(&self, other: &Self, difference: &Difference) -> Option<CheckpointRecord> {
        let taken = self.taken.as_ref().filter(|taken| taken.word().is_some())?;
        let is_same = match other.archive.head_at(taken.block, taken.block_hash) {
            Ok(head) => Some(head.digest == taken.digest),
            Err(CheckpointError::Block(_)) => None,
            // Without that archive, the states at the present block are compared.
            Err(_) => Some(difference.is_none()),
        };
        let finding = is_same
            .map_or(Finding::OtherBlock, |same| if same { Finding::Same } else { Finding::OtherState });
        Some(CheckpointRecord {
            finding,
            word: Word::default(),
            unclaimed: Vec::new(),
            receipts: None,
            odd: Oddities::default(),
            ..*taken
        })
    }
}

/// The encrypted share at index `at` of the committee; a removed registration has none.
fn ciphertext(row: &Registration, at: usize) -> Option<&[u8]> {
    ShareBlob::split(&row.shares, row.operators.len())?.ciphertexts().nth(at)
}
