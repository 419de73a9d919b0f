//! Finds the keystores among the given paths by content, as deposit tools put other files beside them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use common::text;
use serde::de::IgnoredAny;

use crate::exit::usage;
use crate::output::Output;

/// Max keystores per run, to bound the file size and the run time.
const MAX_KEYSTORES: usize = 10_000;
/// Maximum keystore size, in bytes.
const MAX_KEYSTORE_BYTES: u64 = 64 * 1024;
/// Max skipped files named in the note.
const MAX_NAMED: usize = 5;

/// Returns the given files, and the keystores in the given directories, sorted by name. Notes which files it
/// skips.
///
/// # Errors
/// A directory is unreadable or has no keystore; too many (exit code 2).
pub fn keystore_files(named: &[PathBuf], out: Output) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in named {
        if path.is_dir() {
            files.append(&mut keystores_in_dir(path, out)?);
        } else {
            files.push(path.clone());
        }
    }
    if files.len() > MAX_KEYSTORES {
        let count = files.len();
        return Err(usage(format!("too many keystores ({count}): at most {MAX_KEYSTORES} per run")));
    }
    Ok(files)
}

fn keystores_in_dir(dir: &Path, out: Output) -> anyhow::Result<Vec<PathBuf>> {
    let unreadable = || format!("cannot read directory {}", dir.display());
    let mut inside = std::fs::read_dir(dir)
        .map_err(text::unopened)
        .with_context(unreadable)?
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<Vec<_>, _>>()
        .with_context(unreadable)?;
    inside.sort();
    let mut keystores = Vec::new();
    let mut others = Vec::new();
    for file in inside {
        if is_keystore(&file) { &mut keystores } else { &mut others }.push(file);
        if keystores.len() > MAX_KEYSTORES {
            return Err(usage(format!(
                "too many keystores in {}: at most {MAX_KEYSTORES} per run",
                dir.display()
            )));
        }
    }
    if keystores.is_empty() {
        return Err(usage(format!(
            "no keystore (EIP-2335) found in directory {}: pass the deposit tool's output directory, usually validator_keys",
            dir.display()
        )));
    }
    if !others.is_empty() {
        let names = others.iter().take(MAX_NAMED).filter_map(|path| path.file_name());
        let mut names: Vec<String> = names.map(|name| name.to_string_lossy().into_owned()).collect();
        let more = others.len().saturating_sub(MAX_NAMED);
        if more > 0 {
            names.push(format!("{more} more"));
        }
        let (dir, names) = (dir.display(), names.join(", "));
        out.note(format_args!("skipped files in {dir} that are not keystores: {names}"));
    }
    Ok(keystores)
}

/// Whether the file is JSON with a `crypto` member; decryption is tried later. An unreadable file is skipped,
/// and listed as such.
fn is_keystore(path: &Path) -> bool {
    // Reading a pipe would wait for ever.
    if !path.is_file() {
        return false;
    }
    let Ok(text) = text::read(path, MAX_KEYSTORE_BYTES) else { return false };
    match serde_json::from_str::<BTreeMap<String, IgnoredAny>>(&text) {
        Ok(file) => file.contains_key("crypto"),
        // Keep a damaged keystore in the batch, so that opening it reports the problem.
        Err(error) => {
            let is_named =
                path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("keystore"));
            (error.is_eof() || is_named && text.contains("crypto"))
                && path.extension().is_some_and(|extension| extension == "json")
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::exit::Exit;

    #[test]
    fn keystores_are_found_by_content_whatever_their_names() {
        let dir = tempfile::tempdir().unwrap();
        let put = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::write(&path, text).unwrap();
            path
        };
        let out = Output::new(false);
        put("deposit_data-1700000000.json", r#"[{"pubkey": "aa"}]"#);
        put(".DS_Store", "\0\0\0\u{1}Bud1");
        fs::create_dir(dir.path().join("old")).unwrap();
        let dirs = [dir.path().to_owned()];
        let error = keystore_files(&dirs, out).unwrap_err();
        assert_eq!(Exit::of(&error), Exit::Usage);
        assert!(error.to_string().contains("no keystore"), "{error}");
        let second =
            put("keystore-m_12381_3600_1_0_0-1700000000", "\u{feff}{\"crypto\": {}, \"version\": 4}\r\n");
        let first = put("keystore-m_12381_3600_0_0_0-1700000000.json", r#"{"crypto": {}, "version": 4}"#);
        assert_eq!(keystore_files(&dirs, out).unwrap(), [first, second]);
        let damaged = put("keystore-m_12381_3600_2_0_0-1700000000.json", r#"{"crypto": {"#);
        assert!(keystore_files(&dirs, out).unwrap().contains(&damaged), "told by whoever opens it");
        let pasted = put("keystore-m_12381_3600_3_0_0-1700000000.json", "```\n{\"crypto\": {}}\n```");
        assert!(keystore_files(&dirs, out).unwrap().contains(&pasted), "told by whoever opens it");
        let missing = [dir.path().join("missing")];
        assert_eq!(keystore_files(&missing, out).unwrap(), missing, "told by whoever opens it");
    }
}
