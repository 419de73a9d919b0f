//! Private keys that ssv 2.3 accepts and `aws-lc-rs` refuses: a modulus below 2,048 bits, more than two
//! primes, or no values for the Chinese remainder theorem.
//!
//! The exponentiation is that of `crypto-bigint`, whose time and addresses depend on neither base nor
//! exponent. So nothing is blinded, as in Go's standard library. Every result is checked with the public key
//! before it is returned: one wrong CRT half would leak a prime.

use super::numbers::{self, Numbers, bytes_of};
use super::{RSA_LEN, RsaError};
use crypto_bigint::modular::{FixedMontyForm, FixedMontyParams};
use crypto_bigint::{Odd, U1024, U2048};
use zeroize::Zeroizing;

const HALF: usize = RSA_LEN / 2;
/// Minimum padding of an encrypted block, in bytes.
pub(super) const MIN_PADDING: usize = 8;

type Secret<const N: usize> = Zeroizing<[u8; N]>;

/// A private key as its numbers.
pub(super) struct UnusualKey {
    public: Numbers,
    exponent: Secret<RSA_LEN>,
    /// CRT values, four times as fast: p, q, their exponents, and q's inverse. `None` unless the key has two
    /// primes of up to 1,024 bits.
    halves: Option<[Secret<HALF>; 5]>,
}

fn padded<const N: usize>(number: &[u8]) -> Option<Secret<N>> {
    let mut bytes = Zeroizing::new([0; N]);
    bytes.get_mut(N.checked_sub(number.len())?..)?.copy_from_slice(number);
    Some(bytes)
}

impl UnusualKey {
    /// Parses PKCS#1, and checks it by signing.
    pub(super) fn from_pkcs1(der: &[u8]) -> Result<Self, RsaError> {
        let mut fields = numbers::sequence(der)?;
        let has_two_primes = numbers::next_number(&mut fields)? == [0];
        let public = Numbers::read(&mut fields)?;
        let exponent = padded(numbers::next_number(&mut fields)?).ok_or(RsaError::Key)?;
        let mut half = || padded(numbers::next_number(&mut fields).ok()?);
        let mut all = || Some([half()?, half()?, half()?, half()?, half()?]);
        let halves = all().filter(|_| has_two_primes);
        // A damaged file is refused, even where the damage is in a number that would not be used.
        let trial = numbers::signed_block(&[0; 32]);
        let mut key = Self { public, exponent, halves: None };
        key.pow_private(&trial).ok_or(RsaError::Key)?;
        key.halves = halves;
        key.pow_private(&trial).ok_or(RsaError::Key)?;
        Ok(key)
    }

    pub(super) const fn public(&self) -> Numbers {
        self.public
    }

    /// `number^d mod n`; `None` for a number that is not below the modulus, or a wrong result.
    pub(super) fn pow_private(&self, number: &[u8; RSA_LEN]) -> Option<Secret<RSA_LEN>> {
        if !self.public.is_below_modulus(number) {
            return None;
        }
        let root = match &self.halves {
            Some(halves) => pow_by_crt(number, halves)?,
            None => {
                let modulus = FixedMontyParams::new_vartime(self.public.modulus());
                let number = FixedMontyForm::new(&U2048::from_be_slice(number), &modulus);
                number.pow(&U2048::from_be_slice(self.exponent.as_slice())).retrieve()
            }
        };
        let root = Zeroizing::new(bytes_of(&root));
        (self.public.pow_public(&root)? == *number).then_some(root)
    }

    /// Decrypts RSAES-PKCS1-v1_5. Scans the whole block, even if malformed.
    pub(super) fn decrypt(&self, ciphertext: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let block = self.pow_private(ciphertext.try_into().ok()?)?;
        let [first, second, rest @ ..] = &*block;
        let (mut padding, mut goes_on) = (0_usize, 1);
        for byte in rest {
            goes_on &= usize::from(*byte != 0);
            padding = padding.wrapping_add(goes_on);
        }
        let is_sound = (*first == 0) & (*second == 2) & (goes_on == 0) & (padding >= MIN_PADDING);
        is_sound.then(|| Zeroizing::new(rest.get(padding.wrapping_add(1)..).unwrap_or_default().to_vec()))
    }
}

/// Garner's form of the Chinese remainder theorem (RFC 8017, section 5.1.2).
fn pow_by_crt(number: &[u8; RSA_LEN], halves: &[Secret<HALF>; 5]) -> Option<U2048> {
    let [p, q, of_p, of_q, inverse] = halves.each_ref().map(|half| U1024::from_be_slice(half.as_slice()));
    let (high, low) = number.split_at(HALF);
    let modulo = |prime| Odd::new(prime).into_option().map(FixedMontyParams::new);
    let root = |prime: &FixedMontyParams<{ U1024::LIMBS }>, exponent: &U1024| {
        let [high, low] = [high, low].map(|half| FixedMontyForm::new(&U1024::from_be_slice(half), prime));
        // Montgomery's form of 2^1024 is its square.
        let shift = FixedMontyForm::from_montgomery(*prime.r2(), prime);
        high.mul(&shift).add(&low).pow(exponent)
    };
    let (modulo_p, modulo_q) = (modulo(p)?, modulo(q)?);
    let (first, second) = (root(&modulo_p, &of_p), root(&modulo_q, &of_q).retrieve());
    let [reduced, inverse] = [second, inverse].map(|number| FixedMontyForm::new(&number, &modulo_p));
    let times: U2048 = first.sub(&reduced).mul(&inverse).retrieve().resize();
    Some(times.wrapping_mul(&q).wrapping_add(&second.resize()))
}
