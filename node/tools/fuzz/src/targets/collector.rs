//! The collector of partial signatures, against a plain list of what it should hold.

use duty::collector::{InsertOutcome, PartialsCollector, SignatureId};
use types::{OperatorId, Root, SignatureBytes, ValidatorIndex};

use crate::tape::Tape;

pub fn run(bytes: &[u8]) {
    let tape = &mut Tape::of(bytes);
    let (quorum, per_signer) = (1 + tape.below(5), tape.below(6));
    let mut collector = PartialsCollector::with_limits(quorum, per_signer);
    let mut held: Vec<(SignatureId, OperatorId, SignatureBytes)> = Vec::new();
    let mut unsolved = std::collections::BTreeSet::new();
    while !tape.is_over() {
        let slot = SignatureId {
            validator: ValidatorIndex(tape.number(3)),
            root: Root::repeat_byte(tape.byte() % 2),
        };
        let signer = OperatorId(tape.number(7));
        let count = held.iter().filter(|entry| entry.0 == slot).count();
        assert_eq!((collector.signer_count(slot), collector.has_quorum(slot)), (count, count >= quorum));
        match tape.byte() % 8 {
            0 | 1 => {
                collector.remove(slot, signer);
                held.retain(|entry| (entry.0, entry.1) != (slot, signer));
            }
            2 => {
                collector.require_another_partial(slot);
                unsolved.extend((count >= quorum).then_some(slot));
            }
            choice => {
                let signature = SignatureBytes([choice % 2; 96]);
                let expected = match held.iter().find(|entry| (entry.0, entry.1) == (slot, signer)) {
                    Some(entry) if entry.2 == signature => InsertOutcome::Same,
                    Some(_) => InsertOutcome::Conflict,
                    None if held.iter().filter(|entry| entry.1 == signer).count() == per_signer => {
                        InsertOutcome::Full
                    }
                    None => {
                        held.push((slot, signer, signature));
                        let is_worth_a_try =
                            count + 1 == quorum || (count >= quorum && unsolved.remove(&slot));
                        if is_worth_a_try { InsertOutcome::NewlyQuorate } else { InsertOutcome::Held }
                    }
                };
                assert_eq!(collector.insert(signer, slot, signature), expected);
            }
        }
    }
    held.sort_by_key(|entry| (entry.0, entry.1));
    assert!(collector.entries().eq(held));
}
