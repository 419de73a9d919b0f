use super::replay::replay;
use super::{AGREEMENT, Agreement};
use crate::search::{bounds, breaks, holds, walks};

const SOUND: Agreement = Agreement { rounds: 2, checks_identifier: true };
const WITHOUT_IDENTIFIER: Agreement = Agreement { checks_identifier: false, ..SOUND };

#[test]
fn a_lying_leader_with_messages_of_another_duty_gets_no_second_decision() {
    let model = Agreement { rounds: bounds(2, 3), ..SOUND };
    for trace in holds("agreement", &model) {
        replay(&model, &trace);
    }
}

#[test]
fn qbft_takes_every_step_as_the_model_does() {
    let model = Agreement { rounds: 3, ..SOUND };
    for trace in walks(&model, bounds(200, 5_000), 40) {
        replay(&model, &trace);
    }
}

#[test]
fn round_changes_of_another_duty_undo_a_decision_without_the_identifier() {
    breaks("agreement without the identifier", &WITHOUT_IDENTIFIER, AGREEMENT);
}

/// So the code has the rule: it refuses a step of the counterexample.
#[test]
#[should_panic = "MessageIdentifierInvalid"]
fn the_replay_notices_a_model_that_counts_messages_of_another_duty() {
    replay(&WITHOUT_IDENTIFIER, &breaks("agreement, unlike qbft", &WITHOUT_IDENTIFIER, AGREEMENT));
}
