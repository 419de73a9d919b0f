//! `scripts/bench aged`: what months of data do to a node. `start` restarts a real node with a full journal
//! and history beside a young one; `month` takes the databases through 30 days on a fast clock. Without a
//! word it does both.

pub mod diary;
mod month;
mod start;

use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, bail};
use bench::main_network::cache;
use bench::verdict::Verdict;

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let (has_start, has_month) = match std::env::args().nth(2).as_deref() {
        None => (true, true),
        Some("start") => (true, false),
        Some("month") => (false, true),
        Some(_) => bail!("usage: scripts/bench aged [start | month]"),
    };
    // Gigabytes, for which the folder of temporary files may be too small.
    let folder = tempfile::Builder::new().prefix("aged-").tempdir_in(cache::folder()?.canonicalize()?)?;
    let runtime = tokio::runtime::Runtime::new()?;
    let mut judged = Vec::new();
    // First: it measures the memory of this process.
    if has_month {
        judged.extend(month::run(&runtime, &folder.path().join("month"), out)?);
    }
    if has_start {
        judged.extend(runtime.block_on(start::run(&folder.path().join("start"), out))?);
    }
    let mut judged = judged.into_iter();
    Ok(Verdict::of(judged.next().context("nothing was measured")?, judged))
}

/// Of a file, or of all in a folder. A file that goes away meanwhile has none.
fn bytes(path: &Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.flatten().map(|entry| bytes(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

fn mib(bytes: u64) -> f64 {
    u32::try_from(bytes / 1024).map_or(f64::INFINITY, f64::from) / 1024.0
}
