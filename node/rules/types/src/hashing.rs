//! Helpers for hand-written `TreeHash` implementations.

use tree_hash::{TreeHash, TreeHashType};

/// The methods of `TreeHash`, except the root, for a type that is never packed: a `List`, `Vector` or
/// `Container`.
macro_rules! unpacked {
    ($kind:ident) => {
        fn tree_hash_type() -> tree_hash::TreeHashType {
            tree_hash::TreeHashType::$kind
        }

        fn tree_hash_packed_encoding(&self) -> tree_hash::PackedEncoding {
            tree_hash::PackedEncoding::new()
        }

        fn tree_hash_packing_factor() -> usize {
            1
        }
    };
}

pub(crate) use unpacked;

/// The leaves of a list's tree: basic items packed together, or the root of each composite item.
pub(crate) fn leaves_of<T: TreeHash>(items: &[T]) -> Vec<u8> {
    let mut leaves = Vec::new();
    for item in items {
        match T::tree_hash_type() {
            TreeHashType::Basic => leaves.extend_from_slice(&item.tree_hash_packed_encoding()),
            TreeHashType::Vector | TreeHashType::List | TreeHashType::Container => {
                leaves.extend_from_slice(item.tree_hash_root().as_slice());
            }
        }
    }
    leaves
}
