//! Measures how long tasks wait for the CPU. An overloaded node misses duties in ways that look like other
//! operators' fault, as their messages seem to arrive late.
//!
//! Four times per slot a timer is set, and when it fires an empty job is queued on the crypto pool at the
//! lowest priority. The lag is the time from the timer's deadline to the end of that job, averaged over the
//! last [`SAMPLES`] measurements.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use health::Reason;
use tokio::time::{Instant, sleep, timeout};

use crate::ledger::journal_writer::JournalWriter;
use crate::pool::{CryptoPool, Priority};
use crate::safety::guards::SafetyState;

const SAMPLES_PER_SLOT: u64 = 4;
/// Number of CPU lag measurements that are averaged: four slots' worth.
const SAMPLES: usize = 16;
/// A single measurement of CPU lag counts as at most the slot length divided by this, so that one stall of
/// the process is not reported as overload.
const SAMPLE_CAP_DIVISOR: u64 = 3;
/// The node is overloaded if tasks wait for the CPU longer than the slot length divided by this: 500 ms for
/// 12 s slots. An attestation waits about eight times, so these waits alone would use up its 4 s.
const STARVED_SLOT_DIVISOR: u64 = 24;
/// Late duties are attributed to this host if CPU lag exceeds the slot length divided by this: 125 ms for 12
/// s slots.
const STRAINED_SLOT_DIVISOR: u64 = 96;

/// CPU lag: how long this node's tasks wait before they get to run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CpuLag {
    /// The mean time that tasks waited for the CPU over the last four slots, in milliseconds.
    pub millis: u64,
    /// Whether tasks wait for the CPU long enough to explain late duties.
    pub is_strained: bool,
    /// Whether tasks wait for the CPU so long that duties cannot finish in time.
    pub is_starved: bool,
}

impl CpuLag {
    /// Computes the CPU lag as the mean of `samples`, in milliseconds. Until there are [`SAMPLES`] of them,
    /// the missing ones count as zero.
    fn from_samples(samples: &VecDeque<u64>, slot_millis: u64) -> Self {
        let capped = samples.iter().map(|millis| (slot_millis / SAMPLE_CAP_DIVISOR).min(*millis));
        let sum = capped.fold(0, u64::saturating_add);
        let millis = u64::try_from(SAMPLES).ok().and_then(|count| sum.checked_div(count)).unwrap_or_default();
        Self {
            millis,
            is_strained: millis > slot_millis / STRAINED_SLOT_DIVISOR,
            is_starved: millis > slot_millis / STARVED_SLOT_DIVISOR,
        }
    }

    /// Returns the problem for the readiness check if the CPU is overloaded.
    #[must_use]
    pub fn readiness_problem(&self) -> Option<Reason> {
        self.is_starved.then_some(Reason::Overloaded { millis: self.millis })
    }
}

/// Measures CPU lag in an endless loop. While the lag is high, duty records are written to disk less often.
pub(crate) async fn monitor_cpu_lag(
    guards: Arc<SafetyState>,
    pool: CryptoPool,
    journal: JournalWriter,
    slot_millis: u64,
) {
    let pause = slot_millis / SAMPLES_PER_SLOT;
    let longest = slot_millis / SAMPLE_CAP_DIVISOR;
    let mut samples = VecDeque::with_capacity(SAMPLES);
    loop {
        let start = Instant::now();
        sleep(Duration::from_millis(pause)).await;
        // Queue an empty job to measure how long it waits for the CPU. Only the elapsed time matters, so a
        // timeout is not an error.
        let _ = timeout(Duration::from_millis(longest), pool.run_at_priority(Priority::Later, || ())).await;
        samples.truncate(SAMPLES.saturating_sub(1));
        samples
            .push_front(u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX).saturating_sub(pause));
        let lag = CpuLag::from_samples(&samples, slot_millis);
        journal.set_throttled(lag.is_strained);
        match (guards.set_cpu_lag(lag).is_starved, lag.readiness_problem()) {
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
        let lag = |samples: &[u64]| CpuLag::from_samples(&samples.iter().copied().collect(), 12_000);
        assert_eq!(lag(&[2; SAMPLES]), CpuLag { millis: 2, is_strained: false, is_starved: false });
        assert!(lag(&[200; SAMPLES]).is_strained && lag(&[200; SAMPLES]).readiness_problem().is_none());
        assert!(!lag(&[125; SAMPLES]).is_strained && !lag(&[500; SAMPLES]).is_starved);
        assert!(!lag(&[600_000]).is_starved);
        assert!(lag(&[600; SAMPLES]).readiness_problem() == Some(Reason::Overloaded { millis: 600 }));
    }
}
