//! Reads lists of validators as people paste and save them.
//!
//! An exit cannot be undone, so a number that may be something else than an index is refused. No message
//! quotes the text, which may be a secret that was named by mistake.

use std::fmt;
use std::str::FromStr;

use common::parse_errors;
use serde_json::Value;
use types::{PublicKeyBytes, ValidatorIndex};

const FORM: &str = "expected a validator index or public key (96 hex digits)";
const KEY_DIGITS: usize = 96;
/// The columns and JSON fields that name one validator, the best first, as [`letters`] gives them.
const SINGULAR: [&str; 7] =
    ["pubkey", "publickey", "validatorpubkey", "validatorpublickey", "validator", "validatorindex", "index"];
/// The JSON fields that hold validators. A number in one of them is a count.
const CONTAINERS: [&str; 7] =
    ["publickeys", "pubkeys", "validators", "shares", "clusters", "payload", "data"];

/// A validator, by index or by key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// Its index on the beacon chain.
    Index(ValidatorIndex),
    /// Its key.
    Key(PublicKeyBytes),
}

impl Name {
    pub(crate) const fn index(&self) -> Option<ValidatorIndex> {
        if let Self::Index(index) = self { Some(*index) } else { None }
    }

    pub(crate) const fn key(&self) -> Option<PublicKeyBytes> {
        if let Self::Key(key) = self { Some(*key) } else { None }
    }
}

impl FromStr for Name {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().to_ascii_lowercase();
        if text.len() < KEY_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit()) {
            // Beacon nodes and the node's API take no larger number.
            let index = text.parse::<i64>().map_err(|_| FORM)?;
            return Ok(Self::Index(ValidatorIndex(index.unsigned_abs())));
        }
        text.parse().map(Self::Key).map_err(|_| FORM)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Index(index) => index.fmt(f),
            Self::Key(key) => key.fmt(f),
        }
    }
}

/// The validators in one argument, which may be a pasted file.
#[derive(Debug, Clone)]
pub struct Names(pub(super) Vec<Name>);

impl FromStr for Names {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let advice =
            if std::fs::exists(text).unwrap_or(false) { "; for a file, use --validator-file" } else { "" };
        parse(text).map(Self).map_err(|why| format!("{why}{advice}"))
    }
}

/// As [`parse`]. A file's single line may be a row of a table, which an argument is not.
pub(super) fn parse_file(text: &str) -> Result<Vec<Name>, String> {
    let names = parse(text)?;
    let rows = rows(text);
    if let [(number, line)] = rows[..]
        && !line.contains(['[', '{'])
        && (has_thousands(line) || is_mixed(&names))
    {
        return Err(format!("line {number} may be one validator or several: write one a line"));
    }
    Ok(names)
}

fn is_mixed(names: &[Name]) -> bool {
    names.iter().any(|name| name.index().is_some()) && names.iter().any(|name| name.key().is_some())
}

/// Reads at least one validator: an empty list must not come to mean all.
pub(super) fn parse(text: &str) -> Result<Vec<Name>, String> {
    let text = text.trim_start_matches('\u{feff}');
    let documents: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(text).into_iter().collect();
    let mut names = Vec::new();
    match (text.trim_start().chars().next(), documents) {
        (Some('[' | '{'), Ok(documents)) => documents.iter().try_for_each(|one| add_json(one, &mut names))?,
        (Some('{'), Err(error)) => return Err(format!("invalid JSON: {}", parse_errors::json(&error))),
        _ => names = of_lines(text)?,
    }
    if names.is_empty() { Err("it names no validator".to_owned()) } else { Ok(names) }
}

