//! Keeps blocks that no execution client has verified out of what is signed
//! (`decisions/0035-optimistic-beacon-nodes.md`).
//!
//! An optimistic beacon node is not asked. Another node's response is accepted at once if its block is known
//! to be verified, as after a head event; otherwise that node must confirm the block first.
//!
//! From Gloas on a block's payload follows it, and Grandine calls the block optimistic until then. Such a
//! block counts as verified for everything that does not vouch for that payload.

use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::chain::is_gloas_at;
use crate::node::heads::{self, Header};
use crate::node::supervise::Supervision;
use crate::node::verdicts::Validity;
use std::fmt::Display;
use std::sync::Arc;
use tokio::time::{Instant, sleep, timeout};
use types::beacon::AttestationData;
use types::{Root, Slot};

/// Optimistic blocks rechecked per node and round.
const REVIEWED: usize = 4;
/// Duties never name blocks more than this many slots below the head.
const REVIEWED_SLOTS: u64 = 64;

/// The block that a response names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NamedBlock {
    /// Chosen by the node, so on the node's chain.
    Head(Root),
    /// Given in the request.
    Asked(Root),
}

/// Whether a response vouches for its block's payload too. Before Gloas, block and payload are verified
/// together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Vouches {
    Block,
    Payload,
}

impl Vouches {
    /// From Gloas on, index 1 says that the head's payload is there.
    pub fn by(data: &AttestationData) -> Self {
        if data.index.0 == 0 { Self::Block } else { Self::Payload }
    }
}

impl Supervision {
    /// Like [`Self::ask`], for a response to be signed.
    ///
    /// # Errors
    /// See [`CallError`]; also if the node is optimistic, or the block unverified.
    pub async fn ask_verified<T>(
        &self,
        node: &Node,
        call: Call,
        request: &Request,
        deadline: Instant,
        read: impl Fn(&Reply) -> Result<T, CallError>,
        named: impl Fn(&T) -> (NamedBlock, Vouches),
    ) -> Result<T, CallError> {
        refuse_optimistic(node)?;
        let answer = self.ask(node, call, request, deadline, read).await?;
        let (named, vouches) = named(&answer);
        let (NamedBlock::Head(root) | NamedBlock::Asked(root)) = named;
        let will_do = || match self.verdicts.of(root) {
            Validity::Verified => true,
            Validity::AwaitsPayload(_) => vouches == Vouches::Block,
            Validity::Unknown | Validity::Optimistic(_) => false,
        };
        if !will_do() {
            let confirmed =
                Box::pin(self.confirm_verified(node, root, named == NamedBlock::Head(root), deadline)).await;
            confirmed.or_else(|error| if will_do() { Ok(()) } else { Err(error) })?;
        }
        refuse_optimistic(node)?;
        Ok(answer)
    }

    /// Checks that the beacon node has verified a block: by its header, or else by a fresh sync report.
    async fn confirm_verified(
        &self,
        node: &Node,
        root: Root,
        is_head: bool,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let unverified = Err(CallError::Unverified { block: root });
        let header = self.header(node, root, deadline).await;
        if let Some(header) = header {
            self.heads.note(root, header.slot);
            if header.optimistic == Some(true) {
                if !self.note_optimistic(node, root, header, deadline).await {
                    node.set_optimistic();
                }
                return unverified;
            }
        }
        let is_verified = match self.verdicts.of(root) {
            Validity::Verified => return Ok(()),
            Validity::Unknown => {
                header.filter(|header| is_head || header.is_canonical).and_then(Header::is_verified)
            }
            Validity::Optimistic(_) | Validity::AwaitsPayload(_)
                if header.is_some_and(|header| !header.is_canonical) =>
            {
                Some(false)
            }
            Validity::Optimistic(slot) | Validity::AwaitsPayload(slot) => {
                let slot = header.map_or(slot, |header| header.slot);
                self.has_on_its_chain(node, root, slot, deadline).await
            }
        };
        let is_verified = match is_verified {
            Some(is_verified) => is_verified,
            None => {
                let sync = self.probe(node, deadline).await?;
                match self.verdicts.of(root) {
                    Validity::Verified => return Ok(()),
                    Validity::AwaitsPayload(_) => false,
                    // A head that went back may have left the block behind as invalid.
                    Validity::Optimistic(slot) => is_head && !sync.optimistic && sync.head_slot >= slot,
                    // The sync report covers only the node's own chain, which this block may not be on.
                    Validity::Unknown if !is_head => return refuse_optimistic(node),
                    Validity::Unknown if sync.optimistic => {
                        // The report's head may be a later block than this one.
                        let slot = self.heads.slot_of(root).unwrap_or_default();
                        self.verdicts.note(node.id, root, Validity::Optimistic(slot));
                        false
                    }
                    Validity::Unknown => true,
                }
            }
        };
        if !is_verified {
            return unverified;
        }
        self.verdicts.note(node.id, root, Validity::Verified);
        Ok(())
    }

