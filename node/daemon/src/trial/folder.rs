//! The one folder that a trial writes in.

use std::path::{Component, Path, PathBuf, absolute};

use anyhow::Context;
use common::files;

use crate::errors::usage;

/// Tells a trial's folder from a node's.
const MARK: &str = "trial";

/// Makes `folder` a trial's, unless it is one.
///
/// # Errors
/// It is within one of `others`, holds something else, or cannot be made.
pub fn claim(folder: &Path, others: &[PathBuf]) -> anyhow::Result<()> {
    let (shown, own) = (folder.display(), resolved(folder));
    // Paths of a container may lead to the root, which is everybody's.
    let mut others = others.iter().map(|other| resolved(other)).filter(|other| other.parent().is_some());
    if let Some(other) = others.find(|other| own.starts_with(other)) {
        return Err(usage(format!(
            "{shown} is inside {}, which the running node uses: give a --data-dir outside it",
            other.display()
        )));
    }
    if own.join(MARK).is_file() {
        return Ok(());
    }
    if std::fs::read_dir(&own).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(usage(format!(
            "{shown} contains files that are not from a trial: give an empty or new --data-dir"
        )));
    }
    files::create_folder(folder)?;
    files::replace(&own.join(MARK), b"The folder of `capstan trial`. It may be deleted when none runs.\n")
        .with_context(|| format!("cannot write in {shown}"))
}

/// Without links and dots, whether it exists or not.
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
    fn only_a_folder_of_its_own_is_taken() {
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
