//! A public key's modulus and exponent: DER, and the public operation where `aws-lc-rs` lacks it.

use super::{RSA_LEN, RsaError};
use crypto_bigint::modular::{FixedMontyForm, FixedMontyParams};
use crypto_bigint::{Odd, U64, U2048};
use pkcs8::der::asn1::{AnyRef, UintRef};
use pkcs8::der::{Decode as _, Encode as _, Reader as _, SliceReader, Tag, Tagged as _};

/// The content of an AlgorithmIdentifier for RSA: `rsaEncryption`, and NULL for parameters.
const ALGORITHM: [u8; 13] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 1, 5, 0];
/// The DER prefix of a SHA-256 digest in a signature (RFC 8017, section 9.2).
const DIGEST_INFO: [u8; 19] =
    [0x30, 0x31, 0x30, 13, 6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 1, 5, 0, 4, 32];

/// A modulus of 256 bytes, and an odd exponent from 3 to 63 bits.
#[derive(Clone, Copy)]
pub(super) struct Numbers {
    modulus: Odd<U2048>,
    exponent: u64,
}

/// Reads the next DER element's content; its tag must match.
pub(super) fn next_element<'a>(reader: &mut SliceReader<'a>, tag: Tag) -> Result<&'a [u8], RsaError> {
    AnyRef::decode(reader).ok().filter(|any| any.tag() == tag).map(AnyRef::value).ok_or(RsaError::Key)
}

/// Reads the next DER element as an unsigned integer without leading zeros.
pub(super) fn next_number<'a>(reader: &mut SliceReader<'a>) -> Result<&'a [u8], RsaError> {
    UintRef::decode(reader).map(|number| number.as_bytes()).map_err(|_| RsaError::Key)
}

/// Returns a reader over the elements of the first DER sequence.
pub(super) fn sequence(der: &[u8]) -> Result<SliceReader<'_>, RsaError> {
    reader(next_element(&mut reader(der)?, Tag::Sequence)?)
}

fn reader(der: &[u8]) -> Result<SliceReader<'_>, RsaError> {
    SliceReader::new(der).map_err(|_| RsaError::Key)
}

fn encode_element(tag: Tag, content: &[u8]) -> Result<Vec<u8>, RsaError> {
    AnyRef::new(tag, content).and_then(|any| any.to_der()).map_err(|_| RsaError::Key)
}

impl Numbers {
    /// Parses a SubjectPublicKeyInfo as Go does: a sequence may have extra elements, but no bytes may follow
    /// the end.
    pub(super) fn from_spki(der: &[u8]) -> Result<Self, RsaError> {
        let mut whole = reader(der)?;
        let mut fields = reader(next_element(&mut whole, Tag::Sequence)?)?;
        let is_rsa = next_element(&mut fields, Tag::Sequence)?.starts_with(&ALGORITHM);
        match next_element(&mut fields, Tag::BitString)? {
            [0, key @ ..] if is_rsa && whole.is_finished() => Self::read(&mut sequence(key)?),
            _ => Err(RsaError::Key),
        }
    }

    /// Reads modulus and exponent, which follow each other in public and private keys.
    pub(super) fn read(fields: &mut SliceReader<'_>) -> Result<Self, RsaError> {
        let (modulus, exponent) = (next_number(fields)?, next_number(fields)?);
        if modulus.len() != RSA_LEN {
            let spare = modulus.first().map_or(0, |first| first.leading_zeros() as usize);
            return Err(RsaError::Size(modulus.len().saturating_mul(8).saturating_sub(spare)));
        }
        let modulus = Odd::new(U2048::from_be_slice(modulus)).into_option().ok_or(RsaError::Key)?;
        let exponent = exponent
            .iter()
            .try_fold(0_i64, |number, byte| number.checked_mul(256)?.checked_add(i64::from(*byte)));
        let exponent = exponent.map(i64::unsigned_abs).filter(|number| *number > 1 && number & 1 == 1);
        Ok(Self { modulus, exponent: exponent.ok_or(RsaError::Exponent)? })
    }

    /// Encodes the usual SubjectPublicKeyInfo DER.
    pub(super) fn to_spki(self) -> Result<Vec<u8>, RsaError> {
        let number =
            |bytes: &[u8]| UintRef::new(bytes).and_then(|number| number.to_der()).map_err(|_| RsaError::Key);
        let numbers = [number(&bytes_of(self.modulus.as_ref()))?, number(&self.exponent.to_be_bytes())?];
        let key = [vec![0], encode_element(Tag::Sequence, &numbers.concat())?].concat();
        let fields = [encode_element(Tag::Sequence, &ALGORITHM)?, encode_element(Tag::BitString, &key)?];
        encode_element(Tag::Sequence, &fields.concat())
    }

    pub(super) const fn modulus(&self) -> Odd<U2048> {
        self.modulus
    }

    /// Number of leading zero bits in the 256-byte modulus: 0 to 7.
    pub(super) fn spare_bits(&self) -> u32 {
        self.modulus.as_ref().leading_zeros()
    }

    /// Whether the number is below the modulus, as signatures and ciphertexts must be.
    pub(super) fn is_below_modulus(&self, number: &[u8; RSA_LEN]) -> bool {
        U2048::from_be_slice(number) < *self.modulus.as_ref()
    }

    /// `number^e mod n`, in a time that depends on the key alone; `None` when the number is not below the
    /// modulus.
    pub(super) fn pow_public(&self, number: &[u8; RSA_LEN]) -> Option<[u8; RSA_LEN]> {
        self.is_below_modulus(number).then(|| {
            let number = FixedMontyForm::new(
                &U2048::from_be_slice(number),
                &FixedMontyParams::new_vartime(self.modulus),
            );
            bytes_of(&number.pow_vartime(&U64::from_u64(self.exponent)).retrieve())
        })
    }
}

pub(super) fn bytes_of(number: &U2048) -> [u8; RSA_LEN] {
    let mut bytes = [0; RSA_LEN];
    bytes.copy_from_slice(number.to_be_bytes().as_ref());
    bytes
}

/// The padded block signed for a digest: EMSA-PKCS1-v1_5.
pub(super) fn signed_block(digest: &[u8; 32]) -> [u8; RSA_LEN] {
    const PADDING: usize = RSA_LEN - 3 - DIGEST_INFO.len() - 32;
    let mut block = [0; RSA_LEN];
    block.copy_from_slice(&[[0, 1].as_slice(), &[0xff; PADDING], &[0], &DIGEST_INFO, digest].concat());
    block
}
