//! One operator's data in etcd, under `/capstan/NETWORK/KEY_HASH/`.
//!
//! | Key | Value |
//! |---|---|
//! | `state/head` | [`Head`]; every write compares and replaces it |
//! | `state/holder` | the head of the takeover, for as long as the lease of that machine lasts |
//! | `state/machines/ID` | [`MachineReport`], for as long as the lease of that machine lasts |
//! | `rows/GROUP/KEY` | the shared history |
//! | `preferences` | the signed proposer preferences of upcoming proposals |
//! | `dissolved` | which history took over the last group, until a new one is founded |

use health::Fitness;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use store::FileId;
use types::{Epoch, Root, Slot};
use vault::group::{Position, ReplicatedRow};

use crate::error::{Result, StandbyError};
use crate::etcd::{Etcd, absent, delete_prefix, equals, put};

/// By default, etcd allows at most 128 operations in a transaction.
pub(crate) const ROWS_PER_WRITE: usize = 100;
/// A hundred times the rows of the largest operator. A longer history is refused.
const MAX_ROWS: usize = 1 << 20;

const HEAD: &str = "state/head";
const HOLDER: &str = "state/holder";
const MACHINES: &str = "state/machines/";
pub(crate) const PREFERENCES: &str = "preferences";
const DISSOLVED: &str = "dissolved";

/// The last write to a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub position: Position,
    /// The genesis validators root.
    pub chain: Root,
    /// The random id of the process that wrote it.
    pub writer: u64,
    /// The last [`operator::SlotClaim`]: this field and the next two.
    pub slot: Option<Slot>,
    pub is_alone: bool,
    pub cleared: Option<Root>,
    /// A machine has seen a later head than this one: etcd has lost records.
    pub is_lost: bool,
    /// The epoch to which a holder last raised its watermarks after a pause. Later holders must do the same,
    /// also for shares which that holder lacked.
    pub resumed: Option<Epoch>,
}

impl Head {
    /// The head of the next write.
    pub(crate) const fn next(mut self) -> Self {
        self.position.sequence = self.position.sequence.saturating_add(1);
        self
    }
}

/// A head read from etcd.
#[derive(Debug, Clone)]
pub(crate) struct StoredHead {
    pub head: Head,
    /// Another version may encode the same head differently.
    bytes: Vec<u8>,
    pub revision: i64,
}

/// A running machine's status report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineReport {
    /// Its process's random id.
    pub id: u64,
    /// Human-readable name.
    pub name: String,
    /// Its version of Capstan.
    pub version: String,
    /// Its libp2p peer id.
    pub peer_id: String,
    /// Why it should not be active; empty if it is eligible.
    pub obstacles: Vec<String>,
    /// Each obstacle's code. Strings, because a newer version may have more codes.
    pub codes: Vec<String>,
    /// Set by the worst obstacle.
    pub fitness: Fitness,
    /// Last committee duty slot with other operators' messages.
    pub heard: u64,
}

/// A snapshot of a group.
#[derive(Debug, Clone, Default)]
pub struct GroupState {
    pub(crate) head: Option<StoredHead>,
    pub(crate) holder: Option<Head>,
    /// The running machines.
    pub machines: Vec<MachineReport>,
}

impl GroupState {
    /// The fencing number; `None` if no group is founded.
    #[must_use]
    pub fn term(&self) -> Option<u64> {
        self.head.as_ref().map(|stored| stored.head.position.term)
    }

    /// Whether this machine holds the lease.
    #[must_use]
    pub fn is_active(&self, machine: &MachineReport) -> bool {
        self.holder.is_some_and(|holder| holder.writer == machine.id)
    }

