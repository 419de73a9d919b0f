//! Decides which validator each of our shares belongs to until a checkpoint is audited: by receipts, the
//! signing history, and finally the audit's corrections.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkpoint::{Registration, Row, Standing};
use contracts_abi::RegistryEvent;
use types::{Address, OperatorId, Root};

use super::work::PendingCommit;
use super::{Keeper, KeeperError, Report, Result};
use crate::state::faults::{self, ShareFault};
use crate::state::ports::SharePlace;
use crate::state::receipts::{Entry, NO_VALIDATOR, Receipts, Search};
use crate::state::rows::ShareRow;
use crate::state::set::{ShareProofs, ValidatorSet};
use crate::state::word::{UnprovenShares, Word};
use crate::state::{Change, Changed, State};
use crate::storage::basis::CheckpointRecord;

/// The `owners` whose fee recipient is not proven to be their choice, with that recipient.
pub(super) fn unproven_recipients(
    state: &State,
    word: &Word,
    owners: impl Iterator<Item = Address>,
) -> BTreeMap<Address, Address> {
    let recipients = owners.filter_map(|owner| Some((owner, state.owners.get(&owner)?.fee_recipient)));
    recipients.filter(|(owner, recipient)| !word.has_chosen(*owner, *recipient)).collect()
}

impl Keeper {
    /// The checkpoint, until it has been audited.
    pub(super) fn unaudited_checkpoint(&self) -> Option<&CheckpointRecord> {
        self.taken.as_ref().filter(|taken| taken.word().is_some())
    }

    fn own_operator(&self) -> Option<OperatorId> {
        self.state.operator_with(&self.setup.own_text)
    }

    /// The owners of the validators that we have a usable share of.
    pub(super) fn own_owners(&self) -> impl Iterator<Item = Address> {
        let usable = self.state.shares.iter().filter(|(_, share)| share.usable);
        usable.filter_map(|(validator, _)| Some(self.state.validators.get(validator)?.owner))
    }

    /// The owners whose fee recipient lacks its proof; `None` if no proof of any kind is missing.
    pub(crate) fn lacks_proofs(&self) -> Option<BTreeMap<Address, Address>> {
        let taken = self.unaudited_checkpoint()?;
        let recipients = unproven_recipients(&self.state, &taken.word, self.own_owners());
        let lacks_share = taken.receipts.iter().flat_map(Receipts::unproven).next().is_some();
        (lacks_share || !recipients.is_empty()).then_some(recipients)
    }

    /// Prepares a search for the missing proofs; also returns our operator id.
    pub(crate) fn search(&self) -> Option<(Search, OperatorId)> {
        let (recipients, receipts) = (self.lacks_proofs()?, self.unaudited_checkpoint()?.receipts.clone());
        let (contract, last) = (self.setup.rules.contract, self.cursor?.number);
        Some((Search::new(receipts.unwrap_or_default(), contract, last, recipients), self.own_operator()?))
    }

    /// Stores the proofs found for the checkpoint with this digest, and arms the shares that may now sign.
    /// Their floor is that of a registration at `time`, the cursor's: unlike one from the clock, it can be
    /// stored while no beacon node responds.
    pub(crate) fn take_proofs(&mut self, digest: Root, found: Search, time: u64) -> Result<Report> {
        let Some(mut taken) = self.unaudited_checkpoint().filter(|taken| taken.digest == digest).cloned()
        else {
            return Ok(Report::default());
        };
        taken.add_proofs(found);
        let returned = self.state.shares.keys().map(|validator| (*validator, time)).collect();
        self.commit_checkpoint_record(taken, PendingCommit { returned, ..PendingCommit::default() })
    }

    /// Commits the checkpoint's record at the cursor.
    pub(super) fn commit_checkpoint_record(
        &mut self,
        taken: CheckpointRecord,
        mut work: PendingCommit,
    ) -> Result<Report> {
        (work.taken, work.has_own_archive) = (Some(taken), true);
        if let Some(end) = self.cursor {
            self.replace_state(&mut work, end, self.proven)?;
        }
        Ok(work.report)
    }

