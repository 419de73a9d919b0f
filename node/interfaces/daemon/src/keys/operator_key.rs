//! Reads and opens the file of the operator's RSA key.

use std::path::Path;

use anyhow::Context;
use common::Reporter;
use common::files::read_secret;
use common::parse_errors;
use crypto::keystore::{KeystoreError, OperatorKeyFile, Password};
use crypto::rsa::{OperatorPrivateKey, RsaError};

use crate::errors::usage;
use crate::keys::password;

/// Opens an operator key file with the password from its file, if one is configured.
///
/// # Errors
/// The file cannot be read or opened; the message names it.
pub fn open(
    path: &Path,
    password_file: Option<&Path>,
    out: impl Reporter + Copy,
) -> anyhow::Result<OperatorPrivateKey> {
    let file = parse(path)?;
    let password = password_file.map(|path| password::from_file(path, out)).transpose()?;
    file.open(password.as_ref()).with_context(|| match password_file {
        Some(password_file) => format!(
            "cannot decrypt operator key file {} with the password in {}",
            path.display(),
            password_file.display()
        ),
        None => format!("cannot decrypt operator key file {}", path.display()),
    })
}

/// As [`open`], but without a password file it asks at the terminal. `setting` names where such a file would
/// be given.
///
/// # Errors
/// As [`open`].
pub fn open_or_ask(
    path: &Path,
    password_file: Option<&Path>,
    setting: &str,
    out: impl Reporter + Copy,
) -> anyhow::Result<OperatorPrivateKey> {
    if password_file.is_none() && is_encrypted(path)? {
        return open_with(path, &password::existing(None, &path.display().to_string(), setting, out)?);
    }
    open(path, password_file, out)
}

/// Whether the file needs a password.
///
/// # Errors
/// It cannot be read, or is no operator key file.
pub fn is_encrypted(path: &Path) -> anyhow::Result<bool> {
    Ok(match parse(path)? {
        OperatorKeyFile::Encrypted(_) => true,
        OperatorKeyFile::Plain(_) => false,
    })
}

/// Opens an operator key file with a password.
///
/// # Errors
/// The file cannot be read or opened; the message names it.
pub fn open_with(path: &Path, password: &Password) -> anyhow::Result<OperatorPrivateKey> {
    parse(path)?.open(Some(password)).with_context(|| format!("operator key file {}", path.display()))
}

/// Reads an operator key file without opening it.
///
/// # Errors
/// It cannot be read, or is no operator key file.
pub fn parse(path: &Path) -> anyhow::Result<OperatorKeyFile> {
    if super::is_key_itself(&path.to_string_lossy()) && !path.exists() {
        return Err(usage(format!("the value given for the operator key file {}", super::NO_FILE)));
    }
    let text = read_secret(path)?.text;
    let file = OperatorKeyFile::parse(&text).map_err(unreadable);
    file.with_context(|| format!("{} is not an operator key file, or is damaged", path.display()))
}

/// Converts a keystore or operator key error, adding advice if the file is in the wrong format.
#[must_use]
pub fn unreadable(error: KeystoreError) -> anyhow::Error {
    if let KeystoreError::Json(error) = &error {
        return usage(format!("not a keystore: {}", parse_errors::json(error)));
    }
    if matches!(error, KeystoreError::OperatorKey(RsaError::Pem | RsaError::Base64)) {
        return usage(format!(
            "it contains no complete key in JSON, PEM (with BEGIN and END lines) or base64; {}",
            parse_errors::ADVICE
        ));
    }
    error.into()
}
