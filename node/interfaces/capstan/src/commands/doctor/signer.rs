//! Checks the remote signer: its compatibility, its latency, and whether it has the shares.

use std::time::Duration;

use daemon::config::NodeConfig;
use daemon::tasks::remote_signer::ConfiguredSigner;
use health::Reason;
use types::NetworkRules;

use super::report::{Finding, Grade, millis, whole_millis};
use crate::exit::Exit;

/// Attesting takes up to five round trips.
const GOOD: Duration = Duration::from_millis(20);
const BEARABLE: Duration = Duration::from_millis(200);

pub(super) async fn check(
    config: &NodeConfig,
    rules: &NetworkRules,
    status: Option<&api::Status>,
) -> Vec<Finding> {
    const ADVICE: &str = "this operator cannot sign without its remote signer";
    let signer = match ConfiguredSigner::read(config, rules) {
        Ok(Some(signer)) => signer,
        Ok(None) => return Vec::new(),
        Err(error) => return vec![Finding::failed("signer", &error, ADVICE)],
    };
    let address = signer.address();
    let down = |problem: &str| Reason::SignerDown { address, problem: problem.to_owned() };
    let (found, round_trip) = match signer.probe().await {
        Ok(answer) => answer,
        Err(error) => {
            let reason = down(&error.root_cause().to_string());
            return vec![Finding::failed("signer", &error, ADVICE).because(reason)];
        }
    };
    // A running node also detects a chain mismatch.
    let seen = status.and_then(|status| status.signer.as_ref());
    let problem = seen.and_then(|seen| seen.problem.as_ref());
    let mut findings = vec![
        Grade::Failed.on_error("signer", problem.map_or(Ok(found), Err), ADVICE).failed_because(down),
        Grade::at_most(round_trip, GOOD, BEARABLE)
            .of("signer delay", millis(round_trip), "move the signer closer to the node")
            .failed_because(|_| Reason::SignerSlow { millis: whole_millis(round_trip) })
            .with_exit(Exit::Ok),
    ];
    if let Some(seen) = seen {
        let shares = format!("{} loaded, {} missing", seen.shares_loaded, seen.shares_missing);
        findings.push(Grade::Warning.when(seen.shares_missing > 0).of(
            "signer shares",
            shares,
            "if this persists, see the node's log for the cause",
        ));
        findings.extend(
            seen.warning
                .iter()
                .map(|warning| Grade::Warning.of("signer fork", warning, "see SIGNER.md in the manual")),
        );
    }
    findings
}
