//! The file of `api.operator_names_file`: an operator's id and a name on each line.
//!
//! Names are a convenience, so nothing fails: unreadable input is skipped and reported.
//!
//! **Bound**: [`MAX_FILE`] bytes, [`MAX_NAMES`] names.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use api::OperatorNames;
use types::text::printable;

const MAX_FILE: u64 = 1 << 20;
/// Several times the operators of mainnet.
const MAX_NAMES: usize = 10_000;
/// Bad lines to report.
const MAX_REPORTED: usize = 3;
const SEPARATORS: [char; 4] = ['=', ':', ',', ';'];
/// The words in the titles of a spreadsheet's columns.
const TITLES: [&str; 5] = ["id", "operator", "operators", "name", "names"];

/// All names of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NamesFile {
    names: BTreeMap<u64, String>,
    problem: Option<String>,
}

impl NamesFile {
    /// Reads the file, if one is set. Where it cannot be read at all, the names of `before` stay. Blocks.
    #[must_use]
    pub fn read(path: Option<&Path>, before: &Self) -> Self {
        let Some(path) = path else { return Self::default() };
        let Self { names, problem } = match read_text(path) {
            Ok(text) => parse(&text),
            Err(error) => Self { names: before.names.clone(), problem: Some(error.to_string()) },
        };
        let told = |why: String| format!("api.operator_names_file {}: {why}", path.display());
        Self { names, problem: problem.map(told) }
    }

    /// Like `read`, but logs any problem; for a running node.
    pub(crate) fn load(path: Option<&Path>, before: &Self) -> Self {
        let file = Self::read(path, before);
        if let Some(problem) = &file.problem {
            tracing::warn!(
                problem,
                "cannot read all operator names: correct the file and reload; duties continue"
            );
        }
        file
    }

    /// What is wrong with the file.
    #[must_use]
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// How many names there are.
    #[must_use]
    pub fn summary(&self) -> String {
        format!("{} in the file", self.names.len())
    }

    /// Names of `operators` only: the file may cover the whole network, and the status is requested often.
    pub(crate) fn of(&self, operators: impl Iterator<Item = u64>) -> OperatorNames {
        let mut by_id = BTreeMap::new();
        for (id, name) in operators.filter_map(|id| self.names.get_key_value(&id)) {
            by_id.entry(*id).or_insert_with(|| name.clone());
        }
        OperatorNames { by_id, problem: self.problem.clone() }
    }
}

fn read_text(path: &Path) -> io::Result<String> {
    // Opening a pipe waits for its writer, which would block startup.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    Ok(common::text::read(path, MAX_FILE)?.to_string())
}

/// Bad lines are reported by number only: the path may point at a secret, and the API has no password.
fn parse(text: &str) -> NamesFile {
    let text = text.replace("\r\n", "\n");
    // Concatenated files have a BOM in the middle.
    let lines = text.split(['\n', '\r']).map(|line| line.trim_start_matches('\u{feff}').trim());
    let (mut names, mut faults) = (BTreeMap::new(), Vec::new());
    for (number, line) in (1_usize..).zip(lines).filter(|(_, line)| !is_non_entry(line)) {
        let fault = match parse_entry(line) {
            None => "is not an operator id and a name, such as `7 = Alice`".to_owned(),
            Some((id, _)) if names.len() >= MAX_NAMES && !names.contains_key(&id) => {
                format!("is beyond the limit of {MAX_NAMES} names")
            }
            Some((id, name)) => match names.insert(id, name.clone()) {
                Some(earlier) if earlier != name => format!("names operator {id} again, and counts"),
                Some(_) | None => continue,
            },
        };
        if faults.len() == MAX_REPORTED {
            faults.push("more lines follow".to_owned());
        } else if faults.len() < MAX_REPORTED {
            faults.push(format!("line {number} {fault}"));
        }
    }
    NamesFile { names, problem: (!faults.is_empty()).then(|| faults.join("; ")) }
}

/// Whether a line is a comment, or a spreadsheet's empty row or titles.
fn is_non_entry(line: &str) -> bool {
    let is_title = |word: &str| TITLES.iter().any(|title| word.eq_ignore_ascii_case(title));
    let mut words = line.split(|letter: char| !letter.is_alphanumeric());
    line.starts_with('#') || words.all(|word| word.is_empty() || is_title(word))
}

fn parse_entry(line: &str) -> Option<(u64, String)> {
    let end = line.find(|letter: char| letter.is_whitespace() || SEPARATORS.contains(&letter))?;
    let (id, rest) = line.split_at_checked(end)?;
    let rest = rest.trim_start();
    let rest = rest.strip_prefix(SEPARATORS).unwrap_or(rest).trim_start();
    let name = sanitize(&unquoted(rest).unwrap_or_else(|| uncommented(rest).to_owned()));
    // Some spreadsheets quote every cell.
    (!name.is_empty()).then_some((id.trim_matches('"').parse().ok()?, name))
}

/// The name, if it is in double quotes. A spreadsheet doubles the quotes within it.
fn unquoted(text: &str) -> Option<String> {
    let text = text.strip_prefix('"')?;
    let mut ends = text.match_indices('"').map(|(at, _)| (&text[..at], &text[at + 1..]));
    let is_end = |after: &str| uncommented(after).is_empty() || after.starts_with(SEPARATORS);
    let (name, _) = ends.find(|(name, after)| name.matches('"').count() % 2 == 0 && is_end(after))?;
    Some(name.replace("\"\"", "\""))
}

