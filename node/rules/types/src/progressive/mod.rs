//! Progressive hashing: lists without a limit and containers that can grow, whose roots do not change when
//! they do.
//!
//! Their bytes are those of an ordinary list or container; the tree differs. It is a chain of binary trees of
//! 1, 4, 16, 64 … leaves. Sources: EIP-7916 (lists), EIP-7495 (containers), in use from Gloas on (EIP-7688).

mod bits;
mod bytes;
mod items;

use tree_hash::{BYTES_PER_CHUNK, Hash256, merkle_root};

pub use bits::ProgressiveBits;
pub use bytes::ProgressiveBytes;
pub use items::ProgressiveList;

fn parent(left: Hash256, right: Hash256) -> Hash256 {
    merkle_root(&[left.0, right.0].concat(), 2)
}

/// Root of leaves of 32 bytes, of which the last may be shorter.
fn root_of_leaves(mut leaves: &[u8]) -> Hash256 {
    let mut trees = Vec::new();
    let mut size: usize = 1;
    while !leaves.is_empty() {
        let (tree, rest) = leaves.split_at(leaves.len().min(size.saturating_mul(BYTES_PER_CHUNK)));
        trees.push(merkle_root(tree, size));
        leaves = rest;
        size = size.saturating_mul(4);
    }
    trees.into_iter().rev().fold(Hash256::ZERO, |rest, tree| parent(tree, rest))
}

/// Root of a list of `len` items that are packed into these leaves.
fn root_of_list(leaves: &[u8], len: usize) -> Hash256 {
    tree_hash::mix_in_length(&root_of_leaves(leaves), len)
}

/// Root of a container with these fields, all of them in use.
pub(crate) fn root_of_container<const N: usize>(fields: [Hash256; N]) -> Hash256 {
    const { assert!(N > 0 && N <= 256) };
    let leaves: Vec<u8> = fields.iter().flat_map(|root| root.0).collect();
    let mut active = [0_u8; BYTES_PER_CHUNK];
    for (byte, first) in active.iter_mut().zip((0..N).step_by(8)) {
        let used = N.saturating_sub(first).min(8);
        *byte = u8::MAX.checked_shr(u32::try_from(8_usize.saturating_sub(used)).unwrap_or(0)).unwrap_or(0);
    }
    parent(root_of_leaves(&leaves), Hash256::from(active))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaf(byte: u8) -> Hash256 {
        Hash256::repeat_byte(byte)
    }

    #[test]
    fn trees_of_one_four_and_sixteen_hang_on_a_chain() {
        assert_eq!(root_of_leaves(&[]), Hash256::ZERO);
        assert_eq!(root_of_leaves(&leaf(1).0), parent(leaf(1), Hash256::ZERO));
        let four = parent(parent(leaf(2), leaf(3)), parent(leaf(4), leaf(5)));
        let five: Vec<u8> = (1..=5).flat_map(|byte| leaf(byte).0).collect();
        assert_eq!(root_of_leaves(&five), parent(leaf(1), parent(four, Hash256::ZERO)));
        let six: Vec<u8> = (1..=6).flat_map(|byte| leaf(byte).0).collect();
        let third = parent(merkle_root(&leaf(6).0, 16), Hash256::ZERO);
        assert_eq!(root_of_leaves(&six), parent(leaf(1), parent(four, third)));
    }

    #[test]
    fn a_container_names_its_active_fields() {
        let fields = [leaf(1), leaf(2), leaf(3), leaf(4), leaf(5)];
        let mut active = [0; 32];
        active[0] = 0x1f;
        let leaves: Vec<u8> = fields.iter().flat_map(|root| root.0).collect();
        assert_eq!(root_of_container(fields), parent(root_of_leaves(&leaves), Hash256::from(active)));
        let mut active = [0; 32];
        active[..2].copy_from_slice(&[0xff, 0x1f]);
        let zeros = [0; 13 * 32];
        assert_eq!(
            root_of_container([Hash256::ZERO; 13]),
            parent(root_of_leaves(&zeros), Hash256::from(active))
        );
    }
}
