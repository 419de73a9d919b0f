//! Proposals and aggregates at a slot of Gloas.

use duty::runner::Submission;
use duty::{DutyEnd, FailureReason, Input, Stage};
use types::beacon::{ProposedBlock, SignedProposal};
use types::preset::ByPreset;
use types::{
    BeaconFork, Decode, Encode, MsgType, PartialSignatureMessages, RefusalCode, Root, Signable,
    VersionedAggregate,
};

use crate::world::{Conduct, World};
use crate::{
    BOOLE_GLOAS_PROPOSAL, GLOAS_AGGREGATION, GLOAS_COMMITTEE, GLOAS_PROPOSAL, assert_failed,
    assert_submitted, run,
};

fn envelopes(world: &World, place: usize) -> usize {
    let objects = world.nodes[place].objects.iter();
    objects.filter(|submission| matches!(submission, Submission::Envelope { .. })).count()
}

#[test]
fn everybody_submits_the_block_and_who_built_the_payload_its_envelope() {
    for recipe in [&GLOAS_PROPOSAL, &BOOLE_GLOAS_PROPOSAL] {
        for seed in 0..4 {
            let world = run(seed, recipe, &[Conduct::Honest; 4], 1);
            let mut blocks = Vec::new();
            for (place, node) in world.nodes.iter().enumerate() {
                assert_submitted(&world, place);
                let Some(Submission::Block { proposal, .. }) = node.objects.first() else { panic!() };
                assert_eq!(proposal.fork(), BeaconFork::Gloas);
                let ByPreset::Mainnet(SignedProposal::Gloas(signed)) = proposal.as_ref() else { panic!() };
                blocks.push(signed.message.clone());
            }
            assert!(blocks.iter().all(|block| *block == blocks[0]));
            let builders: Vec<_> = (0..4).filter(|place| envelopes(&world, *place) > 0).collect();
            let graffiti = Root::repeat_byte(u8::try_from(builders[0]).unwrap());
            assert_eq!((builders.len(), blocks[0].body.graffiti), (1, graffiti));
            let contents = world.nodes[builders[0]].objects.iter().find_map(|submission| match submission {
                Submission::Envelope { contents, .. } => Some(contents),
                Submission::Block { .. } | Submission::Objects(_) => None,
            });
            let envelope = &contents.unwrap().signed_execution_payload_envelope.message;
            assert_eq!(envelope.payload.gas_used, builders[0] as u64, "another payload than the block's");
        }
    }
}

/// The bundle of a vault that cannot sign envelopes holds the block alone, and the block has its quorum.
#[test]
fn an_envelope_that_is_not_signed_costs_no_block() {
    let mut conducts = [Conduct::NoEnvelopes; 4];
    conducts[0] = Conduct::Honest;
    for seed in 0..4 {
        let mut world = run(seed, &GLOAS_PROPOSAL, &conducts, 1);
        let mut waiting = 0;
        for place in 0..4 {
            assert!(matches!(world.nodes[place].objects.as_slice(), [Submission::Block { .. }]));
            if world.nodes[place].outcomes.is_empty() {
                // It has the payload, and waits for more signatures until the slot is over.
                waiting += 1;
                let reason = if world.nodes[place].conduct == Conduct::Honest {
                    FailureReason::PartialSignaturesMissing
                } else {
                    FailureReason::SigningRefused
                };
                assert_failed(&mut world, place, reason);
            } else {
                assert_eq!(world.nodes[place].outcomes[0].end, DutyEnd::Submitted);
            }
        }
        assert_eq!(waiting, 1);
    }
    // One of four costs nothing at all.
    let world = run(
        9,
        &GLOAS_PROPOSAL,
        &[Conduct::Honest, Conduct::NoEnvelopes, Conduct::Honest, Conduct::Honest],
        1,
    );
    (0..4).for_each(|place| assert_submitted(&world, place));
    assert_eq!((0..4).map(|place| envelopes(&world, place)).sum::<usize>(), 1);
}

