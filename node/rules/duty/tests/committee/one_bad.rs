//! One operator of four that sends what gossip validation lets pass costs the others no duty.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails, in its helpers too")]

use duty::Input;
use types::message::full_data_root;
use types::{
    ByteList, Encode, List, MsgType, QbftMessage, QbftMessageType, Round, SignedSsvMessage, SsvMessage,
};

use crate::common::{Conduct, SLOT, Sim};
use crate::{VALIDATORS, assert_all_submitted};

/// A round change with enough full data to fill the message buffer of a duty.
fn large_round_change(sim: &Sim, place: usize, data_round: Round) -> SignedSsvMessage {
    let full_data = ByteList::new(vec![1; 4 << 20]).unwrap();
    let inner = QbftMessage {
        msg_type: QbftMessageType::RoundChange,
        height: SLOT,
        round: Round(2),
        identifier: ByteList::try_from(sim.message_id().as_ref()).unwrap(),
        root: full_data_root(&full_data),
        data_round,
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
    };
    let data = ByteList::new(inner.as_ssz_bytes()).unwrap();
    let message = SsvMessage { msg_type: MsgType::Consensus, msg_id: sim.message_id(), data };
    SignedSsvMessage { full_data, ..sim.message(place, message) }
}

/// One operator begins after the others have sent all their messages. A fourth sends it messages before that,
/// but takes no part.
#[test]
fn who_begins_late_has_room_for_everybody_whatever_one_has_sent() {
    for bad in 0..4 {
        for late in (0..4).filter(|late| *late != bad) {
            for (data_round, dropped) in [(Round::NONE, 0), (Round(1), 1)] {
                let mut conducts = [Conduct::Honest; 4];
                conducts[bad] = Conduct::Silent;
                let mut sim = Sim::new(3, VALIDATORS, &conducts);
                let large = large_round_change(&sim, bad, data_round);
                sim.feed(late, Input::Message(large));
                (0..4).filter(|place| *place != late).for_each(|place| sim.feed(place, Input::Begin));
                sim.deliver_all();
                sim.feed(late, Input::Begin);
                sim.deliver_all();
                assert_eq!(sim.nodes[late].machine.dropped_messages(), dropped);
                // Where the silent one leads the first round, or the late one whose proposal comes last.
                sim.time_out_all();
                sim.deliver_all();
                (0..4).filter(|place| *place != bad).for_each(|place| assert_all_submitted(&sim, place));
            }
        }
    }
}
