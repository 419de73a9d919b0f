//! Explains why a file cannot be parsed, and what to do. Nothing of a JSON file is quoted: it may hold a
//! secret.

/// Length limit of a parser's error message.
const MAX_MESSAGE: usize = 200;
/// Advice for a file that was damaged in transit.
const RECOPY: &str = "copy the file again from its source";

/// Explains why `text` is not the expected JSON object, and what to do.
#[must_use]
pub fn json(text: &str, error: &serde_json::Error) -> String {
    if let Some(why) = diagnose_start(text) {
        return why;
    }
    match text.trim_start().chars().next() {
        Some('{') => diagnose_json(text, error),
        Some('[') => {
            "it contains a list (perhaps deposit data), but one object is expected: give another file"
                .to_owned()
        }
        _ => format!("it does not start with {{ as expected: give another file, or {RECOPY}"),
    }
}

/// Like [`json`], where a JSON list is expected.
#[must_use]
pub fn json_list(text: &str, error: &serde_json::Error) -> String {
    if let Some(why) = diagnose_start(text) {
        return why;
    }
    if !text.trim_start().starts_with(['[', '{']) {
        return format!("it does not start with [ as expected: give another file, or {RECOPY}");
    }
    if error.is_data() {
        return format!("{}; give another file, or {RECOPY}", without_content(&error.to_string()));
    }
    diagnose_json(text, error)
}

/// Explains an error in JSON whose beginning is correct.
fn diagnose_json(text: &str, error: &serde_json::Error) -> String {
    if error.is_eof() {
        return format!("it is truncated at line {}: {RECOPY}", error.line());
    }
    let odd = find_lookalike(text, error.line()).filter(|_| error.is_syntax());
    format!("{}; {RECOPY}", odd.unwrap_or_else(|| without_content(&error.to_string())))
}

/// Explains why `text` is not a secret key in PEM or base64, and what to do.
#[must_use]
pub fn key(text: &str) -> String {
    let other = || {
        format!(
            "it contains no complete key in JSON, PEM (with BEGIN and END lines) or base64; give another file, or {RECOPY}"
        )
    };
    diagnose_start(text).unwrap_or_else(other)
}

/// Explains a TOML error: the parser's message with the position, plus a hint at the cause.
#[must_use]
pub fn toml(text: &str, error: &str) -> String {
    let number = error
        .split_once("at line ")
        .and_then(|(_, rest)| rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok());
    let odd = || Some(format!("{}: retype that line", find_lookalike(text, number?)?));
    let error = error.trim_end().replace('\n', ": ");
    match diagnose_start(text).or_else(odd).or_else(|| find_long_number(text, number)) {
        Some(why) => format!("{why}; {error}"),
        None => error,
    }
}

/// Finds an unquoted address, digest or 2^64-1. `line` is `None` if the parser gave no position.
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

/// Diagnoses a text's start.
fn diagnose_start(text: &str) -> Option<String> {
    let text = text.trim_start();
    if text.is_empty() {
        return Some(format!("it is empty: {RECOPY}"));
    }
    if text.starts_with("```") {
        return Some("it contains Markdown code fences: remove the lines that start with ```".to_owned());
    }
    if text.starts_with("{\\rtf") {
        return Some("it was saved as rich text (RTF): save it as plain text".to_owned());
    }
    // `{"`, `{` or `[` plus newline, and `[{`, in base64 as in Kubernetes secrets.
    if ["eyJ", "ewo", "ew0K", "Wwo", "Ww0K", "W3s"].iter().any(|start| text.starts_with(start)) {
        return Some("it is JSON in base64: decode it with `base64 -d`".to_owned());
    }
    text.starts_with('<').then(|| "it is a web page: download the file itself".to_owned())
}

/// Finds a lookalike character in `line`, such as web pages and word processors insert.
fn find_lookalike(text: &str, line: usize) -> Option<String> {
    let letters = text.lines().nth(line.checked_sub(1)?)?.chars();
    let what = letters.filter_map(|letter| match letter {
        '\u{201c}'..='\u{201f}' | '\u{2018}'..='\u{201b}' => Some("typographic quotes"),
        '\u{a0}' | '\u{202f}' => Some("a no-break space"),
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => Some("an invisible character"),
        _ => None,
    });
    let what = { what }.next()?;
    Some(format!("line {line} has {what}, probably pasted from a web page or word processor"))
}

/// Removes quoted file content from a parser's error message.
pub fn without_content(words: &str) -> String {
    let repeated = |(start, end, instead): (&str, &str, &str)| {
        let ((before, _), (_, after)) = words.split_once(start).zip(words.rsplit_once(end))?;
        Some(format!("{before}{instead}, expected{after}"))
    };
    let repeating = [("string \"", "\", expected", "text"), ("variant `", "`, expected", "word")];
    let words = repeating.into_iter().find_map(repeated).unwrap_or_else(|| words.to_owned());
    words.chars().take(MAX_MESSAGE).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn each_way_to_spoil_a_json_file_has_its_cause_and_remedy() {
        for (text, cause, remedy) in [
            ("", "empty", "copy the file again"),
            ("```json\n{}\n```", "code fences", "remove the lines"),
            ("<!DOCTYPE html>", "web page", "download"),
            ("{\\rtf1\\ansi secret}", "rich text", "plain text"),
            ("eyJhIjogMX0=", "base64", "base64 -d"),
            ("{\"a\": \"secr", "line 1", "copy the file again"),
            ("{\n\u{201c}a\u{201d}: \"secret\"}", "line 2 has typographic quotes", "copy the file again"),
            ("{\"a\":\u{a0}\"secret\"}", "no-break space", "copy the file again"),
            ("[{\"pubkey\": \"secret\"}]", "a list", "give another file"),
            ("\"secret\"", "does not start with {", "give another file"),
            ("// secret\n{}", "does not start with {", "copy the file again"),
            ("{\"a\": \"secret\"}", "expected u32 at line 1", "copy the file again"),
            ("{\"a\": 1,}", "trailing comma at line 1", "copy the file again"),
        ] {
            let error = serde_json::from_str::<BTreeMap<String, u32>>(text).unwrap_err();
            let why = json(text, &error);
            assert!(why.contains(cause) && why.contains(remedy) && !why.contains("secret"), "{text}: {why}");
        }
    }

    #[test]
    fn what_is_no_key_is_told_with_what_to_do() {
        for (text, remedy) in
            [(" \n", "copy the file again"), ("<html>", "download"), ("KEY=abc", "give another file")]
        {
            let why = key(text);
            assert!(why.contains(remedy) && !why.contains("abc"), "{why}");
        }
    }

    #[test]
    fn letters_that_nobody_sees_are_named_in_toml() {
        let place = "TOML parse error at line 2, column 7\nmissing opening quote\n";
        let why = toml("a = 1\nname\u{a0}= \"x\"", place);
        assert!(
            why.starts_with("line 2 has a no-break space") && why.ends_with("missing opening quote"),
            "{why}"
        );
        assert_eq!(
            toml("a = \"\u{201c}x\u{201d}\"\nb = ", place),
            "TOML parse error at line 2, column 7: missing opening quote",
            "the fault is in another line"
        );
        assert!(toml("```toml\na = 1\n```", place).contains("code fences"));
    }

    #[test]
    fn an_address_without_quotes_is_named_by_its_line() {
        for value in ["0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "18446744073709551615"] {
            let why = toml(&format!("a = '{value}' # {value}\nb = [{value}]"), "number too large");
            assert!(why.starts_with("line 2") && why.contains("in quotes"), "{why}");
        }
    }
}
