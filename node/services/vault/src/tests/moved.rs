//! Shares that come, go and return.

use types::rules::NetworkRules;
use types::{Epoch, Signable, Slot};

use super::{LATE, armed, attestation, open, share, signer};
use crate::rules::{VoteEpochs, is_slashable_pair};
use crate::{LoadReason, PendingExit, Request, SecretShare, SignRefusal, Vault, WatermarkFloor};

fn attests(vault: &Vault, number: u8, source: u64, target: u64) -> bool {
    vault.permit_attestations(LATE, &[attestation(number, source, target, number)]).remove(0).is_ok()
}

/// The old and the new share of one validator, each armed as the registry does it: at a new split of the key
/// both are, for a moment.
#[test]
fn of_two_shares_of_one_validator_the_new_one_waits_for_a_whole_epoch() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let new = SecretShare { validator: signer(1).validator, ..share(2) };
    let network = NetworkRules::builtin("mainnet").unwrap();
    // Registered in the last slot of epoch 20, and noticed in the next.
    let now = network.first_slot(Epoch(21));
    let floor = WatermarkFloor::for_new_share(&network, Epoch(20), now, Some(Epoch(19)));
    vault.load_shares(vec![new], floor, LoadReason::Anew).unwrap();
    let request = |source, target| crate::AttestationRequest {
        signer: crate::SignerId { validator: signer(1).validator, share: signer(2).share },
        ..attestation(2, source, target, 2)
    };
    let may = |source, target| vault.permit_attestations(LATE, &[request(source, target)]).remove(0).is_ok();
    assert!(attests(&vault, 1, 20, 21), "the old one until it is let go");
    assert!(!may(20, 21));
    assert!(may(20, 22));
    drop(vault);
    // A restart neither shortens the wait nor begins it anew.
    let vault = open(folder.path());
    vault
        .load_shares(
            vec![share(2)],
            WatermarkFloor::at_current_slot(Epoch(50), Slot(1_600), None),
            LoadReason::Resume,
        )
        .unwrap();
    assert!(!attests(&vault, 2, 20, 21) && attests(&vault, 2, 20, 23));
}

/// The first slot of an epoch: the head is of the last one, and its state does not know yet what attestations
/// of this epoch name as source.
#[test]
fn a_share_that_is_assigned_at_the_border_of_an_epoch_contradicts_no_attestation_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    let network = NetworkRules::builtin("mainnet").unwrap();
    let floor = WatermarkFloor::for_new_share(&network, Epoch(10), Slot(320), Some(Epoch(8)));
    vault.load_shares(vec![share(1)], floor, LoadReason::Anew).unwrap();
    assert!(is_slashable_pair(VoteEpochs::new(Epoch(9), Epoch(10)), VoteEpochs::new(Epoch(8), Epoch(11))));
    assert!(!attests(&vault, 1, 8, 11));
}

#[test]
fn an_exit_is_not_signed_under_the_next_registration() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 2);
    let slot = Slot(11 * 32 + 5);
    for number in [1, 2] {
        vault.put_exit(PendingExit { slot, validator: signer(number).validator }).unwrap();
    }
    vault.remove_exits(&[signer(1).validator]).unwrap();
    vault.unload_shares(&[signer(1)]).unwrap();
    drop(vault);
    let vault = open(folder.path());
    let next = SecretShare { validator: signer(1).validator, ..share(3) };
    let signers = [next.signer(), signer(2)];
    vault.load_shares(vec![next, share(2)], super::floor(8_999, 9_000), LoadReason::Anew).unwrap();
    let exit = |signer| {
        let exit =
            types::beacon::VoluntaryExit { epoch: Epoch(11), validator_index: types::ValidatorIndex(77) };
        Request { signer, slot, object: Signable::Exit(exit) }
    };
    let signed = vault.sign(LATE, &signers.map(exit));
    assert_eq!(signed[0], Err(SignRefusal::NotRequested));
    assert!(signed[1].is_ok(), "of a validator that stayed");
}

#[test]
fn only_shares_that_the_history_has_as_armed_need_no_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 2);
    let shares = |numbers: &[u8]| numbers.iter().map(|number| signer(*number).share).collect::<Vec<_>>();
    assert!(vault.are_shares_loaded(&shares(&[1, 2])).unwrap());
    assert!(!vault.are_shares_loaded(&shares(&[1, 3])).unwrap(), "never seen");
    vault.unload_shares(&[signer(2)]).unwrap();
    assert!(
        vault.are_shares_loaded(&shares(&[1])).unwrap()
            && !vault.are_shares_loaded(&shares(&[1, 2])).unwrap()
    );
}

