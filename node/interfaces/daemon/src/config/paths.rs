//! Validates typed paths. A mistyped directory would be created silently, and the node would start a new
//! signing history in it. An existing one is always accepted: it may hold the history.

use std::path::{Path, PathBuf};

use super::problem::Fault;
use super::spelling;

/// Expands a leading `~` to the home directory, as a shell would.
pub(super) fn with_home(text: &str) -> PathBuf {
    let home = || std::env::home_dir().filter(|home| !home.as_os_str().is_empty());
    match text.strip_prefix('~') {
        Some(rest) if rest.is_empty() || rest.starts_with('/') => match home() {
            Some(home) => home.join(rest.trim_start_matches('/')),
            None => PathBuf::from(text),
        },
        _ => PathBuf::from(text),
    }
}

/// The path of a setting; a relative one starts at `base`.
pub(super) fn read_path(text: &str, base: &Path) -> Result<String, Fault> {
    let typed = with_home(text);
    let path = base.join(&typed);
    if text.is_empty() {
        return Err(Fault::EmptyPath);
    }
    if crate::keys::is_key_itself(text) && !path.exists() {
        return Err(Fault::KeyItself);
    }
    let mut missing = typed.ancestors().take_while(|part| !base.join(part).exists());
    let fault = missing.find_map(|part| name_fault(part.file_name()?.to_str()?));
    fault.map_or_else(|| Ok(path.display().to_string()), Err)
}

/// Parses a directory given by a flag, like a path setting.
///
/// # Errors
/// It looks mistyped.
pub fn path_argument(path: PathBuf) -> Result<PathBuf, String> {
    let Some(text) = path.to_str().filter(|_| !path.exists()) else { return Ok(path) };
    let path = read_path(spelling::unquoted(text), Path::new(""));
    path.map(PathBuf::from).map_err(|fault| format!("it {fault}"))
}

fn name_fault(name: &str) -> Option<Fault> {
    if name.starts_with('#') || spelling::uncommented(name) != name.trim() {
        Some(Fault::Comment)
    } else if name.starts_with(['$', '%', '~']) || name.contains("${") || spelling::has_placeholder(name) {
        Some(Fault::Placeholder)
    } else if name.trim().trim_matches('\'') != name || name.contains(spelling::is_stray) {
        Some(Fault::Stray)
    } else {
        None
    }
}