#[test]
fn a_proposers_bundle_holds_the_block_and_at_most_the_envelope() {
    // Two vaults refuse, so that the duty is decided and stays open.
    let conducts = [Conduct::Honest, Conduct::Refusing, Conduct::Refusing, Conduct::Honest];
    let mut world = run(3, &GLOAS_PROPOSAL, &conducts, 1);
    let request = world.nodes[1].post_requests[0].clone();
    assert!(matches!(request.tasks[0].object, Signable::Block(_)));
    assert!(matches!(request.tasks[1].object, Signable::Envelope(_)));
    let roots: Vec<Root> =
        request.tasks.iter().map(|task| types::Domains::default().signing_root(&task.object)).collect();
    let (block, envelope, other) = (roots[0], roots[1], Root::repeat_byte(9));
    let mut refusal = |roots: &[Root]| {
        let signer = world.nodes[1].id;
        let entry = |root: &Root| types::PartialSignatureMessage {
            partial_signature: types::SignatureBytes([1; 96]),
            signing_root: *root,
            signer,
            validator_index: types::ValidatorIndex(100),
        };
        let bundle = PartialSignatureMessages {
            msg_type: types::PartialSignatureType::PostConsensus,
            slot: crate::world::SLOT,
            messages: types::List::collect(roots.iter().map(entry)).unwrap(),
        };
        let message = world.message(1, MsgType::PartialSignature, bundle.as_ssz_bytes());
        world.refusal(0, message)
    };
    let wrong_count = Some(RefusalCode::WrongRootsCount.code());
    assert_eq!(refusal(&[envelope]), wrong_count, "the block is mandatory");
    assert_eq!(refusal(&[block, other]), Some(RefusalCode::WrongSigningRoot.code()));
    assert_eq!(refusal(&[block, block]), wrong_count);
    assert_eq!(refusal(&[block, envelope, envelope]), wrong_count);
    // In any order it counts: it completes the quorum, and turns out to be bad.
    assert_eq!(refusal(&[envelope, block]), Some(RefusalCode::ReconstructSignature.code()));
}

/// The bytes of the aggregate are those of Electra; what is signed is not.
#[test]
fn aggregates_are_signed_under_their_progressive_root() {
    for recipe in [&GLOAS_AGGREGATION, &GLOAS_COMMITTEE] {
        let world = run(2, recipe, &[Conduct::Honest; 4], 1);
        let mut seen = 0;
        for submission in &world.nodes[0].objects {
            let Submission::Objects(objects) = submission else { panic!() };
            for object in objects {
                if let Signable::Aggregate(aggregate) = &object.object {
                    let VersionedAggregate::Gloas(gloas) = aggregate else { panic!("{aggregate:?}") };
                    let bytes = gloas.as_ssz_bytes();
                    let electra = types::beacon::AnyAggregateAndProof::from_ssz_bytes(
                        types::PresetName::Mainnet,
                        &bytes,
                    );
                    assert_ne!(electra.unwrap().tree_hash_root(), gloas.tree_hash_root());
                    seen += 1;
                }
            }
        }
        assert!(seen > 0);
        let decided = world.nodes[0].machine.decided_value().unwrap();
        // Version 8 follows the first offset in either kind of data.
        assert_eq!(version_of(decided, recipe.fork), 8);
    }
}

fn version_of(bytes: &[u8], fork: types::SsvFork) -> u64 {
    match fork {
        types::SsvFork::Alan => {
            types::consensus_data::ProposerConsensusData::from_ssz_bytes(bytes).unwrap().version.number()
        }
        types::SsvFork::Boole => {
            type Data = types::consensus_data::AggregatorCommitteeConsensusData<types::Mainnet>;
            Data::from_ssz_bytes(bytes).unwrap().version.number()
        }
    }
}

#[test]
fn a_block_on_a_builders_bid_has_one_signature() {
    let mut world = World::new(4, &GLOAS_PROPOSAL, &[Conduct::Late; 4]);
    world.run(1);
    for place in 0..4 {
        let built = crate::world::self_built(place);
        let duty::runner::FetchedData::SelfBuilt(mut block, _) = built else { panic!() };
        let ByPreset::Mainnet(ProposedBlock::Gloas(data)) = block.as_mut() else { panic!() };
        data.block.body.signed_execution_payload_bid.message.builder_index = 42;
        data.block.body.signed_execution_payload_bid.message.fee_recipient = crate::world::FEE_RECIPIENT;
        data.payload_root = Root::ZERO;
        world.feed(place, Input::Fetched(Some(duty::runner::FetchedData::Block(block))));
    }
    world.deliver_all();
    for place in 0..4 {
        assert_submitted(&world, place);
        assert_eq!(world.nodes[place].post_requests[0].tasks.len(), 1);
        assert_eq!(world.nodes[place].post_requests[0].stage, Stage::Post);
        assert!(matches!(world.nodes[place].objects.as_slice(), [Submission::Block { .. }]));
    }
}
