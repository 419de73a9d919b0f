//! Remembers each produced block's builder, which the publishing beacon node must be told.

use parking_lot::Mutex;
use reqwest::header::HeaderValue;
use std::collections::VecDeque;
use types::Root;

/// Builder URLs by block root, for the blocks produced with a builder's bid in the last few slots. The oldest
/// is evicted first.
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

    /// Returns the builder URL reported when the block was produced, to be sent along when it is published.
    pub fn builder_of(&self, block: Root) -> Option<HeaderValue> {
        let bids = self.0.lock();
        bids.iter().find(|(known, _)| *known == block).map(|(_, builder)| builder.clone())
    }
}
