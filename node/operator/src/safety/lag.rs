//! How long work waits for the processor. A starved node loses duties for reasons that look like the fault of others: their messages seem late.
//!
//! Four times a slot a timer is set, and then an empty job is given to the crypto pool, behind all others. The lag is how much later than the
//! timer that job has ended, as the mean of the last [`SAMPLES`].

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use health::Reason;
use tokio::time::{Instant, sleep, timeout};

use crate::ledger::journal_writer::JournalWriter;
use crate::pool::{CryptoPool, Priority};
use crate::safety::guards::Guards;

const SAMPLES_A_SLOT: u64 = 4;
/// Those of four slots.
const SAMPLES: usize = 16;
/// The part of a slot that one sample counts for at most, so that a single pause is no starvation.
const LONGEST: u64 = 3;
/// The part of a slot beyond which the node is starved: 500 ms at 12 s. A vote takes some eight steps, and has a third of a slot for them.
const STARVED: u64 = 24;
/// The part of a slot beyond which late duties are the machine's fault: 125 ms at 12 s.
const STRAINED: u64 = 96;

/// How long work waits for the processor.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Lag {
    /// The mean of the last four slots, in milliseconds.
    pub millis: u64,
    /// So long that it explains duties that are late.
    pub is_strained: bool,
    /// So long that duties cannot be done in time.
    pub is_starved: bool,
}

impl Lag {
    /// Samples that are not taken yet count as no lag.
    fn of(samples: &VecDeque<u64>, slot_millis: u64) -> Self {
        let sum =
            samples.iter().map(|millis| (slot_millis / LONGEST).min(*millis)).fold(0, u64::saturating_add);
        let millis = u64::try_from(SAMPLES).ok().and_then(|count| sum.checked_div(count)).unwrap_or_default();
        Self {
            millis,
            is_strained: millis > slot_millis / STRAINED,
            is_starved: millis > slot_millis / STARVED,
        }
    }

    /// The reason, where the node is starved.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        self.is_starved.then_some(Reason::Overloaded { millis: self.millis })
    }
}

/// Measures for ever. The journal is written less often while the machine is strained.
pub(crate) async fn measure(guards: Arc<Guards>, pool: CryptoPool, journal: JournalWriter, slot_millis: u64) {
    let (pause, longest) = (slot_millis / SAMPLES_A_SLOT, slot_millis / LONGEST);
    let mut samples = VecDeque::with_capacity(SAMPLES);
    loop {
        let start = Instant::now();
        sleep(Duration::from_millis(pause)).await;
        // Whether it ended or was given up, the time tells.
        let _ = timeout(Duration::from_millis(longest), pool.run_at(Priority::Later, || ())).await;
        samples.truncate(SAMPLES.saturating_sub(1));
        samples
            .push_front(u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX).saturating_sub(pause));
        let lag = Lag::of(&samples, slot_millis);
        journal.set_throttled(lag.is_strained);
        match (guards.set_lag(lag).is_starved, lag.reason()) {
            (false, Some(problem)) => tracing::error!("{problem}"),
            (true, None) => tracing::info!(lag_millis = lag.millis, "this machine is no longer overloaded"),
            (true, Some(_)) | (false, None) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_pause_is_no_starvation_and_a_lasting_wait_is() {
        let lag = |samples: &[u64]| Lag::of(&samples.iter().copied().collect(), 12_000);
        assert_eq!(lag(&[2; SAMPLES]), Lag { millis: 2, is_strained: false, is_starved: false });
        assert!(lag(&[200; SAMPLES]).is_strained && lag(&[200; SAMPLES]).reason().is_none());
        assert!(!lag(&[125; SAMPLES]).is_strained && !lag(&[500; SAMPLES]).is_starved);
        assert!(!lag(&[600_000]).is_starved);
        assert!(lag(&[600; SAMPLES]).reason() == Some(Reason::Overloaded { millis: 600 }));
    }
}
