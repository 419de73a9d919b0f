//! Passes signed proposer preferences between the machines of a group. A committee signs them once, with the
//! machine that is active then.
//!
//! Writes are not fenced: preferences are public, and beacon nodes verify their signatures. If two machines
//! write at once, one write has no effect, and that machine adds its preferences at its next exchange.

use types::Slot;
use types::beacon::gloas::preferences::SignedProposerPreferences;

use crate::error::Result;
use crate::etcd::{absent, equals, put};
use crate::group::{Group, PREFERENCES};

/// Every slot of two epochs, in the four versions that gossip accepts.
const MAX_PREFERENCES: usize = 256;

impl Group {
    /// Adds `own` to the group's preferences, and returns those for proposals from slot `now` on.
    pub(crate) async fn exchange_preferences(
        &self,
        now: Slot,
        own: &[SignedProposerPreferences],
    ) -> Result<Vec<SignedProposerPreferences>> {
        let key = self.key(PREFERENCES);
        let entry = self.etcd.page(&key, &key, 0).await?.entries.into_iter().next();
        let unchanged = entry.as_ref().map_or_else(|| absent(&key), |entry| equals(&key, &entry.value));
        // An unreadable value is replaced, or it would block every later exchange.
        let stored: Vec<SignedProposerPreferences> =
            entry.and_then(|entry| serde_json::from_slice(&entry.value).ok()).unwrap_or_default();
        let mut all = stored.clone();
        all.extend(own.iter().filter(|one| !stored.contains(one)));
        all.retain(|one| one.message.proposal_slot >= now);
        all.sort_by_key(|one| one.message.proposal_slot);
        all.truncate(MAX_PREFERENCES);
        // Write only to add entries, so a machine whose clock is ahead removes nothing.
        if all.iter().any(|one| !stored.contains(one))
            && let Err(error) =
                self.etcd.transact(&[unchanged], &[put(&key, &serde_json::to_vec(&all)?, None)]).await
        {
            tracing::warn!(%error, "proposer preferences not shared with the standby group: check etcd");
        }
        Ok(all)
    }
}
