//! Gossipsub's RPCs: length-prefixed protobuf.
//!
//! Parsing borrows, and allocates nothing. A generated decoder would build a structure for every field, and
//! an RPC of 9 MB may have four million.

use bytes::Bytes;

use super::message_id::Id;
use super::params::MAX_MESSAGE_BYTES;
pub(crate) use crate::protobuf::Malformed;
use crate::protobuf::{
    MAX_VARINT, Record, Value, fields, put_bytes, put_head, put_number, put_varint, varint,
};

/// Field numbers of the RPC, of its control part and of a message.
mod field {
    pub const SUBSCRIPTION: u64 = 1;
    pub const MESSAGE: u64 = 2;
    pub const CONTROL: u64 = 3;

    pub const IHAVE: u64 = 1;
    pub const IWANT: u64 = 2;
    pub const GRAFT: u64 = 3;
    pub const PRUNE: u64 = 4;
    pub const IDONTWANT: u64 = 5;

    pub const AUTHOR: u64 = 1;
    pub const DATA: u64 = 2;
    pub const SEQUENCE: u64 = 3;
    pub const TOPIC: u64 = 4;
    pub const SIGNATURE: u64 = 5;
}

/// Max parts per RPC; libp2p allows 5,000 messages. All gossip waits while an RPC is parsed, and millions of
/// empty parts would take a second.
const MAX_PARTS: usize = 8192;

/// An RPC, and the bytes after it.
type Split<'a> = (&'a [u8], &'a [u8]);

/// Splits off a stream's first RPC; `None` while incomplete. After an error the next RPC's start is unknown,
/// so the stream is unusable.
pub(crate) fn split(stream: &[u8]) -> Result<Option<Split<'_>>, Malformed> {
    let Some((length, rest)) = varint(stream) else {
        return if stream.len() < MAX_VARINT { Ok(None) } else { Err(Malformed) };
    };
    let length = usize::try_from(length).ok().filter(|length| *length <= MAX_MESSAGE_BYTES);
    Ok(rest.split_at_checked(length.ok_or(Malformed)?))
}

/// Bytes still missing from a stream's first RPC, whose length [`split`] has validated.
pub(crate) fn missing(stream: &[u8]) -> usize {
    let lacking = |(length, rest): (u64, &[u8])| usize::try_from(length).ok()?.checked_sub(rest.len());
    varint(stream).and_then(lacking).unwrap_or(0)
}

/// A message as a peer sent it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Message<'a> {
    pub author: &'a [u8],
    pub data: &'a [u8],
    pub sequence: &'a [u8],
    pub topic: &'a [u8],
    pub signature: Option<&'a [u8]>,
}

/// The ids in a control message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ids<'a> {
    within: &'a [u8],
    number: u64,
}

impl Ids<'_> {
    /// Yields the well-formed IDs.
    pub(crate) fn iter(self) -> impl Iterator<Item = Id> {
        fields(self.within).filter_map(move |field| match field {
            Ok((number, Value::Bytes(id))) if number == self.number => Id::from_bytes(id),
            Ok(_) | Err(Malformed) => None,
        })
    }
}