    /// Whether the checkpoint was loaded by an older version, which did not list our registrations.
    pub(crate) fn lacks_listing(&self) -> bool {
        self.unaudited_checkpoint()
            .is_some_and(|taken| taken.receipts.is_none() && !taken.word.is_operator_new)
    }

    /// Lists our registrations from the archive (the checkpoint and the logs after it). Reads all its rows.
    pub(crate) fn list_from_archive(&mut self) -> Result<Report> {
        let (Some(mut taken), Some(end)) = (self.unaudited_checkpoint().cloned(), self.cursor) else {
            return Ok(Report::default());
        };
        let own = self.own_operator().map(OperatorId::get);
        let mut rows: Vec<Registration> = Vec::new();
        let read = self.archive.each_row(end.number, |row| {
            if let Row::Registration(row) = row
                && own.is_some_and(|own| row.operators.contains(&own))
            {
                rows.push(row.clone());
            }
        });
        if let Err(error) = read {
            tracing::warn!(%error, "cannot list this operator's registrations in the checkpoint: its shares wait for the audit");
            return Ok(Report::default());
        }
        rows.sort_by_key(|row| (row.block, row.position));
        let (mut receipts, mut work) = (Receipts::new(own, taken.block), PendingCommit::default());
        for row in rows {
            if row.block <= taken.block {
                receipts.list(&row, |place| taken.word.is_proven(place));
            } else if let Some((_, share)) = row.members().find(|(id, _)| Some(*id) == own)
                && row.standing != Standing::Ignored
            {
                let place = SharePlace { validator: row.key, share };
                receipts.add_later(place, row.owner);
                work.changes.extend(self.disable_unless_combining(&place, &taken.word));
            }
        }
        taken.receipts = Some(receipts);
        self.commit_checkpoint_record(taken, work)
    }

    /// A change that disables a share from the logs if the share keys do not combine, as a copied set of
    /// shares never does.
    fn disable_unless_combining(&self, place: &SharePlace, word: &Word) -> Option<Change> {
        let row = self.state.validators.get(&place.validator)?;
        let before = self.state.shares.get(&place.validator).filter(|share| share.usable)?;
        let needs_proof = word.unproven == UnprovenShares::Hold && !word.is_proven(place);
        if !needs_proof
            || row.share_of(self.own_operator()?) != Some(place.share)
            || faults::share_keys_combine(row)
        {
            return None;
        }
        let after =
            ShareRow { usable: false, fault: Some(ShareFault::NotCombining), ..ShareRow::clone(before) };
        let (before, after) = (Some(Arc::clone(before)), Some(Arc::new(after)));
        Some(Change::Share(Changed { key: place.validator, before, after }))
    }

    /// Records a fee recipient set after the checkpoint. Also keeps the owner's previous one, which a reorg
    /// may bring back.
    pub(super) fn notice_recipient(&self, event: &RegistryEvent, work: &mut PendingCommit) {
        if let (RegistryEvent::FeeRecipientAddressUpdated { owner, recipient }, Some(taken)) =
            (event, self.unaudited_checkpoint())
        {
            let chosen = &mut work.taken.get_or_insert_with(|| taken.clone()).word.recipients;
            let last = self.state.owners.get(owner).map(|row| row.fee_recipient);
            let all = (*owner, Address::ZERO)..=(*owner, Address::repeat_byte(0xff));
            chosen.extract_if(all, |(_, earlier)| Some(*earlier) != last).for_each(drop);
            chosen.insert((*owner, *recipient));
        }
    }

