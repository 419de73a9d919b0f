//! Keeps the passwords and API keys in URLs out of error messages.

/// Placeholder for a text that may be a URL.
pub const HIDDEN: &str = "(URL not shown)";

/// Whether a text may be a URL, or hold one.
pub fn may_hold_url(text: &str) -> bool {
    text.contains("://") || text.contains('@')
}

/// Returns `text`, or a placeholder if it may be a URL.
pub fn plain(text: &str) -> &str {
    if may_hold_url(text) { HIDDEN } else { text }
}

/// Removes the quoted source lines (`2 | urls = [...`) from a TOML error: the line of a broken URL may hold
/// just its API key.
pub fn toml_error(report: &str) -> String {
    let is_quoted =
        |line: &str| line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
    report.lines().filter(|line| !is_quoted(line)).collect::<Vec<_>>().join("\n")
}

/// Quotes a rejected non-path setting, or hides it if it may be a URL, with or without a scheme.
pub fn quoted(text: &str) -> String {
    // `10.0.0.1/24` is shown.
    let has_path = text.split_once('/').is_some_and(|(_, path)| path.parse::<u8>().is_err());
    if has_path || may_hold_url(text) { HIDDEN.to_owned() } else { format!("{text:?}") }
}
