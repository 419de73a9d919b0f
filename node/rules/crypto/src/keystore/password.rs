//! EIP-2335 password handling.

use super::KeystoreError;
use unicode_normalization::UnicodeNormalization;
use zeroize::Zeroizing;

/// The invisible Unicode BOM, which Capstan once read as the first character of a password file.
const BOM: char = '\u{feff}';

/// A password, normalised (NFKD, ASCII control characters removed), plus other spellings that tools encrypt
/// with. Wiped on drop, no `Debug`.
pub struct Password {
    normalised: Zeroizing<Vec<u8>>,
    others: Vec<Zeroizing<Vec<u8>>>,
    padded: bool,
}

impl Password {
    /// Takes a password as typed.
    ///
    /// # Errors
    /// [`KeystoreError::EmptyPassword`].
    pub fn new(text: &str) -> Result<Self, KeystoreError> {
        let normalised = normalise(text);
        if normalised.is_empty() {
            return Err(KeystoreError::EmptyPassword);
        }
        let trimmed = normalise(text.trim());
        let mut with_bom = Zeroizing::new(Vec::with_capacity(trimmed.len().saturating_add(BOM.len_utf8())));
        with_bom.extend_from_slice(BOM.encode_utf8(&mut [0; 4]).as_bytes());
        with_bom.extend_from_slice(&trimmed);
        // Some tools skip the normalisation. Capstan itself once trimmed spaces at both ends, and kept a
        // leading BOM.
        let mut others = vec![Zeroizing::new(text.as_bytes().to_vec()), trimmed, without_c1(text), with_bom];
        others.retain(|other| !other.is_empty() && *other != normalised);
        others.dedup();
        Ok(Self { normalised, others, padded: text.trim().len() != text.len() })
    }

    /// Reads a password file's text. Strips a leading BOM and surrounding empty lines and line ends, but
    /// keeps spaces.
    ///
    /// # Errors
    /// [`KeystoreError::EmptyPassword`].
    pub fn from_file_text(text: &str) -> Result<Self, KeystoreError> {
        let mut text = text.trim_start_matches(BOM);
        while let Some((_, rest)) = text.split_once('\n').filter(|(first, _)| first.trim().is_empty()) {
            text = rest;
        }
        while let Some((rest, _)) = text.rsplit_once('\n').filter(|(_, last)| last.trim().is_empty()) {
            text = rest;
        }
        let text = text.trim_matches('\r');
        if text.trim().is_empty() { Err(KeystoreError::EmptyPassword) } else { Self::new(text) }
    }

    /// Whether the password has white space at either end, which other tools may trim.
    pub const fn is_padded(&self) -> bool {
        self.padded
    }

    /// The form used to encrypt: that of EIP-2335, except that C1 control codes are kept.
    pub(super) fn normalised(&self) -> &[u8] {
        &self.normalised
    }

    /// The spellings to try when decrypting, the normalised one first. Each costs a slow key derivation.
    pub(super) fn spellings(&self) -> impl Iterator<Item = &[u8]> {
        std::iter::once(&self.normalised).chain(&self.others).map(|spelling| spelling.as_slice())
    }
}

/// NFKD without ASCII control characters.
fn normalise(text: &str) -> Zeroizing<Vec<u8>> {
    nfkd_without(text, |c| c.is_ascii_control())
}

/// NFKD without any control characters: EIP-2335 also removes the C1 codes, U+0080 to U+009F.
fn without_c1(text: &str) -> Zeroizing<Vec<u8>> {
    nfkd_without(text, char::is_control)
}

fn nfkd_without(text: &str, is_removed: fn(char) -> bool) -> Zeroizing<Vec<u8>> {
    let mut normalised = Zeroizing::new(Vec::with_capacity(text.len().saturating_mul(4)));
    for c in text.nfkd().filter(|c| !is_removed(*c)) {
        normalised.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
    }
    normalised
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of EIP-2335.
    #[test]
    fn normalisation() {
        let password = Password::new("𝔱𝔢𝔰𝔱𝔭𝔞𝔰𝔰𝔴𝔬𝔯𝔡🔑").unwrap();
        assert_eq!(hex::encode(password.normalised()), "7465737470617373776f7264f09f9491");
        assert_eq!(Password::new("a\tb\u{7f}c\r\n").unwrap().normalised(), b"abc");
        assert!(matches!(Password::new("\n"), Err(KeystoreError::EmptyPassword)));
    }

    #[test]
    fn line_ends_and_marks_are_cut_from_files_and_spaces_are_not() {
        for (content, expected, padded) in [
            ("secret", "secret", false),
            ("secret\r\n", "secret", false),
            ("\u{feff}secret\r\n", "secret", false),
            (" secret \n", " secret ", true),
            ("two words\n", "two words", false),
            ("\r\n secret\r\n  \r\n\n", " secret", true),
        ] {
            let password = Password::from_file_text(content).unwrap();
            assert_eq!((password.normalised(), password.is_padded()), (expected.as_bytes(), padded));
        }
        assert!(matches!(Password::from_file_text(" \n"), Err(KeystoreError::EmptyPassword)));
    }

    /// Tools that follow EIP-2335 to the letter write keystores without these codes.
    #[test]
    fn the_spelling_without_c1_control_codes_is_tried() {
        let password = Password::new("se\u{9f}cret").unwrap();
        assert_eq!(password.normalised(), "se\u{9f}cret".as_bytes());
        assert!(password.spellings().any(|spelling| spelling == b"secret"));
    }

    /// What earlier versions made of a password file with spaces or a leading BOM still opens the keys they
    /// wrote.
    #[test]
    fn older_spellings_are_tried_after_the_right_one() {
        let tried = |text| -> Vec<String> {
            let password = Password::from_file_text(text).unwrap();
            password.spellings().map(|bytes| String::from_utf8(bytes.to_vec()).unwrap()).collect()
        };
        assert_eq!(tried("secret\n"), ["secret", "\u{feff}secret"]);
        assert_eq!(tried("secret \n"), ["secret ", "secret", "\u{feff}secret"]);
        assert_eq!(tried("se\tcret\n"), ["secret", "se\tcret", "\u{feff}secret"]);
    }
}
