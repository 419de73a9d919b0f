//! Tells the user when a command migrates the database of a stopped node: older versions cannot open it afterwards.
//!
//! The store migrates a database when it opens it, and reports that only in the log, which these commands do not print.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use store::DatabaseFile;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

use crate::output::Output;

/// Calls `open`, and says on standard error if it migrated the database `file` in `folder`.
pub(crate) fn announced<T>(file: DatabaseFile, folder: &Path, out: Output, open: impl FnOnce() -> T) -> T {
    let first = FirstStep::default();
    let opened = tracing::subscriber::with_default(tracing_subscriber::registry().with(first.clone()), open);
    // Step 1 creates a database.
    if first.0.get().is_some_and(|step| *step > 1) {
        out.note(format_args!(
            "note: the {} in {} was migrated to a newer schema: older versions of Capstan can no longer open it",
            file.name(),
            folder.display()
        ));
    }
    opened
}

/// The number of the first schema step that the store logs.
#[derive(Clone, Default)]
struct FirstStep(Arc<OnceLock<u64>>);

impl<S: Subscriber> Layer<S> for FirstStep {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut self.clone());
    }
}

impl Visit for FirstStep {
    fn record_u64(&mut self, field: &Field, value: u64) {
        if field.name() == "schema" {
            self.0.get_or_init(|| value);
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}