/// An attestation does not name its validator: what a share signs for another one is a partial signature of
/// the one it was made for as well.
#[test]
fn a_share_belongs_to_its_first_validator_for_ever() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let watermarks = vault.watermarks(&[signer(1).share]).unwrap();
    let strangers = |number| crate::SignerId { validator: signer(9).validator, ..signer(number) };
    let given = [signer(1), strangers(1), strangers(2), signer(2)];
    assert_eq!(vault.bind_shares(&given).unwrap(), [strangers(1), signer(2)]);
    vault.unload_shares(&[signer(1)]).unwrap();
    drop(vault);
    let vault = open(folder.path());
    assert_eq!(vault.bind_shares(&given).unwrap(), [strangers(1), signer(2)], "after it left, and a restart");
    assert_eq!(vault.watermarks(&[signer(1).share]).unwrap(), watermarks);

    // Only the audit of a checkpoint says otherwise.
    vault.rebind_shares(&[strangers(1), signer(7)]).unwrap();
    drop(vault);
    let vault = open(folder.path());
    let given = [signer(1), strangers(1), strangers(7), signer(7)];
    assert_eq!(vault.bind_shares(&given).unwrap(), [signer(1), strangers(7)]);
    assert_eq!(vault.watermarks(&[signer(1).share]).unwrap(), watermarks);
}

/// Share 2, made from the key of validator 1.
fn split_again() -> SecretShare {
    SecretShare { validator: signer(1).validator, ..share(2) }
}

fn new_share_attests(vault: &Vault, source: u64, target: u64) -> bool {
    let signer = split_again().signer();
    super::grants(vault, crate::AttestationRequest { signer, ..attestation(2, source, target, 2) })
}

/// A floor rests on the clock and on a beacon node, and both may be behind.
#[test]
fn a_new_share_contradicts_nothing_that_an_earlier_share_of_its_validator_signed() {
    let folder = tempfile::tempdir().unwrap();
    assert!(attests(&armed(folder.path(), 1), 1, 29, 30));
    let vault = open(folder.path());
    vault.load_shares(vec![split_again(), share(3)], super::floor(19, 20), LoadReason::Anew).unwrap();
    assert!(!new_share_attests(&vault, 29, 30), "a double vote");
    assert!(!new_share_attests(&vault, 28, 31), "a surround vote");
    assert!(new_share_attests(&vault, 30, 31));
    assert!(attests(&vault, 3, 20, 21), "another validator is not held back");
}

#[test]
fn nor_what_another_machine_of_its_group_signed_with_one() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (active, shared) = super::group::member(first.path());
    let (spare, _) = super::group::member(second.path());
    active.load_shares(vec![share(1)], super::floor(9, 10), LoadReason::Anew).unwrap();
    spare.load_shares(vec![split_again()], super::floor(9, 10), LoadReason::Anew).unwrap();
    assert!(attests(&active, 1, 29, 30));

    let rows = shared.0.lock().unwrap().clone().unwrap();
    let position = crate::group::replication_position(active.slashing_db()).unwrap().unwrap();
    let chain = spare.chain().beacon.genesis.genesis_validators_root;
    crate::group::merge_replicated_rows(spare.slashing_db(), chain, position, &rows).unwrap();
    spare.inherit_temporary_floors(&rows).unwrap();
    assert!(!new_share_attests(&spare, 29, 30));
    assert!(new_share_attests(&spare, 30, 31));
}

#[test]
fn a_retired_share_keeps_its_history_and_loses_its_exit_request() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 2);
    assert!(attests(&vault, 1, 29, 30));
    vault.put_exit(PendingExit { slot: Slot(960), validator: signer(1).validator }).unwrap();
    drop(vault);

    let vault = open(folder.path());
    for _interrupted in 0..2 {
        let mut retired = crate::retire_shares(vault.slashing_db()).unwrap();
        retired.sort();
        assert_eq!(retired, [signer(1), signer(2)]);
    }
    assert_eq!(vault.pending_exits().unwrap(), []);
    assert!(!attests(&vault, 1, 30, 31), "it is not registered");
    // The very same shares, on the new contract.
    vault.load_shares(vec![share(1), share(2)], super::floor(19, 20), LoadReason::Resume).unwrap();
    assert!(!attests(&vault, 1, 28, 31) && attests(&vault, 1, 30, 31));
    assert!(!attests(&vault, 2, 19, 20) && attests(&vault, 2, 20, 21));
}
