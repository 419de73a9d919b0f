//! What committees submit at one moment goes out together, and what is wrong with one part is that part's.

use duty::SubmitError;
use duty::collector::SignatureId;
use duty::runner::SignedDutyMessage;
use types::beacon::{
    AggregateAndProof, AggregateAndProofElectra, AnyAggregateAndProof, Attestation, AttestationData,
    AttestationElectra,
};
use types::{Minimal, Signable, SignatureBytes, VersionedAggregate};

use super::*;
use crate::committee::submit::submit;
use crate::ledger::scope::DutyScope;
use crate::state::duty_fetcher::tests::beacon_node;

const SIGNATURE: SignatureBytes = SignatureBytes([1; 96]);

pub(super) fn in_form_of_electra(data: AttestationData) -> VersionedAggregate {
    let message = AggregateAndProofElectra::<Minimal> {
        aggregator_index: VALIDATOR,
        aggregate: AttestationElectra {
            aggregation_bits: ssz::BitList::with_capacity(4).unwrap(),
            data,
            signature: SIGNATURE,
            committee_bits: ssz::BitVector::new(),
        },
        selection_proof: SIGNATURE,
    };
    let any = AnyAggregateAndProof::from_ssz_bytes(types::PresetName::Minimal, &message.as_ssz_bytes());
    VersionedAggregate::Electra(Box::new(any.unwrap()))
}

pub(crate) fn in_form_of_phase0(data: AttestationData) -> VersionedAggregate {
    let aggregation_bits = ssz::BitList::with_capacity(4).unwrap();
    let aggregate = Attestation { aggregation_bits, data, signature: SIGNATURE };
    let message = AggregateAndProof { aggregator_index: VALIDATOR, aggregate, selection_proof: SIGNATURE };
    VersionedAggregate::Phase0(Box::new(message))
}

async fn submitted(world: &World, aggregate: VersionedAggregate) -> Result<(), SubmitError> {
    let scope = DutyScope {
        slot: world.slot,
        committee: id(),
        role: RunnerRole::Aggregator,
        validator: Some(VALIDATOR),
    };
    let slot = SignatureId { validator: VALIDATOR, root: Root::repeat_byte(1) };
    let object = SignedDutyMessage { id: slot, object: Signable::Aggregate(aggregate), signature: SIGNATURE };
    let answers = submit(&world.context, scope, vec![object]).await;
    assert_eq!(answers.len(), 1);
    answers[0].1
}

/// Before Gloas operators agree to whatever version the leader names, as ssv 2.3 does.
#[tokio::test(flavor = "multi_thread")]
async fn an_aggregate_in_the_form_of_another_fork_costs_no_other() {
    let node = beacon_node(public(50)).await;
    let world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    let data = AttestationData { slot: world.slot, ..AttestationData::default() };
    let (ours, theirs) =
        tokio::join!(submitted(&world, in_form_of_electra(data)), submitted(&world, in_form_of_phase0(data)));
    assert_eq!((ours, theirs), (Ok(()), Err(SubmitError::Unanswered)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_fails_at_a_relay_and_not_for_want_of_one() {
    for (words, expected) in
        [("builder endpoint not configured", Ok(())), ("invalid signature", Err(SubmitError::Refused))]
    {
        let (node, path) = (beacon_node(public(50)).await, "/eth/v1/validator/register_validator");
        node.on(path, test_support::beacon_node::Answer::Json(400, format!(r#"{{"message":"{words}"}}"#)));
        let world = World::beside(&node.url, DoppelgangerHandle::default()).await;
        world.context.beacon.chain().await.unwrap();
        let role = RunnerRole::ValidatorRegistration;
        let scope = DutyScope { slot: world.slot, committee: id(), role, validator: Some(VALIDATOR) };
        let message = types::beacon::ValidatorRegistration {
            fee_recipient: types::Address::ZERO,
            gas_limit: 1,
            timestamp: 1,
            pubkey: public(50),
        };
        let slot = SignatureId { validator: VALIDATOR, root: Root::ZERO };
        let object =
            SignedDutyMessage { id: slot, object: Signable::Registration(message), signature: SIGNATURE };
        let answers = submit(&world.context, scope, vec![object]).await;
        assert_eq!((answers[0].1, node.seen(path).len()), (expected, 1), "{words}");
    }
}

/// Under tokio's paused clock the wall clock falls behind, as if it were set back.
#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_back_does_not_delay_the_next_offer_of_an_exit() {
    let clock = SlotClock::new(chain());
    let slot = std::time::Duration::from_millis(clock.rules().network.slot_millis());
    let began = tokio::time::Instant::now();
    tokio::time::timeout(slot * 2, clock.sleep_to_mid_next_slot()).await.unwrap();
    assert!(began.elapsed() >= slot / 2);
}
