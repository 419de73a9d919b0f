//! Check and record: one transaction for a committee, three answers.

use types::beacon::BeaconBlockHeader;
use types::{Epoch, PublicKeyBytes, Root, Slot, ValidatorIndex};

use super::{LATE, armed, attestation, data, open, signer};
use crate::rules::RuleViolation;
use crate::{AttestationRequest, BlockRequest, LoadReason, Permit, SignRefusal, interchange};

fn refusal(answer: &Result<Permit, SignRefusal>) -> SignRefusal {
    *answer.as_ref().unwrap_err()
}

#[test]
fn a_committee_is_recorded_in_one_commit() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 20);
    let before = vault.history_version().generation;
    let requests: Vec<_> = (1..=20).map(|number| attestation(number, 9, 11, 1)).collect();
    let permits = vault.permit_attestations(LATE, &requests);
    assert!(permits.iter().all(Result::is_ok));
    assert_eq!(vault.history_version().generation.0, before.0 + 1);
}

#[test]
fn one_refusal_does_not_cost_the_others_their_permit() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 3);
    let unknown = AttestationRequest {
        signer: crate::SignerId { validator: PublicKeyBytes([1; 48]), share: PublicKeyBytes([2; 48]) },
        data: data(9, 11, 1),
    };
    let requests = [attestation(1, 9, 11, 1), attestation(2, 8, 11, 1), unknown, attestation(3, 9, 11, 1)];
    let permits = vault.permit_attestations(LATE, &requests);
    assert!(permits[0].is_ok() && permits[3].is_ok());
    let below = RuleViolation::SourceBelow { source_epoch: Epoch(8), highest: Epoch(9) };
    assert_eq!(refusal(&permits[1]), SignRefusal::Slashable(below));
    assert_eq!(refusal(&permits[2]), SignRefusal::NotArmed);
}

#[test]
fn the_same_attestation_is_permitted_again_without_a_write_another_is_not() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let first = vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)]).remove(0).unwrap();
    let generation = vault.history_version().generation;
    let again = vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)]).remove(0).unwrap();
    assert_eq!(first.signing_root(), again.signing_root());
    assert_eq!(vault.history_version().generation, generation);
    let double = vault.permit_attestations(LATE, &[attestation(1, 9, 11, 2)]);
    let violation = RuleViolation::TargetNotAbove { target: Epoch(11), highest: Epoch(11) };
    assert_eq!(refusal(&double[0]), SignRefusal::Slashable(violation));
}

#[test]
fn two_attestations_of_one_share_in_one_batch_see_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let answers = vault.permit_attestations(
        LATE,
        &[attestation(1, 9, 11, 1), attestation(1, 9, 11, 2), attestation(1, 9, 11, 1)],
    );
    assert_eq!(answers.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false, true]);
}

#[test]
fn records_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    assert!(vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)])[0].is_ok());
    drop(vault);
    let vault = open(folder.path());
    vault.load_shares(vec![super::share(1)], super::floor(0, 0), LoadReason::Resume).unwrap();
    assert!(vault.permit_attestations(LATE, &[attestation(1, 9, 11, 2)])[0].is_err());
    assert!(vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)])[0].is_ok());
}

#[test]
fn surrounding_attestations_are_refused_either_way() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    assert!(vault.permit_attestations(LATE, &[attestation(1, 12, 20, 1)])[0].is_ok());
    let answers = vault.permit_attestations(
        LATE,
        &[attestation(1, 11, 21, 1), attestation(1, 13, 19, 1), attestation(1, 12, 21, 1)],
    );
    assert_eq!(answers.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, false, true]);
}

#[test]
fn attestations_of_the_future_and_of_another_epoch_are_refused_unrecorded() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let generation = vault.history_version().generation;
    let now = Slot(11 * 32 - 1);
    let future = vault.permit_attestations(now, &[attestation(1, 9, 11, 1)]);
    assert_eq!(refusal(&future[0]), SignRefusal::Future { slot: Slot(11 * 32), now });
    let mut crooked = attestation(1, 9, 11, 1);
    crooked.data.target.epoch = Epoch(12);
    let answer = vault.permit_attestations(LATE, &[crooked]);
    assert_eq!(refusal(&answer[0]), SignRefusal::TargetNotOfSlot { target: Epoch(12), slot: Slot(11 * 32) });
    assert_eq!(vault.history_version().generation, generation);
}

#[test]
fn old_attestations_are_dropped_and_still_refused() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let far = 11 + crate::history::KEPT_EPOCHS + 1;
    for target in [11, 12, far] {
        assert!(vault.permit_attestations(LATE, &[attestation(1, 9, target, 1)])[0].is_ok());
    }
    let account = interchange::share_reports(vault.slashing_db()).unwrap().remove(0);
    let targets: Vec<u64> =
        account.attestations.iter().map(|attestation| attestation.target_epoch.get()).collect();
    assert_eq!(targets, [12, far]);
    assert!(vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)])[0].is_err());
}

pub(super) fn block(slot: u64, body: u8) -> BlockRequest {
    let root = Root::repeat_byte(1);
    let header = BeaconBlockHeader {
        slot: Slot(slot),
        proposer_index: ValidatorIndex(3),
        parent_root: root,
        state_root: root,
        body_root: Root::repeat_byte(body),
    };
    BlockRequest { signer: signer(1), header }
}

#[test]
fn a_slot_has_one_block() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let slot = 10 * 32 + 1;
    let requests = [block(slot - 1, 1), block(slot, 1), block(slot, 2), block(slot, 1), block(slot + 1, 2)];
    let answers = vault.permit_blocks(LATE, &requests);
    assert_eq!(answers.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, true, false, true, true]);
    let now = Slot(slot);
    assert_eq!(
        refusal(&vault.permit_blocks(now, &[block(slot + 2, 1)])[0]),
        SignRefusal::Future { slot: Slot(slot + 2), now }
    );
}

#[test]
fn the_current_slot_is_not_the_future() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, now) = (armed(folder.path(), 1), Slot(11 * 32));
    assert!(vault.permit_attestations(now, &[attestation(1, 9, 11, 1)])[0].is_ok());
    assert!(vault.permit_blocks(now, &[block(now.get(), 1)])[0].is_ok());
}

/// EIP-3076 and the chain's slashing conditions allow it.
#[test]
fn a_source_may_be_the_target() {
    let folder = tempfile::tempdir().unwrap();
    assert!(super::grants(&armed(folder.path(), 1), attestation(1, 11, 11, 1)));
}

#[test]
fn the_last_target_is_that_of_an_attestation_and_never_a_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    assert_eq!(vault.last_attested_epoch(&signer(1).share).unwrap(), None);
    assert!(
        vault
            .permit_attestations(LATE, &[attestation(1, 9, 11, 1), attestation(1, 9, 12, 1)])
            .iter()
            .all(Result::is_ok)
    );
    vault.raise_all_watermarks(super::floor(19, 20)).unwrap();
    assert_eq!(vault.last_attested_epoch(&signer(1).share).unwrap(), Some(Epoch(12)));
}

#[test]
fn the_last_proposed_slot_is_that_of_a_block_and_never_a_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    assert_eq!(vault.last_proposed_slot(&signer(1).share).unwrap(), None);
    assert!(vault.permit_blocks(LATE, &[block(321, 1), block(330, 1)]).iter().all(Result::is_ok));
    vault.raise_all_watermarks(super::floor(19, 20)).unwrap();
    assert_eq!(vault.last_proposed_slot(&signer(1).share).unwrap(), Some(Slot(330)));
}
