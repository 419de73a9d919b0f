//! Counts the calls with which a process makes a file durable. The kernel counts them for `perf`: a tracer
//! would slow the process down.

use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};

const CALLS: [&str; 2] = ["syscalls:sys_enter_fsync", "syscalls:sys_enter_fdatasync"];
const ADVICE: &str = "disk syncs cannot be counted: install perf (apt-get install linux-perf), and run as a user who may trace";

pub struct Syncs(Child);

impl Syncs {
    /// Fails now, and not after the measurement, where they cannot be counted.
    pub fn check() -> Result<()> {
        Self::count_from_now(std::process::id())?.stop().map(drop)
    }

    pub fn count_from_now(pid: u32) -> Result<Self> {
        // It counts for as long as `cat` has its input.
        let child = Command::new("perf")
            .args([
                "stat",
                "--field-separator",
                ",",
                "--event",
                &CALLS.join(","),
                "--pid",
                &pid.to_string(),
                "--",
                "cat",
            ])
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        Ok(Self(child.context(ADVICE)?))
    }

    pub fn stop(self) -> Result<u64> {
        let output = self.0.wait_with_output()?;
        let text = String::from_utf8_lossy(&output.stderr);
        sum(&text).with_context(|| format!("{ADVICE}: {}", text.trim()))
    }
}

fn sum(text: &str) -> Option<u64> {
    let count = |call| match text.lines().find(|line| line.contains(call))?.split(',').next()? {
        // Of a process that has not run at all.
        "<not counted>" => Some(0),
        count => count.parse::<u64>().ok(),
    };
    CALLS.into_iter().map(count).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_calls_are_summed_and_an_error_is_no_count() {
        let text = "3,,syscalls:sys_enter_fsync,91,100.00,,\n40,,syscalls:sys_enter_fdatasync,91,100.00,,\n";
        assert_eq!(sum(text), Some(43));
        assert_eq!(
            sum("event syntax error: 'syscalls:sys_enter_fsync,syscalls:sys_enter_fdatasync'\n"),
            None
        );
        assert_eq!(sum(""), None);
    }
}