    /// Re-evaluates which shares are proven, and records them in the signing history. Unproven shares are
    /// recorded only if trusted.
    pub(super) fn update_proven_shares(&mut self, work: &mut PendingCommit) -> Result<()> {
        let taken = work.taken.as_ref().or(self.taken.as_ref().filter(|_| !work.given.is_empty()));
        let Some(mut taken) = taken.filter(|taken| taken.word().is_some()).cloned() else { return Ok(()) };
        if let Some(receipts) = &mut taken.receipts {
            let from_logs = if work.has_own_archive { [].as_slice() } else { work.given.as_slice() };
            for place in from_logs {
                let owner = self.state.validators.get(&place.validator).map(|row| row.owner);
                receipts.add_later(*place, owner.unwrap_or_default());
                if let Some(change) = self.disable_unless_combining(place, &taken.word) {
                    self.state.apply_change(&change);
                    work.changes.push(change);
                }
            }
            let firsts = receipts.firsts().into_iter();
            let new = firsts.filter(|(share, first)| {
                *first != NO_VALIDATOR && taken.word.firsts.get(share) != Some(first)
            });
            let new: Vec<_> = new.map(|(share, validator)| SharePlace { validator, share }).collect();
            if !new.is_empty() {
                let foreign = self.setup.armer.claim(&new).map_err(KeeperError::Arm)?;
                foreign.iter().for_each(|place| receipts.refuse(place.share));
            }
            taken.word.firsts = receipts.firsts();
        }
        if taken.word.unproven == UnprovenShares::Hold {
            let waiting = work.given.extract_if(.., |place| !taken.word.is_proven(place));
            taken.unclaimed.extend(waiting.map(|place| (place.validator, place.share)));
        }
        work.taken = Some(taken);
        Ok(())
    }

    /// The owners of registrations that were never proven, and are removed by now.
    fn lost_owners(&self, taken: &CheckpointRecord) -> BTreeSet<Address> {
        let own = self.own_operator();
        let is_there = |entry: &&Entry| match entry.share {
            Some(share) => self.state.validators.get(&entry.validator).is_some_and(|row| {
                row.owner == entry.owner && own.and_then(|own| row.share_of(own)) == Some(share)
            }),
            None => taken.word.still_ignores(&entry.validator, entry.owner, taken.block),
        };
        let unproven = taken.receipts.iter().flat_map(Receipts::unproven);
        unproven.filter(|entry| !is_there(entry)).map(|entry| entry.owner).collect()
    }

    /// Disables the shares that may not sign on the checkpoint alone, and counts them.
    pub(super) fn hold_back(&self, set: &mut ValidatorSet) {
        let Some(taken) = self.unaudited_checkpoint() else { return };
        let (word, lost) = (&taken.word, self.lost_owners(taken));
        let owners = set.own_active().map(|(row, _)| row.owner);
        let unproven_recipients = unproven_recipients(&self.state, word, owners).into_keys().collect();
        let (mut proofs, mut held) =
            (ShareProofs { unproven_recipients, ..ShareProofs::default() }, Vec::new());
        for (row, share) in set.own_active() {
            let place = SharePlace { validator: row.key, share };
            let has_lost_one = lost.iter().any(|owner| *owner != row.owner);
            let recipient = set.fee_recipient(row);
            let needs_no_trust =
                word.is_proven(&place) || word.doubt(&place, row.owner, recipient, has_lost_one).is_none();
            match word.hold(&place, row.owner, recipient, has_lost_one) {
                Some(why) => held.push((row.key, why)),
                None => proofs.proven = proofs.proven.saturating_add(needs_no_trust.into()),
            }
        }
        proofs.waiting = held.iter().filter(|(_, why)| why.awaits_proof()).count();
        held.into_iter().for_each(|(validator, why)| set.hold(validator, why));
        set.proofs = proofs;
    }

    /// Records each share's validator, and returns the shares that are another validator's. An audit uses its
    /// own records.
    pub(super) fn claim(&mut self, given: &[SharePlace]) -> Result<Vec<SharePlace>> {
        let foreign = self.setup.armer.claim(given).map_err(KeeperError::Arm)?;
        Ok(self.firsts.as_mut().map_or(foreign, |firsts| firsts.claim(given)))
    }

    /// False for an audit that began as a plain resync, or in an earlier version.
    pub(crate) const fn knows_firsts(&self) -> bool {
        !self.setup.is_audit || self.firsts.is_some()
    }

    /// Applies an audit's corrections to the signing history. A restart before the commit may undo them, and
    /// then redoes them.
    pub(super) fn rebind(&self, audit: &Self) -> Result<()> {
        let Some(firsts) = &audit.firsts else { return Ok(()) };
        self.setup.armer.rebind(&firsts.places()).map_err(KeeperError::Arm)
    }
}
