//! Parses a hex 32-byte secret key from a file.

use zeroize::Zeroizing;

/// Hex digits per key.
const DIGITS: usize = 64;
/// Hex digits of an address.
const ADDRESS_DIGITS: usize = 40;

/// Parses a hex key from a file's text, ignoring surrounding whitespace, quotes and `0x`.
///
/// # Errors
/// Describes what the text holds instead, without quoting it.
pub fn parse(text: &str) -> Result<Zeroizing<[u8; 32]>, String> {
    let digits = text.trim().trim_matches(['"', '\'']);
    let digits = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")).unwrap_or(digits);
    let mut key = Zeroizing::new([0; 32]);
    match hex::decode_to_slice(digits, key.as_mut_slice()) {
        Ok(()) => Ok(key),
        Err(_) => Err(format!(
            "it must hold 32 bytes in hex (0x is optional), nothing else: {}",
            describe_content(digits)
        )),
    }
}

fn describe_content(text: &str) -> String {
    let words = text.split_whitespace().count();
    if text.is_empty() {
        return "it is empty".to_owned();
    }
    if text.starts_with('{') {
        return "this is JSON, perhaps an account keystore; export the secret key from it".to_owned();
    }
    if words > 1 && text.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_whitespace()) {
        return format!("found {words} words, perhaps a mnemonic; export the secret key of one account");
    }
    let is_base64 = |letter: char| letter.is_ascii_alphanumeric() || "+/".contains(letter);
    if text.ends_with('=') && text.trim_end_matches('=').chars().all(is_base64) {
        return "this is base64; decode it with `base64 -d`, and add `| xxd -p -c 32` if that gives no hex"
            .to_owned();
    }
    if let Some(place) = text.chars().position(|letter| !letter.is_ascii_hexdigit()) {
        return format!("character {} is not a hexadecimal digit", place.saturating_add(1));
    }
    match text.len() {
        ADDRESS_DIGITS => "this is the address of an account, not its secret key".to_owned(),
        found => format!("found {found} digits, expected {DIGITS}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_people_and_spreadsheets_write_it() {
        let digits = "4f".repeat(32);
        for text in [
            digits.clone(),
            digits.to_uppercase(),
            format!("0x{digits}\r\n"),
            format!("0X{digits}"),
            format!("\"0x{digits}\"\n"),
            format!("'{digits}'"),
        ] {
            assert_eq!(parse(&text).as_deref(), Ok(&[0x4f; 32]), "{text}");
        }
    }

    #[test]
    fn what_is_no_key_is_named_and_not_repeated() {
        let digits = "4f".repeat(32);
        for (text, expected) in [
            ("", "empty"),
            ("{\"version\": 3}", "keystore"),
            ("T09PT09PT09PT09PT09PT09PT09PT09PT09PT09PT08=", "base64 -d"),
            ("test test junk\n", "3 words"),
            ("0x9d8A62f656a8d1615C1294fd71e9CFb3E4855A4F", "address"),
            (&digits[1..], "63 digits"),
            (&format!("\u{200b}{digits}"), "character 1 "),
            (&format!("KEY={digits}"), "character 1 "),
            (&digits.replace('4', "l"), "character 1 "),
        ] {
            let why = parse(text).unwrap_err();
            assert!(why.contains(expected) && why.contains("32 bytes in hex"), "{why}");
            assert!(!why.contains("4f4f") && !why.contains("junk"), "{why}");
        }
    }
}
