//! Tracks, per beacon node, whether its execution client has verified each recent block.
//!
//! Only a report about the block itself counts. A node that stops being optimistic may have verified its head
//! or discarded it as invalid, so its sync report alone changes nothing here.

use crate::http::event::NodeId;
use parking_lot::Mutex;
use std::collections::VecDeque;
use tokio::sync::watch;
use types::{Root, Slot};

/// Blocks remembered per node; the oldest is evicted first. A syncing node reports many, but evicts only its
/// own.
const KEPT: usize = 128;

/// A block's validity state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validity {
    /// No node has reported it.
    Unknown,
    /// A node reports the block as optimistic, and none as verified. Holds its slot, or 0.
    Optimistic(Slot),
    /// From Gloas on: the block's ancestors are verified, but its own payload is not. Holds its slot.
    AwaitsPayload(Slot),
    /// An execution client has verified the block.
    Verified,
}

/// A node's latest report on one block.
#[derive(Debug)]
struct Verdict {
    node: NodeId,
    root: Root,
    validity: Validity,
}

/// Block validity reports.
#[derive(Debug, Default)]
pub(crate) struct Verdicts {
    words: Mutex<VecDeque<Verdict>>,
    /// Changes when there may be something new to learn about optimistic blocks.
    pub news: watch::Sender<()>,
}

impl Verdicts {
    /// Records a node's latest verdict on a block.
    pub fn note(&self, node: NodeId, root: Root, validity: Validity) {
        let mut words = self.words.lock();
        words.retain(|word| (word.node, word.root) != (node, root));
        if words.iter().filter(|word| word.node == node).count() >= KEPT
            && let Some(oldest) = words.iter().position(|word| word.node == node)
        {
            words.remove(oldest);
        }
        words.push_back(Verdict { node, root, validity });
        if validity != Validity::Verified {
            self.news.send_replace(());
        }
    }

    /// A block's validity; `Verified` if any one node has verified it.
    pub fn of(&self, root: Root) -> Validity {
        validity(&self.words.lock(), root)
    }

    /// The optimistic blocks, the newest first.
    pub fn optimistic(&self) -> Vec<(Slot, Root)> {
        let words = self.words.lock();
        let open = |word: &Verdict| match validity(&words, word.root) {
            Validity::Optimistic(slot) | Validity::AwaitsPayload(slot) => Some((slot, word.root)),
            Validity::Unknown | Validity::Verified => None,
        };
        let mut blocks: Vec<_> =
            words.iter().filter(|word| word.validity != Validity::Verified).filter_map(open).collect();
        blocks.sort_unstable_by(|a, b| b.cmp(a));
        blocks.dedup();
        blocks
    }
}

fn validity(words: &VecDeque<Verdict>, root: Root) -> Validity {
    let mut said = words.iter().filter(|word| word.root == root).map(|word| word.validity);
    if said.clone().any(|validity| validity == Validity::Verified) {
        return Validity::Verified;
    }
    let awaits_payload = said.clone().find(|validity| matches!(validity, Validity::AwaitsPayload(_)));
    awaits_payload.or(said.next()).unwrap_or(Validity::Unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_takes_back_its_own_word_and_no_other() {
        let (verdicts, root, optimistic) = (Verdicts::default(), Root::ZERO, Validity::Optimistic(Slot(7)));
        verdicts.note(NodeId(0), root, Validity::Verified);
        verdicts.note(NodeId(1), root, optimistic);
        assert_eq!((verdicts.of(root), verdicts.optimistic()), (Validity::Verified, vec![]));
        verdicts.note(NodeId(0), root, optimistic);
        assert_eq!((verdicts.of(root), verdicts.optimistic()), (optimistic, vec![(Slot(7), root)]));
    }

    #[test]
    fn a_node_that_tells_of_many_blocks_pushes_out_only_its_own() {
        let verdicts = Verdicts::default();
        let root = |slot: u64| Root::left_padding_from(&slot.to_be_bytes());
        verdicts.note(NodeId(0), root(0), Validity::Optimistic(Slot(0)));
        (1..1_000).for_each(|slot| verdicts.note(NodeId(1), root(slot), Validity::Optimistic(Slot(slot))));
        assert_eq!(verdicts.words.lock().len(), KEPT + 1);
        assert_eq!(verdicts.of(root(0)), Validity::Optimistic(Slot(0)));
        assert_eq!(verdicts.of(root(1)), Validity::Unknown);
    }
}
