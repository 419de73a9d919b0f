//! Lists of bits.

use std::ops::{Deref, DerefMut};

use ssz::{BitList, Decode, DecodeError, Encode};
use tree_hash::{Hash256, TreeHash};

use super::root_of_list;
use crate::hashing::unpacked;
use crate::preset::Size;

/// `ProgressiveBitList` with at most `N` bits. The specification's type has no limit, but the data that it
/// holds does.
#[derive(Clone, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
#[serde(transparent, bound = "N: Size")]
pub struct ProgressiveBits<N: Size>(pub BitList<N>);

impl<N: Size> Deref for ProgressiveBits<N> {
    type Target = BitList<N>;
    fn deref(&self) -> &BitList<N> {
        &self.0
    }
}

impl<N: Size> DerefMut for ProgressiveBits<N> {
    fn deref_mut(&mut self) -> &mut BitList<N> {
        &mut self.0
    }
}

impl<N: Size> Encode for ProgressiveBits<N> {
    fn is_ssz_fixed_len() -> bool {
        false
    }
    fn ssz_bytes_len(&self) -> usize {
        self.0.ssz_bytes_len()
    }
    fn ssz_append(&self, buf: &mut Vec<u8>) {
        self.0.ssz_append(buf);
    }
}

impl<N: Size> Decode for ProgressiveBits<N> {
    fn is_ssz_fixed_len() -> bool {
        false
    }
    fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        BitList::from_ssz_bytes(bytes).map(Self)
    }
}

impl<N: Size> TreeHash for ProgressiveBits<N> {
    unpacked!(List);
    fn tree_hash_root(&self) -> Hash256 {
        // An empty list has no leaf, although it stores a byte.
        let used = self.0.len().div_ceil(8);
        root_of_list(self.0.as_slice().get(..used).unwrap_or_default(), self.0.len())
    }
}
