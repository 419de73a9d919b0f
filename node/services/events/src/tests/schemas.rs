//! The types that are rare on a local network, against their published schemas. The judge is Ajv;
//! `scripts/setup` installs it.

use std::collections::BTreeSet;

use health::{Reason, Role, judge};
use registry::{Action, Activity, RefusalReason, Refused, ValidatorSet};
use serde_json::json;
use types::{Address, OperatorId};

use super::contract::activity;
use super::*;
use crate::{Cursor, FilterText};

pub(super) fn schema_problem(events: &[Event]) -> String {
    let script = "import('./schemas.mjs').then((m) => process.stdout.write(m.schemaProblem(JSON.parse(process.argv[1]))))";
    let ended = std::process::Command::new("node")
        .args(["-e", script, &serde_json::to_string(events).unwrap()])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/devnet.d/judge/events"))
        .output()
        .expect("node: run scripts/setup");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    String::from_utf8(ended.stdout).unwrap()
}

#[test]
fn rare_events_fit_their_schemas() {
    let mut late = activity(&[(4, 0xa4), (5, 0xa5)]);
    Arc::make_mut(Arc::make_mut(&mut late.entries).values_mut().next().unwrap()).action =
        Action::ClusterReactivated { owner: Address::ZERO, operators: vec![OperatorId(1)] };
    let skipped = Activity { first_block: 150, highest_block: 200, ..activity(&[]) };
    let (journal, full) = (Journal::new(), Journal::keeping(Retention { bytes: 0, ..EVERYTHING }));
    for step in [activity(&[(5, 0xa5)]), activity(&[]), activity(&[(5, 0xa5)]), late, skipped] {
        journal.log.report_contract(&step, None, &ValidatorSet::empty()).unwrap();
    }
    full.append(1);
    let mut events = full.log.read(Start::After(Cursor::default()), &Filter::default(), 1).unwrap().events;
    events.extend(journal.all());
    let kinds: BTreeSet<_> = events.iter().map(|event| event.kind.as_str()).collect();
    assert!(
        kinds.is_superset(&["cluster.reactivated", "event.restored", "log.gap", "registry.repaired"].into())
    );
    assert_eq!(schema_problem(&events), "");
    events[0].data["left_out"] = "one".into();
    assert!(schema_problem(&events).contains("left_out"));
}

#[test]
fn a_refusal_reaches_the_owner_that_was_refused_and_leaves_with_its_block() {
    let (owner, reason) = (Address::repeat_byte(0xcd), RefusalReason::OtherOwner);
    let refused =
        Refused { validator: None, owner, operators: vec![OperatorId(1)], reason, proves_key: false };
    let fee = "7".parse().unwrap();
    let declared = Action::OperatorFeeDeclared { operator: OperatorId(1), owner: Address::ZERO, fee };
    let (journal, mut both) = (Journal::new(), activity(&[(4, 0xa4), (5, 0xa5)]));
    let actions = [Action::ValidatorRefused(Box::new(refused)), declared];
    for (entry, action) in Arc::make_mut(&mut both.entries).values_mut().zip(actions) {
        Arc::make_mut(entry).action = action;
    }
    for step in [both, activity(&[])] {
        journal.log.report_contract(&step, None, &ValidatorSet::empty()).unwrap();
    }
    assert_eq!(journal.kinds()[..2], ["validator.refused", "operator.fee_declared"]);
    assert_eq!(schema_problem(&journal.all()), "");
    let filter = FilterText { owners: format!("{owner:#x}"), ..FilterText::default() }.parse().unwrap();
    let found = journal.log.read(Start::After(Cursor::default()), &filter, 9).unwrap().events;
    let kinds: Vec<_> = found.iter().map(|event| event.kind.as_str()).collect();
    assert_eq!(kinds, ["validator.refused", "event.reverted"]);
    assert_eq!(found[0].data["reason"], "other_owner");
}

#[test]
fn readiness_carries_the_codes_of_its_obstacles_and_older_events_still_fit() {
    let journal = Journal::new();
    for reasons in [vec![Reason::NoValidators, Reason::NoPeers], vec![Reason::NoValidators]] {
        journal.log.report_readiness(None, &judge(reasons, Role::Operator)).unwrap();
    }
    let mut events = journal.all();
    assert_eq!(events[0].data["because"], json!([Reason::NoPeers.to_string()]));
    let codes: Vec<_> = events.iter().map(|event| event.data["not_ready_codes"].clone()).collect();
    assert_eq!(codes, [json!(["no_peers"]), json!([])]);
    events[1].data.as_object_mut().unwrap().remove("not_ready_codes");
    assert_eq!(schema_problem(&events), "");
}

#[test]
fn a_brake_and_its_release_are_reported_once_each() {
    let (mut journal, validator) = (Journal::new(), types::PublicKeyBytes([1; 48]));
    for is_released in [false, false, true, true] {
        let brake =
            crate::sources::Brake { owner: Address::ZERO, validator, double_vote_epoch: None, is_released };
        journal.log.report_brakes(OperatorId(1), &[brake]).unwrap();
        journal = journal.restarted();
        assert_eq!(journal.kinds(), ["brake.engaged", "brake.released"][..=usize::from(is_released)]);
    }
    assert_eq!(schema_problem(&journal.all()), "");
}

#[test]
fn each_pause_for_a_double_vote_has_its_own_events() {
    let journal = Journal::new();
    for (epoch, is_released) in [(10, false), (10, true), (20, false), (20, false)] {
        let brake = crate::sources::Brake {
            owner: Address::ZERO,
            validator: types::PublicKeyBytes([1; 48]),
            double_vote_epoch: Some(types::Epoch(epoch)),
            is_released,
        };
        journal.log.report_brakes(OperatorId(1), &[brake]).unwrap();
    }
    assert_eq!(journal.kinds(), ["brake.engaged", "brake.released", "brake.engaged"]);
    assert_eq!(schema_problem(&journal.all()), "");
}
