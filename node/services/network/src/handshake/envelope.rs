//! The signed envelope around NodeInfo: a libp2p signed envelope with the domain string `ssv` and the type
//! `ssv/nodeinfo`.
//!
//! Like ssv 2.3, we accept any type and any signer. The connection authenticates the peer, and its claims
//! are recorded for that peer alone.
//!
//! Source: ssv `network/records/node_info.go`, go-libp2p `core/record/envelope.go`.

use enr::k256::ecdsa::Signature;
use libp2p::core::SignedEnvelope;
use libp2p::identity::{Keypair, SigningError, ed25519, secp256k1};

use super::info::{InfoError, NodeInfo};
use crate::protobuf::{Malformed, Record, Value, fields, put_varint};

const DOMAIN: &str = "ssv";
const PAYLOAD_TYPE: &[u8] = b"ssv/nodeinfo";

/// Field numbers of the envelope and of its key.
mod field {
    pub const KEY: u64 = 1;
    pub const PAYLOAD_TYPE: u64 = 2;
    pub const PAYLOAD: u64 = 3;
    pub const SIGNATURE: u64 = 5;

    pub const KEY_TYPE: u64 = 1;
    pub const KEY_DATA: u64 = 2;
}

mod key_type {
    pub const RSA: u64 = 0;
    pub const ED25519: u64 = 1;
    pub const SECP256K1: u64 = 2;
    pub const ECDSA: u64 = 3;
}

