//! Loads network rules, by name or from a file.

use std::path::Path;

use types::{NetworkRules, RulesError};

use crate::Unusable;
use crate::{redact, text};

/// Max bytes of a network file.
const MAX_NETWORK_FILE: u64 = 1024 * 1024;

/// Loads the rules of a built-in network or of a network file.
///
/// # Errors
/// Neither exists, or the file is unusable.
pub fn by_name_or_file(text: &str) -> Result<NetworkRules, Unusable> {
    if let Some(name) = built_in(text) {
        return NetworkRules::builtin(name).map_err(|error| Unusable(error.to_string()));
    }
    let path = Path::new(text);
    if path.is_file() {
        return from_file(path);
    }
    Err(Unusable(format!(
        "{} is neither a network file nor one of the built-in networks: {}",
        redact::plain(text),
        NetworkRules::offered_names()
    )))
}

/// Returns the canonical name of a built-in network, ignoring letter case.
#[must_use]
pub fn built_in(text: &str) -> Option<&'static str> {
    NetworkRules::builtin_names().find(|name| name.eq_ignore_ascii_case(text.trim()))
}

/// Loads rules from a network file.
///
/// # Errors
/// It is unreadable or invalid.
pub fn from_file(path: &Path) -> Result<NetworkRules, Unusable> {
    let text = text::read(path, MAX_NETWORK_FILE)
        .map_err(|error| Unusable(format!("cannot read network file {}: {error}", path.display())))?;
    NetworkRules::from_toml(&text).map_err(|error| {
        let shown = path.display();
        if let RulesError::File(why) = &error {
            let why = redact::toml_error(why).replace('\n', ": ");
            return Unusable(format!("network file {shown} cannot be read: {why}"));
        }
        Unusable(format!("network file {shown}: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_not_quoted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "urls = [\"http://me:hunter2@node\"]").unwrap();
        for error in
            [from_file(file.path()), by_name_or_file("http://me:hunter2@node")].map(Result::unwrap_err)
        {
            assert!(!format!("{error:#}").contains("hunter2"), "{error:#}");
        }
    }

    #[test]
    fn a_name_that_is_nothing_lists_what_there_is() {
        let error = by_name_or_file("mainet").unwrap_err();
        assert!(error.to_string().ends_with("mainnet, hoodi, sepolia"), "{error}");
        assert_eq!(by_name_or_file("mainnet").unwrap().chain_id, 1);
    }
}
