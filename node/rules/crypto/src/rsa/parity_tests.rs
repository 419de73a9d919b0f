//! Keys that are not the usual one, against OpenSSL and ssv 2.3.
//!
//! OpenSSL's command line made each file of `fixtures/unusual`: a key for this test alone, then the
//! fingerprint, two signatures of [`MESSAGE`] and the encryption of [`SHARE`]. `fixtures/registered.txt` has
//! what ssv 2.3 made of texts of one key.

use super::private_key::Engine;
use super::tests::{MESSAGE, PRIVATE, PUBLIC, SHARE, SIGNATURE, share};
use super::*;
use pkcs8::der::asn1::{AnyRef, UintRef};
use pkcs8::der::{Encode as _, Tag};

const UNUSUAL: [&str; 4] = [
    include_str!("fixtures/unusual/bits-2047.txt"),
    // With the exponent 3. Its PSS encoding is a byte shorter than its modulus.
    include_str!("fixtures/unusual/bits-2041.txt"),
    include_str!("fixtures/unusual/three-primes.txt"),
    include_str!("fixtures/unusual/exponent-63-bits.txt"),
];

fn field(file: &str, name: &str) -> Vec<u8> {
    hex::decode(file.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim()).unwrap()
}

fn sequence_of(numbers: &[&[u8]]) -> Vec<u8> {
    let content: Vec<u8> =
        numbers.iter().flat_map(|bytes| UintRef::new(bytes).unwrap().to_der().unwrap()).collect();
    AnyRef::new(Tag::Sequence, &content).unwrap().to_der().unwrap()
}

/// Version, modulus, both exponents, both primes, and the three values for the Chinese remainder theorem.
fn numbers_of(text: &str) -> Vec<Vec<u8>> {
    let der = pem::unwrap(text).unwrap().1;
    let mut fields = numbers::sequence(&der).unwrap();
    (0..9).map(|_| numbers::next_number(&mut fields).unwrap().to_vec()).collect()
}

fn private_key(numbers: &[Vec<u8>]) -> Result<OperatorPrivateKey, RsaError> {
    let der = sequence_of(&numbers.iter().map(Vec::as_slice).collect::<Vec<_>>());
    OperatorPrivateKey::from_pem(&pem::wrap("RSA PRIVATE KEY", &der))
}

#[test]
fn unusual_keys_sign_and_verify_as_openssl_does() {
    for file in UNUSUAL {
        let key = OperatorPrivateKey::from_pem(file).unwrap();
        assert!(file.starts_with(key.to_pem().as_str()));
        let public = OperatorPublicKey::from_registered(key.public_key().to_base64().as_bytes()).unwrap();
        assert_eq!(public.fingerprint().to_vec(), field(file, "public "));
        let (signature, pss) = (field(file, "signature "), field(file, "pss "));
        assert_eq!(key.sign(MESSAGE).unwrap().to_vec(), signature);
        assert!(public.verify(MESSAGE, &signature) && public.verify_pss(MESSAGE, &pss));
        assert!(!public.verify(b"other", &signature) && !public.verify_pss(b"other", &pss));
        assert!(!public.verify(MESSAGE, &pss) && !public.verify_pss(MESSAGE, &signature));
        assert!(!public.verify(MESSAGE, &[0xff; RSA_LEN]) && !public.verify(MESSAGE, &signature[1..]));
        // The first bits of an encoding are random until they are cleared.
        for _ in 0..8 {
            assert!(public.verify_pss(MESSAGE, &key.sign_pss(MESSAGE).unwrap()));
        }
    }
}

#[test]
fn unusual_keys_are_given_shares_and_open_them() {
    let registered = share().public_key().to_bytes();
    for file in UNUSUAL {
        let key = OperatorPrivateKey::from_pem(file).unwrap();
        let [ours, again] = [(); 2].map(|()| encrypt_share(key.public_key(), &share()).unwrap());
        assert_ne!(ours, again);
        for ciphertext in [field(file, "ciphertext ").as_slice(), &ours] {
            assert_eq!(
                hex::encode(*key.decrypt_share(ciphertext, &registered).unwrap().0.to_be_bytes()),
                SHARE
            );
        }
        for len in [0, 245] {
            assert_eq!(
                *key.decrypt(&key.public_key().encrypt(&vec![0; len]).unwrap()).unwrap(),
                vec![0; len]
            );
        }
        for len in [246, 255, 257] {
            assert_eq!(key.public_key().encrypt(&vec![0; len]), Err(RsaError::Library));
        }
    }
}

