//! How much memory a process uses.

use anyhow::{Context, Result};

/// Resident memory of a process in KiB.
///
/// # Errors
/// The process has ended, or the system has no `/proc`.
pub fn resident_kib(pid: u32) -> Result<u64> {
    kib(pid, "VmRSS:")
}

/// The most that it was since the start, or since [`reset_peak`].
///
/// # Errors
/// As [`resident_kib`].
pub fn peak_kib(pid: u32) -> Result<u64> {
    kib(pid, "VmHWM:")
}

/// Lets the peak begin anew at the present memory.
///
/// # Errors
/// As [`resident_kib`], or the process is another user's.
pub fn reset_peak(pid: u32) -> Result<()> {
    let path = format!("/proc/{pid}/clear_refs");
    std::fs::write(&path, "5").with_context(|| format!("cannot write {path}"))
}

fn kib(pid: u32, field: &str) -> Result<u64> {
    let path = format!("/proc/{pid}/status");
    let status = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field)).context("the process has ended")?;
    let number = line.trim().strip_suffix("kB").context("memory without its unit")?;
    Ok(number.trim().parse()?)
}
