//! Logs a repeated warning once, and then as a count. Errors are always logged: each may be about another
//! block or slashing.
//!
//! **Bound**: [`MAX_KINDS`] different warnings are counted. Further ones are logged as they come.

use std::collections::HashMap;
use std::fmt::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::NEVER_FOLDED;
use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

const MAX_KINDS: usize = 256;
/// Delay before the first count; it doubles while the warning repeats.
const FIRST_PERIOD: Duration = Duration::from_secs(60);
const LONGEST_PERIOD: Duration = Duration::from_secs(16 * 60);
/// Fields that say when or for whom. Warnings that differ only in these count as repeats.
const VARYING_FIELDS: [&str; 15] = [
    "slot",
    "epoch",
    "block",
    "committee",
    "validator",
    "validators",
    "count",
    "subcommittee",
    "root",
    "head",
    "parent",
    "took",
    "now",
    "from",
    "peer",
];

/// The warnings that are being counted. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct Repeats(Arc<Mutex<HashMap<String, Repeat>>>);

#[derive(Debug)]
struct Repeat {
    since: Instant,
    period: Duration,
    times: u64,
    last: String,
}

/// A warning as text: the part that identifies repeats, and the rest.
#[derive(Default)]
struct WarningText {
    kind: String,
    occasion: String,
}

impl Visit for WarningText {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _infallible = match field.name() {
            "message" => write!(self.kind, "{value:?}"),
            name if VARYING_FIELDS.contains(&name) => write!(self.occasion, " {name}={value:?}"),
            name => write!(self.kind, " {name}={value:?}"),
        };
    }
}

impl Repeats {
    /// Logs the counts that are due at `now`, or all of them for `None`. A warning that has not recurred is
    /// forgotten.
    pub(super) fn log_counts(&self, now: Option<Instant>) {
        let mut due = Vec::new();
        self.0.lock().retain(|kind, repeat| {
            let elapsed = now.unwrap_or_else(Instant::now).saturating_duration_since(repeat.since);
            if now.is_some() && elapsed < repeat.period {
                return true;
            }
            let times = std::mem::take(&mut repeat.times);
            due.extend((times > 0).then(|| (times, elapsed.as_secs(), format!("{kind}{}", repeat.last))));
            repeat.since += elapsed;
            repeat.period = repeat.period.saturating_mul(2).min(LONGEST_PERIOD);
            times > 0
        });
        for (repeated, in_seconds, last) in due {
            tracing::warn!(repeated, in_seconds, "{last}");
        }
    }
}

impl<S: Subscriber> Layer<S> for Repeats {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let about = event.metadata();
        if *about.level() != Level::WARN || about.target() == module_path!() || about.name() == NEVER_FOLDED {
            return true;
        }
        let mut parts = WarningText::default();
        event.record(&mut parts);
        let mut all = self.0.lock();
        if let Some(repeat) = all.get_mut(&parts.kind) {
            (repeat.times, repeat.last) = (repeat.times.saturating_add(1), parts.occasion);
            return false;
        }
        if all.len() < MAX_KINDS {
            all.insert(
                parts.kind,
                Repeat { since: Instant::now(), period: FIRST_PERIOD, times: 0, last: String::new() },
            );
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Seek};

    use tracing_subscriber::prelude::*;

    use super::*;

    #[test]
    fn a_repeated_warning_is_one_line_and_then_a_count_and_another_cause_is_its_own() {
        let (repeats, mut file) = (Repeats::default(), tempfile::tempfile().unwrap());
        let lines = tracing_subscriber::fmt::layer().with_writer(Arc::new(file.try_clone().unwrap()));
        let lines = lines.with_ansi(false).without_time().with_target(false);
        let fail = |slot: u64, reason: &str| tracing::warn!(slot, %reason, "duty failed");
        let after = |seconds| Some(Instant::now() + Duration::from_secs(seconds));
        tracing::subscriber::with_default(
            tracing_subscriber::registry().with(repeats.clone()).with(lines),
            || {
                (1..=151).for_each(|slot| fail(slot, "no_proposal"));
                fail(152, "signer_failed");
                (1..=2).for_each(|slot| tracing::error!(slot, "proposal failed"));
                (3..=4).for_each(|slot| tracing::warn!(name: NEVER_FOLDED, slot, "node is not ready"));
                repeats.log_counts(after(0));
                repeats.log_counts(after(60));
                fail(160, "no_proposal");
                fail(161, "signer_failed");
                repeats.log_counts(after(120));
            },
        );
        let mut text = String::new();
        file.rewind().unwrap();
        file.read_to_string(&mut text).unwrap();
        let lines: Vec<_> =
            text.lines().map(|line| line.trim().split(" in_seconds=").next().unwrap()).collect();
        let expected = [
            "WARN duty failed slot=1 reason=no_proposal",
            "WARN duty failed slot=152 reason=signer_failed",
            "ERROR proposal failed slot=1",
            "ERROR proposal failed slot=2",
            "WARN node is not ready slot=3",
            "WARN node is not ready slot=4",
            "WARN duty failed reason=no_proposal slot=151 repeated=150",
            "WARN duty failed slot=161 reason=signer_failed",
        ];
        assert_eq!(lines, expected);
    }
}
