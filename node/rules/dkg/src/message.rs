//! The wire format between an initiator and an operator: SSZ containers inside signed envelopes.
//!
//! Source: `ssv-dkg pkgs/wire/types.go`, `dkg-spec types.go`. Every list has the same limit as there. Every
//! body has a size limit derived from those of its parts ([`limits`]), which is checked before parsing.

use std::fmt;

use ssz_derive::{Decode, Encode};
use types::rules::{Deployment, ShareLayout};
use types::{Address, ByteList, Decode, ForkVersion, List, OperatorId, PublicKeyBytes, Root, SignatureBytes};

use crate::extended::extended_container;
use crate::proof::SignedProof;
use crate::terms::{Agreement, Terms, TermsError};

/// An RSA public key as it is registered: base64 of PEM text.
pub type KeyText = ByteList<2048>;
/// The version that both sides must agree on, as text.
pub type Version = ByteList<128>;

/// Size limits of requests and replies. A valid message never exceeds them.
pub mod limits {
    /// Operators of one committee.
    pub const OPERATORS: usize = 13;
    /// Validators in one request for new signatures or new shares.
    pub const VALIDATORS: usize = 100;

    const OFFSET: usize = 4;
    const KEY_TEXT: usize = 2048;
    /// An envelope without its data: two containers, version, signer, signature.
    const ENVELOPE: usize = 12 + 40 + 128 + 2 * KEY_TEXT;
    const COMMITTEE: usize = OPERATORS * (OFFSET + 12 + KEY_TEXT);
    const PROOFS: usize = OPERATORS * (OFFSET + 260 + 120 + 512);
    const SIGNED: usize = 8 + KEY_TEXT;

    /// Bytes in a request for a new key.
    pub const INIT: usize = ENVELOPE + 84 + COMMITTEE + 32;
    /// Bytes in a resign request.
    pub const RESIGN: usize = ENVELOPE + SIGNED + VALIDATORS * (OFFSET + 12 + COMMITTEE + 120 + 32 + PROOFS);
    /// Bytes in a reshare request.
    pub const RESHARE: usize =
        ENVELOPE + SIGNED + VALIDATORS * (OFFSET + 8 + 144 + 2 * COMMITTEE + 32 + PROOFS);
    /// Bytes in one operator's ceremony reply.
    pub const ANSWER: usize = ENVELOPE + 12 + 4096;
    /// Bytes in a round of all replies.
    pub const ROUND: usize = 32 + KEY_TEXT + OPERATORS * (OFFSET + ANSWER);
    /// Bytes in the results.
    pub const RESULTS: usize = ENVELOPE + 40 + COMMITTEE + 8192 + 2 * 32768;
    /// Bytes in the reply to a multi-validator request.
    pub const ANSWERS: usize = VALIDATORS * (OFFSET + ANSWER);
    /// Error bytes.
    pub const ERROR: usize = OFFSET + 512;
}

/// Reads a container of at most `limit` bytes.
///
/// # Errors
/// The bytes are too long, or invalid SSZ.
pub fn decode<T: Decode>(bytes: &[u8], limit: usize) -> Result<T, Malformed> {
    if bytes.len() > limit {
        return Err(Malformed::TooLong { len: bytes.len(), limit });
    }
    T::from_ssz_bytes(bytes).map_err(|error| Malformed::Ssz(format!("{error:?}")))
}

/// Converts a peer's bytes to text, without control characters.
pub(crate) fn printable(text: &[u8]) -> String {
    types::text::printable(&String::from_utf8_lossy(text), "", usize::MAX)
}

/// Why bytes do not decode.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// Over the size limit.
    #[error("message too large: {len} bytes, at most {limit}")]
    TooLong {
        /// Actual length.
        len: usize,
        /// The maximum length.
        limit: usize,
    },
    /// Not the encoding of this container.
    #[error("not the expected SSZ container: {0}")]
    Ssz(String),
}

/// The 24 bytes that identify a ceremony.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Encode, Decode)]
#[ssz(struct_behaviour = "transparent")]
pub struct CeremonyId(pub [u8; 24]);

impl fmt::Display for CeremonyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for CeremonyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CeremonyId({self})")
    }
}

/// A message's type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
#[ssz(struct_behaviour = "transparent")]
pub struct Kind(pub u64);

