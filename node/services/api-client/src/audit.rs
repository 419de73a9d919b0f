//! The status of the background audit of the registry's history.

use std::fmt;

use common::words::plural;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::status::AuditState;

/// The background reading that proves the contract history after a first start, or audits a registry
/// checkpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Audit {
    /// `running`; `unpaced` (duties wait for it, or it has found a hole); `off`; `unasked` (it needs a hosted
    /// client); or `no_history` (no client has the old blocks).
    pub state: Open<AuditState>,
    /// Its pace; null if it has none.
    pub requests_per_s: Option<u32>,
    /// Requests that are left, estimated from a sample. Each call of a batch counts.
    pub requests: Option<u64>,
    /// Bytes of their responses, likewise.
    pub bytes: Option<u64>,
    /// Seconds that they take at this pace, if the client keeps up.
    pub seconds: Option<u64>,
}

impl Audit {
    /// Whether the audit runs.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.state == AuditState::Running || self.state == AuditState::Unpaced
    }
}

impl fmt::Display for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match &self.state {
            Open::Known(AuditState::Off) => "is off: set execution.audit_requests_per_s above 0 to run it",
            Open::Known(AuditState::Unasked) => "does not run unasked on a hosted execution client: set execution.audit_requests_per_s to ask for it",
            Open::Known(AuditState::NoHistory) => "cannot run: no execution client has the old blocks (execution.history_urls)",
            Open::Known(AuditState::Unpaced) => "runs at full speed",
            Open::Known(AuditState::Running) => "runs in the background",
            Open::Other(_) => "is in a state that this version does not know",
        })?;
        let Some((requests, bytes)) = self.requests.zip(self.bytes) else { return Ok(()) };
        let (requests, megabytes) = (round_up(requests), round_up(bytes.div_ceil(1_000_000)));
        let (size, unit) = if megabytes < 10_000 { (megabytes, "MB") } else { (megabytes / 1_000, "GB") };
        write!(
            f,
            "; it takes up to about {} requests and {} {unit}",
            with_commas(requests),
            with_commas(size)
        )?;
        let Some((seconds, pace)) = self.seconds.zip(self.requests_per_s) else { return Ok(()) };
        let time = match seconds {
            ..7_200 => plural(seconds.div_ceil(60), "minute"),
            7_200..172_800 => plural(seconds.div_ceil(3_600), "hour"),
            172_800.. => plural(seconds.div_ceil(86_400), "day"),
        };
        write!(f, ", {time} at {} a second", plural(pace, "request"))
    }
}

/// Rounds up to two significant digits.
fn round_up(number: u64) -> u64 {
    let step = 10_u64.pow(number.max(1).ilog10().saturating_sub(1));
    number.div_ceil(step).saturating_mul(step)
}

fn with_commas(number: u64) -> String {
    if number < 1_000 {
        number.to_string()
    } else {
        format!("{},{:03}", with_commas(number / 1_000), number % 1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cost_is_told_in_round_numbers_with_the_way_to_ask() {
        let (requests, bytes) = (Some(9_012_345), Some(1_034_000_000_000));
        let audit = Audit {
            state: AuditState::Unasked.into(),
            requests_per_s: Some(200),
            requests,
            bytes,
            seconds: Some(45_062),
        };
        assert_eq!(
            audit.to_string(),
            "does not run unasked on a hosted execution client: set execution.audit_requests_per_s to ask for it; it takes up to about \
             9,100,000 requests and 1,100 GB, 13 hours at 200 requests a second"
        );
        assert_eq!(
            Audit { state: AuditState::Running.into(), ..Audit::default() }.to_string(),
            "runs in the background"
        );
    }
}