/// A column's or field's name, whatever its spelling.
fn letters(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

fn add_json(value: &Value, names: &mut Vec<Name>) -> Result<(), String> {
    let entry = names.len() + 1;
    let read = |text: &str| text.parse::<Name>().map_err(|why| format!("entry {entry}: {why}"));
    match value {
        Value::String(text) => names.push(read(text)?),
        Value::Number(_) | Value::Null | Value::Bool(_) => names.push(read(&value.to_string())?),
        Value::Array(items) => items.iter().try_for_each(|item| add_json(item, names))?,
        Value::Object(fields) => {
            if fields.get("next").is_some_and(Value::is_string) {
                return Err("it is only one page of a longer list: save the whole list".to_owned());
            }
            let field =
                |wanted: &&str| fields.iter().find(|(name, _)| letters(name) == *wanted).map(|(_, it)| it);
            let container = || CONTAINERS.iter().filter_map(field).find(|it| it.is_array() || it.is_object());
            let inner = SINGULAR.iter().find_map(field).or_else(container);
            add_json(
                inner.ok_or(format!("entry {entry}: expected a field such as pubkey or index"))?,
                names,
            )?;
        }
    }
    Ok(())
}

/// A line with its number.
type Row<'a> = (usize, &'a str);

fn rows(text: &str) -> Vec<Row<'_>> {
    // Old Macs and their spreadsheets end lines with a bare carriage return.
    let lines = (1..).zip(text.lines().flat_map(|line| line.split('\r')));
    lines.filter(|(_, line)| !items(line).is_empty()).collect()
}

fn of_lines(text: &str) -> Result<Vec<Name>, String> {
    let rows = rows(text);
    let Some(((_, header), body)) = rows.split_first() else { return Ok(Vec::new()) };
    let separator = ['\t', ';'].into_iter().find(|it| header.contains(*it)).unwrap_or(',');
    let columns: Vec<_> = header.split(separator).map(letters).collect();
    match SINGULAR.iter().find_map(|wanted| columns.iter().position(|name| name == wanted)) {
        Some(column) => body.iter().map(|row| cell(*row, separator, column, columns.len())).collect(),
        None => of_list(&rows),
    }
}

/// The validator in a row of a table that has `width` columns.
fn cell((number, line): Row<'_>, separator: char, column: usize, width: usize) -> Result<Name, String> {
    let mut is_quoted = false;
    let ends_cell = |letter: char| {
        is_quoted ^= letter == '"';
        letter == separator && !is_quoted
    };
    let cells: Vec<_> = line.split(ends_cell).collect();
    if cells.len() != width {
        return Err(format!("line {number}: it has other columns than the header"));
    }
    let read = |cell: &str| cell.trim().trim_matches('"').parse::<Name>();
    let name = read(cells[column]).map_err(|why| format!("line {number}: {why}"))?;
    // A column "index" beside keys may only number the rows.
    if name.index().is_some() && cells.iter().any(|cell| matches!(read(cell), Ok(Name::Key(_)))) {
        return Err(format!("line {number} has an index and a key: head the keys' column with pubkey"));
    }
    Ok(name)
}

/// What a line of a list has before its comment.
fn items(line: &str) -> Vec<&str> {
    let content = line.split('#').next().unwrap_or_default();
    let items = content.split(|letter: char| ",;\"'[]\u{feff}".contains(letter) || letter.is_whitespace());
    items.filter(|item| !item.is_empty()).collect()
}

