//! Exits that owners have asked for and that the beacon chain does not have. They are taken from the
//! contract's newest events, so an observer knows them too.

use std::collections::BTreeMap;

use api::{Stake, Validator};
use registry::{Action, Activity};
use types::status::ValidatorCondition;
use types::{Epoch, PublicKeyBytes};

/// `SHARD_COMMITTEE_PERIOD` of the public networks.
const EPOCHS_BEFORE_EXIT: u64 = 256;

/// The block of each validator's last exit request. A request lapses when the validator is removed.
pub(super) fn requested(activity: &Activity) -> BTreeMap<PublicKeyBytes, u64> {
    let mut requests = BTreeMap::new();
    for (place, entry) in activity.entries.iter() {
        if let Action::ValidatorExited { validator, .. } = &entry.action {
            requests.insert(*validator, place.block);
        } else if let Action::ValidatorRemoved { validator, .. } = &entry.action {
            requests.remove(validator);
        }
    }
    requests
}

/// Adds to a validator that its exit was requested in `block`, unless already exiting.
pub(super) fn note_request(one: &mut Validator, block: u64, stake: Option<&Stake>, now: Epoch) {
    let on_chain = stake.and_then(|stake| stake.validator.as_ref());
    if matches!(one.state.known(), Some(ValidatorCondition::Exiting | ValidatorCondition::Removed))
        || on_chain.is_some_and(|known| known.exit_epoch != Epoch::FAR_FUTURE.get())
    {
        return;
    }
    let young = on_chain.map(|known| known.activation_epoch);
    let young =
        young.filter(|since| *since <= now.get() && now.get() < since.saturating_add(EPOCHS_BEFORE_EXIT));
    let why = if one.state != ValidatorCondition::Ready {
        one.because.clone()
    } else if stake.is_some_and(|stake| stake.pending_withdrawals > 0) {
        "the beacon chain accepts no exit while a partial withdrawal is pending".to_owned()
    } else if let Some(since) = young {
        format!(
            "the validator has been active since epoch {since}, and public networks accept no exit in the first {EPOCHS_BEFORE_EXIT} epochs"
        )
    } else {
        format!("{}; if this persists, too few operators have signed: request the exit again", one.because)
    };
    one.because = format!("exit requested, not on the beacon chain yet: {why}");
    one.exit_requested_at_block = Some(block);
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use api::StakedValidator;
    use registry::{Entry, LogPlace};
    use types::{Address, Root};

    use super::*;

    const KEY: PublicKeyBytes = PublicKeyBytes([1; 48]);

    #[test]
    fn a_request_ends_with_its_registration() {
        let (validator, owner) = (KEY, Address::ZERO);
        let exit = Action::ValidatorExited { validator, owner, operators: Vec::new() };
        let removal = Action::ValidatorRemoved { validator, owner, operators: Vec::new() };
        let after = |actions: &[&Action]| {
            let entry = |(block, action): (u64, &&Action)| {
                let entry = Entry { block_hash: Root::ZERO, time: 0, action: (*action).clone() };
                (LogPlace { block, index: 0 }, Arc::new(entry))
            };
            let entries = Arc::new((1..).zip(actions).map(entry).collect());
            requested(&Activity { entries, ..Activity::default() }).get(&KEY).copied()
        };
        assert_eq!(
            [after(&[&exit]), after(&[&exit, &removal]), after(&[&removal, &exit])],
            [Some(1), None, Some(2)]
        );
    }

    #[test]
    fn a_request_is_shown_with_its_obstacle_until_the_chain_has_the_exit() {
        let never = Epoch::FAR_FUTURE.get();
        for (state, activation_epoch, exit_epoch, pending_withdrawals, words) in [
            ("ready", 0, never, 0, Some("request the exit again")),
            ("ready", 900, never, 0, Some("active since epoch 900")),
            ("ready", 0, never, 1, Some("partial withdrawal")),
            ("liquidated", 900, never, 0, Some("yet: its cause")),
            ("liquidated", 0, 1_010, 0, None),
            ("exiting", 0, never, 0, None),
        ] {
            let validator = Some(StakedValidator {
                index: 1,
                status: "active_ongoing".into(),
                withdrawal_credentials: Root::ZERO,
                effective_balance: 0,
                balance: 0,
                activation_epoch,
                exit_epoch,
            });
            let stake = Stake { validator, pending_withdrawals, ..Stake::none(KEY) };
            let mut one =
                Validator { state: state.into(), because: "its cause".into(), ..Validator::default() };
            note_request(&mut one, 7, Some(&stake), Epoch(1_000));
            assert_eq!(one.exit_requested_at_block, words.map(|_| 7), "{state}");
            assert!(one.because.contains(words.unwrap_or("its cause")), "{}", one.because);
        }
    }
}
