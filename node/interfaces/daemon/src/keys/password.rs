//! Passwords: from a file, or typed at the terminal. Never from arguments or the environment.

use std::io::{self, IsTerminal};
use std::path::Path;

use anyhow::{Context, Result};
use common::Reporter;
use common::files::{Secret, read_secret};
use crypto::keystore::Password;
use zeroize::Zeroizing;

use crate::errors::usage;

/// The shortest password that a new key file is written with, in characters.
const MIN_LENGTH: usize = 8;

/// Reads a password file. Warns if others can read it, or other programs may parse it differently.
///
/// # Errors
/// The file cannot be read, or holds no password.
pub fn from_file(path: &Path, out: impl Reporter + Copy) -> Result<Password> {
    let file = read_secret(path)?;
    if let Some(warning) = file.check_mode(path, Secret::Password)? {
        out.note(format_args!("warning: {warning}"));
    }
    let password =
        Password::from_file_text(&file.text).with_context(|| format!("password file {}", path.display()))?;
    if let Some(what) = describe_pitfall(&file.text, &password) {
        out.note(format_args!(
            "warning: the password in {} {what}. If that is unintended, rewrite the file",
            path.display()
        ));
    }
    Ok(password)
}

/// Describes characters that count as part of the password, perhaps unexpectedly.
fn describe_pitfall(text: &str, password: &Password) -> Option<&'static str> {
    let text = text.trim();
    if password.is_padded() {
        return Some(
            "starts or ends with whitespace, which counts as part of the password; other programs may trim it",
        );
    }
    if text.contains('\n') {
        return Some("has several lines, which together count as one password");
    }
    if text.contains(['\u{a0}', '\u{200b}', '\u{200c}', '\u{200d}', '\u{2060}', '\u{feff}']) {
        return Some("contains an invisible character, as text copied from web pages can");
    }
    let is_quoted = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
    (is_quoted('"') || is_quoted('\''))
        .then_some("is enclosed in quotes, which count as part of the password")
}

/// The password of an existing file: from its password file, or asked for.
///
/// # Errors
/// As [`from_file`]; without a file, there must be a terminal.
pub fn existing(file: Option<&Path>, what: &str, flag: &str, out: impl Reporter + Copy) -> Result<Password> {
    match file {
        Some(path) => from_file(path, out),
        None => Ok(Password::new(&prompt_at_terminal(&format!("Password for {what}: "), flag)?)?),
    }
}

/// The password for a new file: from its password file, or asked for twice.
///
/// # Errors
/// As [`existing`]; a typed one may also be too short or typed differently the second time.
pub fn fresh(file: Option<&Path>, what: &str, flag: &str, out: impl Reporter + Copy) -> Result<Password> {
    if let Some(path) = file {
        return from_file(path, out);
    }
    let first = prompt_at_terminal(&format!("New password for {what}: "), flag)?;
    if first.chars().count() < MIN_LENGTH {
        return Err(usage(format!("the password must have at least {MIN_LENGTH} characters")));
    }
    let second = prompt_at_terminal("Repeat the password: ", flag)?;
    if *first != *second {
        return Err(usage("the passwords do not match; nothing was written"));
    }
    Ok(Password::new(&first)?)
}

fn prompt_at_terminal(prompt: &str, flag: &str) -> Result<Zeroizing<String>> {
    if !io::stdin().is_terminal() {
        return Err(usage(format!("cannot prompt for the password without a terminal: pass {flag} FILE")));
    }
    let typed =
        rpassword::prompt_password(common::escape::line(prompt)).context("the password could not be read")?;
    Ok(Zeroizing::new(typed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_sees_in_a_password_file_is_told() {
        for (text, expected) in [
            ("secret\n", None),
            ("two words\r\n\r\n", None),
            ("secret \n", Some("whitespace")),
            ("secret\nnote\n", Some("several lines")),
            ("\u{feff}secret\n", None),
            ("sec\u{200b}ret\n", Some("invisible character")),
            ("\"secret\"\n", Some("quotes")),
            ("\"\n", None),
        ] {
            // The BOM at the beginning is gone when a file has been read.
            let text = text.trim_start_matches('\u{feff}');
            let told = describe_pitfall(text, &Password::from_file_text(text).unwrap());
            assert_eq!(told.is_some(), expected.is_some(), "{text:?}: {told:?}");
            assert!(expected.is_none_or(|word| told.unwrap().contains(word)), "{text:?}: {told:?}");
        }
    }
}
