//! An operator's proof that it took part, and all it needs to find its share again.

use serde::{Deserialize, Serialize};
use ssz_derive::{Decode, Encode};
use tree_hash_derive::TreeHash;
use types::{Address, ByteList, PublicKeyBytes, TreeHash};

use crypto::rsa::{OperatorPublicKey, RSA_LEN};

/// What an operator signs at the end of a ceremony.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, TreeHash)]
pub struct Proof {
    /// The validator's key.
    pub validator: PublicKeyBytes,
    /// The operator's share, encrypted to itself.
    pub encrypted_share: ByteList<512>,
    /// The share's public key.
    pub share_key: PublicKeyBytes,
    /// The owner, who may request resign and reshare.
    pub owner: Address,
}

/// A proof with the operator's RSA-PSS signature of its root.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SignedProof {
    /// The proof.
    pub proof: Proof,
    /// The signature.
    pub signature: [u8; RSA_LEN],
}

impl SignedProof {
    /// Whether this operator signed it.
    #[must_use]
    pub fn is_signed_by(&self, operator: &OperatorPublicKey) -> bool {
        operator.verify_pss(self.proof.tree_hash_root().as_slice(), &self.signature)
    }

    /// Whether it is about this validator of this owner.
    pub(crate) fn is_of(&self, owner: Address, validator: PublicKeyBytes) -> bool {
        self.proof.owner == owner && self.proof.validator == validator
    }

    /// Parses a `proofs.json` into each validator's proofs. A single validator's file is a flat list.
    ///
    /// # Errors
    /// The JSON is invalid.
    pub fn of_validators(json: &[u8]) -> serde_json::Result<Vec<Vec<Self>>> {
        // Detect the layout first, so that a parse error refers to that layout.
        let is_of_many = json.iter().filter(|byte| !byte.is_ascii_whitespace()).nth(1) == Some(&b'[');
        if is_of_many {
            serde_json::from_slice(json)
        } else {
            serde_json::from_slice(json).map(|proofs| vec![proofs])
        }
    }
}

/// The form of `proofs.json`: hex without `0x`.
#[derive(Serialize, Deserialize)]
struct SignedText {
    proof: Text,
    signature: String,
}

#[derive(Serialize, Deserialize)]
struct Text {
    validator: String,
    encrypted_share: String,
    share_pub: String,
    owner: String,
}

impl Serialize for SignedProof {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let proof = Text {
            validator: hex::encode(self.proof.validator.0),
            encrypted_share: hex::encode(&self.proof.encrypted_share),
            share_pub: hex::encode(self.proof.share_key.0),
            owner: hex::encode(self.proof.owner),
        };
        SignedText { proof, signature: hex::encode(self.signature) }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SignedProof {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error;
        let SignedText { proof, signature } = SignedText::deserialize(deserializer)?;
        let mut signed = [0; RSA_LEN];
        hex::decode_to_slice(strip_0x(&signature), &mut signed)
            .map_err(|_| D::Error::custom("signature: expected 256 bytes in hex"))?;
        let encrypted = hex::decode(strip_0x(&proof.encrypted_share))
            .map_err(|_| D::Error::custom("encrypted_share: not hexadecimal"))?;
        let mut owner = [0; 20];
        hex::decode_to_slice(strip_0x(&proof.owner), &mut owner)
            .map_err(|_| D::Error::custom("owner: expected an address in hex"))?;
        let key = |name: &str, text: &str| {
            text.parse::<PublicKeyBytes>().map_err(|error| D::Error::custom(format!("{name}: {error}")))
        };
        let proof = Proof {
            validator: key("validator", &proof.validator)?,
            encrypted_share: ByteList::new(encrypted).map_err(D::Error::custom)?,
            share_key: key("share_pub", &proof.share_pub)?,
            owner: Address::from(owner),
        };
        Ok(Self { proof, signature: signed })
    }
}

fn strip_0x(text: &str) -> &str {
    text.strip_prefix("0x").unwrap_or(text)
}