fn of_list(rows: &[Row<'_>]) -> Result<Vec<Name>, String> {
    let mut names = Vec::new();
    for (number, line) in rows {
        if rows.len() > 1 && has_thousands(line) {
            return Err(format!(
                "line {number} may be one number or several: write one index a line, in digits"
            ));
        }
        for (place, item) in (1..).zip(items(line)) {
            names.push(item.parse().map_err(|why| format!("line {number}, entry {place}: {why}"))?);
        }
    }
    let widths: Vec<_> = rows.iter().map(|(_, line)| items(line).len()).collect();
    let is_table = widths.len() > 1 && widths.iter().all(|width| *width > 1 && *width == widths[0]);
    if is_table && names.iter().any(|name: &Name| name.index().is_some()) {
        return Err("a table without a header: keep one column, or head it with pubkey or index".to_owned());
    }
    Ok(names)
}

/// Whether a line is a number as spreadsheets show it, such as 412,345.
fn has_thousands(line: &str) -> bool {
    let groups: Vec<_> =
        line.trim().trim_matches('"').split([',', '\'', ' ', '\u{a0}', '\u{202f}']).collect();
    let Some((first, rest)) = groups.split_first() else { return false };
    (1..=3).contains(&first.len()) && !rest.is_empty() && rest.iter().all(|group| group.len() == 3)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ONE: PublicKeyBytes = PublicKeyBytes([0xab; 48]);
    /// Its digits are all decimal.
    const TWO: PublicKeyBytes = PublicKeyBytes([0x12; 48]);

    #[test]
    fn keys_are_found_in_files_as_people_save_them() {
        let bare = hex::encode(TWO.0);
        let upper = ONE.to_string().to_uppercase();
        for text in [
            format!("{ONE},{TWO}"),
            format!("\u{feff}# ours\r\n{upper}  # first\r\n\r\n {bare}\r\n"),
            format!("{ONE}\r{TWO}\r"),
            format!("['{ONE}',\n '{TWO}']"),
            format!("pubkey\n{ONE}\n{TWO}"),
            format!("Index,Name,\"Public Key\"\r\n7,\"a, b\",\"{ONE}\"\r\n8,c,{TWO}\r\n,,\r\n"),
            format!("balance;validator_pubkey\n32,01;{ONE}\n32;{TWO}"),
            json!([ONE, TWO]).to_string(),
            json!([{ "pubkey": ONE, "amount": 32 }, { "pubkey": bare }]).to_string(),
            json!({ "shares": [{ "payload": { "publicKey": ONE } }, { "data": { "publicKey": TWO } }] })
                .to_string(),
            json!({ "clusters": [{ "validators": 2, "public_keys": [ONE, TWO] }] }).to_string(),
            json!({ "data": [{ "index": "7", "validator": { "pubkey": ONE } }, { "validator": TWO }] })
                .to_string(),
            format!("{}\n{}", json!({ "pubkey": ONE }), json!({ "pubkey": TWO })),
        ] {
            assert_eq!(parse(&text), Ok(vec![Name::Key(ONE), Name::Key(TWO)]), "{text}");
        }
    }

    #[test]
    fn a_number_beside_a_key_is_not_taken_for_an_index() {
        for text in
            [format!("index,key\n1,{ONE}"), format!("#,pubkey\n1,{ONE}"), format!("{ONE},32"), "1,002".into()]
        {
            assert!(parse_file(&text).unwrap_err().starts_with("line"), "{text}");
        }
        for text in [format!("{ONE},{TWO}"), "1001,1002".into(), json!([7, ONE]).to_string()] {
            assert_eq!(parse_file(&text).map(|names| names.len()), Ok(2), "{text}");
        }
    }

    #[test]
    fn indices_are_found_too() {
        let expected = [0, 412_345, 7].map(|index| Name::Index(ValidatorIndex(index))).to_vec();
        for text in [
            "0,412345,7",
            "0\n412345\n7\n",
            "0, 412345,\n7",
            "[0, \"412345\", 7]",
            "validator\tearned\n0\t1\n412345\t2\n7\t3",
        ] {
            assert_eq!(parse(text), Ok(expected.clone()), "{text}");
        }
    }

    #[test]
    fn what_may_mean_other_validators_is_refused_with_its_cause() {
        for (text, cause) in [
            ("# none yet\n\n", "no validator"),
            ("[]", "no validator"),
            ("pubkey\n", "no validator"),
            (&format!("{ONE},32\n{TWO},32"), "without a header"),
            ("7 32\n8 32", "without a header"),
            ("7\n\"412,345\"", "line 2 may be one number or several"),
            ("index\n412,345", "line 2: it has other columns"),
            (&format!("0xab\n{ONE}"), "line 1, entry 1"),
            ("7\n4.1E+05", "line 2"),
            ("-7", "line 1"),
            ("[7, null]", "entry 2"),
            (r#"{"clusters": [{"validators": 2}]}"#, "entry 1"),
            (r#"{"validators": [7], "next": "0xab"}"#, "one page"),
            (r#"{"pubkey": "#, "invalid JSON"),
        ] {
            let why = parse(text).unwrap_err();
            assert!(why.contains(cause), "{text}: {why}");
        }
        assert!(!parse("abandon ability able").unwrap_err().contains("abandon"));
    }
}
