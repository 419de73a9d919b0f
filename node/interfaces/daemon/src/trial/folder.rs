//! The only directory a trial writes in.

use std::path::{Component, Path, PathBuf, absolute};

use anyhow::Context;
use common::files;

use crate::errors::usage;

/// Marker file of a trial's directory.
const MARKER_FILE: &str = "trial";

/// Claims `dir` for a trial, if not done yet.
///
/// # Errors
/// It is inside one of `others`, holds other files, or cannot be created.
pub fn claim(dir: &Path, others: &[PathBuf]) -> anyhow::Result<()> {
    let (shown, own) = (dir.display(), resolved(dir));
    // Container paths may resolve to `/`, which contains everything.
    let mut others = others.iter().map(|other| resolved(other)).filter(|other| other.parent().is_some());
    if let Some(other) = others.find(|other| own.starts_with(other)) {
        return Err(usage(format!(
            "{shown} is inside {}, which the running node uses: give a --data-dir outside it",
            other.display()
        )));
    }
    if own.join(MARKER_FILE).is_file() {
        return Ok(());
    }
    if std::fs::read_dir(&own).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(usage(format!(
            "{shown} contains files that are not from a trial: give an empty or new --data-dir"
        )));
    }
    files::create_folder(dir)?;
    files::replace(
        &own.join(MARKER_FILE),
        b"The folder of `capstan trial`. It may be deleted when none runs.\n",
    )
    .with_context(|| format!("cannot write in {shown}"))
}

/// Canonicalizes a path, even if it does not exist.
fn resolved(path: &Path) -> PathBuf {
    let mut found = PathBuf::new();
    for part in absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if part == Component::ParentDir {
            found.pop();
        } else {
            found.push(part);
            found = found.canonicalize().unwrap_or(found);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_of_its_own_is_taken() {
        let place = tempfile::tempdir().unwrap();
        let at = |name: &str| place.path().join(name);
        std::fs::create_dir_all(at("node/db")).unwrap();
        std::fs::create_dir_all(at("other/registry")).unwrap();
        std::os::unix::fs::symlink(at("node"), at("link")).unwrap();
        let others = [at("node"), PathBuf::from("/")];
        for name in ["node", "node/trial", "link/trial", "new/../link/trial", "other"] {
            assert!(claim(&at(name), &others).is_err(), "{name}");
        }
        assert_eq!(std::fs::read_dir(at("node")).unwrap().count(), 1);
        for _ in 0..2 {
            claim(&at("node-trial"), &others).unwrap();
        }
    }
}
