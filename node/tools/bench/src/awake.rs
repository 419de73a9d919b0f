//! Keeps the cores from sleeping while latencies are measured.
//!
//! Waking a core, above all a virtual one, takes longer than validating a message. A quiet run would measure
//! that and a busy run would not, so load would seem to make a node faster.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::sync_channel;
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result, ensure};

/// Spins between two offers to give up the core: a microsecond or two.
const SPINS: usize = 64;

/// One spinning thread on each core that this process may use, until it is dropped. They have the scheduling
/// policy `SCHED_IDLE`, so any other thread takes their core at once.
pub struct Awake {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Awake {
    /// Returns when all threads spin.
    ///
    /// # Errors
    /// The system has no `/proc`, or `chrt` or `taskset` is missing or fails.
    pub fn start() -> Result<Self> {
        let status = std::fs::read_to_string("/proc/self/status").context("cannot read /proc/self/status")?;
        let mut awake = Self { stop: Arc::default(), threads: Vec::new() };
        for core in allowed_cores(&status).context("/proc/self/status names no cores")? {
            let (stop, (report, reported)) = (Arc::clone(&awake.stop), sync_channel(1));
            awake.threads.push(thread::Builder::new().name("awake".to_owned()).spawn(move || {
                let placed = idle_on(core);
                let is_placed = placed.is_ok();
                if report.send(placed).is_ok() && is_placed {
                    spin(&stop);
                }
            })?);
            reported.recv()??;
        }
        Ok(awake)
    }
}

impl Drop for Awake {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| drop(thread.join()));
    }
}

fn spin(stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        (0..SPINS).for_each(|_| std::hint::spin_loop());
        // Even an idle thread gets a turn now and then on a busy core, and would keep it until the next tick.
        thread::yield_now();
    }
}

/// Gives the calling thread the idle policy and pins it. It takes two programs, since the system calls need
/// unsafe code.
fn idle_on(core: u32) -> Result<()> {
    let path = std::fs::read_link("/proc/thread-self")?;
    let thread = path.file_name().context("/proc/thread-self names no thread")?;
    for (program, arguments) in
        [("chrt", ["--idle", "--pid", "0"]), ("taskset", ["--cpu-list", "--pid", &core.to_string()])]
    {
        let output = Command::new(program).args(arguments).arg(thread).output();
        let output = output.with_context(|| format!("cannot run {program}: apt-get install util-linux"))?;
        ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

/// From a list such as `0-3,8` in the text of `/proc/PID/status`.
fn allowed_cores(status: &str) -> Option<Vec<u32>> {
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?;
    let mut cores = Vec::new();
    for range in list.trim().split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        cores.extend(first.parse::<u32>().ok()?..=last.parse().ok()?);
    }
    Some(cores)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cores_are_read_from_ranges_and_single_numbers() {
        assert_eq!(allowed_cores("Name:\tx\nCpus_allowed_list:\t0-2,8\n"), Some(vec![0, 1, 2, 8]));
        assert_eq!(allowed_cores("Cpus_allowed_list:\t\n"), None);
        assert_eq!(allowed_cores(""), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn each_core_gets_one_idle_thread() {
        const SCHED_IDLE: &str = "5";
        let _awake = Awake::start().unwrap();
        let mut pinned = Vec::new();
        for task in std::fs::read_dir("/proc/self/task").unwrap() {
            let task = task.unwrap().path();
            // The threads of other tests may end meanwhile.
            let read = |name| std::fs::read_to_string(task.join(name)).unwrap_or_default();
            if read("comm").trim() == "awake" {
                assert_eq!(read("stat").split_whitespace().nth(40), Some(SCHED_IDLE));
                pinned.extend(allowed_cores(&read("status")).unwrap());
            }
        }
        pinned.sort_unstable();
        assert_eq!(Some(pinned), allowed_cores(&std::fs::read_to_string("/proc/self/status").unwrap()));
    }
}
