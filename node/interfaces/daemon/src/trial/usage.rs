//! The process's CPU, memory and bandwidth usage.

use std::time::Instant;

use network::Transferred;
use schemars::JsonSchema;
use serde::Serialize;

/// Linux reports CPU times in hundredths of a second.
const TICK_MILLIS: u64 = 10;

/// Averages while duties were judged; signing is excluded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Usage {
    /// Duration in seconds.
    pub seconds: u64,
    /// Thousandths of one core; none where the system does not tell.
    pub processor_millicores: Option<u64>,
    /// Memory in use at the end; likewise.
    pub memory_mib: Option<u64>,
    /// Peak memory since startup, including the contract sync.
    pub peak_memory_mib: Option<u64>,
    /// From peers.
    pub download_kbit_per_s: u64,
    /// To peers.
    pub upload_kbit_per_s: u64,
}

/// The counters at one moment.
pub(super) struct Reading {
    at: Instant,
    processor_millis: Option<u64>,
    bytes: Transferred,
}

fn read_proc_self(file: &str) -> String {
    std::fs::read_to_string(format!("/proc/self/{file}")).unwrap_or_default()
}

impl Reading {
    pub(super) fn now() -> Self {
        Self {
            at: Instant::now(),
            processor_millis: processor_millis(&read_proc_self("stat")),
            bytes: Transferred::so_far(),
        }
    }

    /// Usage since then.
    pub(super) fn usage_since(&self) -> Usage {
        let (now, status) = (Self::now(), read_proc_self("status"));
        let millis = u64::try_from(self.at.elapsed().as_millis()).unwrap_or(u64::MAX).max(1);
        let rate =
            |now: u64, then: u64, factor: u64| now.saturating_sub(then).saturating_mul(factor) / millis;
        let processor = now.processor_millis.zip(self.processor_millis);
        Usage {
            seconds: millis / 1_000,
            processor_millicores: processor.map(|(now, then)| rate(now, then, 1_000)),
            memory_mib: status_mib(&status, "VmRSS:"),
            peak_memory_mib: status_mib(&status, "VmHWM:"),
            download_kbit_per_s: rate(now.bytes.received, self.bytes.received, 8),
            upload_kbit_per_s: rate(now.bytes.sent, self.bytes.sent, 8),
        }
    }
}

/// User plus kernel time: the 12th and 13th field after the name, which may hold blanks.
fn processor_millis(stat: &str) -> Option<u64> {
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).map(str::parse::<u64>);
    Some(fields.next()?.ok()?.saturating_add(fields.next()?.ok()?).saturating_mul(TICK_MILLIS))
}

fn status_mib(status: &str, name: &str) -> Option<u64> {
    let kib: u64 =
        status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()?;
    Some(kib / 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_systems_figures_are_read_and_its_silence_is_no_zero() {
        assert_eq!(processor_millis("7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 120 30 5 5 20"), Some(1_500));
        assert_eq!(status_mib("VmHWM:\t 4096 kB\nVmRSS:\t 2048 kB", "VmRSS:"), Some(2));
        assert_eq!((processor_millis(""), status_mib("", "VmRSS:")), (None, None));
    }
}
