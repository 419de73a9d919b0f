//! Explains why a file cannot be parsed, and what to do. Nothing of a JSON file is quoted: it may hold a
//! secret.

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

/// Explains a TOML error: the parser's message with the position, on one line.
#[must_use]
pub fn toml(text: &str, error: &str) -> String {
    let number = error
        .split_once("at line ")
        .and_then(|(_, rest)| rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok());
    let error = error.trim_end().replace('\n', ": ");
    match find_long_number(text, number) {
        Some(why) => format!("{why}; {error}"),
        None => error,
    }
}

/// Finds an unquoted address, digest or 2^64-1, for which the `config` crate gives no position: then `line`
/// is `None`.
fn find_long_number(text: &str, line: Option<usize>) -> Option<String> {
    let is_too_long = |word: &str| {
        let (digits, base) = word.strip_prefix("0x").map_or((word, 10), |digits| (digits, 16));
        digits.len() > 15
            && digits.chars().all(|digit| digit.is_digit(base))
            && i64::from_str_radix(digits, base).is_err()
    };
    let (number, _) = (1..).zip(text.lines()).find(|(number, text)| {
        let mut words =
            text.split('#').next().unwrap_or_default().split([' ', '\t', '=', ',', '[', ']', '}']);
        line.is_none_or(|line| line == *number) && words.any(is_too_long)
    })?;
    Some(format!("line {number} has a value that is too long for a TOML number: put it in quotes"))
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
            let why = toml(&format!("a = '{value}' # {value}\nb = [{value}]"), "number too large");
            assert!(why.starts_with("line 2") && why.contains("in quotes"), "{why}");
        }
    }
}