impl Kind {
    /// Asks for a new validator key.
    pub const INIT: Self = Self(0);
    /// A bundle of a ceremony for a new key.
    pub const KYBER: Self = Self(1);
    /// An operator's key for one ceremony.
    pub const EXCHANGE: Self = Self(2);
    /// An operator's result.
    pub const OUTPUT: Self = Self(3);
    /// Sub-shares, inside a bundle message.
    pub const DEALS: Self = Self(4);
    /// Complaints, inside a bundle message.
    pub const RESPONSES: Self = Self(5);
    /// Answers to complaints, inside a bundle message.
    pub const JUSTIFICATIONS: Self = Self(6);
    /// The ceremony failed at this operator.
    pub const ERROR: Self = Self(8);
    /// The answer to a ping.
    pub const PONG: Self = Self(10);
    /// The finished files.
    pub const RESULT: Self = Self(11);
    /// Asks for new signatures of existing keys.
    pub const RESIGN: Self = Self(12);
    /// Asks for new shares of existing keys.
    pub const RESHARE: Self = Self(13);
    /// A bundle of a ceremony for new shares.
    pub const RESHARE_KYBER: Self = Self(14);
    /// As [`Self::EXCHANGE`], with the commitments to the old shares.
    pub const RESHARE_EXCHANGE: Self = Self(15);

    /// The kind of a ceremony's first round.
    pub(crate) const fn of_keys(is_reshare: bool) -> Self {
        if is_reshare { Self::RESHARE_EXCHANGE } else { Self::EXCHANGE }
    }

    /// The kind of its deals and complaints.
    pub(crate) const fn of_bundles(is_reshare: bool) -> Self {
        if is_reshare { Self::RESHARE_KYBER } else { Self::KYBER }
    }
}

/// A message before it is signed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Transport {
    /// Its type.
    pub kind: Kind,
    /// The ceremony id; in a request, the seed.
    pub identifier: CeremonyId,
    /// The payload, per `kind`.
    pub data: ByteList<8_388_608>,
    /// The sender's version.
    pub version: Version,
}

/// A message with the RSA-PSS signature of its encoding.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SignedTransport {
    /// The message.
    pub message: Transport,
    /// Signer key.
    pub signer: KeyText,
    /// Its signature.
    pub signature: KeyText,
}

/// All operators' messages of a round, relayed by the initiator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Round {
    /// The ceremony.
    pub identifier: CeremonyId,
    /// One message of each operator, in any order.
    pub messages: List<SignedTransport, { limits::OPERATORS }>,
    /// The initiator's signature over the encodings of the messages, one after the other.
    pub signature: KeyText,
}

/// An operator's error response to a request.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ErrorText {
    /// In words.
    pub error: ByteList<512>,
}

/// An operator's key for one ceremony.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Exchange {
    /// A compressed point of G1.
    pub key: ByteList<2048>,
    /// In a reshare: commitments to the old shares' polynomial.
    pub commitments: ByteList<2048>,
}

/// A bundle, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BundleMessage {
    /// [`Kind::DEALS`], [`Kind::RESPONSES`] or [`Kind::JUSTIFICATIONS`].
    pub kind: Kind,
    /// The bundle.
    pub data: ByteList<4096>,
}

/// An operator's answer to a ping.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Pong {
    /// Its id.
    pub id: OperatorId,
    /// Its key.
    pub key: KeyText,
    /// Whether it can verify contract owners (EIP-1271).
    pub multisig: bool,
    /// Whether its execution client answers.
    pub is_chain_connected: bool,
}

/// The finished files, for the operators to keep.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ResultData {
    /// The committee.
    pub operators: List<Operator, { limits::OPERATORS }>,
    /// The ceremony.
    pub identifier: CeremonyId,
    /// One deposit, as JSON.
    pub deposit_data: ByteList<8192>,
    /// Key shares, as JSON.
    pub keyshares: ByteList<32_768>,
    /// The proofs of all operators, as JSON.
    pub proofs: ByteList<32_768>,
}

/// An operator as requests name it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Operator {
    /// Its id on the registry.
    pub id: OperatorId,
    /// Its key.
    pub key: KeyText,
}

/// The operators of a request.
pub type Operators = List<Operator, { limits::OPERATORS }>;

/// The contract that a validator will be registered with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Registry {
    /// Its execution chain.
    pub chain_id: u64,
    /// Its address.
    pub contract: Address,
}

impl Registry {
    /// What a request for shares of this layout names.
    #[must_use]
    pub const fn of(layout: ShareLayout) -> Option<Self> {
        let ShareLayout::Proven(Deployment { chain_id, contract }) = layout else { return None };
        Some(Self { chain_id, contract })
    }

    fn layout(named: Option<Self>) -> ShareLayout {
        let Some(Self { chain_id, contract }) = named else { return ShareLayout::Plain };
        ShareLayout::Proven(Deployment { chain_id, contract })
    }
}

extended_container! {
    /// Asks for a new validator key.
    pub struct Init {
        /// Its committee, ascending.
        pub operators: Operators,
        /// The signing threshold.
        pub threshold: u64,
        /// Where the validator withdraws to.
        pub withdrawal_credentials: ByteList<32>,
        /// The genesis fork version of the chain.
        pub fork: ForkVersion,
        /// Who will register it.
        pub owner: Address,
        /// The owner's nonce for this validator's registration.
        pub nonce: u64,
        /// Gwei to deposit.
        pub amount: u64,
    }
    since version 4 {
        /// Where it will be registered.
        pub registry: Option<Registry>,
    }
}

