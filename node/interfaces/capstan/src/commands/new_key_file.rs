//! The encrypted operator key and its password that `init` and `import` put beside a configuration.

use std::path::Path;

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use common::files;
use crypto::keystore::{OperatorKeyFile, Password, encrypt_operator_key};
use crypto::rsa::OperatorPrivateKey;
use daemon::keys::{operator_key, password};
use zeroize::Zeroizing;

use crate::output::Output;

/// The name of the key's file.
pub(super) const KEY: &str = "operator.json";
/// The name of the password's file.
pub(super) const PASSWORD: &str = "operator.pass";

/// Encrypts `key` for the directory `dir`, and returns the files' names and contents in the order of writing.
/// The password is that of `password_file`, the one in `dir`, or a random one. What an earlier run has
/// written is returned as it is, so that a command can be repeated.
pub(super) fn encrypted(
    key: &OperatorPrivateKey,
    password_file: Option<&Path>,
    dir: &Path,
    out: Output,
) -> Result<[(&'static str, Zeroizing<String>); 2]> {
    let here = dir.join(PASSWORD);
    let (password, password_text) = match password_file.or(here.exists().then_some(&here)) {
        Some(file) => (password::from_file(file, out)?, files::read_secret(file)?.text),
        None => {
            let secret = Zeroizing::new(rand::random::<[u8; 24]>());
            let text = Zeroizing::new(BASE64_STANDARD.encode(secret.as_slice()));
            (Password::new(&text)?, text)
        }
    };
    let key_text = if holds(&dir.join(KEY), key, &password) {
        files::read_secret(&dir.join(KEY))?.text
    } else {
        Zeroizing::new(format!("{}\n", encrypt_operator_key(key, &password, &mut rand::rng())?))
    };
    // A key whose password was never written would be lost.
    Ok([(PASSWORD, password_text), (KEY, key_text)])
}

/// Whether `file` is `key`, encrypted with `password`.
fn holds(file: &Path, key: &OperatorPrivateKey, password: &Password) -> bool {
    let Ok(file @ OperatorKeyFile::Encrypted(_)) = operator_key::parse(file) else { return false };
    file.open(Some(password)).is_ok_and(|there| there.public_key() == key.public_key())
}

/// Tells that the original of a key that was encrypted here is still open to whoever reads it.
pub(super) fn note_plain_original(original: &Path, out: Output) {
    out.note(format_args!(
        "the operator key is encrypted in {KEY}, with the password in {PASSWORD}: keep a copy of both. {} still holds it in the \
         clear: remove it there once you have decided to stay with Capstan",
        original.display()
    ));
}
