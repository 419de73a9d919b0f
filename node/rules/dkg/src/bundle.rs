//! The messages that members of a ceremony send each other, each signed with its author's per-ceremony key.
//!
//! JSON with the names and indentation of `ssv-dkg` 3.1; hashes and signatures as in
//! `kyber share/dkg/structs.go`. On the wire an operator is an index: its id minus one.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use crypto::bls::{PublicKey, SecretKey, basic};
use serde::{Deserialize, Serialize};
use types::{OperatorId, PublicKeyBytes, SignatureBytes};

/// Separates one ceremony from another: the SHA-256 hash of its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionId(pub [u8; 32]);

/// A dealer's commitments, and an encrypted sub-share for each other member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deals {
    /// The sender.
    pub dealer: OperatorId,
    /// Commitments to coefficients.
    pub commitments: Vec<PublicKey>,
    /// One for each receiver but the dealer.
    pub deals: Vec<Deal>,
    /// The ceremony.
    pub session: SessionId,
    /// The dealer's signature.
    pub signature: SignatureBytes,
}

/// One deal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deal {
    /// Receiver.
    pub receiver: OperatorId,
    /// Sub-share.
    pub encrypted: Vec<u8>,
}

/// A member's verdict on received deals. Only complaints are sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Responses {
    /// The sender.
    pub receiver: OperatorId,
    /// Whether each dealer's deal is good.
    pub responses: Vec<(OperatorId, bool)>,
    /// The ceremony.
    pub session: SessionId,
    /// The sender's signature.
    pub signature: SignatureBytes,
}