    /// The head, unless it is behind `seen`, which must be read before this state.
    pub(crate) fn head_after(&self, seen: Option<Position>) -> Result<&StoredHead> {
        let stored = self.head.as_ref().ok_or(if seen.is_some() {
            StandbyError::Lost
        } else {
            StandbyError::NoGroup
        })?;
        let now = stored.head.position;
        if stored.head.is_lost
            || seen.is_some_and(|seen| {
                seen.group == now.group && (seen.sequence > now.sequence || seen.term > now.term)
            })
        {
            return Err(StandbyError::Lost);
        }
        Ok(stored)
    }
}

/// One operator's group in etcd.
pub struct Group {
    pub(crate) etcd: Etcd,
    prefix: String,
}

impl Group {
    /// The group of the operator whose public key has this hash.
    #[must_use]
    pub fn new(etcd: Etcd, network: &str, key_hash: [u8; 32]) -> Self {
        Self { etcd, prefix: format!("/capstan/{network}/{}/", Root::from(key_hash)) }
    }

    pub(crate) fn key(&self, name: &str) -> Vec<u8> {
        format!("{}{name}", self.prefix).into_bytes()
    }

    /// Reads head, holder and machines.
    ///
    /// # Errors
    /// etcd does not answer, or its data cannot be parsed.
    pub async fn state(&self) -> Result<GroupState> {
        let (prefix, mut state) = (self.key("state/"), GroupState::default());
        for entry in self.etcd.page(&prefix, &prefix, 0).await?.entries {
            if entry.key == self.key(HEAD) {
                let head = serde_json::from_slice(&entry.value)?;
                state.head = Some(StoredHead { head, bytes: entry.value, revision: entry.mod_revision });
            } else if entry.key == self.key(HOLDER) {
                state.holder = Some(serde_json::from_slice(&entry.value)?);
            } else if entry.key.starts_with(&self.key(MACHINES)) {
                state.machines.push(serde_json::from_slice(&entry.value)?);
            }
        }
        Ok(state)
    }

