//! Reads ABI-encoded values strictly, by the rules of ssv 2.3's decoder (go-ethereum `accounts/abi`).
//!
//! Whether a `ValidatorAdded` event decodes decides whether it consumes a nonce, so all nodes must agree on
//! that exactly. `ethers` differs: it truncates a number that is too big for its type, and reads a boolean of
//! 2 as `false`. The rules here:
//!
//! 1. Offsets are followed wherever they point inside the data; order, gaps and overlaps do not matter.
//! 2. A number must fit its type; a boolean is 0 or 1; the upper twelve bytes of an address are not looked
//!    at.
//! 3. The content of `bytes` must be there; its padding may be missing. Bytes after what is read are ignored.
//!
//! *Deviation*: go-ethereum accepts a log with no data at all for an event that has data, and leaves its
//! fields empty. Here that is too short. The contract cannot emit it.

use ethers_core::abi::{ParamType, Token};
use ethers_core::types::{H160, U256};

const WORD: usize = 32;

/// What is wrong with ABI-encoded data. Positions are byte offsets from the start of the data being read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The number of topics is not that of the event's indexed fields plus one.
    #[error("the event log has {found} topics, expected {expected}")]
    TopicCount {
        /// What the event's signature asks for.
        expected: usize,
        /// What the log has.
        found: usize,
    },
    /// A word, list or byte string ends after the data does.
    #[error("the ABI data is too short: {len} bytes, expected at least {at}")]
    TooShort {
        /// The last byte needed (saturated).
        at: usize,
        /// Length of the data.
        len: usize,
    },
    /// A number does not fit its type.
    #[error("the number at byte {at} has more than {bits} bits")]
    NumberTooBig {
        /// Where the word starts.
        at: usize,
        /// Width of the type.
        bits: usize,
    },
    /// A boolean that is neither 0 nor 1.
    #[error("the boolean at byte {at} is neither 0 nor 1")]
    NotABoolean {
        /// Where the word starts.
        at: usize,
    },
    /// The signature uses a type that the registry's ABI never uses.
    #[error("unsupported ABI type")]
    UnknownType,
}

/// Reads values of the given types, laid out one after another as the arguments of a call or event.
pub(crate) fn values(types: &[ParamType], data: &[u8]) -> Result<Vec<Token>, Fault> {
    read_sequence(types, 0, data)
}

/// The numbers of a value that was read as `uint64[]`.
pub(crate) fn ids(list: Option<Token>) -> Option<Vec<u64>> {
    list?.into_array()?.into_iter().map(|id| Some(id.into_uint()?.low_u64())).collect()
}

fn read_sequence(types: &[ParamType], mut at: usize, data: &[u8]) -> Result<Vec<Token>, Fault> {
    let mut tokens = Vec::with_capacity(types.len());
    for kind in types {
        tokens.push(read_value(kind, at, data)?);
        at += head_len(kind);
    }
    Ok(tokens)
}

/// Reads the value whose head is at `at`.
fn read_value(kind: &ParamType, at: usize, data: &[u8]) -> Result<Token, Fault> {
    match kind {
        ParamType::Uint(bits) => {
            let number = U256::from_big_endian(word(at, data)?);
            if number.bits() > *bits {
                Err(Fault::NumberTooBig { at, bits: *bits })
            } else {
                Ok(Token::Uint(number))
            }
        }
        ParamType::Address => Ok(Token::Address(H160::from_slice(&word(at, data)?[12..]))),
        ParamType::Bool => read_bool(at, data),
        ParamType::FixedBytes(len) => {
            let word = word(at, data)?;
            Ok(Token::FixedBytes(word.get(..*len).ok_or(Fault::UnknownType)?.to_vec()))
        }
        ParamType::Bytes => Ok(Token::Bytes(read_bytes(at, data)?.to_vec())),
        ParamType::String => Ok(Token::String(String::from_utf8_lossy(read_bytes(at, data)?).into_owned())),
        ParamType::Array(inner) => read_array(inner, at, data),
        ParamType::Tuple(inner) => read_tuple(kind, inner, at, data),
        ParamType::Int(_) | ParamType::FixedArray(..) => Err(Fault::UnknownType),
    }
}

fn read_bool(at: usize, data: &[u8]) -> Result<Token, Fault> {
    let number = U256::from_big_endian(word(at, data)?);
    if number.bits() > 1 { Err(Fault::NotABoolean { at }) } else { Ok(Token::Bool(!number.is_zero())) }
}

/// Reads length-prefixed bytes, through an offset.
fn read_bytes(at: usize, data: &[u8]) -> Result<&[u8], Fault> {
    let (start, len) = follow_offset(at, data)?;
    checked_slice(start, len, data)
}

fn read_array(inner: &ParamType, at: usize, data: &[u8]) -> Result<Token, Fault> {
    let (start, count) = follow_offset(at, data)?;
    let size = head_len(inner);
    // Checked before anything is allocated for the elements.
    checked_slice(start, count.saturating_mul(size), data)?;
    let elements = &data[start..];
    (0..count).map(|i| read_value(inner, i * size, elements)).collect::<Result<_, _>>().map(Token::Array)
}

fn read_tuple(kind: &ParamType, inner: &[ParamType], at: usize, data: &[u8]) -> Result<Token, Fault> {
    if !kind.is_dynamic() {
        return read_sequence(inner, at, data).map(Token::Tuple);
    }
    let offset = read_usize(at, data)?;
    let rest = data.get(offset..).ok_or(Fault::TooShort { at: offset, len: data.len() })?;
    read_sequence(inner, 0, rest).map(Token::Tuple)
}

/// Follows an offset to a length word: where the content starts, and the length.
fn follow_offset(at: usize, data: &[u8]) -> Result<(usize, usize), Fault> {
    let offset = read_usize(at, data)?;
    let length = read_usize(offset, data)?;
    Ok((offset.saturating_add(WORD), length))
}

/// Reads an offset or a length. A value beyond the address space saturates, and fails where it is used.
fn read_usize(at: usize, data: &[u8]) -> Result<usize, Fault> {
    let number = U256::from_big_endian(word(at, data)?);
    Ok(if number.bits() > 63 { usize::MAX } else { usize::try_from(number.low_u64()).unwrap_or(usize::MAX) })
}

fn word(at: usize, data: &[u8]) -> Result<&[u8], Fault> {
    checked_slice(at, WORD, data)
}

fn checked_slice(start: usize, len: usize, data: &[u8]) -> Result<&[u8], Fault> {
    let end = start.saturating_add(len);
    data.get(start..end).ok_or(Fault::TooShort { at: end, len: data.len() })
}

/// Size of a value's head; for a dynamic value, its offset.
fn head_len(kind: &ParamType) -> usize {
    match kind {
        ParamType::Tuple(inner) if !kind.is_dynamic() => inner.iter().map(head_len).sum(),
        ParamType::Tuple(_)
        | ParamType::Address
        | ParamType::Bytes
        | ParamType::Int(_)
        | ParamType::Uint(_)
        | ParamType::Bool
        | ParamType::String
        | ParamType::Array(_)
        | ParamType::FixedBytes(_)
        | ParamType::FixedArray(..) => WORD,
    }
}

#[cfg(test)]
mod tests;
