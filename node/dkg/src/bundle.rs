//! What the members of a ceremony say to each other, each signed with the key that its author made for this ceremony.
//!
//! JSON with the reference's names and indentation; hashes and signatures as in `kyber share/dkg/structs.go`. On the wire an operator
//! is an index, its id less one.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use crypto::bls::{PublicKey, SecretKey, basic};
use serde::{Deserialize, Serialize};
use types::{OperatorId, PublicKeyBytes, SignatureBytes};

/// Separates one ceremony from another: the SHA-256 hash of its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionId(pub [u8; 32]);

/// A polynomial's commitments, and its value for each other member, encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deals {
    /// Whose polynomial.
    pub dealer: OperatorId,
    /// The points of its coefficients.
    pub commitments: Vec<PublicKey>,
    /// One for each receiver but the dealer.
    pub deals: Vec<Deal>,
    /// The ceremony.
    pub session: SessionId,
    /// The dealer's signature.
    pub signature: SignatureBytes,
}

/// One value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deal {
    /// For whom.
    pub receiver: OperatorId,
    /// The value.
    pub encrypted: Vec<u8>,
}

/// What a member thinks of the deals it got. Only complaints are sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Responses {
    /// Who speaks.
    pub receiver: OperatorId,
    /// Whether each dealer's deal is good.
    pub responses: Vec<(OperatorId, bool)>,
    /// The ceremony.
    pub session: SessionId,
    /// The speaker's signature.
    pub signature: SignatureBytes,
}

/// Why text is not a valid bundle.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    /// Not this JSON.
    #[error("unexpected JSON: {0}")]
    Json(String),
    /// A member that is no point, or bytes of another length.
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
    /// The points are beside this object, where they are text.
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

/// What new members of a committee send in place of deals: they have no share yet.
#[must_use]
pub fn nothing_to_deal() -> Vec<u8> {
    text(&DealsText { deal: DealsBody::default(), public: None })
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
        let mut bytes = index(self.dealer).to_be_bytes().to_vec();
        self.commitments.iter().for_each(|point| bytes.extend_from_slice(&point.to_bytes().0));
        for deal in &self.deals {
            bytes.extend_from_slice(&index(deal.receiver).to_be_bytes());
            bytes.extend_from_slice(&deal.encrypted);
        }
        bytes.extend_from_slice(&self.session.0);
        sha256(&bytes)
    }

    /// The JSON text.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let deal = |deal: &Deal| DealText {
            share_index: index(deal.receiver),
            encrypted_share: Some(STANDARD.encode(&deal.encrypted)),
        };
        let body = DealsBody {
            dealer_index: index(self.dealer),
            deals: Some(self.deals.iter().map(deal).collect()),
            public: (),
            session: Some(STANDARD.encode(self.session.0)),
            signature: Some(STANDARD.encode(self.signature.0)),
        };
        let points = self.commitments.iter().map(|point| hex::encode(point.to_bytes().0));
        text(&DealsText { deal: body, public: Some(points.collect()) })
    }

    /// Reads JSON text of at most 4096 bytes, the limit of the message around it.
    ///
    /// # Errors
    /// [`BundleError`].
    pub fn from_json(json: &[u8]) -> Result<Self, BundleError> {
        let DealsText { deal, public } = read(json)?;
        let commitment = |text: String| {
            let bytes: PublicKeyBytes = text.parse().ok()?;
            PublicKey::from_bytes(&bytes).ok()
        };
        let commitments: Option<_> = public.unwrap_or_default().into_iter().map(commitment).collect();
        let mut deals = Vec::new();
        for DealText { share_index, encrypted_share } in deal.deals.unwrap_or_default() {
            let encrypted = STANDARD.decode(encrypted_share.unwrap_or_default());
            let encrypted = encrypted.map_err(|_| BundleError::Field("an encrypted share"))?;
            deals.push(Deal { receiver: operator(share_index), encrypted });
        }
        deals.sort_by_key(|deal| deal.receiver);
        Ok(Self {
            dealer: operator(deal.dealer_index),
            commitments: commitments.ok_or(BundleError::Field("a commitment"))?,
            deals,
            session: SessionId(bytes(deal.session, "the session id")?),
            signature: SignatureBytes(bytes(deal.signature, "the signature")?),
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
        let mut bytes = index(self.receiver).to_be_bytes().to_vec();
        for (dealer, is_good) in &self.responses {
            bytes.extend_from_slice(&index(*dealer).to_be_bytes());
            bytes.push(u8::from(*is_good));
        }
        bytes.extend_from_slice(&self.session.0);
        sha256(&bytes)
    }

    /// The JSON text.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let response = |(dealer, status): &(OperatorId, bool)| ResponseText {
            dealer_index: index(*dealer),
            status: *status,
        };
        text(&ResponsesText {
            share_index: index(self.receiver),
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
        let ResponsesText { share_index, responses, session, signature } = read(json)?;
        let response = |text: ResponseText| (operator(text.dealer_index), text.status);
        let mut responses: Vec<_> = responses.unwrap_or_default().into_iter().map(response).collect();
        responses.sort_by_key(|(dealer, _)| *dealer);
        Ok(Self {
            receiver: operator(share_index),
            responses,
            session: SessionId(bytes(session, "the session id")?),
            signature: SignatureBytes(bytes(signature, "the signature")?),
        })
    }
}

/// A committee has no ids beyond 32 bits, nor zero.
fn index(operator: OperatorId) -> u32 {
    u32::try_from(operator.0.saturating_sub(1)).unwrap_or(u32::MAX)
}

fn operator(index: u32) -> OperatorId {
    OperatorId(u64::from(index).saturating_add(1))
}

fn read<'t, T: Deserialize<'t>>(json: &'t [u8]) -> Result<T, BundleError> {
    serde_json::from_slice(json).map_err(|error| BundleError::Json(error.to_string()))
}

fn bytes<const N: usize>(text: Option<String>, name: &'static str) -> Result<[u8; N], BundleError> {
    let bytes = STANDARD.decode(text.unwrap_or_default()).ok();
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or(BundleError::Field(name))
}

/// JSON with one space for each level, as the reference writes it. Nothing here can fail to be written.
fn text(value: &impl Serialize) -> Vec<u8> {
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