/// Why an envelope cannot be signed or verified.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EnvelopeError {
    #[error("the network key cannot sign: {0}")]
    Sign(#[from] SigningError),
    #[error("not a signed envelope: {0}")]
    Decode(#[from] Malformed),
    #[error("the envelope's signature does not fit its key")]
    Signature,
    #[error(transparent)]
    Info(#[from] InfoError),
}

/// Signs our `NodeInfo`.
pub(crate) fn seal(key: &Keypair, info: &NodeInfo) -> Result<Vec<u8>, EnvelopeError> {
    seal_payload(key, info.encode()?)
}

pub(crate) fn seal_payload(key: &Keypair, payload: Vec<u8>) -> Result<Vec<u8>, EnvelopeError> {
    let envelope = SignedEnvelope::new(key, DOMAIN.into(), PAYLOAD_TYPE.to_vec(), payload)?;
    Ok(envelope.into_protobuf_encoding())
}

/// Verifies a peer's envelope.
pub(crate) fn open(bytes: &[u8]) -> Result<NodeInfo, EnvelopeError> {
    let (envelope, mut key) = (Record::read(bytes)?, Record::default());
    for field in fields(bytes) {
        if let (field::KEY, Value::Bytes(piece)) = field? {
            key.merge(piece)?;
        }
    }
    let (key_type, key) = key.number(field::KEY_TYPE).zip(key.bytes(field::KEY_DATA)).ok_or(Malformed)?;
    let [payload_type, payload, signature] = [field::PAYLOAD_TYPE, field::PAYLOAD, field::SIGNATURE]
        .map(|number| envelope.bytes(number).unwrap_or_default());
    let mut signed = Vec::new();
    for part in [DOMAIN.as_bytes(), payload_type, payload] {
        put_varint(&mut signed, part.len() as u64);
        signed.extend_from_slice(part);
    }
    // Protobuf enums have 32 bits.
    let fits = match key_type & u64::from(u32::MAX) {
        key_type::SECP256K1 => fits_secp256k1(key, &signed, signature),
        key_type::ED25519 => {
            ed25519::PublicKey::try_from_bytes(key).is_ok_and(|key| key.verify(&signed, signature))
        }
        // We cannot verify these. A check would keep nobody out, since any key may sign.
        key_type::RSA | key_type::ECDSA => true,
        _ => false,
    };
    if fits { Ok(NodeInfo::decode(payload)?) } else { Err(EnvelopeError::Signature) }
}

/// Verifies like Go, which also accepts a key in hybrid form (uncompressed, with another first byte) and a
/// high-s signature.
fn fits_secp256k1(key: &[u8], signed: &[u8], signature: &[u8]) -> bool {
    let key = if let [6 | 7, point @ ..] = key { &[&[4], point].concat() } else { key };
    let read = secp256k1::PublicKey::try_from_bytes(key).ok().zip(Signature::from_der(signature).ok());
    read.is_some_and(|(key, signature)| key.verify(signed, signature.normalize_s().to_der().as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::super::info::tests::example_a;
    use super::*;
    use crate::key::NetworkKey;

    const VECTOR_A: &str = concat!(
        "0a25080212210284bf7562262bbd6940085748f3be6afa52ae317155181ece31b66351ccffa4b0120c7373762f6e6f6465696e66",
        "6f1a9b017b22456e7472696573223a5b22222c2230783030303030303031222c227b5c224e6f646556657273696f6e5c223a5c22",
        "76312e302e305c222c5c22457865637574696f6e4e6f64655c223a5c225c222c5c22436f6e73656e7375734e6f64655c223a5c22",
        "5c222c5c225375626e6574735c223a5c2230303030303030303030303030303030303030303030303030303030303430305c227d",
        "225d7d2a473045022100edac0a578b07221222279dd023444435c6c0332ec9f683b9a1f473076f66eb14022049731befe4fc24bf",
        "05441cba4db3da3bc4587aaf7c539fb376e94484f0d28e15",
    );
    const VECTOR_B: &str = concat!(
        "0a2508021221037f3a82b9c83139f3e2c26850d688783ec779e7ca3f7824557d2e72af1f8ffeed120c7373762f6e6f6465696e66",
        "6f1aaa017b22456e7472696573223a5b22222c22307830783030303030353032222c227b5c224e6f646556657273696f6e5c223a",
        "5c22676574682f785c222c5c22457865637574696f6e4e6f64655c223a5c22676574682f785c222c5c22436f6e73656e7375734e",
        "6f64655c223a5c22707279736d2f785c222c5c225375626e6574735c223a5c223030303030303030303030303030303030303030",
        "3030303030303030303030305c227d225d7d2a473045022100b362c2d4f1a32ee3d1503bfa83019d9273bdfed12ba9fced1c3e16",
        "8848568b5202203e47cb6958f917613bf6022cf5b46ee1e1a628bee331e8ec1fa3acaa1f19d383",
    );

    fn counting_key() -> Keypair {
        let bytes = std::array::from_fn(|i| u8::try_from(i + 1).unwrap());
        NetworkKey::from_bytes(bytes).unwrap().keypair().unwrap()
    }

    #[test]
    fn worked_example_a_is_sealed_byte_for_byte_and_opened() {
        let key = counting_key();
        let sealed = seal(&key, &example_a()).unwrap();
        assert_eq!(hex::encode(&sealed), VECTOR_A);
        assert_eq!(open(&sealed).unwrap(), example_a());
        assert!(sealed.len() < 1024, "other implementations read at most 1024 bytes");
    }

    #[test]
    fn worked_example_b_is_opened() {
        let info = open(&hex::decode(VECTOR_B).unwrap()).unwrap();
        assert_eq!(info.network_id, "0x0x00000502");
        assert_eq!(info.metadata.unwrap().consensus_node, "prysm/x");
    }

    #[test]
    fn a_changed_byte_and_half_an_envelope_are_refused() {
        for key in [counting_key(), Keypair::ed25519_from_bytes([7; 32]).unwrap()] {
            let mut sealed = seal(&key, &example_a()).unwrap();
            assert_eq!(open(&sealed).unwrap(), example_a());
            assert!(matches!(open(&sealed[..20]), Err(EnvelopeError::Decode(_))));
            sealed[100] ^= 1;
            assert!(matches!(open(&sealed), Err(EnvelopeError::Signature)));
        }
    }
}
