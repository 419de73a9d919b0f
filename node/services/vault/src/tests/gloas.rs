//! What Gloas lets a share sign, and what it does not.
//!
//! Domains and roots were computed apart from this code, with the executable specification
//! (`eth-consensus-specs` 1.7.0b4), that of the aggregate from SHA-256 alone: the main network's genesis,
//! version 07000000 from epoch 500000 on.

use std::path::Path;

use crypto::bls;
use ssz::{BitList, BitVector};
use store::HistoryDb;
use types::beacon::AttestationData;
use types::beacon::gloas::SELF_BUILT;
use types::beacon::gloas::attestation::{
    AggregateAndProofGloas, AnyAggregateAndProofGloas, AttestationGloas,
};
use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::progressive::ProgressiveBits;
use types::{
    Address, ByteList, Checkpoint, CommitteeIndex, Epoch, Root, Signable, SignatureBytes, Slot,
    ValidatorIndex, VersionedAggregate,
};

use super::{LATE, armed, attestation, chain_with, floor, secret, share, signer};
use crate::rules::RuleViolation;
use crate::{AttestationRequest, LoadReason, Request, ShareSignature, SignRefusal, Vault};

/// The first slot of Gloas.
const SLOT: Slot = Slot(16_000_000);

fn gloas_vault(folder: &Path) -> Vault {
    let genesis = "0x4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95".parse().unwrap();
    let forks = [
        ("FULU_FORK_EPOCH", "6000"),
        ("FULU_FORK_VERSION", "0x06000000"),
        ("GLOAS_FORK_EPOCH", "500000"),
        ("GLOAS_FORK_VERSION", "0x07000000"),
    ];
    let vault = Vault::open(HistoryDb::open(folder).unwrap(), chain_with(genesis, &forks)).unwrap();
    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    vault
}

fn preferences() -> Signable {
    Signable::Preferences(ProposerPreferences {
        dependent_root: Root::repeat_byte(0x44),
        proposal_slot: SLOT,
        validator_index: ValidatorIndex(123_456),
        fee_recipient: Address::repeat_byte(0x55),
        target_gas_limit: 60_000_000,
    })
}

fn payload_attestation(payload_present: bool) -> Signable {
    Signable::PayloadAttestation(PayloadAttestationData {
        beacon_block_root: Root::repeat_byte(0x11),
        slot: SLOT,
        payload_present,
        blob_data_available: false,
    })
}

fn request_auth() -> Signable {
    Signable::RequestAuth(BuilderRequestAuth {
        data: ByteList::new(b"builder.example.com".to_vec()).unwrap(),
        slot: SLOT,
    })
}

fn envelope() -> Signable {
    let root = |hex: &str| hex.parse::<Root>().unwrap();
    Signable::Envelope(BlindedEnvelope {
        payload_root: root("13141b25b67b91508c3e1942911cd6206301afe152acba432654007e3d5b23a3"),
        execution_requests_root: root("87b69a306c8e430d0857f7c4ac5e27cecffa1108d43c2e5df7388056fea7a423"),
        builder_index: SELF_BUILT,
        beacon_block_root: root("a0d87670f9334522f8383be1dd3e508eb49ba22f56343f09e80b545656bffd6b"),
        parent_beacon_block_root: Root::repeat_byte(0x71),
    })
}

fn aggregate() -> Signable {
    let checkpoint = |epoch, byte| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(byte) };
    let aggregate = AttestationGloas {
        aggregation_bits: ProgressiveBits(BitList::with_capacity(0).unwrap()),
        data: AttestationData {
            slot: SLOT,
            index: CommitteeIndex(1),
            beacon_block_root: Root::repeat_byte(0x11),
            source: checkpoint(499_998, 0x22),
            target: checkpoint(499_999, 0x33),
        },
        signature: SignatureBytes([0x11; 96]),
        committee_bits: BitVector::new(),
    };
    Signable::Aggregate(VersionedAggregate::Gloas(Box::new(AnyAggregateAndProofGloas::Mainnet(
        AggregateAndProofGloas {
            aggregator_index: ValidatorIndex(9),
            aggregate,
            selection_proof: SignatureBytes([0x22; 96]),
        },
    ))))
}

#[test]
fn each_kind_is_signed_over_the_root_of_its_domain() {
    let folder = tempfile::tempdir().unwrap();
    let vault = gloas_vault(folder.path());
    let examples = [
        (payload_attestation(true), "b0316c1d544c38a51126fdb02edf6d17499b098201a051da165802e7e3bfe6a2"),
        (preferences(), "882a0016471f337195f2c0ff2bc355938914de919df31e25e8578b324223ead1"),
        (request_auth(), "db0b09e6a7d324e927828b5d7beb1e5e5815b3229c92485585ff6fe300442773"),
        (envelope(), "60740d7e8e91d4edae3472778478ddb5339bd99997ad894532b7172e7ee7e2ba"),
        (aggregate(), "5b4367344e708365ef9ca1846fc09c11344073a5bfb2c6a5d5e4d8499a86adc6"),
    ];
    for (object, root) in examples {
        let root: Root = root.parse().unwrap();
        let expected = ShareSignature { signer: signer(1), root, signature: bls::sign(&secret(1), root) };
        let request = Request { signer: signer(1), slot: SLOT, object };
        assert_eq!(vault.sign(LATE, std::slice::from_ref(&request)), [Ok(expected)], "{request:?}");
    }
}

/// Preferences for the first proposals of Gloas are signed in the epoch before it.
#[test]
fn what_names_its_slot_is_signed_under_the_fork_of_that_slot() {
    let folder = tempfile::tempdir().unwrap();
    let vault = gloas_vault(folder.path());
    let root_at = |slot, object| {
        vault.sign(LATE, &[Request { signer: signer(1), slot, object }]).remove(0).unwrap().root
    };
    let before = Slot(SLOT.get() - 20);
    for object in [preferences(), payload_attestation(true), request_auth()] {
        assert_eq!(root_at(before, object.clone()), root_at(SLOT, object));
    }
    assert_ne!(root_at(before, envelope()), root_at(SLOT, envelope()));
}

/// Nobody is slashed for them, so they leave no record and need no permit.
#[test]
fn two_different_attestations_on_one_payload_are_no_offence() {
    let folder = tempfile::tempdir().unwrap();
    let vault = gloas_vault(folder.path());
    let generation = vault.history_version().generation;
    let request = |seen| Request { signer: signer(1), slot: SLOT, object: payload_attestation(seen) };
    let signed = vault.sign(LATE, &[request(true), request(false)]);
    assert!(signed.iter().all(Result::is_ok));
    assert_eq!(vault.history_version().generation, generation);
}

/// From Gloas on the index says whether the payload is there: another index is another attestation, and two
/// attestations for a target are slashable.
#[test]
fn attestations_that_differ_in_the_payload_status_alone_are_slashable() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let with = |index| {
        let request = attestation(1, 9, 11, 1);
        AttestationRequest {
            data: AttestationData { index: CommitteeIndex(index), ..request.data },
            ..request
        }
    };
    let violation =
        SignRefusal::Slashable(RuleViolation::TargetNotAbove { target: Epoch(11), highest: Epoch(11) });
    let answers = vault.permit_attestations(LATE, &[with(0), with(1)]);
    assert!(answers[0].is_ok());
    assert_eq!(*answers[1].as_ref().unwrap_err(), violation, "in one batch");
    let later = vault.permit_attestations(LATE, &[with(1), with(0)]);
    assert_eq!(*later[0].as_ref().unwrap_err(), violation, "after it was recorded");
    assert!(later[1].is_ok(), "the same attestation again is none more");
}
