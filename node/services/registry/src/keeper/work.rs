//! The changes of a range until they are committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkpoint::Fact;
use types::{PublicKeyBytes, Root};

use super::Report;
use crate::state::apply::Malformed;
use crate::state::ports::{ShareKey, SharePlace};
use crate::state::recipients::Replaced;
use crate::state::{Change, Changed};
use crate::storage::activity::{Activity, Entry};
use crate::storage::basis::CheckpointRecord;
use crate::storage::db::{LogPlace, UndoBlock};
use crate::storage::origin::{Milestone, Origin};
use crate::storage::reading::Reading;

/// Uncommitted effects of a block range.
#[derive(Default)]
pub(super) struct PendingCommit {
    pub changes: Vec<Change>,
    pub undo: BTreeMap<u64, UndoBlock>,
    pub forgotten: Vec<u64>,
    pub skipped: Vec<(LogPlace, Malformed, Root)>,
    pub secrets: BTreeMap<SharePlace, ShareKey>,
    /// Our shares from registrations, in chain order.
    pub given: Vec<SharePlace>,
    /// When validators were added or reactivated, in Unix seconds: the last time, if it was more than once.
    pub returned: BTreeMap<PublicKeyBytes, u64>,
    /// Validators whose shares are rearmed although no change assigns them to us.
    pub again: BTreeSet<PublicKeyBytes>,
    /// Whether our operator is now removed; `None` if that did not change.
    pub removal: Option<bool>,
    /// A registration that names our operator was skipped for its nonce or an unknown operator.
    pub skipped_own_registration: bool,
    /// The result of verifying the snapshot the registry started from.
    pub origin: Option<Origin>,
    /// The milestone block and digest, if reached.
    pub milestone: Option<Milestone>,
    /// The events that took effect.
    pub entries: Vec<(LogPlace, Arc<Entry>)>,
    /// The topic of an unknown event, and its block.
    pub unknown: Option<(Root, u64)>,
    /// Events of a resync, which replace ours.
    pub activity: Option<Activity>,
    /// The checkpoint's updated record, if it has changed.
    pub taken: Option<CheckpointRecord>,
    /// How the blocks were read, if more than their fee recipients have changed it.
    pub reading: Option<Reading>,
    /// The fee recipients that events have replaced.
    pub replaced: Vec<Replaced>,
    /// Archive changes, with their block.
    pub facts: Vec<(u64, Fact)>,
    /// The blocks were not verified against headers, or follow a snapshot, so no checkpoint is written from
    /// them.
    pub may_lack_events: bool,
    /// No blocks are applied or undone: the caller updates the archive.
    pub has_own_archive: bool,
    pub report: Report,
}

impl PendingCommit {
    /// Records if our operator came or went.
    pub fn notice_removal(&mut self, changes: &[Change], own_text: &[u8]) {
        for change in changes {
            let Change::Operator(Changed { before, after, .. }) = change else { continue };
            let is_own = before.iter().chain(after).any(|row| *row.public_text == *own_text);
            if is_own && before.is_some() != after.is_some() {
                self.removal = Some(after.is_none());
            }
        }
    }

    /// Records reactivations and our new share's key, and voids the exits of removed validators.
    pub fn record_changes(
        &mut self,
        changes: &[Change],
        secret: Option<(SharePlace, ShareKey)>,
        timestamp: u64,
    ) {
        self.returned
            .extend(activated_validators(changes).into_iter().map(|validator| (validator, timestamp)));
        for validator in changes.iter().filter_map(lost_share) {
            let void = self.report.exits.iter_mut().filter(|exit| exit.validator == validator);
            void.for_each(|exit| exit.own = false);
        }
        if let Some((place, secret)) = secret {
            self.secrets.insert(place, secret);
            self.given.push(place);
        }
    }
}

/// The validator of a share that is not ours any more.
pub(super) fn lost_share(change: &Change) -> Option<PublicKeyBytes> {
    match change {
        Change::Share(changed) => changed.after.is_none().then_some(changed.key),
        Change::Validator(_) | Change::Operator(_) | Change::Owner(_) => None,
    }
}

/// Validators that were added or reactivated: their shares are rearmed, even if they stayed armed throughout.
pub(super) fn activated_validators(changes: &[Change]) -> BTreeSet<PublicKeyBytes> {
    let returned = |change: &Change| match change {
        Change::Validator(changed) => {
            let active = changed.after.as_ref().is_some_and(|row| !row.liquidated);
            let was_active = changed.before.as_ref().is_some_and(|row| !row.liquidated);
            (active && !was_active).then_some(changed.key)
        }
        Change::Operator(_) | Change::Share(_) | Change::Owner(_) => None,
    };
    changes.iter().filter_map(returned).collect()
}