/// One part of a gossipsub RPC; topics by name.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Part<'a> {
    Subscription { topic: &'a [u8], joins: bool },
    Message(Message<'a>),
    IHave { topic: &'a [u8], ids: Ids<'a> },
    IWant(Ids<'a>),
    IDontWant(Ids<'a>),
    Graft { topic: &'a [u8] },
    Prune { topic: &'a [u8], backoff_seconds: Option<u64> },
}

/// How many subscriptions an RPC has.
pub(crate) fn subscriptions(rpc: &[u8]) -> usize {
    fields(rpc).filter(|field| matches!(field, Ok((field::SUBSCRIPTION, _)))).count()
}

/// Passes the parts of an RPC to `take`, in order. Unknown fields are skipped.
///
/// So are malformed parts, and all beyond [`MAX_PARTS`]. The error reports that; the stream stays usable.
pub(crate) fn read<'a>(rpc: &'a [u8], mut take: impl FnMut(Part<'a>)) -> Result<(), Malformed> {
    let (mut parts, mut outcome) = (0, Ok(()));
    let mut offer = |part: Result<Part<'a>, Malformed>| {
        parts += 1;
        (parts <= MAX_PARTS).then(|| outcome = part.map(&mut take).and(outcome)).ok_or(Malformed)
    };
    for field in fields(rpc) {
        match field? {
            (field::SUBSCRIPTION, Value::Bytes(bytes)) => offer(read_subscription(bytes))?,
            (field::MESSAGE, Value::Bytes(bytes)) => offer(read_message(bytes))?,
            (field::CONTROL, Value::Bytes(control)) => {
                for field in fields(control) {
                    match field {
                        Ok((kind @ field::IHAVE..=field::IDONTWANT, Value::Bytes(bytes))) => {
                            offer(read_control(kind, bytes))?;
                        }
                        Ok(_) => {}
                        Err(fault) => offer(Err(fault))?,
                    }
                }
            }
            _ => {}
        }
    }
    outcome
}

fn read_subscription(bytes: &[u8]) -> Result<Part<'_>, Malformed> {
    let record = Record::read(bytes)?;
    let joins = record.number(1).is_some_and(|flag| flag != 0);
    Ok(Part::Subscription { topic: record.bytes(2).unwrap_or_default(), joins })
}

fn read_message(bytes: &[u8]) -> Result<Part<'_>, Malformed> {
    let record = Record::read(bytes)?;
    let [author, data, sequence, topic] = [field::AUTHOR, field::DATA, field::SEQUENCE, field::TOPIC]
        .map(|number| record.bytes(number).unwrap_or_default());
    Ok(Part::Message(Message { author, data, sequence, topic, signature: record.bytes(field::SIGNATURE) }))
}

fn read_control(kind: u64, within: &[u8]) -> Result<Part<'_>, Malformed> {
    let record = Record::read(within)?;
    let topic = record.bytes(1).unwrap_or_default();
    Ok(match kind {
        field::IHAVE => Part::IHave { topic, ids: Ids { within, number: 2 } },
        field::IWANT => Part::IWant(Ids { within, number: 1 }),
        field::GRAFT => Part::Graft { topic },
        field::PRUNE => Part::Prune { topic, backoff_seconds: record.number(3) },
        _ => Part::IDontWant(Ids { within, number: 1 }),
    })
}

/// Encoded size of a field of `length` bytes.
const fn field_size(length: usize) -> usize {
    1 + ((length | 1).ilog2() / 7 + 1) as usize + length
}

/// A length-prefixed RPC, ready for any peer's stream.
pub(crate) type Frame = Bytes;

fn frame(rpc: &[u8]) -> Frame {
    let mut out = Vec::with_capacity(field_size(rpc.len()));
    put_varint(&mut out, rpc.len() as u64);
    out.extend_from_slice(rpc);
    out.into()
}

impl Message<'_> {
    /// Encodes an RPC with just this message; also returns the data in it. Only known fields are written, so
    /// a peer cannot make us relay padding.
    pub(crate) fn frame(&self) -> (Frame, Bytes) {
        let some = |number, bytes| Some((number, bytes));
        let parts = [
            some(field::AUTHOR, self.author).filter(|_| !self.author.is_empty()),
            some(field::DATA, self.data),
            // libp2p penalises any other length.
            some(field::SEQUENCE, self.sequence).filter(|_| self.sequence.len() == 8),
            some(field::TOPIC, self.topic),
            self.signature.map(|signature| (field::SIGNATURE, signature)),
        ];
        let size = parts.iter().flatten().map(|(_, bytes)| field_size(bytes.len())).sum();
        let (mut out, mut data) = (Vec::with_capacity(field_size(field_size(size))), 0..0);
        put_varint(&mut out, field_size(size) as u64);
        put_head(&mut out, field::MESSAGE, size);
        for (number, bytes) in parts.into_iter().flatten() {
            put_bytes(&mut out, number, bytes);
            if number == field::DATA {
                data = out.len() - bytes.len()..out.len();
            }
        }
        let frame = Frame::from(out);
        let data = frame.slice(data);
        (frame, data)
    }
}

/// Encodes topic joins or leaves.
pub(crate) fn subscribe<'a>(topics: impl IntoIterator<Item = &'a str>, joins: bool) -> Frame {
    let mut rpc = Vec::new();
    for topic in topics {
        let mut entry = Vec::new();
        put_number(&mut entry, 1, joins.into());
        put_bytes(&mut entry, 2, topic.as_bytes());
        put_bytes(&mut rpc, field::SUBSCRIPTION, &entry);
    }
    frame(&rpc)
}

/// Control messages for one RPC.
#[derive(Debug, Default, Clone)]
pub(crate) struct Control(Vec<u8>);

impl Control {
    fn of(kind: u64, topic: Option<&str>, rest: impl FnOnce(&mut Vec<u8>)) -> Self {
        let (mut within, mut control) = (Vec::new(), Vec::new());
        if let Some(topic) = topic {
            put_bytes(&mut within, 1, topic.as_bytes());
        }
        rest(&mut within);
        put_bytes(&mut control, kind, &within);
        Self(control)
    }

