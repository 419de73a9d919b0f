//! Checks disk, memory, open files and CPU.

use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use daemon::control::Process;
use daemon::disks;
use health::{Disk, Reason};

use super::report::{Finding, Grade, millis, whole_millis};
use super::{processor, setup};

const MIB: u64 = 1024 * 1024;
const WRITES: u64 = 15;

/// `node` is the running node's process.
pub(crate) fn check(data_dir: &Path, node: Option<Process>) -> Vec<Finding> {
    let disk = setup::nearest_dir(data_dir);
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let space: Vec<_> = disks::measure(disk).into_iter().map(disk_space).collect();
    let full = space.iter().find(|found| matches!(found.reason, Some(Reason::DiskFull { .. })));
    let speed = disk_speed(disk).unwrap_or_else(|error| {
        let untested = Grade::Skipped.of("disk speed", error, "run this as the node's user");
        untested.explained_by(full.and_then(|found| found.code.as_ref()))
    });
    [setup::data_folder(data_dir), speed]
        .into_iter()
        .chain(space)
        .chain([memory(read), processor::check(read), open_files(node)])
        .collect()
}

/// Times a disk sync; attesting needs two.
fn disk_speed(dir: &Path) -> io::Result<Finding> {
    let file = tempfile::tempfile_in(dir)?;
    let write = |number| {
        let began = Instant::now();
        file.write_all_at(&[1; 4096], number * 4096).and_then(|()| file.sync_data()).map(|()| began.elapsed())
    };
    let mut times = (0..WRITES).map(write).collect::<io::Result<Vec<Duration>>>()?;
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let detail = format!("a durable write takes {}", millis(median));
    let advice = "every signature waits for the disk: put data_dir on a local SSD";
    let found = Grade::at_most(median.as_millis(), 20, 200).of("disk speed", detail, advice);
    Ok(found.failed_because(|_| Reason::DiskSlow { millis: whole_millis(median) }))
}

/// Grades free space, warning well before the node does: databases grow.
fn disk_space(disk: Disk) -> Finding {
    let (what, advice) = ("disk space", "keep 10 GiB free: a full disk stops all signing");
    let Some(free) = disk.space.map(|space| space.free_bytes / MIB) else {
        return Grade::Skipped.of(what, "not reported by this file system", advice);
    };
    let place = if disk.holds_data { "" } else { " for the slashing protection database" };
    Grade::at_least(free, 10 * 1024, 1024)
        .of(what, format!("{free} MiB free{place}"), advice)
        .because(disk.reason())
}

fn memory(read: impl Fn(&str) -> String) -> Finding {
    let advice = "keep 1 GiB of memory available for the node";
    let kib = |line: &str| line.strip_prefix("MemAvailable:")?.split_whitespace().next()?.parse::<u64>().ok();
    let Some(available) = read("/proc/meminfo").lines().find_map(kib) else {
        return Grade::Skipped.of("memory", "not reported by this system", advice);
    };
    // A container sees all memory of the machine and may use less.
    let limit = read("/sys/fs/cgroup/memory.max").trim().parse().unwrap_or(u64::MAX);
    let available = (available / 1024).min(limit / MIB);
    Grade::at_least(available, 1024, 256).of("memory", format!("{available} MiB available"), advice)
}

fn open_files(node: Option<Process>) -> Finding {
    let advice = "raise the limit to 65536 (LimitNOFILE in the unit, or ulimit -n)";
    let whose = if node.is_some() { "the node" } else { "this shell" };
    let Process { open_files: Some(open), max_open_files: Some(limit) } = node.unwrap_or_else(Process::own)
    else {
        return Grade::Skipped.of("open files", "not reported by this system", advice);
    };
    Grade::at_least(limit.saturating_sub(open), 512, 64).of(
        "open files",
        format!("{whose} uses {open} of {limit}"),
        advice,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_disk_has_the_code_that_the_node_would_give_it() {
        let found = [0, 1_500, 5_000, 50_000].map(|free| {
            let space = Some(health::Space { free_bytes: free * MIB, total_bytes: 100_000 * MIB });
            let found =
                disk_space(Disk { path: "data".into(), space, holds_data: true, holds_history: true });
            (found.grade, found.code)
        });
        let (full, low) = (Some("disk_full".into()), Some("disk_low".into()));
        assert_eq!(
            found,
            [(Grade::Failed, full), (Grade::Warning, low), (Grade::Warning, None), (Grade::Ok, None)]
        );
    }

    #[test]
    fn the_limit_of_a_container_counts_as_its_memory() {
        let machine = "MemTotal: 9000000 kB\nMemAvailable:  8000000 kB";
        let with =
            |limit| memory(|path| if path == "/proc/meminfo" { machine } else { limit }.to_owned()).grade;
        assert_eq!(["max\n", "536870912\n", "1000000"].map(with), [Grade::Ok, Grade::Warning, Grade::Failed]);
    }
}
