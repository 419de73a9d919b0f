//! Lists of bytes.

use std::fmt;
use std::ops::Deref;

use alloy_primitives::Bytes;
use ssz::{Decode, DecodeError, Encode};
use tree_hash::{Hash256, TreeHash};

use super::root_of_list;
use crate::hashing::unpacked;
use crate::list::debug_bytes;

/// `ProgressiveByteList`; cheap to clone. JSON is one hex string.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct ProgressiveBytes(Bytes);

impl ProgressiveBytes {
    /// The bytes.
    #[must_use]
    pub fn new(bytes: impl Into<Bytes>) -> Self {
        Self(bytes.into())
    }
}

impl Deref for ProgressiveBytes {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

/// Prints only a prefix: a transaction can be megabytes.
impl fmt::Debug for ProgressiveBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        debug_bytes(&self.0, f)
    }
}

impl serde::Serialize for ProgressiveBytes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_utils::hex_vec::serialize(&self.0, serializer)
    }
}

impl<'de> serde::Deserialize<'de> for ProgressiveBytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        serde_utils::hex_vec::deserialize(deserializer).map(Self::new)
    }
}

impl Encode for ProgressiveBytes {
    fn is_ssz_fixed_len() -> bool {
        false
    }
    fn ssz_bytes_len(&self) -> usize {
        self.0.len()
    }
    fn ssz_append(&self, buf: &mut Vec<u8>) {
        buf.extend_from_slice(&self.0);
    }
}

impl Decode for ProgressiveBytes {
    fn is_ssz_fixed_len() -> bool {
        false
    }
    fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(Bytes::copy_from_slice(bytes)))
    }
}

impl TreeHash for ProgressiveBytes {
    unpacked!(List);
    fn tree_hash_root(&self) -> Hash256 {
        root_of_list(&self.0, self.0.len())
    }
}
