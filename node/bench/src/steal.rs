//! Steal time: how long the hypervisor kept a virtual machine's cores from it. Its pauses last milliseconds, so they hide latencies of microseconds.

/// Processor time of the whole machine so far, in the kernel's ticks.
#[derive(Debug, Clone, Copy, Default)]
pub struct MachineTime {
    all: u64,
    stolen: u64,
}

impl MachineTime {
    /// The time until now; none where the system has no `/proc`.
    #[must_use]
    pub fn now() -> Self {
        Self::parse(&std::fs::read_to_string("/proc/stat").unwrap_or_default())
    }

    fn parse(stat: &str) -> Self {
        // Steal time is the eighth column. Those after it repeat a part of the first two.
        let ticks: Vec<u64> = stat.split_whitespace().skip(1).take(8).flat_map(str::parse).collect();
        Self { all: ticks.iter().sum(), stolen: ticks.get(7).copied().unwrap_or(0) }
    }

    /// Whether the hypervisor took more than a hundredth of the time since `start`.
    #[must_use]
    pub const fn is_disturbed_since(self, start: Self) -> bool {
        self.stolen.saturating_sub(start.stolen).saturating_mul(100) > self.all.saturating_sub(start.all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_a_hundredth_of_steal_time_disturbs() {
        let start = MachineTime::parse("cpu  100 0 50 1000 0 0 0 40 0 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n");
        let is_disturbed = |stat| MachineTime::parse(stat).is_disturbed_since(start);
        assert!(!is_disturbed("cpu  200 0 50 1692 0 0 0 48 0 0\n"));
        assert!(is_disturbed("cpu  200 0 50 1691 0 0 0 49 100 0\n"));
        assert!(!is_disturbed(""));
    }
}