/// Strips a trailing comment. Many operators have names such as `Acme #2`, so a comment's `#` needs a space
/// on both sides.
fn uncommented(text: &str) -> &str {
    let is_comment = |(at, _): &(usize, &str)| {
        text.split_at_checked(*at).is_some_and(|(before, after)| {
            before.chars().next_back().is_none_or(char::is_whitespace)
                && after.chars().nth(1).is_none_or(char::is_whitespace)
        })
    };
    let end = text.match_indices('#').find(is_comment).map_or(text.len(), |(at, _)| at);
    // A spreadsheet ends a row with the separators of its empty cells.
    text.get(..end).unwrap_or(text).trim_end_matches([',', ';', ' ', '\t'])
}

/// Strips control and text-direction characters from a name.
fn sanitize(name: &str) -> String {
    let is_hidden = |letter| matches!(letter, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    let visible = printable(&name.replace(is_hidden, ""), " ", usize::MAX);
    let words: Vec<_> = visible.split_whitespace().collect();
    printable(&words.join(" "), "", OperatorNames::MAX_CHARS).trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(file: &NamesFile) -> Vec<(u64, &str)> {
        file.names.iter().map(|(id, name)| (*id, name.as_str())).collect()
    }

    #[test]
    fn a_line_is_read_as_people_and_their_programs_write_it() {
        for (line, name) in [
            ("7 Alice", "Alice"),
            ("  007=Alice ", "Alice"),
            ("7:\tAlice  B.", "Alice B."),
            ("7;Alice;;", "Alice"),
            ("7\tAlice\t# at night, call", "Alice"),
            ("7 = Acme #2 # the second", "Acme #2"),
            ("7, Alice, alice@example.org", "Alice, alice@example.org"),
            ("7 = \"A # B\" # why", "A # B"),
            ("7 = \"Acme #2\"    # their \"second\" node", "Acme #2"),
            ("7 = 'Alice's'", "'Alice's'"),
            ("7 \"Big\" Bob", "\"Big\" Bob"),
            ("\"7\" Alice", "Alice"),
            (r#""7","The ""A"", Inc.","#, "The \"A\", Inc."),
            (r#""7","Alice","a@example.org","""#, "Alice"),
            ("7 <b>A</b>", "<b>A</b>"),
        ] {
            let file = parse(line);
            assert_eq!((names(&file), file.problem()), (vec![(7, name)], None), "{line}");
        }
    }

    #[test]
    fn comments_titles_and_every_end_of_a_line_are_no_faults() {
        let file = parse("# ours\r\nID,Name\r\n\r\n1 A\r2 B\n\u{feff}3 C\n1 A\n,,\n");
        assert_eq!((names(&file), file.problem()), (vec![(1, "A"), (2, "B"), (3, "C")], None));
    }

    #[test]
    fn faulty_lines_are_told_by_number_and_cost_no_other_name() {
        let file = parse("1 A\r\nhunter2\r\n1 B\r\n2 = # nobody\r\n-3 C\r\n99999999999999999999 D\r\n4 E");
        assert_eq!(names(&file), [(1, "B"), (4, "E")]);
        let problem = file.problem().unwrap();
        assert!(problem.starts_with("line 2 is not") && problem.contains("line 3 names operator 1 again"));
        assert!(problem.contains("line 4") && problem.ends_with("more lines follow"), "{problem}");
        assert!(!problem.contains("hunter2") && !problem.contains("line 5"), "{problem}");
    }

    #[test]
    fn names_are_bounded_and_drive_no_terminal() {
        let file = parse(&format!("1 a\u{1b}[2J\u{9b}\u{7}b\u{202e}c\u{2028}d\n2 {}", "é".repeat(500)));
        assert_eq!(names(&file), [(1, "a [2J bc d"), (2, "é".repeat(64).as_str())]);
        let many = parse(&(0..=MAX_NAMES).map(|id| format!("{id} A")).collect::<Vec<_>>().join("\n"));
        assert!(many.names.len() == MAX_NAMES && many.problem().unwrap().contains("limit"));
        assert_eq!(many.of([5, 5, 20_000].into_iter()).by_id, [(5, "A".to_owned())].into());
    }

    #[test]
    fn a_file_that_cannot_be_read_leaves_the_names_as_they_were() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("names.txt");
        let utf16: Vec<u8> = "\u{feff}7\tKöln\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&path, utf16).unwrap();
        let good = NamesFile::read(Some(&path), &NamesFile::default());
        assert_eq!((names(&good), good.problem()), (vec![(7, "Köln")], None));
        for bytes in [b"7 K\xf6ln".to_vec(), vec![b'#'; (1 << 20) + 1]] {
            std::fs::write(&path, bytes).unwrap();
            let bad = NamesFile::read(Some(&path), &good);
            assert!(bad.names == good.names && bad.problem().unwrap().starts_with("api.operator_names_file"));
        }
        for other in [dir.path(), &dir.path().join("lost")] {
            assert!(NamesFile::read(Some(other), &good).problem().is_some());
        }
        assert_eq!(NamesFile::read(None, &good), NamesFile::default());
    }
}