    fn with_ids(kind: u64, topic: Option<&str>, ids: &[Id]) -> Self {
        let number = if topic.is_some() { 2 } else { 1 };
        Self::of(kind, topic, |out| ids.iter().for_each(|id| put_bytes(out, number, id.as_bytes())))
    }

    pub(crate) fn ihave(topic: &str, ids: &[Id]) -> Self {
        Self::with_ids(field::IHAVE, Some(topic), ids)
    }

    pub(crate) fn iwant(ids: &[Id]) -> Self {
        Self::with_ids(field::IWANT, None, ids)
    }

    pub(crate) fn idontwant(id: Id) -> Self {
        Self::with_ids(field::IDONTWANT, None, &[id])
    }

    pub(crate) fn graft(topic: &str) -> Self {
        Self::of(field::GRAFT, Some(topic), |_| {})
    }

    pub(crate) fn prune(topic: &str, backoff_seconds: u64) -> Self {
        Self::of(field::PRUNE, Some(topic), |out| put_number(out, 3, backoff_seconds))
    }

    pub(crate) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn append(&mut self, more: &Self) {
        self.0.extend_from_slice(&more.0);
    }

    pub(crate) fn frame(&self) -> Frame {
        let mut rpc = Vec::with_capacity(field_size(self.len()));
        put_bytes(&mut rpc, field::CONTROL, &self.0);
        frame(&rpc)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(frame: &[u8]) -> Vec<Part<'_>> {
        let (rpc, rest) = split(frame).unwrap().unwrap();
        assert!(rest.is_empty());
        let mut parts = Vec::new();
        read(rpc, |part| parts.push(part)).unwrap();
        parts
    }

    #[test]
    fn a_message_of_any_size_is_read_as_written() {
        for size in [0, 1, 100, 111, 127, 128, 16_360, 16_383, 16_384, 1 << 21] {
            let data = vec![5; size];
            let sent =
                Message { author: b"me", data: &data, sequence: &[7; 8], topic: b"t", signature: None };
            let (frame, within) = sent.frame();
            assert_eq!(within, data);
            let [Part::Message(got)] = parts(&frame)[..] else { panic!("one message") };
            assert_eq!(
                (got.author, got.data, got.sequence, got.topic),
                (sent.author, sent.data, sent.sequence, sent.topic)
            );
            assert_eq!(split(&frame[..frame.len() - 1]), Ok(None));
        }
    }

    #[test]
    fn padding_is_not_passed_on() {
        let plain = Message { author: b"me", data: b"data", topic: b"t", ..Message::default() };
        let mut padded = Vec::new();
        let fields: [(u64, &[u8]); 7] = [
            (2, &[0; 99]),
            (1, b"me"),
            (2, b"data"),
            (3, &[0; 99]),
            (4, b"t"),
            (6, &[0; 99]),
            (77, &[0; 99]),
        ];
        fields.iter().for_each(|(number, bytes)| put_bytes(&mut padded, *number, bytes));
        let mut rpc = Vec::new();
        put_bytes(&mut rpc, field::MESSAGE, &padded);
        let sent = frame(&rpc);
        let [Part::Message(got)] = parts(&sent)[..] else { panic!("one message") };
        assert_eq!(got.frame(), plain.frame());
    }

    #[test]
    fn a_part_that_cannot_be_read_takes_no_other_with_it() {
        // Messages with the data 1, with wire type 6, and with the data 2; a GRAFT with wire type 6, and a
        // plain one.
        let rpc = hex::decode(concat!("1203120101", "12017e", "1203120102", "1a051a017e1a00")).unwrap();
        let mut parts = Vec::new();
        assert_eq!(read(&rpc, |part| parts.push(part)), Err(Malformed));
        let [Part::Message(first), Part::Message(second), Part::Graft { .. }] = parts[..] else {
            panic!("{parts:?}")
        };
        assert_eq!([first.data, second.data], [[1], [2]]);
    }

    #[test]
    fn a_length_beyond_the_limit_is_refused_before_its_bytes_come() {
        let declared = |length: usize| {
            let mut out = Vec::new();
            put_varint(&mut out, length as u64);
            out
        };
        assert_eq!(split(&declared(MAX_MESSAGE_BYTES)), Ok(None));
        assert_eq!(split(&declared(MAX_MESSAGE_BYTES + 1)), Err(Malformed));
        assert_eq!(split(&[0x80; MAX_VARINT]), Err(Malformed));
        assert_eq!(read(&[0x12, 5, 0], |_| {}), Err(Malformed));
    }
}
