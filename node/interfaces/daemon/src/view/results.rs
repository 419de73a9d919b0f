//! Duty results and share status, for the API.

use common::words::plural;

/// Status text of an active validator under a slashing brake.
pub(super) const BRAKED: &str = "the validator is active, but the slashing brake stops its attestations and blocks here: see `capstan status`";

pub(super) fn status(results: &operator::DutyOutcomes) -> api::Results {
    api::Results {
        judged: results.judged,
        failed_here: results.failed_here,
        failed_elsewhere: results.failed_elsewhere,
        reason: results.reason.map(Into::into),
        is_failing: results.is_failing(),
    }
}

pub(super) fn inclusion(role: &operator::RoleInclusion) -> api::Inclusion {
    const LISTED_VALIDATORS: usize = 16;
    api::Inclusion {
        role: role.role.name().to_owned(),
        included: role.included,
        missed: role.missed,
        without_payload: role.without_payload(),
        unchecked: role.unchecked,
        unconfirmed: role.is_unconfirmed,
        validators: role.validators.iter().take(LISTED_VALIDATORS).map(|index| index.get()).collect(),
    }
}

/// Status text of an active validator whose share may be unable to sign. The conductor only counts such
/// shares, without naming them.
pub(super) fn active(conductor: &operator::Status, is_observer: bool) -> Option<String> {
    let silent = conductor.waiting_shares.saturating_add(conductor.blocked_shares);
    if is_observer {
        Some("the validator is active".to_owned())
    } else if conductor.history_failure.is_some() || silent >= conductor.own_validators {
        Some(
            "the validator is active, but none of this node's shares can sign now: see `capstan status`"
                .to_owned(),
        )
    } else {
        let shares = plural(silent, "share");
        (silent > 0).then(|| format!("the validator is active, but {shares} on this node cannot sign now (possibly its own): see `capstan status`"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_vouched_for_only_while_all_can_sign() {
        let well = || operator::Status { own_validators: 3, ..operator::Status::default() };
        assert_eq!(
            (active(&well(), false), active(&well(), true).as_deref()),
            (None, Some("the validator is active"))
        );
        for (status, words) in [
            (operator::Status { waiting_shares: 1, ..well() }, "1 share on this node cannot sign"),
            (operator::Status { blocked_shares: 3, ..well() }, "none of this node's shares can sign"),
            (
                operator::Status { history_failure: Some("full".into()), ..well() },
                "none of this node's shares can sign",
            ),
        ] {
            assert!(active(&status, false).unwrap().contains(words), "{words}");
        }
    }
}
