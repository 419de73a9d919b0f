//! A ceremony's output, laid out as by `ssv-dkg` 3.1: a directory with three files for each validator. With
//! several validators, the top directory also has these three files for all of them.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use common::files::{create_folder, publish_new};
use common::time;
use common::time::unix_millis;
use crypto::rsa::{OperatorPublicKey, RSA_LEN};
use dkg::output::Validator;
use dkg::proof::SignedProof;
use dkg::terms::{Deposit, DepositError};
use keyshares::file::{Data, OperatorEntry, Payload};
use keyshares::verify::VerifyError;
use keyshares::{Item, Keyshares, ShareBlob};
use rand::Rng;
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};

/// Name of the file of deposits.
pub const DEPOSITS: &str = "deposit_data.json";
/// Name of the file of key shares.
pub const KEYSHARES: &str = "keyshares.json";
/// Name of the file of proofs.
pub const PROOFS: &str = "proofs.json";

/// One validator's files.
#[derive(Debug, Clone)]
pub struct ValidatorFiles {
    /// The deposit data.
    pub deposit: Deposit,
    /// The key shares.
    pub shares: Item,
    /// Proofs, for a later resign or reshare.
    pub proofs: Vec<SignedProof>,
}

/// Invalid validator files.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MadeError {
    /// Invalid deposit data.
    #[error("{DEPOSITS}: {0}")]
    Deposit(#[from] DepositError),
    /// The key shares are invalid.
    #[error("{KEYSHARES}: {0}")]
    Shares(#[from] VerifyError),
    /// Keys differ.
    #[error("validator mismatch: {DEPOSITS} is for validator {0}, {KEYSHARES} is for another")]
    OtherValidator(PublicKeyBytes),
    /// Not exactly one proof per operator.
    #[error("{PROOFS} has {0} proofs, expected one per operator")]
    ProofCount(usize),
    /// A proof has a bad signature, or is for another validator or owner.
    #[error("{PROOFS}: the proof of operator {0} has a bad signature, or is for another validator or owner")]
    Proof(OperatorId),
    /// Other shares.
    #[error("{PROOFS} and {KEYSHARES} have different shares")]
    OtherShares,
}

impl ValidatorFiles {
    /// The files of a finished ceremony.
    #[must_use]
    pub fn of(validator: &Validator, network: &str) -> Self {
        let Validator { committee, terms, key, proofs, .. } = validator;
        let share_keys: Vec<_> = proofs.iter().map(|proof| proof.proof.share_key).collect();
        let encrypted: Vec<_> = proofs.iter().map(encrypted_share).collect();
        let operator = |member: &dkg::committee::Member| OperatorEntry {
            id: member.id,
            operator_key: String::from_utf8_lossy(&member.text).into_owned(),
        };
        let data = Data {
            owner_nonce: terms.nonce,
            owner_address: terms.owner,
            public_key: *key,
            operators: committee.members().iter().map(operator).collect(),
            layout: validator.layout,
        };
        let mut shares_data = ShareBlob::join(&validator.nonce_signature, &share_keys, &encrypted);
        shares_data.extend(validator.share_proofs.iter().flat_map(|proof| proof.0));
        let payload = Payload {
            public_key: *key,
            operator_ids: committee.ids().collect(),
            shares_data: shares_data.into(),
        };
        Self {
            deposit: terms.deposit(*key, validator.deposit_signature, network),
            shares: Item { data, payload },
            proofs: proofs.clone(),
        }
    }

    /// Checks each file, and all against each other.
    ///
    /// # Errors
    /// [`MadeError`].
    pub fn verify(&self) -> Result<(), MadeError> {
        let Item { data, payload } = &self.shares;
        let (validator, _) = self.deposit.verify(data.owner_address, data.owner_nonce)?;
        if validator != data.public_key {
            return Err(MadeError::OtherValidator(validator));
        }
        self.shares.verify()?;
        if self.proofs.len() != data.operators.len() {
            return Err(MadeError::ProofCount(self.proofs.len()));
        }
        for (operator, signed) in data.operators.iter().zip(&self.proofs) {
            let proof = &signed.proof;
            let key = operator.operator_key.parse::<OperatorPublicKey>();
            let is_own = key.is_ok_and(|key| signed.is_signed_by(&key));
            if !is_own || proof.validator != validator || proof.owner != data.owner_address {
                return Err(MadeError::Proof(operator.id));
            }
        }
        let share_keys: Vec<_> = self.proofs.iter().map(|proof| proof.proof.share_key).collect();
        let encrypted: Vec<_> = self.proofs.iter().map(encrypted_share).collect();
        let signature = ShareBlob::split(&payload.shares_data, self.proofs.len());
        let is_same = signature.is_some_and(|ShareBlob { signature, .. }| {
            payload.shares_data.starts_with(&ShareBlob::join(&signature, &share_keys, &encrypted))
        });
        if is_same { Ok(()) } else { Err(MadeError::OtherShares) }
    }
}

/// A proof's encrypted share; zeros (matching none) if its length is wrong.
fn encrypted_share(proof: &SignedProof) -> [u8; RSA_LEN] {
    proof.proof.encrypted_share.as_slice().try_into().unwrap_or([0; RSA_LEN])
}

/// One validator's key shares as a file of their own.
#[must_use]
pub fn keyshares(made: &ValidatorFiles) -> Keyshares {
    Keyshares::new(vec![made.shares.clone()], as_go_writes(unix_millis()))
}

/// A time that does not end in 0. Go drops such digits, and an operator of `ssv-dkg` 4 refuses a file that it
/// would not write back byte for byte.
const fn as_go_writes(unix_millis: u64) -> u64 {
    unix_millis | 1
}

/// Checks, before any operator is contacted, that directories can be made in `parent`. Leaves nothing behind.
///
/// # Errors
/// The file system refuses.
pub fn can_write(parent: &Path) -> anyhow::Result<()> {
    let there = parent.ancestors().find(|dir| dir.exists()).unwrap_or(Path::new("."));
    let tried = there.join(format!(".ceremony-{:08x}", rand::rng().next_u32()));
    fs::create_dir(&tried)
        .and_then(|()| fs::remove_dir(&tried))
        .with_context(|| format!("cannot write the ceremony's files to {}", parent.display()))
}

/// Writes a ceremony's directory into `parent` atomically, and returns its path. `suffix` distinguishes
/// ceremonies that are written in the same millisecond.
///
/// # Errors
/// The file system refuses; then nothing is left.
pub fn write(parent: &Path, made: &[ValidatorFiles], suffix: &str) -> anyhow::Result<PathBuf> {
    create_folder(parent)?;
    // 2024-10-21T09:56:54.375Z
    let moment = time::iso8601(unix_millis()).trim_end_matches('Z').replace('T', "--").replace(':', "-");
    let name = format!("ceremony-{moment}{suffix}");
    let (hidden, dir) = (parent.join(format!(".{name}")), parent.join(&name));
    let written = write_all(&hidden, made).and_then(|()| Ok(publish_new(&hidden, &dir)?));
    if written.is_err() {
        // Best effort: a leftover is recognisable by its name.
        let _ = fs::remove_dir_all(&hidden);
    }
    written.with_context(|| format!("cannot write the ceremony's files to {}", parent.display()))?;
    Ok(dir)
}

fn write_all(dir: &Path, made: &[ValidatorFiles]) -> anyhow::Result<()> {
    create_folder(dir)?;
    for one in made {
        let Data { owner_nonce, public_key, .. } = &one.shares.data;
        let own = dir.join(format!("{owner_nonce:06}-{public_key}"));
        create_folder(&own)?;
        write_file_set(&own, &[&one.deposit], &keyshares(one), &one.proofs)?;
    }
    if made.len() > 1 {
        let deposits: Vec<_> = made.iter().map(|one| &one.deposit).collect();
        let shares = Keyshares::new(made.iter().map(|one| one.shares.clone()).collect(), unix_millis());
        let proofs: Vec<_> = made.iter().map(|one| &one.proofs).collect();
        write_file_set(dir, &deposits, &shares, &proofs)?;
    }
    Ok(())
}

fn write_file_set(
    dir: &Path,
    deposits: &impl Serialize,
    shares: &Keyshares,
    proofs: &impl Serialize,
) -> anyhow::Result<()> {
    write_json(&dir.join(DEPOSITS), deposits)?;
    write_json(&dir.join(KEYSHARES), shares)?;
    write_json(&dir.join(PROOFS), proofs)?;
    Ok(File::open(dir)?.sync_all()?)
}

fn write_json(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(&serde_json::to_vec_pretty(value)?)?;
    file.write_all(b"\n")?;
    Ok(file.sync_all()?)
}
