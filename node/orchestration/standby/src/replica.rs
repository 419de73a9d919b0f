//! Keeps a machine's signing history up to date with the shared one, and takes over.

use std::sync::Arc;

use tokio::task::spawn_blocking;
use types::Epoch;
use vault::Vault;
use vault::group::{self, Position, ReplicatedRow};

use crate::error::{Result, StandbyError};
use crate::group::{Head, StoredHead};
use crate::member::Member;
use crate::term::Term;

/// A machine's copy of the shared history.
pub(crate) struct Replica {
    member: Arc<Member>,
    vault: Arc<Vault>,
    /// The head that was merged last.
    followed: Option<StoredHead>,
}

impl Replica {
    pub(crate) const fn new(member: Arc<Member>, vault: Arc<Vault>) -> Self {
        Self { member, vault, followed: None }
    }

    /// The local history's replication position. Waits for a write in progress.
    pub(crate) async fn position(&self) -> Result<Option<Position>> {
        let vault = Arc::clone(&self.vault);
        Ok(spawn_blocking(move || {
            // Called only because it takes the lock of the writer.
            let _written = vault.history_version();
            group::replication_position(vault.slashing_db())
        })
        .await??)
    }

    /// Whether a local share's watermark predates the group's last pause. Call after [`Self::follow`].
    pub(crate) async fn lacks_floor(&self, head: &Head) -> Result<bool> {
        let (Some(resumed), vault) = (head.resumed, Arc::clone(&self.vault)) else { return Ok(false) };
        Ok(spawn_blocking(move || vault.has_target_watermark_below(resumed)).await??)
    }

    /// Merges rows written since the last call.
    pub(crate) async fn follow(&mut self, stored: &StoredHead) -> Result<()> {
        let last = self.followed.take().filter(|last| last.head.position.group == stored.head.position.group);
        if last.as_ref().is_none_or(|last| last.head != stored.head) {
            self.merge(stored.head, last.map_or(0, |last| last.revision)).await?;
        }
        self.followed = Some(stored.clone());
        Ok(())
    }

    /// Fences every earlier holder, merges the whole shared history, and only then lets this machine write.
    /// False if another machine was faster, or a write was not confirmed. If the watermarks were `raised` to
    /// an epoch, the group first gets the whole own history, so that this floor holds for successors too.
    pub(crate) async fn take_over(
        &self,
        last: &StoredHead,
        lease: i64,
        raised: Option<Epoch>,
    ) -> Result<bool> {
        let Some(head) = self.member.group.begin_term(last, self.member.id, lease, raised).await? else {
            return Ok(false);
        };
        let (rows, vault) = (self.merge(head, 0).await?, Arc::clone(&self.vault));
        spawn_blocking(move || {
            vault.load_pauses_and_watches().and_then(|()| vault.inherit_temporary_floors(&rows))
        })
        .await??;
        let term = Term::new(Arc::clone(&self.member.group), head, self.member.lease_length);
        if raised.is_some() {
            let vault = Arc::clone(&self.vault);
            term.record(spawn_blocking(move || group::replicated_rows(vault.slashing_db())).await??).await;
        }
        if term.has_ended() {
            return Ok(false);
        }
        self.member.activate(term, head);
        Ok(true)
    }

    /// Merges the rows that were written after a revision, and returns them.
    async fn merge(&self, head: Head, since: i64) -> Result<Vec<ReplicatedRow>> {
        let (rows, vault) = (self.member.group.rows(&head, since).await?, Arc::clone(&self.vault));
        let merge = move || {
            let joins = group::replication_position(vault.slashing_db())?
                .is_none_or(|own| own.group != head.position.group);
            if joins
                && let Some(slot) =
                    vault.last_consensus_slot()?.filter(|own| Some(*own) > group::last_consensus_slot(&rows))
            {
                return Err(StandbyError::SignedOutside(slot));
            }
            group::merge_replicated_rows(vault.slashing_db(), head.chain, head.position, &rows)?;
            Ok(rows)
        };
        spawn_blocking(merge).await?
    }
}
