//! Checks this machine for CPU contention.
//!
//! It only warns: the node may have a higher priority than the waiting tasks. The `lag` check covers the
//! node.

use super::report::{Finding, Grade};

pub(super) const ADVICE: &str = "duties are waiting for CPU: move other work off this machine, or raise the CPU limit of the container or unit";
/// Warning threshold for the share of time in which tasks wait for a CPU, in percent.
const BUSY_PERCENT: f64 = 25.0;
/// Warning threshold for a container's throttled CPU scheduling periods, in percent.
const THROTTLED_PERCENT: u64 = 10;

/// `read` returns a file's text, or "".
pub(super) fn check(read: impl Fn(&str) -> String) -> Finding {
    let pressure = pressure(&read("/proc/pressure/cpu"))
        .map(|percent| (percent > BUSY_PERCENT, format!("tasks wait for CPU {percent:.0} % of the time")));
    // The second path is for cgroup v1.
    let throttling = ["/sys/fs/cgroup/cpu.stat", "/sys/fs/cgroup/cpu/cpu.stat"]
        .into_iter()
        .find_map(|path| throttled_percent(&read(path)))
        .map(|percent| {
            (
                percent > THROTTLED_PERCENT,
                format!("the container was throttled in {percent} % of its CPU periods"),
            )
        });
    let (is_short, details): (Vec<_>, Vec<_>) = pressure.into_iter().chain(throttling).unzip();
    if details.is_empty() {
        return Grade::Skipped.of(
            "processor",
            "not reported by this system",
            "see the `lag` check while the node runs",
        );
    }
    Grade::Warning.when(is_short.contains(&true)).of("processor", details.join("; "), ADVICE)
}

/// CPU pressure: the higher of the 10 s and 60 s averages.
fn pressure(text: &str) -> Option<f64> {
    let fields = text.lines().find_map(|line| line.strip_prefix("some "))?.split_whitespace();
    let averages =
        fields.filter_map(|field| field.strip_prefix("avg10=").or_else(|| field.strip_prefix("avg60=")));
    averages.filter_map(|percent| percent.parse().ok()).reduce(f64::max)
}

fn throttled_percent(stat: &str) -> Option<u64> {
    let field = |name| stat.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok());
    field("nr_throttled ")?.saturating_mul(100).checked_div(field("nr_periods ")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pressure_or_throttling_warns_and_silence_is_not_ok() {
        let idle =
            "some avg10=1.00 avg60=2.00 avg300=90.00 total=7\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0";
        let busy = "some avg10=3.00 avg60=71.50 avg300=9.00 total=7";
        for (pressure, stat, expected) in [
            (idle, "nr_periods 0\nnr_throttled 0", Grade::Ok),
            (idle, "nr_periods 200\nnr_throttled 2", Grade::Ok),
            (busy, "", Grade::Warning),
            ("", "usage_usec 5\nnr_periods 200\nnr_throttled 90", Grade::Warning),
            ("", "", Grade::Skipped),
        ] {
            let found = check(|path| if path.contains("pressure") { pressure } else { stat }.to_owned());
            assert_eq!(found.grade, expected, "{found:?}");
        }
    }
}
