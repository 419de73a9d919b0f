//! The known answers for the proofs of possession in a registration, and the encodings of points that a registration must not have.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use crypto::bls::{self, PublicKey, SecretKey, Signature};
use crypto::share_proof::ProofSubject;
use serde::Deserialize;
use types::rules::Deployment;
use types::{Address, OperatorId, PublicKeyBytes, Root, SignatureBytes};

use crate::compare::check_root;
use crate::json::Hex;
use crate::published;
use crate::report::Family;

/// The folder of the file.
pub const FOLDER: &str = "share-proofs";

/// The one encoding that is of a valid key: the negative of the canonical one.
const OTHER_KEY: &str = "g1_sign_bit_flipped";

#[derive(Deserialize)]
struct File {
    vectors: Vec<Proof>,
    wrong_ciphersuite: WrongSignatures,
    encodings: BTreeMap<String, Encoding>,
}

#[derive(Deserialize)]
struct Proof {
    name: String,
    chain_id: u64,
    contract: Address,
    owner: Address,
    earlier_validator_added_events: u64,
    validator_public_key: Hex,
    share_secret_key: Hex,
    share_public_key: Hex,
    operator_id: OperatorId,
    encrypted_key: Hex,
    digest: Hex,
    signature: Hex,
}

/// Signatures of the share of the proof `base` that are made in another way.
#[derive(Deserialize)]
struct WrongSignatures {
    base: String,
    basic_ciphersuite_signature: Hex,
    sha3_digest_signature: Hex,
    unhashed_preimage_signature: Hex,
}

#[derive(Deserialize)]
struct Encoding {
    canonical: Option<Hex>,
    encoding: Hex,
}

/// Runs the file below `root`; `None` if its folder is not there.
///
/// # Errors
/// The file cannot be read.
pub fn family(root: &Path, wanted: impl Fn(&str) -> bool) -> Result<Option<Family>> {
    let folder = root.join(FOLDER);
    if !folder.is_dir() {
        return Ok(None);
    }
    let mut family = Family::new("share-proofs, known answers");
    family.absent = published::absent(FOLDER, "", |name| folder.join(format!("{name}.json")).is_file());
    if !family.absent.is_empty() || !wanted(FOLDER) {
        return Ok(Some(family));
    }
    family.found = 1;
    let file: File = serde_json::from_slice(&fs::read(folder.join("vectors.json"))?).context(FOLDER)?;
    for proof in &file.vectors {
        family.record(&proof.name, proof.check().into());
    }
    family.record("wrong_ciphersuite", file.wrong_ciphersuite.check(&file.vectors).into());
    for (name, encoding) in &file.encodings {
        family.record(name, encoding.check(name == OTHER_KEY).into());
    }
    Ok(Some(family))
}

impl Proof {
    fn subject(&self) -> Result<ProofSubject> {
        Ok(ProofSubject {
            deployment: Deployment { chain_id: self.chain_id, contract: self.contract },
            owner: self.owner,
            nonce: self.earlier_validator_added_events,
            validator: PublicKeyBytes::try_from(self.validator_public_key.0.as_slice())?,
        })
    }

    fn share_key(&self) -> Result<PublicKeyBytes> {
        Ok(PublicKeyBytes::try_from(self.share_public_key.0.as_slice())?)
    }

    fn message(&self) -> Result<Root> {
        Ok(self.subject()?.message(self.operator_id, &self.share_key()?, &self.encrypted_key.0))
    }

    fn is_proven_by(&self, Hex(signature): &Hex) -> Result<bool> {
        let signature = Signature::from_bytes(&SignatureBytes::try_from(signature.as_slice())?)?;
        Ok(bls::verify(&PublicKey::from_bytes(&self.share_key()?)?, self.message()?, &signature))
    }

    fn check(&self) -> Result<()> {
        check_root("digest", self.message()?, &self.digest)?;
        let share = SecretKey::from_be_bytes(self.share_secret_key.0.as_slice().try_into()?)?;
        let made = self.subject()?.prove(self.operator_id, &share, &self.encrypted_key.0);
        ensure!(made.0.as_slice() == self.signature.0, "another proof: {}", hex::encode(made.0));
        ensure!(self.is_proven_by(&self.signature)?, "the proof does not verify");
        Ok(())
    }
}

impl WrongSignatures {
    fn check(&self, proofs: &[Proof]) -> Result<()> {
        let base = proofs.iter().find(|proof| proof.name == self.base).context("no such proof")?;
        for wrong in [
            &self.basic_ciphersuite_signature,
            &self.sha3_digest_signature,
            &self.unhashed_preimage_signature,
        ] {
            ensure!(!base.is_proven_by(wrong)?, "{} verifies", hex::encode(&wrong.0));
        }
        Ok(())
    }
}

impl Encoding {
    fn check(&self, is_valid: bool) -> Result<()> {
        if let Some(canonical) = &self.canonical {
            ensure!(is_point(canonical)?, "the canonical encoding is refused");
        }
        ensure!(is_point(&self.encoding)? == is_valid, "accepted: {}", !is_valid);
        Ok(())
    }
}

/// Whether the bytes are a canonical key or signature of the subgroup.
fn is_point(Hex(bytes): &Hex) -> Result<bool> {
    if let Ok(key) = PublicKeyBytes::try_from(bytes.as_slice()) {
        return Ok(PublicKey::from_bytes(&key).is_ok());
    }
    let Ok(signature) = SignatureBytes::try_from(bytes.as_slice()) else {
        bail!("neither a key nor a signature")
    };
    Ok(Signature::from_bytes(&signature).is_ok_and(|point| point.in_subgroup()))
}
