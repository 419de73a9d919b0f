//! What a ceremony leaves on disk: a folder with a folder for each validator, and three files in each. With more than one validator the
//! same three are at the top too, for all of them. The form is that of `ssv-dkg`.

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
use rand::RngCore;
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
    /// For the deposit contract.
    pub deposit: Deposit,
    /// For the registry.
    pub shares: Item,
    /// For the next ceremony about this validator.
    pub proofs: Vec<SignedProof>,
}

/// Why files do not belong together.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MadeError {
    /// The deposit by itself.
    #[error("{DEPOSITS}: {0}")]
    Deposit(#[from] DepositError),
    /// The key shares by themselves.
    #[error("{KEYSHARES}: {0}")]
    Shares(#[from] VerifyError),
    /// Two validators.
    #[error("validator mismatch: {DEPOSITS} is for validator {0}, {KEYSHARES} is for another")]
    OtherValidator(PublicKeyBytes),
    /// Another number of proofs than operators.
    #[error("{PROOFS} has {0} proofs, expected one per operator")]
    ProofCount(usize),
    /// A proof that is not its operator's, or of another validator or owner.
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
        let encrypted: Vec<_> = proofs.iter().map(encrypted).collect();
        let operator = |member: &dkg::committee::Member| OperatorEntry {
            id: member.id,
            operator_key: String::from_utf8_lossy(&member.text).into_owned(),
        };
        let data = Data {
            owner_nonce: terms.nonce,
            owner_address: terms.owner,
            public_key: *key,
            operators: committee.members().iter().map(operator).collect(),
        };
        let payload = Payload {
            public_key: *key,
            operator_ids: committee.ids().collect(),
            shares_data: ShareBlob::join(&validator.nonce_signature, &share_keys, &encrypted).into(),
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
        let encrypted: Vec<_> = self.proofs.iter().map(encrypted).collect();
        let signature = ShareBlob::split(&payload.shares_data, self.proofs.len());
        let is_same = signature.is_some_and(|ShareBlob { signature, .. }| {
            ShareBlob::join(&signature, &share_keys, &encrypted) == payload.shares_data.as_ref()
        });
        if is_same { Ok(()) } else { Err(MadeError::OtherShares) }
    }
}

/// The share in a proof; zeros for one of another length, which fits nowhere.
fn encrypted(proof: &SignedProof) -> [u8; RSA_LEN] {
    proof.proof.encrypted_share.as_slice().try_into().unwrap_or([0; RSA_LEN])
}

/// One validator's key shares as a file of their own.
#[must_use]
pub fn keyshares(made: &ValidatorFiles) -> Keyshares {
    Keyshares::new(vec![made.shares.clone()], unix_millis())
}

/// Tries whether folders can be made in `parent`, before anybody is asked for anything. Nothing is left of it.
///
/// # Errors
/// The file system refuses.
pub fn can_write(parent: &Path) -> anyhow::Result<()> {
    let there = parent.ancestors().find(|folder| folder.exists()).unwrap_or(Path::new("."));
    let tried = there.join(format!(".ceremony-{:08x}", rand::rng().next_u32()));
    fs::create_dir(&tried)
        .and_then(|()| fs::remove_dir(&tried))
        .with_context(|| format!("cannot write the ceremony's files to {}", parent.display()))
}

/// Writes a ceremony's folder into `parent`, and returns its path. It appears under its name when all of it is on disk. The suffix keeps apart
/// what begins in the same millisecond.
///
/// # Errors
/// The file system refuses; then nothing is left.
pub fn write(parent: &Path, made: &[ValidatorFiles], suffix: &str) -> anyhow::Result<PathBuf> {
    create_folder(parent)?;
    // 2024-10-21T09:56:54.375Z
    let moment = time::iso8601(unix_millis()).trim_end_matches('Z').replace('T', "--").replace(':', "-");
    let name = format!("ceremony-{moment}{suffix}");
    let (hidden, folder) = (parent.join(format!(".{name}")), parent.join(&name));
    let written = write_all(&hidden, made).and_then(|()| Ok(publish_new(&hidden, &folder)?));
    if written.is_err() {
        // What cannot be removed either has a name that says what it is.
        let _ = fs::remove_dir_all(&hidden);
    }
    written.with_context(|| format!("cannot write the ceremony's files to {}", parent.display()))?;
    Ok(folder)
}

fn write_all(folder: &Path, made: &[ValidatorFiles]) -> anyhow::Result<()> {
    create_folder(folder)?;
    for one in made {
        let Data { owner_nonce, public_key, .. } = &one.shares.data;
        let own = folder.join(format!("{owner_nonce:06}-{public_key}"));
        create_folder(&own)?;
        write_three(&own, &[&one.deposit], &keyshares(one), &one.proofs)?;
    }
    if made.len() > 1 {
        let deposits: Vec<_> = made.iter().map(|one| &one.deposit).collect();
        let shares = Keyshares::new(made.iter().map(|one| one.shares.clone()).collect(), unix_millis());
        let proofs: Vec<_> = made.iter().map(|one| &one.proofs).collect();
        write_three(folder, &deposits, &shares, &proofs)?;
    }
    Ok(())
}

fn write_three(
    folder: &Path,
    deposits: &impl Serialize,
    shares: &Keyshares,
    proofs: &impl Serialize,
) -> anyhow::Result<()> {
    write_json(&folder.join(DEPOSITS), deposits)?;
    write_json(&folder.join(KEYSHARES), shares)?;
    write_json(&folder.join(PROOFS), proofs)?;
    Ok(File::open(folder)?.sync_all()?)
}

fn write_json(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(&serde_json::to_vec_pretty(value)?)?;
    file.write_all(b"\n")?;
    Ok(file.sync_all()?)
}
