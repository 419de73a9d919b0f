//! The RPCs of gossipsub 1.2 as bytes, as far as the crowd writes and reads them. Source: `pb/rpc.proto` of
//! go-libp2p-pubsub.

use anyhow::{Context, Result, bail};

/// The fields of an RPC.
const SUBSCRIPTION: u64 = 1;
const PUBLISH: u64 = 2;
const CONTROL: u64 = 3;
/// The fields of its control part.
const GRAFT: u64 = 3;
const PRUNE: u64 = 4;
const IDONTWANT: u64 = 5;
/// How protobuf says that a field is a number, or bytes.
const NUMBER: u64 = 0;
const BYTES: u64 = 2;

fn varint(mut number: u64) -> Vec<u8> {
    let mut out = Vec::new();
    while number > 0x7f {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
    out
}

/// Bytes with their length before them.
pub fn framed(bytes: &[u8]) -> Vec<u8> {
    [&varint(bytes.len() as u64), bytes].concat()
}

fn field(number: u64, bytes: &[u8]) -> Vec<u8> {
    [varint(number << 3 | BYTES), framed(bytes)].concat()
}

pub fn subscribe(topic: &str) -> Vec<u8> {
    framed(&field(SUBSCRIPTION, &[vec![1 << 3, 1], field(2, topic.as_bytes())].concat()))
}

pub fn graft(topic: &str) -> Vec<u8> {
    framed(&field(CONTROL, &field(GRAFT, &field(1, topic.as_bytes()))))
}

pub fn idontwant(id: &[u8]) -> Vec<u8> {
    framed(&field(CONTROL, &field(IDONTWANT, &field(1, id))))
}

/// A message as ssv 2.5 publishes it: with author and sequence number, without a signature.
pub fn publish(author: &[u8], data: &[u8], sequence: u64, topic: &str) -> Vec<u8> {
    let fields =
        [field(1, author), field(2, data), field(3, &sequence.to_be_bytes()), field(4, topic.as_bytes())];
    framed(&field(PUBLISH, &fields.concat()))
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let last = bytes.iter().take(10).position(|byte| *byte < 0x80)?;
    let digits = bytes.split_off(..=last)?;
    Some(digits.iter().rev().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

/// Takes what [`framed`] wrote off the front, if all of it is there.
pub fn take_frame<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut rest = *bytes;
    let length = usize::try_from(take_varint(&mut rest)?).ok()?;
    let frame = rest.split_off(..length)?;
    *bytes = rest;
    Some(frame)
}

/// Calls `each` with the number and the bytes of every field; a field that is a number has the bytes of its
/// varint.
fn fields<'a>(mut bytes: &'a [u8], mut each: impl FnMut(u64, &'a [u8]) -> Result<()>) -> Result<()> {
    while !bytes.is_empty() {
        let key = take_varint(&mut bytes).context("a field without a key")?;
        let before = bytes;
        let value = match key & 7 {
            NUMBER => take_varint(&mut bytes).and_then(|_| before.get(..before.len() - bytes.len())),
            BYTES => take_frame(&mut bytes),
            other => bail!("a field of the wire type {other}"),
        };
        each(key >> 3, value.context("a field that ends too early")?)?;
    }
    Ok(())
}

/// The fields 1 to 3, empty where there is none.
fn first_fields(bytes: &[u8]) -> Result<[&[u8]; 3]> {
    let mut found: [&[u8]; 3] = Default::default();
    fields(bytes, |number, value| {
        (1..).zip(&mut found).filter(|(at, _)| *at == number).for_each(|(_, place)| *place = value);
        Ok(())
    })?;
    Ok(found)
}

/// A part of the node's RPC. Announcements and requests (IHAVE, IWANT) are passed over: who is in the mesh
/// needs neither.
#[derive(Debug, PartialEq, Eq)]
pub enum Heard<'a> {
    Subscription {
        topic: &'a [u8],
        is_on: bool,
    },
    /// `bytes` is its size in an RPC of its own.
    Message {
        data: &'a [u8],
        sequence: u64,
        bytes: usize,
    },
    Mesh {
        topic: &'a [u8],
        is_in: bool,
    },
    Unwanted {
        id: &'a [u8],
    },
}

/// Calls `each` with every part of an RPC.
pub fn read<'a>(rpc: &'a [u8], mut each: impl FnMut(Heard<'a>)) -> Result<()> {
    fields(rpc, |number, part| {
        match number {
            SUBSCRIPTION => {
                let [is_on, topic, _] = first_fields(part)?;
                each(Heard::Subscription { topic, is_on: is_on == [1] });
            }
            PUBLISH => {
                let [_, data, sequence] = first_fields(part)?;
                let sequence = sequence.try_into().map_or(0, u64::from_be_bytes);
                each(Heard::Message { data, sequence, bytes: with_length(1 + with_length(part.len())) });
            }
            CONTROL => fields(part, |number, part| match number {
                GRAFT | PRUNE => {
                    each(Heard::Mesh { topic: first_fields(part)?[0], is_in: number == GRAFT });
                    Ok(())
                }
                IDONTWANT => fields(part, |_, id| {
                    each(Heard::Unwanted { id });
                    Ok(())
                }),
                _ => Ok(()),
            })?,
            _ => {}
        }
        Ok(())
    })
}

/// How long [`framed`] makes so many bytes.
fn with_length(length: usize) -> usize {
    length + length.max(1).ilog2() as usize / 7 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heard(mut bytes: &[u8]) -> Vec<Heard<'_>> {
        let mut all = Vec::new();
        while let Some(rpc) = take_frame(&mut bytes) {
            read(rpc, |part| all.push(part)).unwrap();
        }
        all
    }

    #[test]
    fn what_is_written_is_read_but_not_before_it_is_whole() {
        let message = publish(b"author", &[7; 300], 1 << 40, "t");
        let bytes = [subscribe("t"), graft("t"), idontwant(b"id"), message.clone()].concat();
        let expected = [
            Heard::Subscription { topic: b"t", is_on: true },
            Heard::Mesh { topic: b"t", is_in: true },
            Heard::Unwanted { id: b"id" },
            Heard::Message { data: &[7; 300], sequence: 1 << 40, bytes: message.len() },
        ];
        assert_eq!(heard(&bytes), expected);
        assert_eq!(heard(&bytes[..bytes.len() - 1]), expected[..3]);
    }

    #[test]
    fn a_prune_with_its_backoff_is_read_and_a_cut_field_is_not() {
        let prune = [9, 0x1a, 7, 0x22, 5, 0x0a, 1, b't', 0x18, 60];
        assert_eq!(heard(&prune), [Heard::Mesh { topic: b"t", is_in: false }]);
        assert!(read(&prune[1..8], |_| {}).is_err());
    }
}
