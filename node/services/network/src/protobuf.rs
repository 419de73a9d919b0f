//! Allocation-free protobuf parsing, and encoding.
//!
//! Go peers relay unknown fields, so any input that one of their decoders accepts must parse here, with the
//! same result: gogo's in ssv 2.5, Google's in newer versions of go-libp2p-pubsub.
//! `node/decisions/0148-what-go-accepts.md` has their differences.

/// Max bytes of a varint.
pub(crate) const MAX_VARINT: usize = 10;

/// Wire types.
mod kind {
    pub const NUMBER: u64 = 0;
    pub const FIXED_64: u64 = 1;
    pub const BYTES: u64 = 2;
    pub const GROUP: u64 = 3;
    pub const GROUP_END: u64 = 4;
    pub const FIXED_32: u64 = 5;
}

/// The protobuf is invalid or too large.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed or oversized protobuf")]
pub(crate) struct Malformed;

/// Parses a varint and returns the rest too; `None` if incomplete. Bits beyond 64 are lost.
pub(crate) fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut number = 0;
    for (place, byte) in bytes.iter().take(MAX_VARINT).enumerate() {
        number |= u64::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            return Some((number, bytes.get(place + 1..)?));
        }
    }
    None
}

#[derive(Clone, Copy)]
pub(crate) enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    /// Fixed-width or a group; no field that we use is either.
    Other,
}

/// Splits off a value that is not a group.
fn flat_value(kind: u64, bytes: &[u8]) -> Option<(Value<'_>, &[u8])> {
    Some(match kind {
        kind::NUMBER => varint(bytes).map(|(number, rest)| (Value::Number(number), rest))?,
        kind::FIXED_64 => (Value::Other, bytes.get(8..)?),
        kind::BYTES => {
            let (length, rest) = varint(bytes)?;
            let (within, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
            (Value::Bytes(within), rest)
        }
        kind::FIXED_32 => (Value::Other, bytes.get(4..)?),
        _ => return None,
    })
}

/// Skips the rest of a group. Like gogo, counts nesting levels without a limit, and ignores field numbers.
fn after_group(mut bytes: &[u8]) -> Option<&[u8]> {
    let mut depth = 1_usize;
    while depth > 0 {
        let (key, rest) = varint(bytes)?;
        bytes = rest;
        match key & 7 {
            kind::GROUP => depth += 1,
            kind::GROUP_END => depth -= 1,
            other => bytes = flat_value(other, rest)?.1,
        }
    }
    Some(bytes)
}

/// Yields a message's fields and numbers, up to the first error.
pub(crate) fn fields(mut bytes: &[u8]) -> impl Iterator<Item = Result<(u64, Value<'_>), Malformed>> {
    fn next(bytes: &[u8]) -> Option<((u64, Value<'_>), &[u8])> {
        let (key, rest) = varint(bytes)?;
        // gogo truncates the field number to 32 bits, and requires it to be positive.
        let number = Some((key >> 3) & u64::from(u32::MAX)).filter(|number| (1..1 << 31).contains(number))?;
        let (value, rest) = match key & 7 {
            kind::GROUP => (Value::Other, after_group(rest)?),
            other => flat_value(other, rest)?,
        };
        Some(((number, value), rest))
    }
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let read = next(bytes);
        bytes = read.map_or(&[], |(_, rest)| rest);
        Some(read.map(|(field, _)| field).ok_or(Malformed))
    })
}

/// Fields 1 to 5 of a small message. The last of a repeated field wins; one with another wire type counts as
/// unknown.
#[derive(Default)]
pub(crate) struct Record<'a> {
    bytes: [Option<&'a [u8]>; 6],
    numbers: [Option<u64>; 6],
}

impl<'a> Record<'a> {
    pub(crate) fn read(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut record = Self::default();
        record.merge(bytes)?;
        Ok(record)
    }

    /// Parses more fields: a nested message may come in several pieces.
    pub(crate) fn merge(&mut self, bytes: &'a [u8]) -> Result<(), Malformed> {
        fn set<T>(places: &mut [Option<T>], number: u64, value: T) {
            if let Some(place) = usize::try_from(number).ok().and_then(|number| places.get_mut(number)) {
                *place = Some(value);
            }
        }
        for field in fields(bytes) {
            match field? {
                (number, Value::Bytes(value)) => set(&mut self.bytes, number, value),
                (number, Value::Number(value)) => set(&mut self.numbers, number, value),
                (_, Value::Other) => {}
            }
        }
        Ok(())
    }

    pub(crate) fn bytes(&self, number: u64) -> Option<&'a [u8]> {
        *self.bytes.get(usize::try_from(number).ok()?)?
    }

    pub(crate) fn number(&self, number: u64) -> Option<u64> {
        *self.numbers.get(usize::try_from(number).ok()?)?
    }
}

pub(crate) fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number > 0x7f {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

pub(crate) fn put_number(out: &mut Vec<u8>, number: u64, value: u64) {
    put_varint(out, number << 3);
    put_varint(out, value);
}

/// Writes a bytes field's header.
pub(crate) fn put_head(out: &mut Vec<u8>, number: u64, length: usize) {
    put_varint(out, number << 3 | kind::BYTES);
    put_varint(out, length as u64);
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, number: u64, bytes: &[u8]) {
    put_head(out, number, bytes.len());
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_no_go_decoder_takes_is_malformed() {
        for (what, text) in [
            ("a group without an end", "7b7b7c"),
            ("an end without a group", "7c"),
            ("bytes that reach beyond the end, in a group", "7b0a027c"),
            ("wire type 6", "7e"),
            ("field 0", "0000"),
            ("field 2^32, which is 0 too", "80808080800100"),
            ("field 2^31, which is negative", "808080804000"),
            ("a number of eleven bytes", "788080808080808080808000"),
        ] {
            assert!(Record::read(&hex::decode(text).unwrap()).is_err(), "{what}");
        }
    }
}
