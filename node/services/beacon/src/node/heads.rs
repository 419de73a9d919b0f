//! Caches the slots of recent blocks by root, from all nodes' head events, or fetched if an event was missed.

use crate::http::error::CallError;
use crate::http::json::read_json;
use crate::http::quoted::Quoted;
use crate::http::{Reply, Request};
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::VecDeque;
use std::fmt::Display;
use types::{CommitteeIndex, Root, Slot};

/// Cache capacity: the heads of some forty slots from three disagreeing nodes. The oldest goes first.
const KEPT: usize = 128;

/// Recent head slots.
#[derive(Debug, Default)]
pub(crate) struct Heads(Mutex<VecDeque<(Root, Slot)>>);

impl Heads {
    pub fn note(&self, root: Root, slot: Slot) {
        let mut heads = self.0.lock();
        if heads.iter().any(|(known, _)| *known == root) {
            return;
        }
        if heads.len() >= KEPT {
            heads.pop_front();
        }
        heads.push_back((root, slot));
    }

    /// The slot of a block, if it is cached.
    pub fn slot_of(&self, root: Root) -> Option<Slot> {
        let heads = self.0.lock();
        heads.iter().find(|(known, _)| *known == root).map(|(_, slot)| *slot)
    }
}

/// Requests a block header by root, slot or `head`.
pub(crate) fn request(block: impl Display) -> Request {
    Request::get(format!("/eth/v1/beacon/headers/{block}"))
}

/// Requests attestation data, which name the node's head too.
pub(crate) fn data_request(slot: Slot, index: CommitteeIndex) -> Request {
    let path = format!("/eth/v1/validator/attestation_data?slot={}&committee_index={}", slot.0, index.0);
    Request::get(path).prefer_ssz()
}

/// A block header response; omitted fields are `None`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Header {
    pub root: Option<Root>,
    pub parent: Option<Root>,
    pub slot: Slot,
    pub optimistic: Option<bool>,
    /// `false` only if reported as non-canonical.
    pub is_canonical: bool,
}

impl Header {
    pub fn is_verified(self) -> Option<bool> {
        self.optimistic.map(|optimistic| !optimistic && self.is_canonical)
    }
}

#[derive(Deserialize)]
struct AnswerJson {
    execution_optimistic: Option<bool>,
    data: HeaderJson,
}

#[derive(Deserialize)]
struct HeaderJson {
    root: Option<Root>,
    canonical: Option<bool>,
    header: SignedJson,
}

#[derive(Deserialize)]
struct SignedJson {
    message: MessageJson,
}

#[derive(Deserialize)]
struct MessageJson {
    parent_root: Option<Root>,
    slot: Quoted,
}

pub(crate) fn read_header(reply: &Reply) -> Result<Header, CallError> {
    let AnswerJson { execution_optimistic, data } = read_json(reply)?;
    Ok(Header {
        root: data.root,
        parent: data.header.message.parent_root,
        slot: Slot(data.header.message.slot.0),
        optimistic: execution_optimistic,
        is_canonical: data.canonical != Some(false),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_block_leaves_first() {
        let heads = Heads::default();
        let root = |slot: u64| Root::left_padding_from(&slot.to_be_bytes());
        let kept = u64::try_from(KEPT).unwrap();
        for slot in 0..=kept {
            heads.note(root(slot), Slot(slot));
            heads.note(root(slot), Slot(7));
        }
        assert_eq!(heads.slot_of(root(0)), None);
        assert_eq!(heads.slot_of(root(1)), Some(Slot(1)), "the first word stays");
        assert_eq!(heads.slot_of(root(kept)), Some(Slot(kept)));
    }
}
