//! What the system and the beacon node have counted of operator 1 so far.

use std::collections::BTreeMap;
use std::fs;

use anyhow::Result;
use bench::memory::{peak_kib, reset_peak};
use bench::steal::steal_ticks;

use super::stage::Stage;
use crate::commands::committee::beacon_node::Traffic;
use crate::commands::committee::node::Node;

pub struct Sample {
    pub processor_millis: u64,
    /// By their ids.
    threads: BTreeMap<String, Thread>,
    pub memory_kib: u64,
    /// The most memory since the sample before.
    pub peak_kib: u64,
    /// Bytes to its peers.
    pub sent: u64,
    pub beacon: Traffic,
    pub steal_ticks: u64,
    /// Of the machine, over the last minute.
    pub load: String,
}

struct Thread {
    name: String,
    times: Times,
}

/// Nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    pub ran: u64,
    /// For a core.
    pub waited: u64,
}

impl Sample {
    pub fn of(stage: &Stage) -> Result<Self> {
        let (node, pid) = (&stage.node, stage.node.pid());
        let ports: Vec<u16> = stage.others.iter().chain([node]).map(Node::port).collect();
        let load = fs::read_to_string("/proc/loadavg")?;
        let beacon = stage.world.records().traffic.get(&0).copied().unwrap_or_default();
        let sample = Self {
            processor_millis: node.processor_millis()?,
            threads: threads(pid)?,
            memory_kib: node.memory_kib()?,
            peak_kib: peak_kib(pid)?,
            sent: node.sent(&ports)?,
            beacon,
            steal_ticks: steal_ticks(),
            load: load.split(' ').next().unwrap_or_default().to_owned(),
        };
        reset_peak(pid)?;
        Ok(sample)
    }

    /// What its threads did since an earlier sample, by their names without numbers. One that has ended
    /// meanwhile is missing.
    pub fn threads_since(&self, earlier: &Self) -> Vec<(String, Times)> {
        let since = |(id, thread): (&String, &Thread)| {
            let before = earlier.threads.get(id).map(|thread| thread.times).unwrap_or_default();
            let Times { ran, waited } = thread.times;
            let times =
                Times { ran: ran.saturating_sub(before.ran), waited: waited.saturating_sub(before.waited) };
            (thread.name.clone(), times)
        };
        self.threads.iter().map(since).collect()
    }
}

fn threads(pid: u32) -> Result<BTreeMap<String, Thread>> {
    let read = |task: fs::DirEntry| {
        let text = |name| fs::read_to_string(task.path().join(name)).ok();
        Some((task.file_name().into_string().ok()?, thread(&text("comm")?, &text("schedstat")?)?))
    };
    Ok(fs::read_dir(format!("/proc/{pid}/task"))?.flatten().filter_map(read).collect())
}

fn thread(name: &str, schedstat: &str) -> Option<Thread> {
    let mut numbers = schedstat.split(' ').map(|number| number.parse().ok());
    let name = name.trim_end_matches(|letter: char| !letter.is_alphabetic()).to_owned();
    Some(Thread { name, times: Times { ran: numbers.next()??, waited: numbers.next()?? } })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_is_named_without_its_number() {
        let read = thread("judge-12\n", "500 70 3\n").unwrap();
        assert_eq!((&*read.name, read.times), ("judge", Times { ran: 500, waited: 70 }));
        assert!(thread("judge\n", "").is_none());
    }
}