    /// As [`GroupState::head_after`], but records data loss in the head, to stop machines that are too far
    /// behind to notice it.
    pub(crate) async fn intact_head<'a>(
        &self,
        state: &'a GroupState,
        seen: Option<Position>,
    ) -> Result<&'a StoredHead> {
        let intact = state.head_after(seen);
        if let Some(stored) = state.head.as_ref().filter(|stored| intact.is_err() && !stored.head.is_lost) {
            self.advance_head(
                &[equals(&self.key(HEAD), &stored.bytes)],
                &Head { is_lost: true, ..stored.head.next() },
                Vec::new(),
            )
            .await?;
        }
        intact
    }

    fn rows_prefix(&self, head: &Head) -> Vec<u8> {
        self.key(&format!("rows/{:016x}/", head.position.group))
    }

    /// The rows that were written in etcd's revision `since` or later; all for 0.
    pub(crate) async fn rows(&self, head: &Head, since: i64) -> Result<Vec<ReplicatedRow>> {
        let prefix = self.rows_prefix(head);
        let (mut from, mut rows) = (prefix.clone(), Vec::new());
        for _ in 0..MAX_ROWS / crate::etcd::PAGE {
            let page = self.etcd.page(&prefix, &from, since).await?;
            if let Some(last) = page.entries.last() {
                from = [&last.key[..], &[0]].concat();
            }
            rows.extend(page.entries.into_iter().map(|entry| ReplicatedRow {
                key: entry.key.strip_prefix(&prefix[..]).unwrap_or_default().to_vec(),
                value: entry.value,
            }));
            if !page.more {
                return Ok(rows);
            }
        }
        Err(StandbyError::Etcd(format!("the shared slashing protection data exceeds {MAX_ROWS} rows")))
    }

    fn put_operations(&self, head: &Head, rows: &[ReplicatedRow]) -> Vec<Value> {
        let prefix = self.rows_prefix(head);
        rows.iter().map(|row| put(&[&prefix[..], &row.key].concat(), &row.value, None)).collect()
    }

    /// Sets the head to `next` and applies `changes` if the conditions hold. Returns `true` if so.
    async fn advance_head(&self, conditions: &[Value], next: &Head, mut changes: Vec<Value>) -> Result<bool> {
        changes.push(put(&self.key(HEAD), &serde_json::to_vec(next)?, None));
        // An earlier try may have succeeded, with its response lost.
        Ok(self.etcd.transact(conditions, &changes).await?
            || self.state().await?.head.is_some_and(|stored| stored.head == *next))
    }

    /// Creates the group unless it exists. No row is read until the head is written.
    pub(crate) async fn create(&self, head: &Head, rows: &[ReplicatedRow]) -> Result<bool> {
        let no_group = [absent(&self.key(HEAD))];
        for chunk in rows.chunks(ROWS_PER_WRITE) {
            if !self.etcd.transact(&no_group, &self.put_operations(head, chunk)).await? {
                return Ok(false);
            }
        }
        self.advance_head(&no_group, head, vec![delete_prefix(&self.key(DISSOLVED))]).await
    }

    /// Begins the next term, if nobody holds the lease and nothing was written since `last`.
    pub(crate) async fn begin_term(
        &self,
        last: &StoredHead,
        writer: u64,
        lease: i64,
        raised: Option<Epoch>,
    ) -> Result<Option<Head>> {
        let mut next = Head { writer, resumed: raised.or(last.head.resumed), ..last.head.next() };
        next.position.term = next.position.term.saturating_add(1);
        let conditions = [equals(&self.key(HEAD), &last.bytes), absent(&self.key(HOLDER))];
        let hold = put(&self.key(HOLDER), &serde_json::to_vec(&next)?, Some(lease));
        Ok(self.advance_head(&conditions, &next, vec![hold]).await?.then_some(next))
    }

    /// Writes rows if nothing was written since `last`, which this process wrote.
    pub(crate) async fn write(&self, last: &Head, next: &Head, rows: &[ReplicatedRow]) -> Result<bool> {
        self.advance_head(
            &[equals(&self.key(HEAD), &serde_json::to_vec(last)?)],
            next,
            self.put_operations(next, rows),
        )
        .await
    }

    /// Frees the lease that this process took with this head.
    pub(crate) async fn release(&self, holder: &Head) -> Result<()> {
        let key = self.key(HOLDER);
        self.etcd
            .transact(&[equals(&key, &serde_json::to_vec(holder)?)], &[delete_prefix(&key)])
            .await
            .map(drop)
    }

    pub(crate) async fn report(&self, report: &MachineReport, lease: i64) -> Result<()> {
        let key = self.key(&format!("{MACHINES}{:016x}", report.id));
        self.etcd.transact(&[], &[put(&key, &serde_json::to_vec(report)?, Some(lease))]).await.map(drop)
    }

    /// Deletes the group if unchanged since `last`, which database `heir` has merged.
    pub(crate) async fn remove(&self, last: &StoredHead, heir: FileId) -> Result<bool> {
        let position = last.head.position;
        let changes = [
            delete_prefix(&self.key("state/")),
            delete_prefix(&self.key("rows/")),
            delete_prefix(&self.key(PREFERENCES)),
            put(&self.key(DISSOLVED), &dissolved_value(heir, position)?, None),
        ];
        Ok(self.etcd.transact(&[equals(&self.key(HEAD), &last.bytes)], &changes).await?
            || self.was_removed_by(heir, position).await?)
    }

    /// Whether an earlier [`Self::remove`] has succeeded. A missing head does not show that: another machine
    /// may have dissolved the group.
    pub(crate) async fn was_removed_by(&self, heir: FileId, position: Position) -> Result<bool> {
        let conditions =
            [absent(&self.key(HEAD)), equals(&self.key(DISSOLVED), &dissolved_value(heir, position)?)];
        self.etcd.transact(&conditions, &[]).await
    }
}

/// The value of the key `dissolved`.
fn dissolved_value(heir: FileId, position: Position) -> serde_json::Result<Vec<u8>> {
    serde_json::to_vec(&(heir.0, position))
}
