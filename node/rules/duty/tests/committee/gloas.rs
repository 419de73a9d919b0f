//! The committee duty in Gloas: the beacon vote also holds the payload status, which is decided and signed.

use duty::{AttestationIndex, Input, LocalAttestationData};
use types::{CommitteeIndex, GloasBeaconVote, Signable};

use crate::common::{Conduct, PAYLOAD_STATUS, Sim, vote};
use crate::{VALIDATORS, assert_all_submitted};

fn run(seed: u64, conducts: &[Conduct], rounds: usize) -> Sim {
    Sim::with_index(seed, VALIDATORS, conducts, AttestationIndex::Decided).run(rounds)
}

#[test]
fn everybody_signs_the_decided_payload_status() {
    for seed in 0..4 {
        let sim = run(seed, &[Conduct::Honest; 4], 1);
        for (place, node) in sim.nodes.iter().enumerate() {
            assert_all_submitted(&sim, place);
            let decided = node.machine.decided_vote().unwrap();
            assert_eq!(decided.as_ssz_bytes().len(), GloasBeaconVote::SSZ_LEN);
            for object in &node.submitted {
                if let Signable::Attestation(data) = &object.object {
                    assert_eq!(data.index, PAYLOAD_STATUS, "whatever the beacon committee");
                }
            }
        }
    }
}

/// Without its beacon node an operator does not know the payload status, so it judges and signs, and proposes
/// nothing.
#[test]
fn who_only_foresees_proposes_nothing_and_takes_part() {
    for slow in 0..4 {
        let mut conducts = [Conduct::Honest; 4];
        conducts[slow] = Conduct::Slow;
        let sim = run(20 + slow as u64, &conducts, 3);
        for place in (0..4).filter(|place| *place != slow) {
            assert_all_submitted(&sim, place);
            let decided = sim.nodes[place].machine.decided_vote().unwrap();
            assert_eq!(decided.beacon, vote(), "an old head was proposed");
        }
    }
}

#[test]
fn attestation_data_without_payload_status_is_refused() {
    let mut sim = Sim::with_index(1, VALIDATORS, &[Conduct::Honest; 4], AttestationIndex::Decided);
    let step = sim.nodes[0]
        .machine
        .step(Input::AttestationData(Some(LocalAttestationData::with_all_watermarks(vote(), vec![]))));
    assert!(step.refusal.is_some() && step.effects.is_empty());
    let mut sim = Sim::new(1, VALIDATORS, &[Conduct::Honest; 4]);
    let of_gloas = duty::AnyBeaconVote { beacon: vote(), index: Some(CommitteeIndex(0)) };
    let step = sim.nodes[0]
        .machine
        .step(Input::AttestationData(Some(LocalAttestationData::with_all_watermarks(of_gloas, vec![]))));
    assert!(step.refusal.is_some() && step.effects.is_empty());
}
