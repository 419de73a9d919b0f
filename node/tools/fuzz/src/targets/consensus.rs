//! Four controllers, one of them a traitor that runs twice and forges besides. No two honest ones decide differently, and none decides twice.

#[allow(dead_code, clippy::unwrap_used, reason = "the module is that of a test")]
#[path = "../../../../rules/qbft/tests/committee/world.rs"]
mod world;

use qbft::{UnsignedMessage, Value};
use types::message::full_data_root;
use types::{
    ByteList, Decode, Encode, List, OperatorId, QbftMessage, QbftMessageType as Step, Round,
    SignedSsvMessage, Slot, SsvFork, SsvMessage,
};

use self::world::World;
use crate::tape::Tape;

pub fn run(bytes: &[u8]) {
    let tape = &mut Tape::of(bytes);
    let (traitor, without_value) = (1 + tape.number(4), tape.byte() & tape.byte());
    let fork = if tape.one_in(2) { SsvFork::Alan } else { SsvFork::Boole };
    let mut world = World::new(4, &[1, 2, 3, 4, traitor].map(OperatorId), fork);
    world.start(Slot(41), |at| without_value >> at & 1 == 0);
    while !tape.is_over() {
        match tape.byte() {
            0..=245 => world.disturb(u16::from_le_bytes([tape.byte(), tape.byte()]).into()),
            246 => world.time_out_all(),
            247 => world.give_value(tape.below(5)),
            _ => forge(tape, OperatorId(traitor), &world.published)
                .iter()
                .for_each(|forged| world.publish(forged)),
        }
    }
    let mut values = world.decided_by(|operator| operator != OperatorId(traitor));
    values.dedup();
    assert!(values.len() <= 1, "two values are decided");
}

/// Any step of an early round, justified by any choice of what was said.
fn forge(tape: &mut Tape, traitor: OperatorId, heard: &[SignedSsvMessage]) -> Option<SignedSsvMessage> {
    let like = &heard.first()?.ssv_message;
    let msg_type = [Step::Proposal, Step::Prepare, Step::Commit, Step::RoundChange][tape.below(4)];
    let (value, round, prepared) =
        (world::value_of(tape.below(5)), Round(tape.number(5)), Round(tape.number(4)));
    let justifying =
        if msg_type == Step::Proposal { (Step::RoundChange, round) } else { (Step::Prepare, prepared) };
    let step = QbftMessage {
        msg_type,
        round,
        root: full_data_root(&value),
        data_round: if msg_type == Step::RoundChange { prepared } else { Round::NONE },
        round_change_justification: some_of(tape, heard, justifying),
        prepare_justification: some_of(tape, heard, (Step::Prepare, prepared)),
        ..QbftMessage::from_ssz_bytes(&like.data).ok()?
    };
    let message = SsvMessage { data: ByteList::new(step.as_ssz_bytes()).ok()?, ..like.clone() };
    let full_data = if tape.one_in(4) { Value::empty() } else { value };
    Some(world::sign(traitor, UnsignedMessage { message, full_data }))
}

fn some_of<const N: usize>(
    tape: &mut Tape,
    heard: &[SignedSsvMessage],
    wanted: (Step, Round),
) -> List<ByteList<N>, 13> {
    let takes_any = tape.one_in(8);
    let fits = |message: &&SignedSsvMessage| {
        takes_any
            || QbftMessage::from_ssz_bytes(&message.ssv_message.data)
                .is_ok_and(|step| (step.msg_type, step.round) == wanted)
    };
    let fitting: Vec<_> = heard.iter().filter(fits).collect();
    let chosen = (0..tape.below(6)).filter_map(|_| fitting.get(tape.below(fitting.len())));
    List::collect(chosen.filter_map(|message| ByteList::new(message.without_full_data().as_ssz_bytes()).ok()))
        .expect("five at most")
}
