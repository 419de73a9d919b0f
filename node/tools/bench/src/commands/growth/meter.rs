//! The processor time and memory of a command, and of the node that it asks.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bench::measure::number;
use bench::memory::{peak_kib, reset_peak, resident_kib};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;

/// A child of this process would inherit its peak of memory; one of GNU time does not.
const GNU_TIME: &str = "/usr/bin/time";
/// After so many seconds a command is killed.
const PATIENCE: &str = "300";
/// Characters of a command's output that explain its failure.
const QUOTED: usize = 600;

#[derive(Clone, Copy, Default)]
pub struct Cost {
    /// Processor time of command and node together.
    pub seconds: f64,
    pub command_mib: Option<f64>,
    /// How far the node's peak rose above what it had before.
    pub node_mib: Option<f64>,
    /// What was printed or answered, and the file of `--out`.
    pub output_kib: Option<f64>,
    /// Where they are counted.
    pub beacon_requests: Option<usize>,
    /// Its name, and how many times as long the work took.
    pub yardstick: Option<(&'static str, f64)>,
}

/// What shows that a command did its work.
#[derive(Clone, Copy)]
pub enum Done<'a> {
    /// It ends with 0, and has printed this.
    Prints(&'a str),
    /// It has printed this, and ends with 0 or with the 1 of a finding: the scripted network has no peers.
    Judges(&'a str),
}

/// Runs a command whose arguments are the words of `line`, in `folder`.
pub fn command(program: impl AsRef<OsStr>, line: &str, folder: &Path, done: Done<'_>) -> Result<Cost> {
    let peak = tempfile::NamedTempFile::new()?;
    let mut timed = Command::new(GNU_TIME);
    timed.args(["--quiet", "--format", "%M", "--output"]).arg(peak.path());
    timed.args(["timeout", "--foreground", "--signal", "KILL", PATIENCE]);
    timed.arg(program).args(line.split_whitespace()).current_dir(folder).stdin(Stdio::null());
    let before = seconds_of_children()?;
    let output = timed.output().context("GNU time is needed: scripts/setup --bench")?;
    let seconds = seconds_of_children()? - before;

    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    let (expected, has_ended_well) = match done {
        Done::Prints(expected) => (expected, output.status.success()),
        Done::Judges(expected) => (expected, matches!(output.status.code(), Some(0 | 1))),
    };
    ensure!(has_ended_well, "{}: {}", output.status, end_of(&text));
    ensure!(text.contains(expected), "it does not print `{expected}`: {}", end_of(&text));
    let file = line.split_whitespace().skip_while(|word| *word != "--out").nth(1);
    let written = file.map_or(Ok(0), |file| fs::metadata(folder.join(file)).map(|file| file.len()))?;
    Ok(Cost {
        seconds,
        command_mib: Some(fs::read_to_string(peak.path())?.trim().parse::<f64>()? / 1_024.0),
        output_kib: Some((number(output.stdout.len()) + number(written)) / 1_024.0),
        ..Cost::default()
    })
}

/// Adds to the cost of `work` what it costs the node with this process id.
pub fn with_node(pid: u32, work: impl FnOnce() -> Result<Cost>) -> Result<Cost> {
    reset_peak(pid)?;
    let kib = resident_kib(pid)?;
    let before = seconds_of(pid)?;
    let cost = work()?;
    let seconds = cost.seconds + seconds_of(pid)? - before;
    Ok(Cost { seconds, node_mib: Some(number(peak_kib(pid)?.saturating_sub(kib)) / 1_024.0), ..cost })
}

/// What a running process has cost since its start.
pub fn so_far(pid: u32) -> Result<Cost> {
    Ok(Cost {
        seconds: seconds_of(pid)?,
        command_mib: Some(number(peak_kib(pid)?) / 1_024.0),
        ..Cost::default()
    })
}

/// By the process's own clock, since `/proc` counts only hundredths.
pub fn seconds_of(pid: u32) -> Result<f64> {
    let clock = clock_getcpuclockid(Pid::from_raw(pid.try_into()?))?;
    Ok(Duration::from(clock.now()?).as_secs_f64())
}

/// Of those that have ended.
fn seconds_of_children() -> Result<f64> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    Ok(number((usage.user_time() + usage.system_time()).num_microseconds()) / 1e6)
}

pub fn end_of(text: &str) -> &str {
    let first = text.char_indices().rev().nth(QUOTED).map_or(0, |(place, _)| place);
    text[first..].trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_counts_only_if_it_did_its_work() {
        let run = |program: &str, line, done| command(program, line, Path::new("."), done);
        assert!(run("echo", "all well", Done::Prints("well")).is_ok());
        assert!(run("echo", "nothing", Done::Prints("well")).is_err());
        assert!(run("false", "", Done::Prints("")).is_err());
        assert!(run("false", "", Done::Judges("")).is_ok());
        assert!(run("ls", "--no-such-flag", Done::Judges("")).is_err());
    }
}
