//! Describes the machine and lists the data directory, which often explains a failed startup.

use std::fs::{self, DirEntry};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use common::time::iso8601;
use serde_json::{Value, json};
use store::DatabaseFile;

use super::contents::Part;
use super::disks;

/// Max data directory entries to list.
const MAX_ENTRIES: usize = 100;
/// How the names of the node's own entries begin. Others are the user's, and are not named.
const OWN_ENTRIES: &str = "capstan.toml ceremonies checkpoints control.sock credentials.path history. journal \
    lost+found network.key peers. proofs registry rewards score";

pub(super) fn part(data_dir: Option<&Path>) -> anyhow::Result<Part> {
    let line = |path: &str, start: &str| {
        let text = fs::read_to_string(path).ok()?;
        let rest = text.lines().find_map(|line| line.strip_prefix(start))?;
        Some(rest.trim_matches([' ', '\t', ':', '"']).to_owned())
    };
    let listing = data_dir.map(|dir| {
        listing(dir).unwrap_or_else(
            |error| json!({ "path": dir.display().to_string(), "problem": error.to_string() }),
        )
    });
    let system = json!({
        "os": line("/etc/os-release", "PRETTY_NAME=").unwrap_or_else(|| std::env::consts::OS.to_owned()),
        "kernel": line("/proc/sys/kernel/osrelease", ""),
        "architecture": std::env::consts::ARCH,
        "cpu": line("/proc/cpuinfo", "model name"),
        "cores": std::thread::available_parallelism().ok(),
        "load": line("/proc/loadavg", ""),
        "cpu_pressure": line("/proc/pressure/cpu", "some"),
        "io_pressure": line("/proc/pressure/io", "some"),
        "memory": line("/proc/meminfo", "MemTotal"),
        "memory_available": line("/proc/meminfo", "MemAvailable"),
        "memory_limit": line("/sys/fs/cgroup/memory.max", ""),
        "data_dir": listing,
    });
    Part::json("the machine, its free space, and the data directory's files", &system)
}

fn listing(dir: &Path) -> io::Result<Value> {
    let databases = [DatabaseFile::Journal.name(), DatabaseFile::Registry.name()];
    let entry = |entry: DirEntry| {
        let (found, name) = (entry.metadata().ok()?, entry.file_name().to_string_lossy().into_owned());
        // Other directories may be huge, if the data directory is a user's home.
        let bytes =
            if databases.contains(&name.as_str()) { disks::size(&entry.path(), None) } else { found.len() };
        let modified = iso8601(u64::try_from(found.mtime()).unwrap_or_default().saturating_mul(1_000));
        let mode = format!("{:o}", found.mode() & 0o7777);
        let is_own = OWN_ENTRIES.split(' ').any(|start| name.starts_with(start));
        let name = if is_own { &name } else { "(not shown)" };
        Some(json!({ "name": name, "bytes": bytes, "mode": mode, "user": found.uid(), "modified": modified }))
    };
    let (free, all) = disks::space(dir)?;
    let mut entries: Vec<_> = fs::read_dir(dir)?.flatten().take(MAX_ENTRIES).collect();
    entries.sort_by_key(DirEntry::file_name);
    let entries: Vec<_> = entries.into_iter().filter_map(entry).collect();
    Ok(
        json!({ "path": dir.display().to_string(), "free_bytes": free, "disk_bytes": all, "entries": entries }),
    )
}
