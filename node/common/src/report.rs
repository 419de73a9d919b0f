//! How code without a terminal tells its user what is going on.

use std::fmt::Arguments;

/// Receives warnings and progress, and is asked before what cannot be undone.
pub trait Reporter: Send + Sync {
    /// A remark for a person. Warnings begin with `warning:`.
    fn note(&self, text: Arguments<'_>);

    /// Long work begins. The function that is returned is told how much of `total` is done, and is dropped at the end.
    fn begin(&self, _what: &'static str, _total: u64) -> Box<dyn FnMut(u64) + Send> {
        Box::new(drop)
    }

    /// Whether progress is drawn, so that a note for each step would be noise.
    fn draws_progress(&self) -> bool {
        false
    }

    /// Whether to go on, after a warning about a transaction that cannot be undone.
    fn agrees(&self, _question: &str) -> bool {
        true
    }
}
