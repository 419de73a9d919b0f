//! Parses a hex 32-byte secret key from a file.

use zeroize::Zeroizing;

/// Hex digits per key.
const DIGITS: usize = 64;

/// Parses a hex key from a file's text, ignoring surrounding whitespace, quotes and `0x`.
///
/// # Errors
/// Says what is wrong with the text, without quoting it.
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

/// The error of `hex` would quote a character of the secret.
fn describe_content(text: &str) -> String {
    match text.chars().position(|letter| !letter.is_ascii_hexdigit()) {
        Some(place) => format!("character {} is not a hexadecimal digit", place.saturating_add(1)),
        None => format!("found {} digits, expected {DIGITS}", text.len()),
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
            ("", "0 digits"),
            ("test test junk\n", "character 1 "),
            ("0x9d8A62f656a8d1615C1294fd71e9CFb3E4855A4F", "40 digits"),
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
