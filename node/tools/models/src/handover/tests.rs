use super::*;
use crate::search::{bounds, breaks, holds};

const VISIBLE: [Shape; 4] = [Shape::Fifth, Shape::Half, Shape::Most, Shape::Votes];
/// What commit 0ad72088 lacked.
const LATER_RULES: [Rule; 4] =
    [Rule::BlocksCounted, Rule::RecentSource, Rule::AttestedBefore, Rule::Participation];

/// The operators alone, against any owner.
fn operators() -> Handovers {
    Handovers {
        epochs: bounds(5, 7),
        busy_epochs: bounds(1, 2),
        faults: 1,
        shapes: VISIBLE.into(),
        owner: Owner::Hasty,
        old: Client::Capstan,
        new: Client::Capstan,
        without: Vec::new(),
    }
}

/// `validator move`, also against a branch that operators cannot see.
fn owner() -> Handovers {
    let shapes = VISIBLE.into_iter().chain([Shape::Sliver]).collect();
    Handovers {
        epochs: bounds(6, 7),
        busy_epochs: bounds(3, 4),
        faults: bounds(0, 1),
        shapes,
        owner: Owner::Moves,
        ..operators()
    }
}

/// For a counterexample: room enough, and nothing but this kind of split.
fn only(shapes: &[Shape], faults: u8, without: &[Rule], mut model: Handovers) -> Handovers {
    model.busy_epochs = if model.owner == Owner::Moves { 5 } else { 2 };
    (model.epochs, model.faults, model.shapes, model.without) = (8, faults, shapes.into(), without.into());
    model
}

#[test]
fn the_new_operators_wait_out_every_split_that_they_can_see() {
    holds("handover, any owner", &operators());
    let longer = Handovers { epochs: bounds(7, 10), busy_epochs: bounds(1, 3), faults: 0, ..operators() };
    holds("handover, any owner, longer", &longer);
    holds("handover from another client", &Handovers { old: Client::Other, ..longer });
}

#[test]
fn validator_move_also_protects_from_a_sliver_and_with_another_client() {
    holds("handover by `validator move`", &owner());
    holds("handover by `validator move` to another client", &Handovers { new: Client::Other, ..owner() });
}

/// The old operator knows the same with the move as without it. So a rule that stopped it would stop every validator on such a chain.
#[test]
fn the_rules_of_0ad72088_fail_and_the_old_operators_cannot_know() {
    let model = only(&[Shape::Fifth], 0, &LATER_RULES, owner());
    let trace = breaks("handover at 0ad72088", &model, NO_DOUBLE);
    let mut unmoved = trace.start.clone();
    for (step, moved) in &trace.steps {
        if matches!(step, Step::Blocks | Step::Split { .. } | Step::Heal { .. } | Step::Sign(Who::Old)) {
            unmoved = model.next_state(&unmoved, *step).unwrap();
        }
        assert_eq!(unmoved.old_view(), moved.old_view());
    }
    assert_eq!((unmoved.removed, &unmoved.old.votes), (None, &trace.end().old.votes));
}

#[test]
fn a_stalled_beacon_node_made_a_surround_vote_at_0ad72088() {
    breaks("handover at 0ad72088, no split", &only(&[], 1, &LATER_RULES, operators()), NO_SURROUND);
}

#[test]
fn each_rule_of_the_operators_is_needed() {
    for (rule, shapes, faults, invariant) in [
        (Rule::RegistryAge, &[][..], 1, NO_DOUBLE),
        (Rule::BlocksCounted, &[Shape::Fifth], 0, NO_DOUBLE),
        (Rule::RecentSource, &[Shape::Votes], 0, NO_DOUBLE),
        (Rule::RecentSource, &[], 1, NO_SURROUND),
    ] {
        breaks(&format!("handover without {rule:?}"), &only(shapes, faults, &[rule], operators()), invariant);
    }
}

#[test]
fn each_rule_of_the_owner_is_needed() {
    breaks(
        "handover without AttestedBefore",
        &only(&[Shape::Sliver], 0, &[Rule::AttestedBefore], owner()),
        NO_DOUBLE,
    );
    let model = only(&[Shape::Fifth], 0, &[Rule::Participation], Handovers { new: Client::Other, ..owner() });
    breaks("handover to another client without Participation", &model, NO_DOUBLE);
}

#[test]
fn each_premise_is_needed() {
    let sudden = [Rule::NoSuddenSliver];
    breaks("handover in a sudden sliver", &only(&[Shape::Sliver], 0, &sudden, owner()), NO_DOUBLE);
    let hasty = Handovers { busy_epochs: 3, ..only(&[Shape::Sliver], 0, &[], operators()) };
    breaks("handover in a sliver by a hasty owner", &hasty, NO_DOUBLE);
    let model = only(&[Shape::Fifth], 0, &[], Handovers { new: Client::Other, ..operators() });
    breaks("handover to another client by a hasty owner", &model, NO_DOUBLE);
    let model = only(&[], 1, &[Rule::OtherKeepsUp], Handovers { old: Client::Other, ..operators() });
    breaks("handover from another client that lags", &model, NO_DOUBLE);
}
