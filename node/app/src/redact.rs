//! Keeps the passwords and API keys in URLs out of error messages.

use clap::error::{ContextKind, ContextValue};

/// Hides a rejected argument that may be a URL. It is malformed or misplaced, so no part of it is known to be harmless.
pub(crate) fn usage_error(mut error: clap::Error) -> clap::Error {
    let takes_url = error.get(ContextKind::InvalidArg).is_some_and(|flag| flag.to_string().contains("URL>"));
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        let Some(ContextValue::String(text)) = error.get(kind) else { continue };
        let is_url_value = takes_url && kind == ContextKind::InvalidValue && !text.is_empty();
        if is_url_value || text.contains("://") || text.contains('@') {
            error.insert(kind, ContextValue::String("(URL not shown)".to_owned()));
            // Tips quote the argument.
            error.remove(ContextKind::Suggested);
        }
    }
    error
}
