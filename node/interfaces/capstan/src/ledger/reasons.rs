//! The page of all reasons and warnings, `deploy/manual/REASONS.md`, written from the enums.

use std::fmt::Write as _;

use duty::{DutyPhase, FailureReason, Warning};

/// Regenerates the manual page.
pub const COMMAND: &str = "UPDATE_REASONS=1 cargo test -p capstan --test project handbook";

/// The whole page.
#[must_use]
pub fn page() -> String {
    let mut page = format!(
        "# Why a duty failed

<!-- Written from `duty::FailureReason` and `duty::Warning`. After a change there: {COMMAND} -->

Every duty that this node scheduled ends once: submitted, failed with a reason, or not selected (there was nothing to do). The same names
appear in `/v1/duties` (`reason`, `room`, `warnings`), in `/metrics` (`capstan_duties_ended_total`, `capstan_duty_warnings_total`), in the log, and
here. `capstan duty SLOT` shows what happened to the duties of one slot, with the operators' names.

A party is called slow only by its own time. A record's `waits` has the longest wait for the beacon node, the remote signer, the disk, etcd
and the CPU, as this node measured them. Where none explains why the node was late, the cause is given as not known.

## The phases of a duty, in order

| Phase (`room` in the API) | What happens there |
|---|---|
"
    );
    // Writing to a string does not fail.
    for phase in DutyPhase::ALL {
        let _ = writeln!(page, "| `{}` | {} |", phase.name(), phase.description());
    }
    page += "
## Reasons

| Reason | Phase | What happened | What to do |
|---|---|---|---|
";
    let mut reasons = FailureReason::ALL;
    reasons.sort_by_key(|reason| reason.phase());
    for reason in reasons {
        let (name, phase) = (reason.name(), reason.phase().name());
        let _ = writeln!(page, "| `{name}` | {phase} | {} | {} |", reason.description(), reason.advice());
    }
    page += "
## Warnings

A warning means that a beacon node accepted the signed duty, but the result on chain was not ideal. The node checks each block once for its
duties, and closes a duty's record one epoch after its slot. Aggregates, contributions and registrations cannot be seen in blocks. The warnings
from `under_observation` on are about this node, and can accompany any outcome.

| Warning | What happened | What to do |
|---|---|---|
";
    for warning in Warning::ALL {
        let _ = writeln!(page, "| `{}` | {} | {} |", warning.name(), warning.description(), warning.advice());
    }
    page += "
## Lost payloads

A record with the warning `payload_not_included` has one of these causes in `block.payload`. Each operator tells what it knows, so only the
leader can say why its own payload was lost.

| Cause | What happened | What to do |
|---|---|---|
";
    for cause in journal::PayloadCause::ALL {
        let _ = writeln!(page, "| `{}` | {} | {} |", cause.name(), cause.description(), cause.advice());
    }
    page
}