extended_container! {
    /// Parameters of a resign request.
    pub struct Resign {
        /// The key.
        pub validator: PublicKeyBytes,
        /// As in [`Init`].
        pub fork: ForkVersion,
        /// As in [`Init`].
        pub withdrawal_credentials: ByteList<32>,
        /// As in [`Init`].
        pub owner: Address,
        /// As in [`Init`].
        pub nonce: u64,
        /// As in [`Init`].
        pub amount: u64,
    }
    since version 4 {
        /// As in [`Init`].
        pub registry: Option<Registry>,
    }
}

extended_container! {
    /// A request to reshare a key to another committee.
    pub struct Reshare {
        /// The key.
        pub validator: PublicKeyBytes,
        /// Who has it.
        pub old_operators: Operators,
        /// Who gets it.
        pub new_operators: Operators,
        /// The old committee's threshold.
        pub old_threshold: u64,
        /// The new committee's threshold.
        pub new_threshold: u64,
        /// As in [`Init`].
        pub fork: ForkVersion,
        /// As in [`Init`].
        pub withdrawal_credentials: ByteList<32>,
        /// As in [`Init`].
        pub owner: Address,
        /// As in [`Init`].
        pub nonce: u64,
        /// As in [`Init`].
        pub amount: u64,
    }
    since version 4 {
        /// As in [`Init`].
        pub registry: Option<Registry>,
    }
}

impl Init {
    pub(crate) fn agreement(&self) -> Result<Agreement, TermsError> {
        let terms =
            Terms::read(self.fork, &self.withdrawal_credentials, self.owner, self.nonce, self.amount)?;
        Ok(Agreement { terms, layout: Registry::layout(self.registry) })
    }
}

impl Resign {
    pub(crate) fn agreement(&self) -> Result<Agreement, TermsError> {
        let terms =
            Terms::read(self.fork, &self.withdrawal_credentials, self.owner, self.nonce, self.amount)?;
        Ok(Agreement { terms, layout: Registry::layout(self.registry) })
    }
}

impl Reshare {
    pub(crate) fn agreement(&self) -> Result<Agreement, TermsError> {
        let terms =
            Terms::read(self.fork, &self.withdrawal_credentials, self.owner, self.nonce, self.amount)?;
        Ok(Agreement { terms, layout: Registry::layout(self.registry) })
    }
}

/// The proofs of a committee, in its order.
pub type Proofs = List<SignedProof, { limits::OPERATORS }>;

/// A resign request with the committee's proofs.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ResignMessage {
    /// The committee.
    pub operators: Operators,
    /// The request.
    pub resign: Resign,
    /// The committee's proofs.
    pub proofs: Proofs,
}

/// A reshare request with the old proofs.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ReshareMessage {
    /// The request.
    pub reshare: Reshare,
    /// The old committee's proofs.
    pub proofs: Proofs,
}

/// Requests about many validators, signed by their owner.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SignedByOwner<T: ssz::Encode + ssz::Decode> {
    /// One for each validator.
    pub messages: List<T, { limits::VALIDATORS }>,
    /// The owner's signature: ECDSA, or in its contract's format.
    pub signature: ByteList<2048>,
}

extended_container! {
    /// An operator's output of a ceremony.
    pub struct Output {
        /// Id.
        pub operator: OperatorId,
        /// The ceremony.
        pub ceremony: CeremonyId,
        /// Partial signature of the deposit.
        pub deposit_signature: SignatureBytes,
        /// Partial signature of the owner and nonce.
        pub nonce_signature: SignatureBytes,
        /// Its share, encrypted to itself, and signed.
        pub proof: SignedProof,
    }
    since version 4 {
        /// The proof of possession of that share, over the ciphertext in `proof`.
        pub share_proof: Option<SignatureBytes>,
    }
}

/// Joins per-validator replies, each prefixed with its length: four bytes, big-endian.
pub fn join_replies(replies: &[Vec<u8>]) -> Vec<u8> {
    let mut joined = Vec::new();
    for reply in replies {
        // A reply is some thousand bytes.
        joined.extend_from_slice(&u32::try_from(reply.len()).unwrap_or(u32::MAX).to_be_bytes());
        joined.extend_from_slice(reply);
    }
    joined
}

/// Splits joined replies; `None` if they are truncated or exceed the validator limit.
pub fn split_replies(mut joined: &[u8]) -> Option<Vec<&[u8]>> {
    let mut replies = Vec::new();
    while !joined.is_empty() {
        let (len, rest) = joined.split_first_chunk::<4>()?;
        let (reply, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*len)).ok()?)?;
        replies.push(reply);
        joined = rest;
        if replies.len() > limits::VALIDATORS {
            return None;
        }
    }
    Some(replies)
}

/// A 32-byte hash that is not a beacon chain root.
pub(crate) type Hash = Root;
