//! The protocol between a node and `capstan signer`: one request, then its response, each as SSZ with a
//! length prefix (4 bytes, little-endian).
//!
//! Every request is idempotent. Variants are numbered by their position, so new ones go last; any other
//! change raises [`PROTOCOL`].

mod chain;
mod message;

use std::io::{self, Read};

use ssz::Encode as _;
use ssz_derive::{Decode, Encode};
use types::text::printable;
use types::{
    ByteList, DomainType, Epoch, List, PublicKeyBytes, Root, RsaSignature, SignatureBytes, Slot, SsvMessage,
};
use vault::SignerId;

pub(crate) use chain::Chain;
pub(crate) use message::SignRequest;

pub(crate) const PROTOCOL: u32 = 1;
/// Most shares or signatures per request; a node splits larger sets.
pub(crate) const BATCH: usize = 128;
/// Frame limit in bytes; fits a batch of the largest aggregates. Excess disconnects.
pub(crate) const MAX_FRAME: u32 = 4 << 20;

pub(crate) type Batch<T> = List<T, BATCH>;

#[derive(Encode, Decode)]
#[ssz(enum_behaviour = "union")]
pub(crate) enum WireRequest {
    /// With the node's [`PROTOCOL`].
    Status(u32),
    /// Must precede `Load` and `Sign` on each connection.
    Chain(Chain),
    /// Checks a share against its public key.
    Check(Ciphertext),
    Load(Load),
    Unload(Batch<ShareId>),
    Sign(Batch<SignRequest>),
    /// For the operator key.
    SignMessage(SsvMessage),
    /// Would the operator key sign messages of this network and fork?
    KnowsDomain(DomainType),
}

#[derive(Debug, PartialEq, Encode, Decode)]
#[ssz(enum_behaviour = "union")]
pub(crate) enum WireResponse {
    Refused(Text),
    Status(SignerInfo),
    /// For `Chain`, `Check`, `Unload`, `KnowsDomain`.
    Accepted(bool),
    Loaded(Batch<bool>),
    Signed(Batch<Verdict>),
    MessageSigned(RsaSignature),
}

#[derive(Debug, PartialEq, Encode, Decode)]
pub(crate) struct SignerInfo {
    pub version: Text,
    pub network: Text,
    /// Fingerprint of the operator key.
    pub operator: Root,
    /// Changes at each start of the signer, after which the shares must be loaded again.
    pub instance: u64,
    pub unix_millis: u64,
    pub has_failed_history: bool,
}

#[derive(Encode, Decode)]
pub(crate) struct Ciphertext {
    pub share: PublicKeyBytes,
    pub bytes: ByteList<256>,
}

#[derive(Encode, Decode)]
pub(crate) struct Load {
    /// The node's time. Loading sets watermarks, which a wrong clock ruins forever.
    pub unix_millis: u64,
    pub shares: Batch<ShareToLoad>,
}

#[derive(Encode, Decode)]
pub(crate) struct ShareToLoad {
    pub validator: PublicKeyBytes,
    pub ciphertext: Ciphertext,
    pub source: Epoch,
    pub target: Epoch,
    pub slot: Slot,
}

#[derive(Encode, Decode)]
pub(crate) struct ShareId {
    validator: PublicKeyBytes,
    share: PublicKeyBytes,
}

#[derive(Debug, PartialEq, Encode, Decode)]
#[ssz(enum_behaviour = "union")]
pub(crate) enum Verdict {
    /// The signer's root and the signature.
    Signed((Root, SignatureBytes)),
    NotLoaded(PublicKeyBytes),
    Refused(Text),
}

/// A short UTF-8 text.
#[derive(Debug, PartialEq, Encode, Decode)]
#[ssz(struct_behaviour = "transparent")]
pub(crate) struct Text(ByteList<MAX_TEXT>);

const MAX_TEXT: usize = 512;

impl Text {
    pub(crate) fn new(text: impl std::fmt::Display) -> Self {
        let mut bytes = text.to_string().into_bytes();
        bytes.truncate(MAX_TEXT);
        Self(ByteList::new(bytes).unwrap_or_default())
    }

    /// The text without control characters, so the peer cannot forge log lines.
    pub(crate) fn read(&self) -> String {
        printable(&String::from_utf8_lossy(&self.0), " ", MAX_TEXT)
    }
}

impl From<SignerId> for ShareId {
    fn from(SignerId { validator, share }: SignerId) -> Self {
        Self { validator, share }
    }
}

impl From<ShareId> for SignerId {
    fn from(ShareId { validator, share }: ShareId) -> Self {
        Self { validator, share }
    }
}

/// The first [`BATCH`] items.
pub(crate) fn batch<T>(items: impl IntoIterator<Item = T>) -> Batch<T> {
    List::collect(items.into_iter().take(BATCH)).unwrap_or_default()
}

/// Encodes length and content in one buffer, to be sent in one packet.
pub(crate) fn frame(content: &impl ssz::Encode) -> Vec<u8> {
    let mut bytes = u32::try_from(content.ssz_bytes_len()).unwrap_or(u32::MAX).as_ssz_bytes();
    content.ssz_append(&mut bytes);
    bytes
}

/// The content of the next frame; `None` above [`MAX_FRAME`].
pub(crate) fn read_frame(stream: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut header = [0; 4];
    stream.read_exact(&mut header)?;
    let length = Some(u32::from_le_bytes(header)).filter(|length| *length <= MAX_FRAME);
    let Some(length) = length.and_then(|length| usize::try_from(length).ok()) else { return Ok(None) };
    let mut content = vec![0; length];
    stream.read_exact(&mut content).map(|()| Some(content))
}