/// Why text is not a valid bundle.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    /// Invalid JSON.
    #[error("unexpected JSON: {0}")]
    Json(String),
    /// A field is not a valid point, or has the wrong length.
    #[error("{0} is malformed")]
    Field(&'static str),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DealsText {
    deal: DealsBody,
    public: Option<Vec<String>>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DealsBody {
    dealer_index: u32,
    deals: Option<Vec<DealText>>,
    /// Always null: the commitments are beside this object.
    #[serde(default, skip_deserializing)]
    public: (),
    #[serde(rename = "SessionID")]
    session: Option<String>,
    signature: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DealText {
    share_index: u32,
    encrypted_share: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ResponsesText {
    share_index: u32,
    responses: Option<Vec<ResponseText>>,
    #[serde(rename = "SessionID")]
    session: Option<String>,
    signature: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ResponseText {
    dealer_index: u32,
    status: bool,
}

/// The empty bundle that new members send instead of deals, having no share yet.
#[must_use]
pub fn nothing_to_deal() -> Vec<u8> {
    encode_json(&DealsText { deal: DealsBody::default(), public: None })
}

impl Deals {
    /// Signs deals; they are put in the order of their receivers.
    #[must_use]
    pub fn sign(
        dealer: OperatorId,
        commitments: Vec<PublicKey>,
        mut deals: Vec<Deal>,
        session: SessionId,
        key: &SecretKey,
    ) -> Self {
        deals.sort_by_key(|deal| deal.receiver);
        let mut made = Self { dealer, commitments, deals, session, signature: SignatureBytes::default() };
        made.signature = basic::sign(key, &made.hash());
        made
    }

    /// Whether the key signed them.
    #[must_use]
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        basic::verify(key, &self.hash(), &self.signature)
    }

    fn hash(&self) -> [u8; 32] {
        let mut bytes = wire_index(self.dealer).to_be_bytes().to_vec();
        self.commitments.iter().for_each(|point| bytes.extend_from_slice(&point.to_bytes().0));
        for deal in &self.deals {
            bytes.extend_from_slice(&wire_index(deal.receiver).to_be_bytes());
            bytes.extend_from_slice(&deal.encrypted);
        }
        bytes.extend_from_slice(&self.session.0);
        sha256(&bytes)
    }

    /// The JSON text.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let deal = |deal: &Deal| DealText {
            share_index: wire_index(deal.receiver),
            encrypted_share: Some(STANDARD.encode(&deal.encrypted)),
        };
        let body = DealsBody {
            dealer_index: wire_index(self.dealer),
            deals: Some(self.deals.iter().map(deal).collect()),
            public: (),
            session: Some(STANDARD.encode(self.session.0)),
            signature: Some(STANDARD.encode(self.signature.0)),
        };
        let points = self.commitments.iter().map(|point| hex::encode(point.to_bytes().0));
        encode_json(&DealsText { deal: body, public: Some(points.collect()) })
    }

    /// Reads JSON text of at most 4096 bytes, the limit of the message around it.
    ///
    /// # Errors
    /// [`BundleError`].
    pub fn from_json(json: &[u8]) -> Result<Self, BundleError> {
        let DealsText { deal, public } = parse_json(json)?;
        let commitment = |text: String| {
            let bytes: PublicKeyBytes = text.parse().ok()?;
            PublicKey::from_bytes(&bytes).ok()
        };
        let commitments: Option<_> = public.unwrap_or_default().into_iter().map(commitment).collect();
        let mut deals = Vec::new();
        for DealText { share_index, encrypted_share } in deal.deals.unwrap_or_default() {
            let encrypted = STANDARD.decode(encrypted_share.unwrap_or_default());
            let encrypted = encrypted.map_err(|_| BundleError::Field("an encrypted share"))?;
            deals.push(Deal { receiver: operator_at_index(share_index), encrypted });
        }
        deals.sort_by_key(|deal| deal.receiver);
        Ok(Self {
            dealer: operator_at_index(deal.dealer_index),
            commitments: commitments.ok_or(BundleError::Field("a commitment"))?,
            deals,
            session: SessionId(decode_base64(deal.session, "the session id")?),
            signature: SignatureBytes(decode_base64(deal.signature, "the signature")?),
        })
    }
}

impl Responses {
    /// Signs complaints about these dealers.
    #[must_use]
    pub fn complain(receiver: OperatorId, about: &[OperatorId], session: SessionId, key: &SecretKey) -> Self {
        let mut responses: Vec<_> = about.iter().map(|dealer| (*dealer, false)).collect();
        responses.sort_unstable();
        let mut made = Self { receiver, responses, session, signature: SignatureBytes::default() };
        made.signature = basic::sign(key, &made.hash());
        made
    }

    /// Whether the key signed them.
    #[must_use]
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        basic::verify(key, &self.hash(), &self.signature)
    }

    /// The dealers that are complained about.
    pub fn complaints(&self) -> impl Iterator<Item = OperatorId> + '_ {
        self.responses.iter().filter(|(_, is_good)| !is_good).map(|(dealer, _)| *dealer)
    }

    fn hash(&self) -> [u8; 32] {
        let mut bytes = wire_index(self.receiver).to_be_bytes().to_vec();
        for (dealer, is_good) in &self.responses {
            bytes.extend_from_slice(&wire_index(*dealer).to_be_bytes());
            bytes.push(u8::from(*is_good));
        }
        bytes.extend_from_slice(&self.session.0);
        sha256(&bytes)
    }

    /// The JSON text.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let response = |(dealer, status): &(OperatorId, bool)| ResponseText {
            dealer_index: wire_index(*dealer),
            status: *status,
        };
        encode_json(&ResponsesText {
            share_index: wire_index(self.receiver),
            responses: Some(self.responses.iter().map(response).collect()),
            session: Some(STANDARD.encode(self.session.0)),
            signature: Some(STANDARD.encode(self.signature.0)),
        })
    }

    /// Reads JSON text of at most 4096 bytes, the limit of the message around it.
    ///
    /// # Errors
    /// [`BundleError`].
    pub fn from_json(json: &[u8]) -> Result<Self, BundleError> {
        let ResponsesText { share_index, responses, session, signature } = parse_json(json)?;
        let response = |text: ResponseText| (operator_at_index(text.dealer_index), text.status);
        let mut responses: Vec<_> = responses.unwrap_or_default().into_iter().map(response).collect();
        responses.sort_by_key(|(dealer, _)| *dealer);
        Ok(Self {
            receiver: operator_at_index(share_index),
            responses,
            session: SessionId(decode_base64(session, "the session id")?),
            signature: SignatureBytes(decode_base64(signature, "the signature")?),
        })
    }
}

/// The wire index: a valid operator id minus one.
fn wire_index(operator: OperatorId) -> u32 {
    u32::try_from(operator.0.saturating_sub(1)).unwrap_or(u32::MAX)
}

fn operator_at_index(index: u32) -> OperatorId {
    OperatorId(u64::from(index).saturating_add(1))
}

fn parse_json<'t, T: Deserialize<'t>>(json: &'t [u8]) -> Result<T, BundleError> {
    serde_json::from_slice(json).map_err(|error| BundleError::Json(error.to_string()))
}

fn decode_base64<const N: usize>(text: Option<String>, name: &'static str) -> Result<[u8; N], BundleError> {
    let bytes = STANDARD.decode(text.unwrap_or_default()).ok();
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or(BundleError::Field(name))
}

/// Encodes JSON with a one-space indent, as `ssv-dkg` 3.1 does. These types cannot fail to serialize.
fn encode_json(value: &impl Serialize) -> Vec<u8> {
    let mut out = Vec::new();
    let formatter = serde_json::ser::PrettyFormatter::with_indent(b" ");
    let mut serializer = serde_json::Serializer::with_formatter(&mut out, formatter);
    value.serialize(&mut serializer).map(|()| out).unwrap_or_default()
}

pub(crate) fn sha256(bytes: &[u8]) -> [u8; 32] {
    let mut out = [0; 32];
    out.copy_from_slice(aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes).as_ref());
    out
}
