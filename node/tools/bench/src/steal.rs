//! Steal time: how long the hypervisor kept a virtual machine's cores from it. Its pauses last milliseconds,
//! so they hide latencies of microseconds.

/// The steal time of the whole machine so far, in the kernel's ticks of 10 ms; 0 where the system has no
/// `/proc`.
#[must_use]
pub fn steal_ticks() -> u64 {
    parse(&std::fs::read_to_string("/proc/stat").unwrap_or_default())
}

fn parse(stat: &str) -> u64 {
    stat.split_whitespace().nth(8).and_then(|ticks| ticks.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steal_time_is_the_eighth_number_of_the_first_line() {
        assert_eq!(parse("cpu  100 0 50 1000 5 6 7 40 9 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n"), 40);
        assert_eq!(parse(""), 0);
    }
}
