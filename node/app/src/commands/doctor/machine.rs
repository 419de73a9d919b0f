//! Disk, memory and open files, and with them the processor.

use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use daemon::control::Process;

use super::processor;
use super::report::{Finding, Grade, millis};
use crate::commands::check;

const MIB: u64 = 1024 * 1024;
const WRITES: u64 = 15;

/// `node` is the running node's process.
pub(crate) fn check(data_dir: &Path, node: Option<Process>) -> Vec<Finding> {
    let disk = check::nearest_folder(data_dir);
    let untested = |what, error: io::Error| Grade::Skipped.of(what, error, "run this as the node's user");
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    vec![
        Grade::Failed.on_error(
            "data folder",
            check::data_folder(data_dir),
            "run this as the node's user, who must own data_dir",
        ),
        disk_speed(disk).unwrap_or_else(|error| untested("disk speed", error)),
        disk_space(disk).unwrap_or_else(|error| untested("disk space", error)),
        memory(read),
        processor::check(read),
        open_files(node),
    ]
}

/// Every vote waits for two durable writes.
fn disk_speed(folder: &Path) -> io::Result<Finding> {
    let file = tempfile::tempfile_in(folder)?;
    let write = |number| {
        let began = Instant::now();
        file.write_all_at(&[1; 4096], number * 4096).and_then(|()| file.sync_data()).map(|()| began.elapsed())
    };
    let mut times = (0..WRITES).map(write).collect::<io::Result<Vec<Duration>>>()?;
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let detail = format!("a durable write takes {}", millis(median));
    Ok(Grade::at_most(median.as_millis(), 20, 200).of(
        "disk speed",
        detail,
        "every signature waits for the disk: put data_dir on a local SSD",
    ))
}

fn disk_space(folder: &Path) -> io::Result<Finding> {
    let disk = rustix::fs::statvfs(folder)?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize) / MIB;
    Ok(Grade::at_least(free, 10 * 1024, 1024).of(
        "disk space",
        format!("{free} MiB free"),
        "keep 10 GiB free: a full disk stops all signing",
    ))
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
    fn the_limit_of_a_container_counts_as_its_memory() {
        let machine = "MemTotal: 9000000 kB\nMemAvailable:  8000000 kB";
        let with =
            |limit| memory(|path| if path == "/proc/meminfo" { machine } else { limit }.to_owned()).grade;
        assert_eq!(["max\n", "536870912\n", "1000000"].map(with), [Grade::Ok, Grade::Warning, Grade::Failed]);
    }
}
