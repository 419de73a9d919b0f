//! Runs [`crate::belief::compare`] against the beacon nodes, and keeps a split on disk.

use crate::belief::branches::Branches;
use crate::belief::compare::{Chains, NoAnswer, confirm, review};
use crate::belief::history::Block;
use crate::belief::{Belief, Standing};
use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::event::NodeId;
use crate::http::json::read_object;
use crate::node::Node;
use crate::node::chain::{fork_at, slot_now, time_into_slot};
use crate::node::heads::{self, Header};
use crate::node::set::{Members, NodeSet};
use crate::node::state::{read_syncing, syncing_request};
use crate::node::supervise::Supervision;
use crate::node::verdicts::Validity;
use futures::stream::{FuturesUnordered, StreamExt};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use types::beacon::AttestationData;
use types::{CommitteeIndex, Root, Slot};

/// The beacon nodes, for requests that all end by one deadline.
pub(crate) struct LiveChains<'a> {
    pub members: &'a Members,
    pub supervision: &'a Supervision,
    pub deadline: Instant,
    /// The node whose attestation data wait for these requests. The others get little time to answer.
    pub waiting: Option<NodeId>,
}

impl LiveChains<'_> {
    /// Passes attestation data on, unless they are of another branch, or may be.
    ///
    /// # Errors
    /// [`CallError::OtherBranch`] or [`CallError::Unconfirmed`].
    pub async fn confirmed(&self, node: NodeId, data: AttestationData) -> Result<AttestationData, CallError> {
        if confirm(self, node, &data).await {
            return Ok(data);
        }
        self.supervision.heads_changed.notify_one();
        let is_unconfirmed = self.belief().standing(node, data.slot) != Standing::OtherBranch;
        Err(if is_unconfirmed { CallError::Unconfirmed } else { CallError::OtherBranch })
    }

    /// The header of a slot, or else of the head. `None` if the node names no block of that slot.
    async fn header(&self, id: NodeId, slot: Option<Slot>) -> Result<Option<Header>, NoAnswer> {
        let node = self.members.nodes.get(id.0).filter(|node| !node.health().is_lost()).ok_or(NoAnswer)?;
        let budgets = &self.supervision.budgets;
        let request = slot.map_or_else(|| heads::request("head"), heads::request).optional_if(true);
        let deadline = self.deadline.min(Instant::now() + budgets.of(Call::Header).total);
        let asking = node.ask(Call::Header, &request, deadline, heads::read_header);
        let answer = if self.waiting.is_none_or(|waiting| waiting == id) {
            asking.await
        } else if node.routes().is_late(Call::Header) {
            return Err(NoAnswer);
        } else {
            timeout(budgets.common.hedge_delay, asking).await.map_err(|_| NoAnswer)?
        };
        let error = match answer {
            Ok(header) => return Ok(Some(header)),
            Err(error) => error,
        };
        // Other callers can do without headers, so only here does a refusal count. Every node has a head.
        let is_empty_slot = slot.is_some() && error.is_final();
        if matches!(error, CallError::Status { .. }) && !is_empty_slot {
            node.routes().note_failure(Call::Header, &error);
        }
        if is_empty_slot { Ok(None) } else { Err(NoAnswer) }
    }

    /// Attestation data name only the root of a head. Sync reports before and after them tell its slot, and
    /// whether it is verified.
    async fn read_head_from_data(&self, node: &Node, slot: Slot) -> Result<(), NoAnswer> {
        let before = node.health().history.newest();
        let deadline = || self.deadline.min(Instant::now() + self.supervision.budgets.data.total);
        let sync_report = async || {
            let request = syncing_request().optional_if(true);
            node.ask(Call::Syncing, &request, deadline(), read_syncing).await.map_err(|_| NoAnswer)
        };
        let earlier = sync_report().await?;
        let request = heads::data_request(slot, CommitteeIndex(0)).optional_if(true);
        let asking = node.ask(Call::AttestationData, &request, deadline(), read_object::<AttestationData>);
        let data = asking.await.ok().filter(|data| data.slot == slot).ok_or(NoAnswer)?;
        let later = sync_report().await?;
        if earlier.head_slot != later.head_slot {
            return Err(NoAnswer);
        }
        let root = data.beacon_block_root;
        // Data from a cache may vote for an earlier head.
        let slot = self.slot_known_to_others(node, root).await.unwrap_or(later.head_slot);
        self.note_head(node, before, Block { slot, root }, later.optimistic)
    }

    /// The slot of a block, if it was a head lately, or another node than `node` has it.
    async fn slot_known_to_others(&self, node: &Node, root: Root) -> Option<Slot> {
        if let Some(slot) = self.supervision.heads.slot_of(root) {
            return Some(slot);
        }
        let request = heads::request(root).optional_if(true);
        let deadline = self.deadline.min(Instant::now() + self.supervision.budgets.of(Call::Header).total);
        let others = self.members.nodes.iter().filter(|other| !std::ptr::eq(other.as_ref(), node));
        let mut headers: FuturesUnordered<_> = others
            .filter(|other| !other.health().is_lost() && !other.routes().is_late(Call::Header))
            .map(|other| other.ask(Call::Header, &request, deadline, heads::read_header))
            .collect();
        while let Some(answer) = headers.next().await {
            if let Ok(header) = answer {
                return Some(header.slot);
            }
        }
        None
    }

    /// Adds a verified head to a node's history, which ended in `before` when the node was asked.
    fn note_head(
        &self,
        node: &Node,
        before: Option<Block>,
        head: Block,
        is_optimistic: bool,
    ) -> Result<(), NoAnswer> {
        self.supervision.heads.note(head.root, head.slot);
        let validity = self.supervision.verdicts.of(head.root);
        if is_optimistic && !matches!(validity, Validity::Verified | Validity::AwaitsPayload(_)) {
            return Err(NoAnswer);
        }
        let mut health = node.health();
        // An event that came meanwhile is newer.
        if health.history.newest() == before {
            health.history.push(head);
        }
        Ok(())
    }
}