#[test]
fn a_block_with_wrong_padding_does_not_decrypt() {
    let key = OperatorPrivateKey::from_pem(UNUSUAL[0]).unwrap();
    let opened = |changes: &[(usize, u8)]| {
        let mut block = [7; RSA_LEN];
        [(0, 0), (1, 2)].iter().chain(changes).for_each(|(place, byte)| block[*place] = *byte);
        key.decrypt(&key.public_key().numbers().unwrap().pow_public(&block).unwrap()).map(|text| text.len())
    };
    assert_eq!(opened(&[(10, 0), (20, 0)]), Some(245));
    for wrong in [&[][..], &[(9, 0), (20, 0)], &[(0, 1), (10, 0)], &[(1, 1), (10, 0)]] {
        assert_eq!(opened(wrong), None, "{wrong:?}");
    }
    assert!(key.decrypt(&[0xff; RSA_LEN]).is_none() && key.decrypt(&[1; RSA_LEN - 1]).is_none());
}

#[test]
fn the_library_computes_with_the_usual_key_and_we_with_what_it_refuses() {
    let whole = numbers_of(PRIVATE);
    assert!(matches!(private_key(&whole).unwrap().engine, Engine::Library { .. }));
    let bare = private_key(&whole[..6]).unwrap();
    assert!(matches!(bare.engine, Engine::Unusual(_)));
    assert_eq!(hex::encode(bare.sign(MESSAGE).unwrap()), SIGNATURE.trim());
}

#[test]
fn damage_to_any_number_of_a_key_is_found() {
    for text in [PRIVATE, UNUSUAL[0]] {
        for place in 1..9 {
            let mut numbers = numbers_of(text);
            *numbers[place].last_mut().unwrap() ^= 2;
            assert_eq!(private_key(&numbers).err(), Some(RsaError::Key), "number {place}");
        }
    }
}

#[test]
fn sizes_and_exponents_outside_the_bounds() {
    let read = |modulus: &[u8], exponent: &[u8]| {
        OperatorPublicKey::from_der(&sequence_of(&[modulus, exponent])).err()
    };
    assert_eq!(read(&[1; 256], &[3]), None);
    for (modulus, bits) in [(&[0xff; 255][..], 2_040), (&[1; 257], 2_049), (&[0xff; 8_192], 65_536)] {
        assert_eq!(read(modulus, &[3]), Some(RsaError::Size(bits)));
    }
    assert_eq!(read(&[2; 256], &[3]), Some(RsaError::Key));
    for exponent in [&[0][..], &[1], &[4], &[0x80, 0, 0, 0, 0, 0, 0, 1], &[1; 256]] {
        assert_eq!(read(&[1; 256], exponent), Some(RsaError::Exponent), "{exponent:?}");
    }
    assert_eq!(OperatorPublicKey::from_registered(&[b'A'; 40_000]), Err(RsaError::Pem));
}

#[test]
fn a_registered_text_is_the_key_that_the_go_node_reads_or_none() {
    let key = OperatorPublicKey::from_pem(PUBLIC).unwrap();
    let cases = include_str!("fixtures/registered.txt").lines().filter(|line| !line.starts_with('#'));
    let mut count = 0;
    for case in cases {
        let [reader, name, text] = case.split('|').collect::<Vec<_>>()[..] else { panic!("{case}") };
        let read = OperatorPublicKey::from_registered(
            text.replace("\\r", "\r").replace("\\n", "\n").replace("\\s", " ").as_bytes(),
        );
        assert_eq!(read.ok().as_ref(), (reader == "both").then_some(&key), "{name}");
        count += 1;
    }
    assert!(count > 20);
}
