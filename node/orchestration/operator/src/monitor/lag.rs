//! Measures how long tasks wait for the CPU. An overloaded node misses duties in ways that look like other
//! operators' fault, as their messages seem to arrive late.
//!
//! Four times per slot a timer is set, and when it fires an empty job is queued on the crypto pool at the
//! lowest priority. The lag is the time from the timer's deadline to the end of that job, averaged over the
//! last [`SAMPLES`] measurements.

use std::collections::VecDeque;
use std::sync::Arc;

use health::Reason;
use tokio::time::{Instant, sleep, timeout};
use types::rules::{Timetable, whole_millis};

use crate::ledger::journal_writer::JournalWriter;
use crate::monitor::state::MonitorState;
use crate::pool::{CryptoPool, Priority};

/// Number of CPU lag measurements that are averaged: four slots' worth.
const SAMPLES: usize = 16;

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
    fn from_samples(samples: &VecDeque<u64>, times: Timetable) -> Self {
        let capped = samples.iter().map(|millis| whole_millis(times.cpu_lag_cap()).min(*millis));
        let sum = capped.fold(0, u64::saturating_add);
        let millis = u64::try_from(SAMPLES).ok().and_then(|count| sum.checked_div(count)).unwrap_or_default();
        Self {
            millis,
            is_strained: millis > whole_millis(times.strained_cpu_lag()),
            is_starved: millis > whole_millis(times.starved_cpu_lag()),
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
    monitors: Arc<MonitorState>,
    pool: CryptoPool,
    journal: JournalWriter,
    times: Timetable,
) {
    let pause = times.cpu_lag_poll();
    let mut samples = VecDeque::with_capacity(SAMPLES);
    loop {
        let start = Instant::now();
        sleep(pause).await;
        // Queue an empty job to measure how long it waits for the CPU. Only the elapsed time matters, so a
        // timeout is not an error.
        let _ = timeout(times.cpu_lag_cap(), pool.run_at_priority(Priority::Later, || ())).await;
        samples.truncate(SAMPLES.saturating_sub(1));
        samples.push_front(whole_millis(start.elapsed().saturating_sub(pause)));
        let lag = CpuLag::from_samples(&samples, times);
        journal.set_throttled(lag.is_strained);
        match (monitors.set_cpu_lag(lag).is_starved, lag.readiness_problem()) {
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
        let lag =
            |samples: &[u64]| CpuLag::from_samples(&samples.iter().copied().collect(), Timetable::PUBLIC);
        assert_eq!(lag(&[2; SAMPLES]), CpuLag { millis: 2, is_strained: false, is_starved: false });
        assert!(lag(&[200; SAMPLES]).is_strained && lag(&[200; SAMPLES]).readiness_problem().is_none());
        assert!(!lag(&[125; SAMPLES]).is_strained && !lag(&[500; SAMPLES]).is_starved);
        assert!(!lag(&[600_000]).is_starved);
        assert!(lag(&[600; SAMPLES]).readiness_problem() == Some(Reason::Overloaded { millis: 600 }));
    }
}
