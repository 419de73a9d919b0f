//! Keeps the passwords and API keys in URLs out of error messages.

use clap::error::{ContextKind, ContextValue};

const HIDDEN: &str = "(URL not shown)";

fn may_hold_url(text: &str) -> bool {
    text.contains("://") || text.contains('@')
}

/// A rejected name or path as it is, unless it may be a URL.
pub(crate) fn plain(text: &str) -> &str {
    if may_hold_url(text) { HIDDEN } else { text }
}

/// The TOML parser's report without its quotation (`2 | urls = [...`): the line of a broken URL may hold nothing but its API key.
pub(crate) fn toml_error(report: &str) -> String {
    let is_quoted =
        |line: &str| line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
    report.lines().filter(|line| !is_quoted(line)).collect::<Vec<_>>().join("\n")
}

/// A rejected setting that is no path, in quotes, unless it may be a URL, with or without a scheme.
pub(crate) fn quoted(text: &str) -> String {
    // `10.0.0.1/24` is shown.
    let has_path = text.split_once('/').is_some_and(|(_, path)| path.parse::<u8>().is_err());
    if has_path || may_hold_url(text) { HIDDEN.to_owned() } else { format!("{text:?}") }
}

/// Hides a rejected argument that may be a URL. It is malformed or misplaced, so no part of it is known to be harmless.
pub(crate) fn usage_error(mut error: clap::Error) -> clap::Error {
    let takes_url = error.get(ContextKind::InvalidArg).is_some_and(|flag| flag.to_string().contains("URL>"));
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        let Some(ContextValue::String(text)) = error.get(kind) else { continue };
        let is_url_value = takes_url && kind == ContextKind::InvalidValue && !text.is_empty();
        if is_url_value || may_hold_url(text) {
            error.insert(kind, ContextValue::String(HIDDEN.to_owned()));
            // Tips quote the argument.
            error.remove(ContextKind::Suggested);
        }
    }
    error
}
