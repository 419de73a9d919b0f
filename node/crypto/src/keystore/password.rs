//! Passwords as EIP-2335 wants them.

use super::KeystoreError;
use unicode_normalization::UnicodeNormalization;
use zeroize::Zeroizing;

/// The byte-order mark as a letter: invisible, and once taken for the first letter of the password in a file.
const MARK: char = '\u{feff}';

/// A password, normalised (NFKD, ASCII control characters removed) beside other spellings that files were written with. Wiped on drop, no
/// `Debug`.
pub struct Password {
    normalised: Zeroizing<Vec<u8>>,
    others: Vec<Zeroizing<Vec<u8>>>,
    padded: bool,
}

impl Password {
    /// A password that someone typed.
    ///
    /// # Errors
    /// [`KeystoreError::EmptyPassword`].
    pub fn new(text: &str) -> Result<Self, KeystoreError> {
        let normalised = normalise(text);
        if normalised.is_empty() {
            return Err(KeystoreError::EmptyPassword);
        }
        let trimmed = normalise(text.trim());
        let mut marked = Zeroizing::new(Vec::with_capacity(trimmed.len().saturating_add(MARK.len_utf8())));
        marked.extend_from_slice(MARK.encode_utf8(&mut [0; 4]).as_bytes());
        marked.extend_from_slice(&trimmed);
        // Some tools skip the normalisation. Capstan itself once left out spaces at both ends, and kept a byte-order mark.
        let mut others = vec![Zeroizing::new(text.as_bytes().to_vec()), trimmed, without_c1(text), marked];
        others.retain(|other| !other.is_empty() && *other != normalised);
        others.dedup();
        Ok(Self { normalised, others, padded: text.trim().len() != text.len() })
    }

    /// The password in a password file: a byte-order mark, empty lines and the line ends around it do not belong to it, spaces do.
    ///
    /// # Errors
    /// [`KeystoreError::EmptyPassword`].
    pub fn from_file_text(text: &str) -> Result<Self, KeystoreError> {
        let mut text = text.trim_start_matches(MARK);
        while let Some((_, rest)) = text.split_once('\n').filter(|(first, _)| first.trim().is_empty()) {
            text = rest;
        }
        while let Some((rest, _)) = text.rsplit_once('\n').filter(|(_, last)| last.trim().is_empty()) {
            text = rest;
        }
        let text = text.trim_matches('\r');
        if text.trim().is_empty() { Err(KeystoreError::EmptyPassword) } else { Self::new(text) }
    }

    /// Whether it begins or ends with white space, which other programs may leave out.
    pub const fn is_padded(&self) -> bool {
        self.padded
    }

    /// The form that files are written with: that of EIP-2335, except that C1 control codes stay.
    pub(super) fn normalised(&self) -> &[u8] {
        &self.normalised
    }

    /// The spellings to try when reading, each of which costs a slow function; the normalised one is first.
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

    /// What earlier versions made of a password file with spaces or a byte-order mark still opens the keys they wrote.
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
