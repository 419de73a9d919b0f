//! Which builder a block was produced with: the node that publishes the block has to be told.

use common::sync::Mutex;
use reqwest::header::HeaderValue;
use std::collections::VecDeque;
use types::Root;

/// The builders of blocks that were produced under a bid of theirs, the oldest leaves first: of the nodes' answers for a few slots.
#[derive(Debug, Default)]
pub(crate) struct Bids(Mutex<VecDeque<(Root, HeaderValue)>>);

impl Bids {
    const KEPT: usize = 16;

    pub fn note(&self, block: Root, builder: HeaderValue) {
        let mut bids = self.0.lock();
        if bids.len() >= Self::KEPT {
            bids.pop_front();
        }
        bids.push_back((block, builder));
    }

    /// What a node said of the builder when it produced this block, to be said again when the block is submitted.
    pub fn builder_of(&self, block: Root) -> Option<HeaderValue> {
        let bids = self.0.lock();
        bids.iter().find(|(known, _)| *known == block).map(|(_, builder)| builder.clone())
    }
}
