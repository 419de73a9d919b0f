//! The Merkle Patricia trie (Yellow Paper, appendix D): built once from all its entries, and walked to one
//! key.
//!
//! A node is a list: of a part of the key and a value (leaf) or a child (extension), or of sixteen children
//! and a value (branch). A parent holds a child's hash, or the child itself if shorter than a hash.

use std::collections::BTreeMap;

use alloy_primitives::keccak256;

use super::rlp;
use crate::Root;

const HASH_LEN: usize = 32;
const BRANCH_ITEMS: usize = 17;
/// Flags in the first nibble of an encoded path.
const ODD: u8 = 1;
const LEAF: u8 = 2;

/// The rest of a key, in nibbles, and its value.
type Entry<'a> = (&'a [u8], &'a [u8]);

pub(super) struct Trie {
    pub root: Root,
    nodes: BTreeMap<Root, Vec<u8>>,
}

fn nibbles(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]).collect()
}

/// Encodes a key part as a hex-prefix RLP item.
fn encode_path(part: &[u8], flags: u8) -> Vec<u8> {
    let prefix = if part.len().is_multiple_of(2) { vec![flags, 0] } else { vec![flags | ODD] };
    let all = [prefix.as_slice(), part].concat();
    let bytes: Vec<u8> = all.as_chunks::<2>().0.iter().map(|[high, low]| (high << 4) | low).collect();
    rlp::string(&bytes)
}

/// Drops the first `count` nibbles of each entry's key.
fn strip_nibbles<'a>(entries: impl Iterator<Item = &'a Entry<'a>>, count: usize) -> Vec<Entry<'a>> {
    entries.map(|(key, value)| (key.get(count..).unwrap_or_default(), *value)).collect()
}

impl Trie {
    /// From key-value pairs.
    pub(super) fn new(entries: impl Iterator<Item = (Vec<u8>, Vec<u8>)>) -> Self {
        let sorted: BTreeMap<_, _> = entries.map(|(key, value)| (nibbles(&key), value)).collect();
        let entries: Vec<Entry<'_>> =
            sorted.iter().map(|(key, value)| (key.as_slice(), value.as_slice())).collect();
        let mut trie = Self { root: Root::ZERO, nodes: BTreeMap::new() };
        let top = trie.node(&entries);
        trie.root = trie.store(top);
        trie
    }

    fn store(&mut self, node: Vec<u8>) -> Root {
        let hash = keccak256(&node);
        self.nodes.insert(hash, node);
        hash
    }

    /// Encodes a sorted subtree.
    fn node(&mut self, entries: &[Entry<'_>]) -> Vec<u8> {
        let (first, value, last) = match *entries {
            [] => return rlp::string(&[]),
            [(key, value)] => return rlp::list([encode_path(key, LEAF), rlp::string(value)]),
            [(first, value), .., (last, _)] => (first, value, last),
        };
        let shared: Vec<u8> =
            first.iter().zip(last).map_while(|(one, other)| (one == other).then_some(*one)).collect();
        if !shared.is_empty() {
            return rlp::list([
                encode_path(&shared, 0),
                self.child(&strip_nibbles(entries.iter(), shared.len())),
            ]);
        }
        let children = (0..16_u8).map(|nibble| {
            self.child(&strip_nibbles(entries.iter().filter(|(key, _)| key.first() == Some(&nibble)), 1))
        });
        rlp::list(children.chain([rlp::string(if first.is_empty() { value } else { &[] })]))
    }

    /// A child's hash, or its own RLP.
    fn child(&mut self, entries: &[Entry<'_>]) -> Vec<u8> {
        let node = self.node(entries);
        if node.len() < HASH_LEN { node } else { rlp::string(self.store(node).as_slice()) }
    }

    /// The proof of a key: the hashed nodes on its path; `None` if it has no value.
    pub(super) fn path(&self, key: &[u8]) -> Option<Vec<Vec<u8>>> {
        let mut path = Vec::new();
        walk(self.root, key, |hash| {
            let node = self.nodes.get(&hash)?;
            path.push(node.clone());
            Some(node.as_slice())
        })?;
        Some(path)
    }
}

/// Returns the key's value if `path` is exactly its proof from this root.
pub(super) fn verify_proof<'a>(root: Root, key: &[u8], path: &'a [Vec<u8>]) -> Option<&'a [u8]> {
    let mut nodes = path.iter();
    let value =
        walk(root, key, |hash| nodes.next().filter(|node| keccak256(node) == hash).map(Vec::as_slice));
    value.filter(|_| nodes.next().is_none())
}

/// Follows a key from the root to its value. Each step consumes some of the key, so it terminates on any
/// input.
fn walk<'a>(root: Root, key: &[u8], mut named: impl FnMut(Root) -> Option<&'a [u8]>) -> Option<&'a [u8]> {
    let (key, mut node) = (nibbles(key), named(root)?);
    let mut rest = key.as_slice();
    loop {
        let items = rlp::items(node, BRANCH_ITEMS)?;
        let child = match *items.as_slice() {
            [part, value] if part == encode_path(rest, LEAF) => return rlp::bytes(value),
            [part, child] => {
                let mut splits = (1..=rest.len()).filter_map(|length| rest.split_at_checked(length));
                rest = splits.find(|(shared, _)| part == encode_path(shared, 0))?.1;
                child
            }
            [.., value] if items.len() == BRANCH_ITEMS => {
                let Some((nibble, later)) = rest.split_first() else {
                    return rlp::bytes(value).filter(|value| !value.is_empty());
                };
                rest = later;
                *items.get(usize::from(*nibble))?
            }
            _ => return None,
        };
        node = match rlp::bytes(child) {
            Some(hash) => named(Root::try_from(hash).ok()?)?,
            None => Some(child).filter(|child| child.len() < HASH_LEN)?,
        };
    }
}
