//! What is signed, and what the two histories forbid.

use std::sync::atomic::Ordering;

use serde_json::json;
use ssz::Decode;
use types::beacon::VoluntaryExit;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::preset::ByPreset;
use types::{ByteList, SignatureBytes, VersionedAggregate};
use vault::PendingExit;
use vault::group::{FencedWriter, Position, ReplicatedRow};

use super::*;

pub(super) const SLOT: Slot = Slot(640);

pub(super) fn exit() -> Request {
    request(SLOT, Signable::Exit(VoluntaryExit { epoch: Epoch(20), validator_index: ValidatorIndex(1) }))
}

pub(super) fn request_exit(vault: &Vault) {
    vault.put_exit(PendingExit { slot: SLOT, validator: share(1).validator }).unwrap();
}

pub(super) fn ones<T: Decode>() -> T {
    T::from_ssz_bytes(&vec![1; T::ssz_fixed_len()]).unwrap()
}

fn aggregate<T: serde::de::DeserializeOwned>(has_committees: bool) -> T {
    let signature = SignatureBytes([3; 96]);
    let mut aggregate =
        json!({ "aggregation_bits": "0x0b", "data": data(19, 20, 1), "signature": signature });
    if has_committees {
        aggregate["committee_bits"] = json!("0x0100000000000000");
    }
    serde_json::from_str(
        &json!({ "aggregator_index": "9", "aggregate": aggregate, "selection_proof": signature }).to_string(),
    )
    .unwrap()
}

pub(super) fn messages_before_gloas() -> impl Iterator<Item = Request> {
    let objects = [
        Signable::Randao(Epoch(20)),
        Signable::SlotSelection(SLOT),
        Signable::SyncSelection(ones()),
        Signable::Aggregate(VersionedAggregate::Electra(Box::new(ByPreset::Mainnet(aggregate(true))))),
        Signable::Contribution(Box::new(ByPreset::Mainnet(ones()))),
        Signable::Registration(ones()),
    ];
    let in_deneb = request(Slot(128), Signable::Aggregate(VersionedAggregate::Phase0(aggregate(false))));
    let others = [
        vote(19, 20, 1),
        block(640, 1),
        request(SLOT, Signable::SyncMessage(Root::repeat_byte(5))),
        exit(),
        in_deneb,
    ];
    objects.into_iter().map(|object| request(SLOT, object)).chain(others)
}

pub(super) fn messages_of_gloas() -> impl Iterator<Item = Request> {
    [
        Signable::Aggregate(VersionedAggregate::Gloas(Box::new(ByPreset::Mainnet(aggregate(true))))),
        Signable::Envelope(ones()),
        Signable::PayloadAttestation(ones()),
        Signable::Preferences(ones()),
        Signable::RequestAuth(BuilderRequestAuth {
            data: ByteList::new(b"builder".to_vec()).unwrap(),
            slot: SLOT,
        }),
    ]
    .into_iter()
    .map(|object| request(SLOT, object))
}

/// Every kind of message on a chain whose Gloas begins in epoch 21, with what is signed for it in the epoch
/// before.
pub(super) fn messages_through_gloas() -> impl Iterator<Item = Request> {
    let slot = Slot(672);
    let objects = |duty| {
        [
            Signable::Preferences(ProposerPreferences { proposal_slot: slot, ..ones() }),
            Signable::RequestAuth(BuilderRequestAuth {
                data: ByteList::new(b"builder".to_vec()).unwrap(),
                slot,
            }),
        ]
        .map(|object| request(duty, object))
    };
    let after = [
        Signable::Randao(Epoch(21)),
        Signable::SlotSelection(slot),
        Signable::Aggregate(VersionedAggregate::Gloas(Box::new(ByPreset::Mainnet(aggregate(true))))),
        Signable::PayloadAttestation(PayloadAttestationData { slot, ..ones() }),
    ];
    messages_before_gloas()
        .chain(objects(SLOT))
        .chain(objects(slot))
        .chain(after.map(|object| request(slot, object)))
        .chain([vote(20, 21, 1), block(672, 1), request(slot, Signable::SyncMessage(Root::repeat_byte(5)))])
}

pub(super) fn chain_with_gloas() -> Arc<ChainRules> {
    Arc::new(chain_rules(mainnet(), GENESIS, Root::repeat_byte(7), &[1, 2, 3, 4, 5, 6, 21], &[]))
}

#[test]
fn every_kind_of_message_gets_the_signature_of_a_local_share() {
    let dir = old_dir(1);
    let signer = Running::over_tls(service(HistoryDb::open(dir.path()).unwrap(), 1));
    let (remote, local) = (node(&signer.client(), 1), local(in_memory(), 1));
    assert_eq!(sign(&remote, exit()), Err(SignRefusal::NotRequested));
    request_exit(&remote);
    request_exit(&local);
    for message in messages_before_gloas().chain(messages_of_gloas()) {
        assert_eq!(sign(&remote, message.clone()), Ok(sign(&local, message.clone()).unwrap()), "{message:?}");
    }
}

