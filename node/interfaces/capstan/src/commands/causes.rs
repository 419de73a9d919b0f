//! Prints the causes of a node's problems, for `capstan status` and `doctor`.

use std::fmt;

use api::Cause;
use health::Urgency;
use types::text::printable;

/// Root causes (not explained by another one), in order.
pub(super) fn roots(all: &[Cause]) -> impl Iterator<Item = &Cause> {
    all.iter().filter(|cause| cause.explained_by.is_none())
}

/// The consequences of `root`. If roots share a code, only the first gets them.
fn consequences<'a>(root: &'a Cause, all: &'a [Cause]) -> impl Iterator<Item = &'a Cause> {
    let is_first = roots(all).find(|one| one.code == root.code) == Some(root);
    all.iter().filter(move |cause| is_first && cause.explained_by.as_ref() == Some(&root.code))
}

/// Whether a root cause, or one of its consequences, makes the node unready.
pub(super) fn is_obstructing(root: &Cause, all: &[Cause]) -> bool {
    root.is_obstacle || consequences(root, all).any(|cause| cause.is_obstacle)
}

/// Whether a person may have to act on a root cause.
pub(super) fn needs_remedy(root: &Cause, all: &[Cause]) -> bool {
    is_obstructing(root, all) || root.urgency != Urgency::None
}

/// The message of a cause or a consequence.
pub(super) fn message(cause: &Cause) -> &str {
    cause.consequence.as_ref().unwrap_or(&cause.sentence)
}

/// Writes a root cause after `lead`, then its remedy and its consequences.
pub(super) fn write(f: &mut fmt::Formatter<'_>, lead: &str, root: &Cause, all: &[Cause]) -> fmt::Result {
    // Peers and servers control parts of this text, so remove terminal escapes.
    let mut line = |text: String| writeln!(f, "{}", printable(&text, " ", usize::MAX));
    line(format!("{lead} {} [{}]", root.sentence, root.code))?;
    if needs_remedy(root, all) {
        line(format!("    -> {}", root.remedy))?;
    }
    consequences(root, all)
        .try_for_each(|cause| line(format!("    and so: {} [{}]", message(cause), cause.code)))
}

#[cfg(test)]
pub(super) mod tests {
    use health::{Awaited, Disk, Reason, RegistryAge, Role, Space, judge};

    /// The status of a node that has these reasons.
    pub(crate) fn status_with(reasons: Vec<Reason>) -> api::Status {
        let report = judge(reasons, Role::Operator);
        api::Status {
            ready: report.is_ready(),
            not_ready_because: report.obstacles().map(|cause| cause.sentence.clone()).collect(),
            notes: report.notes().map(|cause| cause.sentence.clone()).collect(),
            causes: daemon::view::causes(&report),
            ..api::Status::default()
        }
    }

    /// What a full disk leads to. The sentence about the registry advises another execution client.
    pub(crate) fn full_disk() -> Vec<Reason> {
        let space = Some(Space { free_bytes: 0, total_bytes: 1 << 30 });
        vec![
            Reason::RegistryTooOld {
                age: RegistryAge { seconds: Some(900), limit_seconds: 384, awaited: Awaited::Tip },
            },
            Reason::HistoryFailed { why: Some("No space left on device".into()) },
            Reason::DiskFull {
                disk: Disk { path: "data".into(), space, holds_data: true, holds_history: true },
            },
        ]
    }
}
