//! Explains why a file cannot be parsed, and what to do. Nothing of a JSON file is quoted: it may hold a
//! secret.

use std::num::IntErrorKind;
use std::ops::Range;

/// Length limit of a parser's error message.
const MAX_MESSAGE: usize = 200;
/// Advice for a wrong or damaged file.
pub const ADVICE: &str = "give another file, or copy the file again from its source";

/// Explains a JSON error, and what to do.
#[must_use]
pub fn json(error: &serde_json::Error) -> String {
    if error.is_eof() {
        return format!("it is empty, or it is truncated at line {}; {ADVICE}", error.line());
    }
    let lead = if error.is_syntax() { "it is not valid JSON: " } else { "" };
    format!("{lead}{}; {ADVICE}", without_content(&error.to_string()))
}

/// Explains a TOML error in `text` by the parser's `span` and `message`. The parser's own report quotes the
/// line, which may hold a secret.
#[must_use]
pub fn toml(text: &str, span: Option<Range<usize>>, message: &str) -> String {
    let message = without_content(message.trim_end()).replace('\n', ": ");
    let Some(span) = span else { return format!("TOML parse error: {message}") };
    let before = text.get(..span.start).unwrap_or_default();
    let line = before.split('\n').count();
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count().saturating_add(1);
    let why = if text.get(span).is_some_and(is_long_number) {
        "the value is too long for a TOML number: put it in quotes"
    } else {
        &message
    };
    format!("TOML parse error at line {line}, column {column}: {why}")
}

/// Whether a value is an address, a digest or 2^64-1 without quotes.
fn is_long_number(value: &str) -> bool {
    let (digits, base) = value.strip_prefix("0x").map_or((value, 10), |digits| (digits, 16));
    i64::from_str_radix(digits, base).is_err_and(|error| *error.kind() == IntErrorKind::PosOverflow)
}

/// Removes quoted file content from a parser's error message.
pub fn without_content(words: &str) -> String {
    let repeated = |(start, end, instead): (&str, &str, &str)| {
        let ((before, _), (_, after)) = words.split_once(start).zip(words.rsplit_once(end))?;
        Some(format!("{before}{instead}, expected{after}"))
    };
    let repeating = [
        ("string \"", "\", expected", "text"),
        ("variant `", "`, expected", "word"),
        ("integer `", "`, expected", "number"),
        ("floating point `", "`, expected", "number"),
    ];
    let words = repeating.into_iter().find_map(repeated).unwrap_or_else(|| words.to_owned());
    words.chars().take(MAX_MESSAGE).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_spoilt_json_file_is_told_by_cause_and_place_and_not_quoted() {
        for (text, cause) in [
            ("", "empty"),
            ("{\"a\": \"secret", "truncated at line 1"),
            ("```json\n{}\n```", "not valid JSON: expected value at line 1 column 1"),
            ("{\n\u{201c}a\u{201d}: \"secret\"}", "not valid JSON: key must be a string at line 2"),
            ("{\"a\": 1,}", "trailing comma at line 1"),
            ("[{\"pubkey\": \"secret\"}]", "sequence, expected a map"),
            ("{\"a\": \"secret\"}", "text, expected u32 at line 1"),
            // A password file in the place of a keystore.
            ("\"secret\"", "text, expected a map"),
            ("7777", "number, expected a map"),
            ("7777.5", "number, expected a map"),
        ] {
            let why = json(&serde_json::from_str::<BTreeMap<String, u32>>(text).unwrap_err());
            assert!(why.contains(cause) && why.ends_with(ADVICE), "{text}: {why}");
            assert!(!why.contains("secret") && !why.contains("7777"), "{why}");
        }
    }

    #[test]
    fn an_address_without_quotes_is_named_by_its_line() {
        for value in ["0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "18446744073709551615"] {
            let text = format!("a = '{value}'\nb = [{value}]");
            let start = text.rfind(value).unwrap();
            let why = toml(&text, Some(start..start + value.len()), &format!("{value} is too large"));
            assert!(why.contains("line 2, column 6") && why.contains("in quotes"), "{why}");
            assert!(!why.contains(value), "{why}");
        }
    }
}
