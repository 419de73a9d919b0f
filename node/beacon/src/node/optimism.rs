//! Keeps blocks that no execution client has verified out of what is signed (`decisions/0035-optimistic-beacon-nodes.md`).
//!
//! A node that is optimistic is not asked. An answer of another one counts at once if it names a block that is known as verified, as after
//! its head event; otherwise that node has to confirm the block first.
//!
//! From Gloas on a block's payload follows it, and Grandine calls the block optimistic until then. Such a block counts as verified for
//! everything that does not vouch for that payload.

use crate::http::Reply;
use crate::http::call::Call;
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::chain::is_gloas_at;
use crate::node::heads::{self, Header};
use crate::node::supervise::{Query, Supervision};
use crate::node::verdicts::Validity;
use std::fmt::Display;
use std::sync::Arc;
use tokio::time::{Instant, sleep, timeout};
use types::beacon::AttestationData;
use types::{Root, Slot};

/// Optimistic blocks that a node is asked about in one go.
const REVIEWED: usize = 4;
/// Slots below a node's head from which on no duty names a block any more.
const REVIEWED_SLOTS: u64 = 64;

/// The block that an answer rests on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Named {
    /// The node chose it, so it is on the node's chain.
    Head(Root),
    /// The question chose it.
    Asked(Root),
}

/// Whether an answer vouches for the payload of the block that it names. Before Gloas the two are verified together.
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
    /// As [`Self::ask_either`], for an answer that will be signed.
    ///
    /// # Errors
    /// See [`CallError`]: also that the node is optimistic, or the block not verified.
    pub async fn ask_verified<T>(
        &self,
        node: &Node,
        call: Call,
        query: &Query,
        deadline: Instant,
        read: impl Fn(&Reply) -> Result<T, CallError>,
        named: impl Fn(&T) -> (Named, Vouches),
    ) -> Result<T, CallError> {
        refuse_optimistic(node)?;
        let answer = self.ask_either(node, call, query, deadline, read).await?;
        let (named, vouches) = named(&answer);
        let (Named::Head(root) | Named::Asked(root)) = named;
        let will_do = || match self.verdicts.of(root) {
            Validity::Verified => true,
            Validity::AwaitsPayload(_) => vouches == Vouches::Block,
            Validity::Unknown | Validity::Optimistic(_) => false,
        };
        if !will_do() {
            let confirmed = Box::pin(self.confirm(node, root, named == Named::Head(root), deadline)).await;
            confirmed.or_else(|error| if will_do() { Ok(()) } else { Err(error) })?;
        }
        refuse_optimistic(node)?;
        Ok(answer)
    }

    /// Asks a node whether it has verified a block: by its header, or by a fresh sync report where that does not tell.
    async fn confirm(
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
                    node.doubt();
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
                    // The report is about the node's chain, and says nothing for or against a block beside it.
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

    /// Whether a node has this block on its chain, verified; `None` if it does not say. Asked by slot: asked by root, a node may call a block
    /// "not optimistic" because it has found it invalid.
    async fn has_on_its_chain(&self, node: &Node, root: Root, slot: Slot, deadline: Instant) -> Option<bool> {
        let header = self.header(node, slot, deadline).await?;
        if header.root? == root { header.is_verified() } else { Some(false) }
    }

    /// A header, if the node serves it soon. One that is not waited for is no fault of the node's.
    async fn header(&self, node: &Node, block: impl Display, deadline: Instant) -> Option<Header> {
        let request = heads::request(block);
        let asking = node.ask(Call::Header, &request, deadline, heads::read_header);
        timeout(self.budgets.of(Call::Header).patience, asking).await.ok()?.ok()
    }

    /// Learns about a block that a node has called optimistic: a root, or `head`. Returns whether only its own payload is outstanding.
    pub(super) async fn examine(&self, node: &Node, block: impl Display) -> bool {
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

    /// Remembers a block that a node has called optimistic. Returns whether only its own payload is outstanding.
    async fn note_optimistic(&self, node: &Node, root: Root, header: Header, deadline: Instant) -> bool {
        let is_gloas = self.agreement.spec().is_some_and(|spec| is_gloas_at(&spec, header.slot));
        // The parent is asked for anew: its head event came before its payload, and says nothing of that.
        let parent = match header.parent.filter(|_| is_gloas && header.is_canonical) {
            Some(parent) => self.header(node, parent, deadline).await,
            None => None,
        };
        let awaits_payload = parent.and_then(Header::is_verified) == Some(true);
        let validity = if awaits_payload { Validity::AwaitsPayload } else { Validity::Optimistic };
        // Its second event may have overtaken these questions.
        if !awaits_payload || self.verdicts.of(root) != Validity::Verified {
            self.verdicts.note(node.id, root, validity(header.slot));
        }
        awaits_payload
    }
}

fn refuse_optimistic(node: &Node) -> Result<(), CallError> {
    if node.health().is_optimistic() { Err(CallError::Optimistic) } else { Ok(()) }
}

/// Asks a sound node about the blocks that are known as optimistic, for ever: no event tells that a head has been verified since.
pub(crate) async fn review(supervision: Arc<Supervision>, node: Arc<Node>) {
    let mut news = supervision.verdicts.news.subscribe();
    while news.changed().await.is_ok() {
        // As a rule the head event of a sound node comes meanwhile.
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
