use super::*;
use crate::state::directory::OwnValidator;
use std::sync::Arc;
use types::Address;

fn key(number: u8) -> PublicKeyBytes {
    PublicKeyBytes([number; 48])
}

fn known(number: u8, status: ValidatorStatus) -> Validator {
    Validator {
        public_key: key(number),
        index: ValidatorIndex(number.into()),
        status,
        activation_epoch: Epoch(12),
        exit_epoch: Epoch(99),
    }
}

/// Nobody but these was asked for, and the chain does not know them.
fn nobody_deposited() -> ValidatorStatuses {
    let statuses = ValidatorStatuses::default();
    statuses.apply_response(&(1..=7).map(key).collect::<Vec<_>>(), &[]);
    statuses
}

/// Validators 1 to 6 of ours, the second liquidated, and 7 with a share that does not decrypt.
fn directory() -> RegistrySnapshot {
    let mut directory = RegistrySnapshot::with_fee_recipient(Address::ZERO);
    let sample = Arc::clone(directory.own_validators().next().unwrap());
    directory.own.clear();
    for number in 1..=6 {
        let own = OwnValidator {
            public_key: key(number),
            share: key(100 + number),
            liquidated: number == 2,
            ..OwnValidator::clone(&sample)
        };
        directory.own.insert(key(number), Arc::new(own));
    }
    directory.unusable.insert(key(7), (sample.committee, UnusableShare::Share(ShareFault::Decrypt)));
    directory
}

#[test]
fn every_validator_has_its_condition_and_its_cause() {
    let statuses = ValidatorStatuses::default();
    let chain = [
        known(1, ValidatorStatus::ActiveOngoing),
        known(2, ValidatorStatus::ActiveOngoing),
        known(3, ValidatorStatus::PendingQueued),
        known(5, ValidatorStatus::ActiveExiting),
        known(6, ValidatorStatus::ActiveOngoing),
        known(7, ValidatorStatus::ActiveOngoing),
    ];
    statuses.apply_response(&[key(4)], &chain);
    let all = own_validator_conditions(&directory(), &statuses, &HashSet::from([key(106)]));
    let causes: Vec<_> = all.iter().map(|one| one.cause).collect();
    let expected = [
        ConditionCause::Active,
        ConditionCause::Liquidated,
        ConditionCause::Pending(Some(Epoch(12))),
        ConditionCause::UnknownToTheChain,
        ConditionCause::LeavesIn(Epoch(99)),
        ConditionCause::Unusable(UnusableShare::Stopped),
        ConditionCause::Unusable(UnusableShare::Share(ShareFault::Decrypt)),
    ];
    assert_eq!(causes, expected);
    assert_eq!((all[0].index, all[3].index), (Some(ValidatorIndex(1)), None));
    let names: Vec<_> = causes.iter().map(|cause| cause.condition().name()).collect();
    let expected = [
        "ready",
        "liquidated",
        "not_yet_active",
        "not_yet_active",
        "exiting",
        "share_unusable",
        "share_unusable",
    ];
    assert_eq!(names, expected);
    assert!(causes[6].to_string().contains("does not decrypt"), "{}", causes[6]);
}

#[test]
fn removed_validators_are_remembered_up_to_the_bound_and_until_they_are_back() {
    let (conditions, all) = (
        ConditionTracker::default(),
        own_validator_conditions(&directory(), &nobody_deposited(), &HashSet::new()),
    );
    conditions.update(all.clone(), false);
    assert!(conditions.removed_validators().is_empty());
    conditions.update(all[1..].to_vec(), false);
    let removed = conditions.removed_validators();
    assert_eq!(
        (removed.len(), removed[0].public_key, removed[0].cause),
        (1, key(1), ConditionCause::Removed)
    );
    conditions.update(all.clone(), false);
    assert!(conditions.removed_validators().is_empty(), "it was registered again");
    conditions.update(Vec::new(), true);
    assert!(conditions.removed_validators().iter().all(|one| one.cause == ConditionCause::OperatorRemoved));

    let numbered = |number: u16| {
        let mut public_key = key(0);
        public_key.0[..2].copy_from_slice(&number.to_be_bytes());
        AssignedValidator { public_key, ..all[0] }
    };
    let many = (0..=u16::try_from(REMOVED_KEPT).unwrap()).map(numbered);
    conditions.update(many.collect(), false);
    conditions.update(Vec::new(), false);
    let removed = conditions.removed_validators();
    assert_eq!(removed.len(), REMOVED_KEPT);
    assert_eq!(removed[0].public_key, numbered(1).public_key, "the oldest leaves");
}

#[test]
fn nothing_is_told_of_validators_that_no_beacon_node_was_asked_about() {
    let conditions = ConditionTracker::default();
    let unasked = own_validator_conditions(&directory(), &ValidatorStatuses::default(), &HashSet::new());
    assert_eq!(unasked[0].cause, ConditionCause::NotAsked);
    conditions.update(unasked.clone(), false);
    assert_eq!(conditions.0.lock().last.len(), 2, "the liquidated one and the share that does not decrypt");
    conditions.update(own_validator_conditions(&directory(), &nobody_deposited(), &HashSet::new()), false);
    conditions.update(unasked, false);
    assert_eq!(conditions.0.lock().last.len(), 7);
    assert!(conditions.removed_validators().is_empty());
}

#[test]
fn a_slashing_is_news_once_whatever_else_is_wrong_with_the_validator() {
    let (conditions, statuses) = (ConditionTracker::default(), ValidatorStatuses::default());
    let look = |chain: &[Validator]| {
        statuses.add(chain);
        let now = own_validator_conditions(&directory(), &statuses, &HashSet::new());
        let news: Vec<_> = conditions.0.lock().newly_slashed(&now).iter().map(|one| one.public_key).collect();
        conditions.update(now, false);
        news
    };
    let at_the_start = [
        known(1, ValidatorStatus::ExitedSlashed),
        known(3, ValidatorStatus::ActiveExiting),
        known(4, ValidatorStatus::ExitedUnslashed),
    ];
    assert_eq!(look(&at_the_start), [key(1)]);
    // One that is liquidated, one that is leaving, and one with a bad share: none changes its state.
    assert_eq!(
        look(&[2, 3, 7].map(|number| known(number, ValidatorStatus::ActiveSlashed))),
        [2, 3, 7].map(key)
    );
    assert_eq!(look(&[known(3, ValidatorStatus::ExitedSlashed)]), []);
}

#[test]
fn a_validator_under_observation_is_not_said_to_sign() {
    let statuses = ValidatorStatuses::default();
    statuses.add(&[known(1, ValidatorStatus::ActiveOngoing)]);
    let one = own_validator_conditions(&directory(), &statuses, &HashSet::new())[0];
    let because = |observed| AssignedValidator { observed, ..one }.explanation();
    assert_eq!(because(None), "the validator is active");
    assert!(
        because(Some(false)).contains("signs no attestations") && !because(Some(false)).contains("elsewhere")
    );
    assert!(because(Some(true)).contains("may be in use elsewhere"));
}
