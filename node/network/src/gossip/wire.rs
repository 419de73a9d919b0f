//! The RPCs of gossipsub: protobuf, each behind its length.
//!
//! Reading borrows and allocates nothing. A generated decoder would build a structure for every field, and an RPC of 9 MB
//! may have four million.

use bytes::Bytes;

use super::message_id::Id;
use super::params::MAX_MESSAGE_BYTES;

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

/// The longest number of protobuf, in bytes.
const MAX_VARINT: usize = 10;
/// Parts of one RPC; libp2p takes 5,000 messages. All gossip waits while an RPC is taken in, and millions of empty parts would need a second.
const MAX_PARTS: usize = 8192;

/// Bytes that are no RPC. The stream that brought them is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed or oversized gossip RPC")]
pub(crate) struct Malformed;

/// A number and what follows it; none if it is not complete.
fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut number = 0;
    for (place, byte) in bytes.iter().take(MAX_VARINT).enumerate() {
        number |= u64::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            return Some((number, bytes.get(place + 1..)?));
        }
    }
    None
}

/// An RPC, and the bytes after it.
type Split<'a> = (&'a [u8], &'a [u8]);

/// The first RPC of a stream's bytes; none while it is incomplete.
pub(crate) fn split(stream: &[u8]) -> Result<Option<Split<'_>>, Malformed> {
    let Some((length, rest)) = varint(stream) else {
        return if stream.len() < MAX_VARINT { Ok(None) } else { Err(Malformed) };
    };
    let length = usize::try_from(length).ok().filter(|length| *length <= MAX_MESSAGE_BYTES);
    Ok(rest.split_at_checked(length.ok_or(Malformed)?))
}

#[derive(Clone, Copy)]
enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    /// Of fixed width, which gossipsub does not use.
    Other,
}

/// The fields of a protobuf message with their numbers, up to the first fault.
fn fields(mut bytes: &[u8]) -> impl Iterator<Item = Result<(u64, Value<'_>), Malformed>> {
    fn next(bytes: &[u8]) -> Option<((u64, Value<'_>), &[u8])> {
        let (key, rest) = varint(bytes)?;
        let (value, rest) = match key & 7 {
            0 => varint(rest).map(|(number, rest)| (Value::Number(number), rest))?,
            1 => (Value::Other, rest.get(8..)?),
            2 => {
                let (length, rest) = varint(rest)?;
                let (bytes, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
                (Value::Bytes(bytes), rest)
            }
            5 => (Value::Other, rest.get(4..)?),
            _ => return None,
        };
        Some(((key >> 3, value), rest))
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

/// The first five fields of a small message. Of a repeated one the last counts.
struct Record<'a>([Option<Value<'a>>; 6]);

impl<'a> Record<'a> {
    fn read(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut values = [None; 6];
        for field in fields(bytes) {
            let (number, value) = field?;
            if let Some(place) = usize::try_from(number).ok().and_then(|number| values.get_mut(number)) {
                *place = Some(value);
            }
        }
        Ok(Self(values))
    }

    fn value(&self, number: u64) -> Option<Value<'a>> {
        *self.0.get(usize::try_from(number).ok()?)?
    }

    fn bytes(&self, number: u64) -> Option<&'a [u8]> {
        if let Value::Bytes(bytes) = self.value(number)? { Some(bytes) } else { None }
    }

    fn number(&self, number: u64) -> Option<u64> {
        if let Value::Number(value) = self.value(number)? { Some(value) } else { None }
    }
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
    /// Those that are ids of this network.
    pub(crate) fn iter(self) -> impl Iterator<Item = Id> {
        fields(self.within).filter_map(move |field| match field {
            Ok((number, Value::Bytes(id))) if number == self.number => Id::from_bytes(id),
            Ok(_) | Err(Malformed) => None,
        })
    }
}

/// One thing that an RPC says. Topics are names.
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

/// Hands the parts of an RPC to `take`, in their order. What later versions add is skipped.
pub(crate) fn read<'a>(rpc: &'a [u8], mut take: impl FnMut(Part<'a>)) -> Result<(), Malformed> {
    let mut parts = 0;
    let mut take = |part| {
        parts += 1;
        (parts <= MAX_PARTS).then(|| take(part)).ok_or(Malformed)
    };
    for field in fields(rpc) {
        match field? {
            (field::SUBSCRIPTION, Value::Bytes(bytes)) => {
                let record = Record::read(bytes)?;
                let joins = record.number(1).is_some_and(|flag| flag != 0);
                take(Part::Subscription { topic: record.bytes(2).unwrap_or_default(), joins })?;
            }
            (field::MESSAGE, Value::Bytes(bytes)) => {
                let record = Record::read(bytes)?;
                let [author, data, sequence, topic] =
                    [field::AUTHOR, field::DATA, field::SEQUENCE, field::TOPIC]
                        .map(|number| record.bytes(number).unwrap_or_default());
                take(Part::Message(Message {
                    author,
                    data,
                    sequence,
                    topic,
                    signature: record.bytes(field::SIGNATURE),
                }))?;
            }
            (field::CONTROL, Value::Bytes(bytes)) => read_control(bytes, &mut take)?,
            _ => {}
        }
    }
    Ok(())
}

fn read_control<'a>(
    control: &'a [u8],
    take: &mut impl FnMut(Part<'a>) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    for field in fields(control) {
        let (kind @ field::IHAVE..=field::IDONTWANT, Value::Bytes(within)) = field? else { continue };
        let record = Record::read(within)?;
        let topic = record.bytes(1).unwrap_or_default();
        take(match kind {
            field::IHAVE => Part::IHave { topic, ids: Ids { within, number: 2 } },
            field::IWANT => Part::IWant(Ids { within, number: 1 }),
            field::GRAFT => Part::Graft { topic },
            field::PRUNE => Part::Prune { topic, backoff_seconds: record.number(3) },
            _ => Part::IDontWant(Ids { within, number: 1 }),
        })?;
    }
    Ok(())
}

fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number > 0x7f {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

fn put_number(out: &mut Vec<u8>, number: u64, value: u64) {
    put_varint(out, number << 3);
    put_varint(out, value);
}

fn put_head(out: &mut Vec<u8>, number: u64, length: usize) {
    put_varint(out, number << 3 | 2);
    put_varint(out, length as u64);
}

fn put_bytes(out: &mut Vec<u8>, number: u64, bytes: &[u8]) {
    put_head(out, number, bytes.len());
    out.extend_from_slice(bytes);
}

/// Bytes of a field with so many bytes in it.
const fn field_size(length: usize) -> usize {
    1 + ((length | 1).ilog2() / 7 + 1) as usize + length
}

/// A whole RPC behind its length, ready for any peer's stream.
pub(crate) type Frame = Bytes;

fn frame(rpc: &[u8]) -> Frame {
    let mut out = Vec::with_capacity(field_size(rpc.len()));
    put_varint(&mut out, rpc.len() as u64);
    out.extend_from_slice(rpc);
    out.into()
}

impl Message<'_> {
    /// The RPC that has just this message, and the data within it. Nothing is written that was not read, so a forwarder
    /// cannot make us pass on padding.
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

/// Says that we join or leave topics.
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
        Self::of(kind, topic, |out| ids.iter().for_each(|id| put_bytes(out, number, &id.to_bytes())))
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
