//! Files that do not say what is expected of them: good ones verify, bad ones are refused for their reason.

use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};

/// Why a file is refused, if it is; a reason that no file is expected to have is `None`.
pub type Refused<R> = Option<(Option<R>, String)>;

/// Compares the verdict on a file with the expected one: accepted, or refused for this reason.
///
/// # Errors
/// They differ.
pub fn check<R: Debug + PartialEq>(expected: Option<R>, judged: Refused<R>) -> Result<()> {
    match (expected, judged) {
        (None, None) => Ok(()),
        (None, Some((_, message))) => bail!("refused: {message}"),
        (Some(expected), None) => bail!("accepted, where {expected:?} was expected"),
        (Some(expected), Some((reason, message))) => {
            ensure!(
                reason.as_ref() == Some(&expected),
                "refused for another reason than {expected:?}: {message}"
            );
            Ok(())
        }
    }
}

/// The JSON files below a folder with their names in it, in order; `None` if there is no such folder.
///
/// # Errors
/// The folder cannot be read.
pub fn files(folder: &Path) -> Result<Option<Vec<(String, PathBuf)>>> {
    if !folder.is_dir() {
        return Ok(None);
    }
    let mut paths = Vec::new();
    collect(folder, &mut paths)?;
    paths.sort();
    let named = paths.into_iter().map(|path| {
        let name = path.strip_prefix(folder)?.to_string_lossy().into_owned();
        Ok((name, path))
    });
    named.collect::<Result<_>>().map(Some)
}

fn collect(folder: &Path, paths: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, paths)?;
        } else if path.extension().is_some_and(|extension| extension == "json") {
            paths.push(path);
        }
    }
    Ok(())
}
