//! PEM armour with 64-column base64, LF line ends and a final LF.

use super::RsaError;
use base64::engine::GeneralPurpose;
use base64::engine::general_purpose::{PAD, STANDARD};
use base64::{Engine, alphabet};
use zeroize::Zeroizing;

/// Columns of a base64 line.
const COLUMNS: usize = 64;
/// Longest PEM text accepted; a key of 8192 bits has about 6.5 kB.
const MAX_LEN: usize = 16 * 1024;

/// Base64 as in Go, which ignores the last digit's unused bits.
const GO_BASE64: GeneralPurpose =
    GeneralPurpose::new(&alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// Puts DER into armour with this label.
pub(super) fn wrap(label: &str, der: &[u8]) -> Zeroizing<String> {
    let body = Zeroizing::new(STANDARD.encode(der));
    // Reserved in full, so that no half-written copy of a secret stays behind in freed memory.
    let mut text = Zeroizing::new(String::with_capacity(body.len().saturating_mul(2).saturating_add(128)));
    text.push_str(&format!("-----BEGIN {label}-----\n"));
    let mut rest = body.as_str();
    while !rest.is_empty() {
        let (line, tail) = rest.split_at(rest.len().min(COLUMNS));
        text.push_str(line);
        text.push('\n');
        rest = tail;
    }
    text.push_str(&format!("-----END {label}-----\n"));
    text
}

/// Returns the label and DER of the first PEM block. Line ends and white space inside are ignored.
///
/// # Errors
/// [`RsaError::Pem`] if there is no block, or its two labels differ.
pub(super) fn unwrap(text: &str) -> Result<(&str, Zeroizing<Vec<u8>>), RsaError> {
    let parse = || {
        let (_, rest) = text.split_once("-----BEGIN ")?;
        let (label, rest) = rest.split_once("-----")?;
        let (body, rest) = rest.split_once("-----END ")?;
        let (end, _) = rest.split_once("-----")?;
        (label == end).then_some((label, body))
    };
    let (label, body) =
        Some(text).filter(|text| text.len() <= MAX_LEN).and_then(|_| parse()).ok_or(RsaError::Pem)?;
    // Keep the headers of a password-protected key, to tell it from a damaged key.
    let body = if body.contains(",ENCRYPTED") {
        body.as_bytes()
    } else {
        without_headers(body.trim_start().as_bytes())
    };
    Ok((label, decode(body, b" \t\r\n\x0c").ok_or(RsaError::Pem)?))
}

/// Extracts a registered key's DER, where ssv 2.3 to 2.5 agree on it. Stricter than [`unwrap`]
/// on purpose: a node that parses a different key from a text than its peers do rejects the messages they
/// relay, and is rejected by them.
///
/// Go releases differ in how they go on after a broken block, so only the first block is read.
///
/// # Errors
/// [`RsaError::Base64`] or [`RsaError::Pem`].
pub(super) fn unwrap_registered(text: &[u8]) -> Result<Zeroizing<Vec<u8>>, RsaError> {
    if text.len() > MAX_LEN.saturating_mul(2) {
        return Err(RsaError::Pem);
    }
    let text = decode(text, b"\r\n").ok_or(RsaError::Base64)?;
    let parse = || {
        let (before, rest) = split_once(&text, b"-----BEGIN ")?;
        let (block, rest) = split_once(rest, b"\n-----END ")?;
        let (first, body) = split_once(block, b"\n")?;
        let label = trimmed(first.strip_suffix(b"\r").unwrap_or(first));
        let last = split_once(rest, b"\n").map_or(rest, |(line, _)| line.strip_suffix(b"\r").unwrap_or(line));
        let begins_a_line = before.last().is_none_or(|byte| *byte == b'\n');
        let is_alone =
            split_once(before, b"-----END ").is_none() && split_once(block, b"-----BEGIN ").is_none();
        let is_block = begins_a_line && is_alone && label.ends_with(b"-----") && trimmed(last) == label;
        is_block.then(|| decode(without_headers(body), b" \t\r\n"))?
    };
    parse().ok_or(RsaError::Pem)
}

/// Splits `text` at the first `delimiter`.
fn split_once<'a>(text: &'a [u8], delimiter: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let (before, rest) = text.split_at(text.windows(delimiter.len()).position(|window| window == delimiter)?);
    Some((before, rest.strip_prefix(delimiter)?))
}

fn trimmed(mut line: &[u8]) -> &[u8] {
    while let [rest @ .., b' ' | b'\t'] = line {
        line = rest;
    }
    line
}

/// Skips PEM headers: the leading lines that have a colon.
fn without_headers(mut body: &[u8]) -> &[u8] {
    while let Some((_, rest)) = split_once(body, b"\n").filter(|(line, _)| line.contains(&b':')) {
        body = rest;
    }
    body
}

/// Decodes base64, ignoring the bytes in `skipped`.
fn decode(text: &[u8], skipped: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let mut digits = Zeroizing::new(Vec::with_capacity(text.len()));
    digits.extend(text.iter().copied().filter(|byte| !skipped.contains(byte)));
    GO_BASE64.decode(digits.as_slice()).ok().map(Zeroizing::new)
}