#[test]
fn answers_keep_their_order_over_batches_and_refusals() {
    let dir = old_dir(140);
    let signer = Running::start(dir.path());
    let client = signer.client();
    let (remote, local) = (node(&client, 140), local(in_memory(), 140));
    assert_eq!(client.status().shares_loaded, 140);
    // The second time every twentieth is a double vote.
    for (target, count) in [(20, 140), (21, 133)] {
        let request = |number| AttestationRequest {
            signer: share(number).signer(),
            data: data(19, if number % 20 == 0 { 20 } else { target }, count),
        };
        let votes: Vec<_> = (1..=140).map(request).collect();
        let all = |vault: &Vault| {
            vault.sign_permitted(vault.permit_attestations(Slot(999), &votes).into_iter().flatten().collect())
        };
        let signed = all(&remote);
        assert_eq!((signed.len(), signed), (usize::from(count), all(&local)));
    }
}

#[test]
fn two_nodes_on_one_signer_get_no_slashable_pair() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let (one, other) = (node(&signer.client(), 1), node(&signer.client(), 1));
    for epoch in (20..120).step_by(10) {
        let double_vote = (vote(epoch - 1, epoch, 1), vote(epoch - 1, epoch, 2));
        let surround = (vote(epoch + 1, epoch + 2, 1), vote(epoch, epoch + 3, 1));
        for (first, second) in [double_vote, surround, (block(epoch * 32, 1), block(epoch * 32, 2))] {
            let (first, second) = std::thread::scope(|scope| {
                let first = scope.spawn(|| sign(&one, first));
                let second = sign(&other, second);
                (first.join().unwrap(), second)
            });
            assert_eq!(first.err().xor(second.err()), Some(SignRefusal::SignerRefused), "epoch {epoch}");
        }
    }
}

#[test]
fn the_history_survives_a_move_to_a_signer_and_back() {
    let (dir, data_dir) = (old_dir(1), tempdir().unwrap());
    let history = || HistoryDb::open(data_dir.path()).unwrap();
    sign(&local(history(), 1), vote(19, 20, 1)).unwrap();
    let signer = Running::start(dir.path());
    let moved = connect(Vault::open(history(), chain()).unwrap(), &signer.client(), 1);
    assert_eq!(sign(&node(&signer.client(), 1), vote(19, 20, 2)), Err(SignRefusal::SignerRefused));
    sign(&moved, vote(20, 21, 1)).unwrap();
    drop(moved);
    assert!(matches!(sign(&local(history(), 1), vote(20, 21, 2)), Err(SignRefusal::Slashable(_))));
}

#[test]
fn what_the_node_or_its_fence_refuses_never_reaches_the_signer() {
    struct Closed;
    impl FencedWriter for Closed {
        fn record(&self, _: Position, _: Vec<ReplicatedRow>) -> Option<Position> {
            None
        }
    }
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let client = signer.client();
    let fenced =
        connect(Vault::open_replicated(in_memory(), chain(), Some(Arc::new(Closed))).unwrap(), &client, 1);
    assert_eq!(sign(&fenced, vote(19, 20, 1)), Err(SignRefusal::Fenced));
    let raised = node(&client, 1);
    raised.raise_all_watermarks(WatermarkFloor { target: Epoch(20), ..LONG_AGO }).unwrap();
    assert!(matches!(sign(&raised, vote(19, 20, 1)), Err(SignRefusal::Slashable(_))));
    sign(&node(&client, 1), vote(19, 20, 2)).unwrap();
}

#[test]
fn a_node_whose_disk_fails_hands_out_no_remote_signature() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let (disk, is_broken) = store::faulty_disk::FaultyDisk::new();
    let vault =
        connect(Vault::open(HistoryDb::open_on(disk).unwrap(), chain()).unwrap(), &signer.client(), 1);
    is_broken.store(true, Ordering::SeqCst);
    assert_eq!(sign(&vault, vote(19, 20, 1)), Err(SignRefusal::Stopped));
}

#[test]
fn a_share_that_one_node_releases_still_signs_for_another() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let client = signer.client();
    let (one, other) = (node(&client, 1), node(&signer.client(), 1));
    one.unload_shares(&[share(1).signer()]).unwrap();
    client.maintain();
    let request = vote(19, 20, 1);
    assert_eq!(vault::RemoteSigning::sign(&*client, &[request])(), [Err(SignRefusal::SignerRefused)]);
    sign(&other, vote(19, 20, 1)).unwrap();
}

#[test]
fn a_standby_that_joins_does_not_raise_the_watermarks_of_the_active_machine() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let (active, standby) = (node(&signer.client(), 1), signer.client());
    for epoch in [20, 21] {
        let floor =
            vault::Watermarks { source: Epoch(epoch - 1), target: Epoch(epoch), slot: Slot(epoch * 32) };
        vault::RemoteSigning::hold(&*standby, encrypted(1), floor);
        standby.maintain();
        assert_eq!(standby.status().shares_loaded, 1);
        sign(&active, vote(18, epoch, 1)).unwrap();
        // It goes on to read that the validator was once removed and registered again.
        vault::RemoteSigning::release(&*standby, share(1).signer());
        standby.maintain();
    }
}
