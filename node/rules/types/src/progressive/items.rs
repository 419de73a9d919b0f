//! Lists of anything but bytes and bits.

use std::fmt;
use std::ops::Deref;

use ssz::{Decode, DecodeError, Encode};
use tree_hash::{Hash256, TreeHash};

use super::root_of_list;
use crate::hashing::{leaves_of, unpacked};

/// `ProgressiveList[T]`. It has no length limit: where a limit matters, it is checked by a rule, not by the
/// type.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct ProgressiveList<T>(Vec<T>);

impl<T> ProgressiveList<T> {
    /// The items.
    #[must_use]
    pub const fn new(items: Vec<T>) -> Self {
        Self(items)
    }
}

impl<T> Default for ProgressiveList<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: fmt::Debug> fmt::Debug for ProgressiveList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T> Deref for ProgressiveList<T> {
    type Target = [T];
    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> From<Vec<T>> for ProgressiveList<T> {
    fn from(items: Vec<T>) -> Self {
        Self(items)
    }
}

impl<T: serde::Serialize> serde::Serialize for ProgressiveList<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de, T: serde::Deserialize<'de>> serde::Deserialize<'de> for ProgressiveList<T> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self)
    }
}

impl<T: Encode> Encode for ProgressiveList<T> {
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

impl<T: Decode> Decode for ProgressiveList<T> {
    fn is_ssz_fixed_len() -> bool {
        false
    }
    fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        Vec::from_ssz_bytes(bytes).map(Self)
    }
}

impl<T: TreeHash> TreeHash for ProgressiveList<T> {
    unpacked!(List);
    fn tree_hash_root(&self) -> Hash256 {
        root_of_list(&leaves_of(&self.0), self.0.len())
    }
}
