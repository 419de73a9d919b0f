//! Lets code without a terminal report progress to the user.

use std::fmt::Arguments;

/// Receives warnings and progress, and confirms irreversible actions.
pub trait Reporter: Send + Sync {
    /// Shows a message. Warnings start with `warning:`.
    fn note(&self, text: Arguments<'_>);

    /// Starts a progress display. Call the returned function with how much of `total` is done, and drop it at
    /// the end.
    fn begin(&self, _what: &'static str, _total: u64) -> Box<dyn FnMut(u64) + Send> {
        Box::new(drop)
    }

    /// Whether a progress bar is shown, making per-step messages redundant.
    fn draws_progress(&self) -> bool {
        false
    }

    /// Asks whether to proceed after a warning about an irreversible transaction.
    fn agrees(&self, _question: &str) -> bool {
        true
    }
}