impl Chains for LiveChains<'_> {
    fn belief(&self) -> Belief {
        self.members.belief(self.supervision)
    }

    fn with_branches<T>(&self, work: impl FnOnce(&mut Branches) -> T) -> T {
        work(&mut self.members.branches.lock())
    }

    async fn block_at(&self, node: NodeId, slot: Slot) -> Result<Option<Block>, NoAnswer> {
        let Some(header) = self.header(node, Some(slot)).await? else { return Ok(None) };
        let block = Block { slot: header.slot, root: header.root.ok_or(NoAnswer)? };
        Ok((header.is_canonical && header.slot <= slot).then_some(block))
    }

    async fn read_head(&self, id: NodeId) -> Result<(), NoAnswer> {
        let node = self.members.nodes.get(id.0).ok_or(NoAnswer)?;
        let before = node.health().history.newest();
        let Some(Header { root: Some(root), slot, optimistic, .. }) = self.header(id, None).await? else {
            return Err(NoAnswer);
        };
        self.note_head(node, before, Block { slot, root }, optimistic == Some(true))
    }

    async fn read_attested_head(&self, id: NodeId) -> Result<(), NoAnswer> {
        let node = self.members.nodes.get(id.0).ok_or(NoAnswer)?;
        let spec = self.supervision.agreement.spec().ok_or(NoAnswer)?;
        let budgets = &self.supervision.budgets;
        let slot = slot_now(&spec);
        if self.waiting.is_some() {
            if node.routes().is_late(Call::AttestationData) {
                return Err(NoAnswer);
            }
            return timeout(budgets.choice, self.read_head_from_data(node, slot))
                .await
                .map_err(|_| NoAnswer)?;
        }
        // Prysm repeats its first response of a slot, so it is not asked while the block may still come.
        if node.health().head_slot < Some(slot) {
            let due = budgets.times.votes_due(fork_at(&spec, slot));
            sleep(due.saturating_sub(time_into_slot(&spec, slot))).await;
        }
        self.read_head_from_data(node, slot).await
    }

    fn hedge_delay(&self) -> Duration {
        self.supervision.budgets.of(Call::Header).hedge_delay
    }
}

/// Compares the beacon nodes whenever one reports a head, and keeps `file` in step. It holds `stored`.
pub(crate) async fn watch_branches(
    supervision: Arc<Supervision>,
    sets: watch::Receiver<NodeSet>,
    file: Option<PathBuf>,
    mut stored: Option<Block>,
) {
    let budget = supervision.budgets.of(Call::Header);
    loop {
        supervision.heads_changed.notified().await;
        let members = Arc::clone(&sets.borrow().members);
        // A node that hangs on its head leaves the others time for their comparison.
        let deadline = Instant::now() + budget.total.saturating_mul(3);
        let chains = LiveChains { members: &members, supervision: &supervision, deadline, waiting: None };
        review(&chains).await;
        // Logs what has changed.
        members.belief(&supervision);
        let split = members.branches.lock().split();
        let Some(file) = file.clone().filter(|_| split != stored) else { continue };
        match tokio::task::spawn_blocking(move || store(&file, split)).await {
            Ok(Ok(())) => stored = split,
            Ok(Err(error)) => {
                tracing::error!(%error, "cannot record the chain split: make room in data_dir, and do not restart before that");
            }
            Err(_shutdown) => return,
        }
    }
}

/// The split that an earlier run recorded. A file that cannot be read stands for one too, which ends when
/// the nodes share any head.
pub(crate) fn load(file: &Path) -> Option<Block> {
    match std::fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        read => Some(read.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()),
    }
}

fn store(file: &Path, split: Option<Block>) -> io::Result<()> {
    match split {
        Some(block) => common::files::replace(file, &serde_json::to_vec(&block)?),
        None if file.exists() => std::fs::remove_file(file),
        None => Ok(()),
    }
}
