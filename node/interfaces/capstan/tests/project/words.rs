//! The product's comments and names: within the width of the code, and in the terms of the field.

use std::fs;
use std::path::{Path, PathBuf};

use test_support::workspace::{SHIPPED, crates, repository};

/// Words that are not used any more, each with what to write instead.
const RETIRED: [(&str, &str); 3] = [
    ("second copy", "duplicate instance"),
    ("patience", "timeout or max wait, with its unit"),
    ("the reference", "the Go node, or ssv-spec"),
];

/// "Mark" is retired as a noun only, which it is after one of these words. The "s" is that of "share's".
const BEFORE_A_NOUN: [&str; 10] = ["a", "the", "its", "their", "s", "of", "no", "share", "let", "struct"];

fn sources(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
}

/// Lists the lines of the product for which `fault` returns something.
fn faults(fault: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let outside =
        ["contracts-abi/src", "contracts-abi/tests", "migrations"].map(|path| repository().join(path));
    let crates = crates(&SHIPPED).into_iter().chain(outside);
    // This file has to name the retired words.
    let files: Vec<_> =
        crates.flat_map(|path| sources(&path)).filter(|file| !file.ends_with(file!())).collect();
    assert!(files.len() > 1_000, "only {} files were found", files.len());
    let mut found = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        for (number, line) in (1..).zip(text.lines()) {
            found.extend(fault(line).map(|why| format!("{}:{number}: {why}", file.display())));
        }
    }
    found
}

/// The words of a line's names and comment, in lower case and between single spaces. String literals are left
/// out, because messages and stored names are released.
fn words(line: &str) -> String {
    let (code, comment) = line.split_once("//").unwrap_or((line, ""));
    let text = code.split('"').step_by(2).chain([comment]).collect::<Vec<_>>().join(" ");
    let mut spaced = String::new();
    for (before, letter) in std::iter::once(' ').chain(text.chars()).zip(text.chars()) {
        if before.is_lowercase() && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
    }
    format!(" {} ", spaced.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn retired_word(line: &str) -> Option<String> {
    let words = words(line);
    let is_noun = |before| ["mark", "marks"].iter().any(|mark| words.contains(&format!(" {before} {mark} ")));
    if BEFORE_A_NOUN.iter().any(is_noun) {
        return Some("for \"mark\", write watermark".to_owned());
    }
    let (word, better) = RETIRED.iter().find(|(word, _)| words.contains(&format!(" {word} ")))?;
    Some(format!("for \"{word}\", write {better}"))
}

#[test]
fn comments_are_no_wider_than_the_code() {
    let mut settings = include_str!("../../../../../.rustfmt.toml").lines();
    let width: usize = settings.find_map(|line| line.strip_prefix("max_width = ")).unwrap().parse().unwrap();
    let found = faults(|line| {
        let columns = line.chars().count();
        (line.trim_start().starts_with("//") && columns > width).then(|| format!("{columns} columns"))
    });
    assert!(found.is_empty(), "comments wider than {width} columns: {found:#?}");
}

#[test]
fn retired_words_stay_out_of_comments_and_names() {
    let found = faults(retired_word);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn retired_words_are_found_in_every_spelling_but_not_inside_others() {
    for line in [
        "struct SecondCopy;",
        "if safety.second_copy {",
        "const VIEW_PATIENCE: u64 = 48;",
        "run(); // As in the reference.",
        "struct ShareMarks;",
        "// Raises the share's mark.",
    ] {
        assert!(retired_word(line).is_some(), "{line}");
    }
    for line in ["let watermarks = 1;", "table(\"marks\")", "state.mark_submitted(id)", "/// Marks a duty."] {
        assert_eq!(retired_word(line), None, "{line}");
    }
}
