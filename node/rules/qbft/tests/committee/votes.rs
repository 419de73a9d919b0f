//! Which proposals, prepares and commits count, and what this operator answers.

use qbft::{Effect, Instance, State, Step};
use types::message::full_data_root;
use types::{QbftMessageType, RefusalCode, Round, SignedSsvMessage, Slot};

use crate::messages::{
    HEIGHT, ID, altered, commit, feed, instance, prepare, proposal, said, unprepared_change,
};
use crate::world::value_of;

fn refused(code: RefusalCode) -> Step {
    Step { effects: Vec::new(), refusal: Some(code.into()) }
}

fn first_proposal(value: usize) -> SignedSsvMessage {
    proposal(1, 1, &value_of(value), &[], &[])
}

fn prepare_of(signer: u64, round: u64, value: usize) -> SignedSsvMessage {
    prepare(signer, round, &value_of(value)).signed().clone()
}

/// Operator 4, which has accepted the proposal of value 1 in round 1.
fn follower() -> Instance {
    let mut own = instance(4, 1);
    assert_eq!(said(&feed(&mut own, first_proposal(1))), [QbftMessageType::Prepare]);
    own
}

#[test]
fn an_operator_commits_with_the_prepare_that_completes_the_quorum_and_with_no_other() {
    let mut own = follower();
    for signer in [1, 1, 2, 2] {
        assert_eq!(feed(&mut own, prepare_of(signer, 1, 1)), Step::default());
        assert_eq!(own.state().last_prepared(), None);
    }
    assert_eq!(said(&feed(&mut own, prepare_of(3, 1, 1))), [QbftMessageType::Commit]);
    assert_eq!(own.state().last_prepared(), Some((Round(1), &value_of(1))));
    for signer in [3, 4] {
        assert_eq!(feed(&mut own, prepare_of(signer, 1, 1)), Step::default());
    }
}

#[test]
fn a_vote_counts_only_for_the_accepted_proposal_and_from_a_member() {
    let commit_of = |signer, round, value| commit(signer, round, &value_of(value));
    for vote in [prepare_of, commit_of] {
        let early = feed(&mut instance(4, 1), vote(2, 1, 1));
        assert_eq!(early, refused(RefusalCode::NoProposalForCurrentRound));
        let mut own = follower();
        let before = own.state().clone();
        for (message, code) in [
            (vote(2, 1, 2), RefusalCode::ProposedDataMismatch),
            (vote(2, 2, 1), RefusalCode::WrongMessageRound),
            (vote(5, 1, 1), RefusalCode::SignerIsNotInCommittee),
            (altered(&vote(2, 1, 1), |inner| inner.height = Slot(5)), RefusalCode::WrongMessageHeight),
        ] {
            assert_eq!(feed(&mut own, message), refused(code));
        }
        assert_eq!(own.state(), &before);
    }
}

#[test]
fn a_stranger_asks_for_no_round() {
    let step = feed(&mut instance(1, 1), unprepared_change(5, 2));
    assert_eq!(step, refused(RefusalCode::SignerIsNotInCommittee));
}

#[test]
fn a_second_proposal_in_a_round_is_refused() {
    let mut own = follower();
    assert_eq!(feed(&mut own, first_proposal(2)), refused(RefusalCode::ProposalInvalid));
    assert_eq!(own.state().accepted_proposal.as_ref().unwrap().root(), full_data_root(&value_of(1)));
}

/// No signature covers the full data, so anybody on the way can replace them.
#[test]
fn a_proposal_whose_value_is_not_the_signed_one_is_refused() {
    let replaced = SignedSsvMessage { full_data: value_of(2), ..first_proposal(1) };
    assert_eq!(feed(&mut instance(4, 1), replaced), refused(RefusalCode::RootHashInvalid));
}

#[test]
fn a_value_without_its_round_is_not_prepared() {
    let state = State { last_prepared_value: Some(value_of(1)), ..State::new(ID, HEIGHT) };
    assert_eq!(state.last_prepared(), None);
}

#[test]
fn only_the_leader_answers_a_quorum_of_round_changes_with_a_proposal() {
    for own in 1..=4 {
        let mut instance = instance(own, 2);
        let steps = [1, 3, 4].map(|signer| feed(&mut instance, unprepared_change(signer, 2)));
        let effects: Vec<&Effect> = steps.iter().flat_map(|step| &step.effects).collect();
        assert_eq!(effects.len(), usize::from(own == 2), "operator {own}: {effects:?}");
    }
}
