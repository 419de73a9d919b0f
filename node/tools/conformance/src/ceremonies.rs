//! What key ceremonies of the reference left behind: deposits and proofs. Good ones verify, bad ones are refused for their reason.
//!
//! As with key shares, the files do not say what is expected of them, and the table here repeats the README beside them.

use std::fs;
use std::path::{Path, PathBuf};

use ::keyshares::Keyshares;
use anyhow::{Context, Result, ensure};
use crypto::rsa::OperatorPublicKey;
use dkg::proof::SignedProof;
use dkg::terms::{Deposit, DepositError};
use types::Address;

use crate::published;
use crate::refused::{self, Refused};
use crate::report::{Family, Outcome};

/// The folder of the files.
pub const FOLDER: &str = "keyshares/ssv-dkg";

/// Why a file is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// It has not the form.
    Form,
    /// No such chain.
    Chain,
    /// The validator's key is none.
    Key,
    /// The validator did not sign this deposit.
    DepositSignature,
    /// An operator did not sign this proof.
    ProofSignature,
    /// Another validator than the key shares beside it, or than the folder that is named after it.
    OtherValidator,
}

const REFUSED: [(&str, Reason); 7] = [
    ("ceremony-4/invalid_proofs", Reason::ProofSignature),
    ("wire/proofs-invalid", Reason::Form),
    ("validator-invalid/depositdata--invalid-fork", Reason::Chain),
    ("validator-invalid/depositdata--invalid-pubkey", Reason::Key),
    ("validator-invalid/depositdata--invalid-signature", Reason::DepositSignature),
    ("validator-invalid/results--incorrect-pubkey/*/deposit_data", Reason::OtherValidator),
    ("validator-invalid/results--invalid-deposit-data-signature/*/deposit_data", Reason::DepositSignature),
];

/// Runs the files below `root`; `None` if they are not there.
///
/// # Errors
/// The folder cannot be read.
pub fn family(root: &Path, wanted: impl Fn(&str) -> bool) -> Result<Option<Family>> {
    let folder = root.join(FOLDER);
    let Some(files) = refused::files(&folder)? else { return Ok(None) };
    let mut family = Family::new("key ceremonies, files of ssv-dkg");
    for (name, path) in files {
        let name = name.trim_end_matches(".json").to_owned();
        let file = name.rsplit('/').next().unwrap_or(&name);
        let judge = if file.contains("proofs") {
            judge_proofs
        } else if file.starts_with("deposit") {
            judge_deposits
        } else {
            if !file.starts_with("keyshares") {
                let why = "it lists operators or describes a request: there is nothing to verify";
                family.record(&name, Outcome::NotRun(why.to_owned()));
            }
            continue;
        };
        family.found += 1;
        if wanted(&name) {
            let expected = REFUSED.iter().find(|(refused, _)| is(&name, refused)).map(|(_, reason)| *reason);
            family.record(&name, judge(&path).and_then(|judged| refused::check(expected, judged)).into());
        }
    }
    family.absent = published::absent("ceremonies", "", |name| folder.join(format!("{name}.json")).is_file());
    Ok(Some(family))
}

/// Whether a name is that of the table, where `*` stands for a folder.
fn is(name: &str, pattern: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => name.starts_with(start) && name.ends_with(end),
        None => name == pattern,
    }
}

/// The key shares that were made together with a file.
fn beside(path: &Path) -> Result<Option<Keyshares>> {
    let file: PathBuf = path.with_file_name("keyshares.json");
    if file.is_file() { Ok(Some(Keyshares::read(&file)?)) } else { Ok(None) }
}

/// The key that the folder of one validator is named after: `002731-0x864f...`.
fn folder_of_one(path: &Path) -> Option<&str> {
    let name = path.parent()?.file_name()?.to_str()?;
    name.split_once("-0x").map(|(_, key)| key)
}

fn judge_deposits(path: &Path) -> Result<Refused<Reason>> {
    let deposits: Vec<Deposit> = match serde_json::from_slice(&fs::read(path)?) {
        Ok(deposits) => deposits,
        Err(error) => return Ok(Some((Some(Reason::Form), error.to_string()))),
    };
    ensure!(!deposits.is_empty(), "no deposit in it");
    let (shares, folder) = (beside(path)?, folder_of_one(path));
    for (at, deposit) in deposits.iter().enumerate() {
        // The owner is no part of a deposit; anybody does.
        let validator = match deposit.verify(Address::repeat_byte(1), 0) {
            Ok((validator, _)) => validator,
            Err(error) => return Ok(Some((reason(&error), error.to_string()))),
        };
        if folder.is_some_and(|key| *key != hex::encode(validator.0)) {
            return Ok(Some((Some(Reason::OtherValidator), format!("the deposit is for {validator}"))));
        }
        let item = shares.as_ref().map(|file| file.shares.get(at).context("more deposits than key shares"));
        if let Some(item) = item.transpose()?
            && item.data.public_key != validator
        {
            return Ok(Some((
                Some(Reason::OtherValidator),
                format!("key shares of {}", item.data.public_key),
            )));
        }
    }
    Ok(None)
}

const fn reason(error: &DepositError) -> Option<Reason> {
    match error {
        DepositError::Chain(_) => Some(Reason::Chain),
        DepositError::Key => Some(Reason::Key),
        DepositError::Signature | DepositError::NotASignature => Some(Reason::DepositSignature),
        DepositError::Field(_) | DepositError::Root(_) | DepositError::Terms(_) => None,
    }
}

/// Proofs of one validator, or of several. Their signatures are checked where key shares beside them name the operators.
fn judge_proofs(path: &Path) -> Result<Refused<Reason>> {
    let all = match SignedProof::of_validators(&fs::read(path)?) {
        Ok(all) => all,
        Err(error) => return Ok(Some((Some(Reason::Form), error.to_string()))),
    };
    let Some(shares) = beside(path)? else { return Ok(None) };
    ensure!(shares.shares.len() == all.len(), "proofs of {} validators", all.len());
    for (item, proofs) in shares.shares.iter().zip(&all) {
        ensure!(item.data.operators.len() == proofs.len(), "{} proofs", proofs.len());
        for (operator, proof) in item.data.operators.iter().zip(proofs) {
            let key: OperatorPublicKey = operator.operator_key.parse()?;
            if !proof.is_signed_by(&key) {
                return Ok(Some((Some(Reason::ProofSignature), format!("operator {}", operator.id))));
            }
        }
    }
    Ok(None)
}
