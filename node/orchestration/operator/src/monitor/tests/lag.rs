//! The measuring of lag, on a pool that does no work.

use std::sync::{Arc, Barrier};
use std::time::Duration;

use journal::DutyLog;
use types::rules::Timetable;

use crate::ledger::journal_writer::JournalWriter;
use crate::monitor::lag::monitor_cpu_lag;
use crate::monitor::state::MonitorState;
use crate::pool::{CryptoPool, Priority};
use crate::safety::tests::log::Log;

#[tokio::test(start_paused = true)]
async fn a_pool_that_is_stuck_starves_the_node_with_the_third_sample_and_that_is_told_once() {
    let (log, folder, pool) = (Log::start(), tempfile::tempdir().unwrap(), CryptoPool::start().unwrap());
    let stuck = Arc::new(Barrier::new(pool.duties.thread_count() + 1));
    for stuck in vec![Arc::clone(&stuck); pool.duties.thread_count()] {
        pool.duties.spawn(Priority::First, move || _ = stuck.wait());
    }
    let journal = JournalWriter::start(Arc::default(), DutyLog::open(folder.path()).unwrap());
    let monitors = Arc::new(MonitorState::default());
    let measuring = tokio::spawn(monitor_cpu_lag(Arc::clone(&monitors), pool, journal, Timetable::PUBLIC));

    // A sample takes a pause of 3 s, and the 4 s after which the job is given up.
    let mut seen = Vec::new();
    tokio::time::sleep(Duration::from_millis(500)).await;
    for _ in 0..4 {
        tokio::time::sleep(Duration::from_secs(7)).await;
        seen.push((monitors.cpu_lag().millis, monitors.cpu_lag().is_starved));
    }
    stuck.wait();
    measuring.abort();
    assert_eq!(seen, [(250, false), (500, false), (750, true), (1_000, true)]);
    assert_eq!(log.count("this machine is overloaded"), 1);
}
