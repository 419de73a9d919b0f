//! What the guards and monitors write to the log: for some that is all they do.

use std::cell::RefCell;
use std::fmt::Debug;
use std::sync::Once;

use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};

thread_local! {
    static LINES: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// The messages of this thread, from [`Log::start`] on.
pub(crate) struct Log;

impl Log {
    pub(crate) fn start() -> Self {
        // One subscriber for all tests: whether a line is wanted is cached for the whole process.
        static INSTALLED: Once = Once::new();
        INSTALLED.call_once(|| {
            tracing::subscriber::set_global_default(Self).unwrap();
            tracing::callsite::rebuild_interest_cache();
        });
        LINES.set(Some(Vec::new()));
        Self
    }

    /// How many of them have this phrase.
    pub(crate) fn count(&self, phrase: &str) -> usize {
        LINES.with_borrow(|lines| lines.iter().flatten().filter(|line| line.contains(phrase)).count())
    }
}

impl Subscriber for Log {
    fn register_callsite(&self, metadata: &Metadata<'_>) -> Interest {
        if ["operator::safety", "operator::monitor"].iter().any(|room| metadata.target().starts_with(room)) {
            Interest::sometimes()
        } else {
            Interest::never()
        }
    }

    fn enabled(&self, _: &Metadata<'_>) -> bool {
        LINES.with_borrow(Option::is_some)
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                LINES.with_borrow_mut(|lines| lines.get_or_insert_default().push(format!("{value:?}")));
            }
        });
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
