//! What several measurements need: their argument, the `capstan` program and the time.

use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};

/// The number after the measurement's name on the command line, or `default`.
pub fn count_argument(default: usize) -> Result<usize> {
    let Some(text) = std::env::args().nth(2) else { return Ok(default) };
    let count = text.parse::<usize>().ok().filter(|count| *count > 0);
    count.with_context(|| format!("the count must be a whole number from 1 on, not `{text}`"))
}

/// The `capstan` beside this program, from the same build.
pub fn capstan() -> Result<PathBuf> {
    let path = std::env::current_exe()?.with_file_name("capstan");
    ensure!(path.exists(), "{} is missing: build the node first", path.display());
    Ok(path)
}

pub fn unix_seconds() -> Result<u64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())
}
