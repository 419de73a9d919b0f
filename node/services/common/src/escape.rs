//! Keeps other people's text from driving a terminal or forging lines. Applied where text is printed.

use std::borrow::Cow;
use std::fmt::Write;

/// Whether a character controls a terminal, ends a line, or changes the direction of text.
fn is_unsafe(letter: char) -> bool {
    let is_direction = matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    letter.is_control() || is_direction || matches!(letter, '\u{2028}' | '\u{2029}')
}

/// The text as one line, with control characters written as `\n` or `\u{1b}`.
#[must_use]
pub fn line(text: &str) -> Cow<'_, str> {
    replace(text, is_unsafe, |to, letter| to.extend(letter.escape_default()))
}

/// As [`line`], but line feeds stay.
#[must_use]
pub fn lines(text: &str) -> Cow<'_, str> {
    replace(
        text,
        |letter| letter != '\n' && is_unsafe(letter),
        |to, letter| to.extend(letter.escape_default()),
    )
}

/// The same JSON value, with escapes also for the control characters that JSON allows in a string.
#[must_use]
pub fn json(document: &str) -> Cow<'_, str> {
    let write = |to: &mut String, letter| {
        let _infallible = write!(to, "\\u{:04x}", u32::from(letter));
    };
    replace(document, |letter| letter > '~' && is_unsafe(letter), write)
}

fn replace(text: &str, is_meant: impl Fn(char) -> bool, write: impl Fn(&mut String, char)) -> Cow<'_, str> {
    if !text.contains(&is_meant) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_meant(letter) { write(&mut escaped, letter) } else { escaped.push(letter) }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "Köln 🔑\u{1b}[2J\r\n\u{7f}\u{9b}\u{202e}\u{2066}\u{2028}";

    #[test]
    fn controls_are_spelled_out_and_letters_stay() {
        assert_eq!(line(TEXT), r"Köln 🔑\u{1b}[2J\r\n\u{7f}\u{9b}\u{202e}\u{2066}\u{2028}");
        assert_eq!(lines(TEXT), line(TEXT).replace(r"\n", "\n"));
    }

    #[test]
    fn json_keeps_its_value() {
        let value = serde_json::json!({ TEXT: [TEXT, "\\\u{9b}"] });
        let document = format!("{value:#}");
        let escaped = json(&document);
        assert_eq!(lines(&escaped), escaped);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