    /// Whether the block is canonical and verified on this node; `None` if unknown. Requested by slot: by
    /// root, a node may call a block "not optimistic" because it has found it invalid.
    async fn has_on_its_chain(&self, node: &Node, root: Root, slot: Slot, deadline: Instant) -> Option<bool> {
        let header = self.header(node, slot, deadline).await?;
        if header.root? == root { header.is_verified() } else { Some(false) }
    }

    /// Fetches a header with a short timeout, which does not count against the beacon node.
    async fn header(&self, node: &Node, block: impl Display, deadline: Instant) -> Option<Header> {
        let request = heads::request(block);
        let asking = node.ask(Call::Header, &request, deadline, heads::read_header);
        timeout(self.budgets.of(Call::Header).hedge_delay, asking).await.ok()?.ok()
    }

    /// Inspects a block (a root, or `head`) that the node called optimistic. Returns whether only its own
    /// payload is outstanding.
    pub(super) async fn inspect_optimistic(&self, node: &Node, block: impl Display) -> bool {
        let deadline = Instant::now() + self.budgets.of(Call::Header).total;
        match self.header(node, block, deadline).await {
            Some(header @ Header { root: Some(root), optimistic: Some(true), .. }) => {
                self.note_optimistic(node, root, header, deadline).await
            }
            // The payload may have been verified meanwhile.
            Some(header @ Header { root: Some(root), optimistic: Some(false), .. }) if self.is_gloas() => {
                self.note_optimistic(node, root, header, deadline).await
            }
            Some(_) | None => false,
        }
    }

    /// Remembers a block that a node has called optimistic. Returns whether only its own payload is
    /// outstanding.
    async fn note_optimistic(&self, node: &Node, root: Root, header: Header, deadline: Instant) -> bool {
        let is_gloas = self.agreement.spec().is_some_and(|spec| is_gloas_at(&spec, header.slot));
        // Refetch the parent: its head event came before its payload, and says nothing about that.
        let parent = match header.parent.filter(|_| is_gloas && header.is_canonical) {
            Some(parent) => self.header(node, parent, deadline).await,
            None => None,
        };
        let awaits_payload = parent.and_then(Header::is_verified) == Some(true);
        let validity = if awaits_payload { Validity::AwaitsPayload } else { Validity::Optimistic };
        // A second head event may have verified it meanwhile.
        if !awaits_payload || self.verdicts.of(root) != Validity::Verified {
            self.verdicts.note(node.id, root, validity(header.slot));
        }
        awaits_payload
    }
}

fn refuse_optimistic(node: &Node) -> Result<(), CallError> {
    if node.health().is_optimistic() { Err(CallError::Optimistic) } else { Ok(()) }
}

/// Background task that rechecks optimistic blocks with a healthy node: no event announces that a head was
/// verified later.
pub(crate) async fn recheck_optimistic(supervision: Arc<Supervision>, node: Arc<Node>) {
    let mut news = supervision.verdicts.news.subscribe();
    while news.changed().await.is_ok() {
        // A healthy node's head event usually arrives meanwhile.
        sleep(supervision.budgets.events_pause).await;
        let head = node.health().verified_head();
        let Some(head) = head.filter(|_| supervision.may_ask(&node)) else { continue };
        let mut blocks = supervision.verdicts.optimistic();
        blocks.retain(|(slot, _)| slot.saturating_add(REVIEWED_SLOTS) >= head);
        blocks.truncate(REVIEWED);
        for (slot, root) in blocks {
            let deadline = Instant::now() + supervision.budgets.of(Call::Header).total;
            if supervision.has_on_its_chain(&node, root, slot, deadline).await == Some(true) {
                supervision.verdicts.note(node.id, root, Validity::Verified);
            }
        }
    }
}
