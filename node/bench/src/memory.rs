//! How much memory a process uses.

use anyhow::{Context, Result};

/// Resident memory of a process in KiB.
///
/// # Errors
/// The process has ended, or the system has no `/proc`.
pub fn resident_kib(pid: u32) -> Result<u64> {
    let path = format!("/proc/{pid}/status");
    let status = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
    let number = line.trim().strip_suffix("kB").context("VmRSS without its unit")?;
    Ok(number.trim().parse()?)
}
