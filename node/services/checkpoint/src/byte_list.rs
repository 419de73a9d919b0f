//! For `#[ssz(with = "byte_list")]`: the SSZ of a `Vec<u8>` as one copy. The library makes a call for each
//! byte, and such lists are nearly all of a checkpoint.

pub(crate) mod encode {
    pub(crate) const fn is_ssz_fixed_len() -> bool {
        false
    }

    pub(crate) const fn ssz_fixed_len() -> usize {
        ssz::BYTES_PER_LENGTH_OFFSET
    }

    pub(crate) const fn ssz_bytes_len(bytes: &[u8]) -> usize {
        bytes.len()
    }

    pub(crate) fn ssz_append(bytes: &[u8], to: &mut Vec<u8>) {
        to.extend_from_slice(bytes);
    }
}

pub(crate) mod decode {
    pub(crate) use super::encode::{is_ssz_fixed_len, ssz_fixed_len};

    pub(crate) fn from_ssz_bytes(bytes: &[u8]) -> Result<Vec<u8>, ssz::DecodeError> {
        Ok(bytes.to_vec())
    }
}
