//! Parses and verifies `deposit_data` files.
//!
//! A deposit is a key, withdrawal credentials, an amount and a signature. Roots and the fork version are
//! checked if a file has them; all other fields are ignored.

use std::path::{Path, PathBuf};

use common::files::FileError;
use common::{parse_errors, text};
use crypto::bls::{self, PublicKey, Signature};
use dkg::terms::{DepositError, LEAST_DEPOSIT, Terms, public_forks};
use serde::Deserialize;
use serde_json::value::RawValue;
use types::{Address, ForkVersion, PublicKeyBytes, Root, SignatureBytes};

use crate::{Error, Result};

/// The largest file that is read: some 80,000 deposits.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
/// The deposit function's selector.
const DEPOSIT_SELECTOR: &str = "0x22895118";

/// One deposit from a file. Untrusted until [`Self::verify`] succeeds.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub key: PublicKeyBytes,
    /// Zero if the file's value is malformed; the deposit then fails verification.
    pub credentials: Root,
    pub gwei: u64,
    /// A malformed field fails only this deposit, not the whole file.
    proof: Result<Proof, DepositError>,
}

/// Signature, fork and roots.
#[derive(Debug, Clone)]
struct Proof {
    signature: SignatureBytes,
    fork: Option<ForkVersion>,
    message_root: Option<Root>,
    data_root: Option<Root>,
}

/// A deposit's JSON fields. `0x` is optional.
#[derive(Deserialize)]
#[serde(expecting = "a deposit")]
struct Written {
    pubkey: String,
    withdrawal_credentials: String,
    /// Gwei, as a number or as text. The first two forms of ethdo call it `value`. Not parsed yet: a
    /// long list in its place would take many times its size.
    #[serde(alias = "value")]
    amount: Box<RawValue>,
    signature: String,
    fork_version: Option<String>,
    deposit_message_root: Option<String>,
    deposit_data_root: Option<String>,
}

/// The deposits of these files, in their order.
///
/// # Errors
/// [`Error::File`] for a file that cannot be read, [`Error::Argument`] for one that holds something else.
pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for path in paths {
        entries.extend(read_file(path)?);
    }
    Ok(entries)
}

fn read_file(path: &Path) -> Result<Vec<Entry>> {
    let text = text::read(path, MAX_FILE_BYTES)
        .map_err(|source| FileError::Io { what: format!("cannot read {}", path.display()), source })?;
    parse(&text).map_err(|why| {
        let file = path.display();
        Error::Argument(format!("{file} is not a deposit_data file (a JSON list of deposits): {why}"))
    })
}

fn parse(text: &str) -> Result<Vec<Entry>, String> {
    let written = if text.trim_start().starts_with('{') {
        serde_json::from_str::<Written>(text).map(|one| vec![one])
    } else {
        serde_json::from_str(text)
    };
    let written = written.map_err(|error| {
        if text.trim_start_matches(['[', '"', ' ', '\t', '\r', '\n']).starts_with(DEPOSIT_SELECTOR) {
            return "the file contains calldata, which lacks the amount: run ethdo without --raw".to_owned();
        }
        parse_errors::json(&error)
    })?;
    let entry = |(number, written): (u64, &Written)| {
        written.entry().map_err(|why| format!("in deposit {number}, {why}; regenerate the file"))
    };
    (1..).zip(&written).map(entry).collect()
}

impl Written {
    fn entry(&self) -> Result<Entry, &'static str> {
        let key = parse_field("pubkey", &self.pubkey).map_err(|_| "the pubkey is not 48 bytes in hex")?;
        let gwei = self.amount.get().trim_matches('"').parse::<u64>().ok();
        let gwei = gwei.ok_or("the amount is not a whole number of gwei")?;
        let (credentials, proof) = match parse_field("withdrawal_credentials", &self.withdrawal_credentials) {
            Ok(credentials) => (credentials, self.proof()),
            Err(error) => (Root::ZERO, Err(error)),
        };
        Ok(Entry { key, credentials, gwei, proof })
    }

    fn proof(&self) -> Result<Proof, DepositError> {
        Ok(Proof {
            signature: parse_field("signature", &self.signature)?,
            fork: parse_optional("fork_version", self.fork_version.as_deref())?,
            message_root: parse_optional("deposit_message_root", self.deposit_message_root.as_deref())?,
            data_root: parse_optional("deposit_data_root", self.deposit_data_root.as_deref())?,
        })
    }
}

fn parse_field<T: std::str::FromStr>(name: &'static str, text: &str) -> Result<T, DepositError> {
    text.to_ascii_lowercase().parse().map_err(|_| DepositError::Field(name))
}

fn parse_optional<T: std::str::FromStr>(
    name: &'static str,
    text: Option<&str>,
) -> Result<Option<T>, DepositError> {
    text.filter(|text| !text.is_empty()).map(|text| parse_field(name, text)).transpose()
}

impl Entry {
    /// Checks that the deposit contract would accept the deposit, and that it is signed for this genesis fork
    /// version. The caller must check that the amount and credentials are the intended ones.
    ///
    /// # Errors
    /// The reason, as text.
    pub(crate) fn verify(&self, fork: ForkVersion) -> Result<(), String> {
        let proof = self.proof.as_ref().map_err(ToString::to_string)?;
        if self.gwei < LEAST_DEPOSIT {
            return Err(format!("the amount of {} gwei is below the minimum deposit of 1 ETH", self.gwei));
        }
        let terms = terms(self.credentials, self.gwei, fork);
        if proof.message_root.is_some_and(|root| root != terms.deposit_message_root(self.key)) {
            return Err(DepositError::Root("deposit_message_root").to_string());
        }
        let is_for =
            |fork: &ForkVersion| is_signed(&self.key, self.credentials, self.gwei, &proof.signature, *fork);
        if !is_for(&fork) {
            let other = match proof.fork {
                Some(stated) => Some(stated).filter(is_for),
                None => public_forks().find(is_for),
            };
            return Err(other.map_or_else(
                || DepositError::Signature.to_string(),
                |other| format!("signed for another chain (fork version {other}): the stake would be lost"),
            ));
        }
        if proof.fork.is_some_and(|stated| stated != fork) {
            return Err(DepositError::Root("fork_version").to_string());
        }
        if proof.data_root.is_some_and(|root| root != terms.deposit_data_root(self.key, proof.signature)) {
            return Err(DepositError::Root("deposit_data_root").to_string());
        }
        Ok(())
    }
}

/// Whether the deposit's signature is valid for this genesis fork version.
pub(crate) fn is_signed(
    key: &PublicKeyBytes,
    credentials: Root,
    gwei: u64,
    signature: &SignatureBytes,
    fork: ForkVersion,
) -> bool {
    let (Ok(point), Ok(signature)) = (PublicKey::from_bytes(key), Signature::from_bytes(signature)) else {
        return false;
    };
    bls::verify(&point, terms(credentials, gwei, fork).deposit_signing_root(*key), &signature)
}

/// Owner and nonce are unused placeholders.
const fn terms(withdrawal_credentials: Root, amount: u64, fork: ForkVersion) -> Terms {
    Terms { fork, withdrawal_credentials, owner: Address::ZERO, nonce: 0, amount }
}

#[cfg(test)]
mod tests;
