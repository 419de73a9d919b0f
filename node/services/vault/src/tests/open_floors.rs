//! What is not known of a floor holds in memory and is never stored.

use types::{Epoch, Root, Slot};

use super::{LATE, attestation, chain, open, share, signer};
use crate::{FloorStatus, LoadReason, SignRefusal, Vault, WatermarkFloor, interchange};

/// Epoch 120 of a chain that justified epoch 10 last, which nobody has told.
fn unknown() -> WatermarkFloor {
    WatermarkFloor::at_current_slot(Epoch(120), Slot(120 * 32), None)
}

fn permits(vault: &Vault, source: u64, target: u64) -> bool {
    vault.permit_attestations(LATE, &[attestation(1, source, target, 1)])[0].is_ok()
}

fn stored_source(vault: &Vault) -> Epoch {
    assert_eq!(interchange::share_reports(vault.slashing_db()).unwrap().len(), 1);
    vault.watermarks_row(&signer(1).share).unwrap().unwrap().watermarks.source
}

#[test]
fn the_plain_rule_holds_until_the_justified_epoch_is_told() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    vault.finalize_watermark_floors(None, None).unwrap();
    assert!(!permits(&vault, 118, 121));
    assert_eq!(vault.watermarks(&[signer(1).share]).unwrap()[0].unwrap().source, Epoch(119));
    assert_eq!(stored_source(&vault), Epoch(0));

    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert_eq!(
        (stored_source(&vault), vault.count_temporary_floors(FloorStatus::OpenSource)),
        (Epoch(10), 0)
    );
    assert!(!permits(&vault, 9, 121) && !permits(&vault, 10, 120));
    assert!(permits(&vault, 10, 121));
    assert!(vault.are_shares_loaded(&[signer(1).share]).unwrap());
}

#[test]
fn an_attestation_under_the_plain_rule_closes_the_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    assert!(permits(&vault, 120, 121));
    vault.finalize_watermark_floors(None, None).unwrap();
    assert!(vault.are_shares_loaded(&[signer(1).share]).unwrap());
    assert!(!permits(&vault, 10, 122));
}

#[test]
fn a_restart_does_not_take_an_open_floor_for_none() {
    let folder = tempfile::tempdir().unwrap();
    open(folder.path()).load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    let vault = open(folder.path());
    vault
        .load_shares(
            vec![share(1)],
            WatermarkFloor::at_current_slot(Epoch(121), Slot(121 * 32), None),
            LoadReason::Resume,
        )
        .unwrap();
    assert!(!permits(&vault, 119, 122));
}

#[test]
fn a_restart_in_the_epoch_of_a_move_reopens_the_source_as_high_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let moved = WatermarkFloor::for_new_share(&chain(7).network, Epoch(120), Slot(120 * 32), None);
    open(folder.path()).load_shares(vec![share(1)], moved, LoadReason::Anew).unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Resume).unwrap();
    assert!(!permits(&vault, 119, 122), "the former operators may have signed 120 to 121");
    assert!(permits(&vault, 120, 122));
}

#[test]
fn what_a_share_has_signed_outlasts_an_open_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::armed(folder.path(), 1);
    assert!(permits(&vault, 50, 51));
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert!(!permits(&vault, 10, 121));
}

#[test]
fn a_takeover_raises_an_open_floor() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Resume).unwrap();
    vault.raise_all_watermarks(WatermarkFloor::at_current_slot(Epoch(122), Slot(122 * 32), None)).unwrap();
    assert!(!permits(&vault, 120, 123));
    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert!(!permits(&vault, 10, 122) && permits(&vault, 10, 123));
}

#[test]
fn a_share_that_waits_for_the_time_signs_nothing_and_its_wait_survives_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let waiting = WatermarkFloor::placeholder(&chain(7).network, Some(Epoch(120)));
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], waiting, LoadReason::Anew).unwrap();
    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert_eq!((vault.ready_share_count(), vault.count_temporary_floors(FloorStatus::OpenTime)), (0, 1));
    assert!(!permits(&vault, 10, 200));
    assert_eq!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)]), [Err(SignRefusal::NotArmed)]);
    drop(vault);

    let vault = open(folder.path());
    vault
        .load_shares(
            vec![share(1)],
            WatermarkFloor::at_current_slot(Epoch(120), Slot(120 * 32), Some(Epoch(10))),
            LoadReason::Resume,
        )
        .unwrap();
    assert!(!permits(&vault, 10, 121) && permits(&vault, 10, 122));
}

#[test]
fn a_share_that_waited_gets_the_floor_of_the_moment_when_the_wait_ends() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault
        .load_shares(
            vec![share(1)],
            WatermarkFloor::placeholder(&chain(7).network, Some(Epoch(120))),
            LoadReason::Anew,
        )
        .unwrap();
    vault
        .finalize_watermark_floors(
            Some(WatermarkFloor::at_current_slot(Epoch(130), Slot(130 * 32), None)),
            None,
        )
        .unwrap();
    assert_eq!(vault.ready_share_count(), 1);
    assert!(!permits(&vault, 128, 131), "the source is still open");
    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert!(!permits(&vault, 10, 130) && permits(&vault, 10, 131));
}

#[test]
fn a_share_that_was_disarmed_is_not_armed_by_a_late_answer() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    vault.unload_shares(&[signer(1)]).unwrap();
    vault.finalize_watermark_floors(None, Some(Epoch(10))).unwrap();
    assert!(!vault.are_shares_loaded(&[signer(1).share]).unwrap());
}

#[test]
fn a_takeover_without_the_justified_epoch_surrounds_no_attestation_made_elsewhere() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::armed(folder.path(), 1);
    vault.raise_all_watermarks(unknown()).unwrap();
    assert!(!permits(&vault, 10, 121));
    vault.finalize_watermark_floors(None, Some(Epoch(118))).unwrap();
    assert!(!permits(&vault, 10, 121) && permits(&vault, 118, 121));
}

#[test]
fn many_watermarks_are_read_as_each_one_is() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::armed(folder.path(), 1);
    vault.load_shares(vec![share(2)], unknown(), LoadReason::Anew).unwrap();
    // With an open floor, unknown, and plain.
    let shares = [2, 3, 1].map(|number| signer(number).share);
    let each = vault.watermarks(&shares).unwrap();
    let sources: Vec<_> =
        each.iter().map(|watermarks| watermarks.map(|watermarks| watermarks.source)).collect();
    assert_eq!(sources, [Some(Epoch(119)), None, Some(Epoch(9))]);
    let many = crate::vault::FULL_SCAN_MIN_SHARES;
    assert_eq!(vault.watermarks(&shares.repeat(many)).unwrap(), each.repeat(many));
}

#[test]
fn a_takeover_does_not_end_the_wait_for_the_time() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault
        .load_shares(
            vec![share(1)],
            WatermarkFloor::placeholder(&chain(7).network, Some(Epoch(120))),
            LoadReason::Anew,
        )
        .unwrap();
    vault.raise_all_watermarks(super::floor(9, 10)).unwrap();
    assert!(!permits(&vault, 10, 200));
}

#[test]
fn a_restart_after_a_takeover_needs_a_floor_only_if_that_of_the_takeover_was_open() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::armed(folder.path(), 1);
    for (floor, is_complete) in [(super::floor(19, 20), true), (unknown(), false)] {
        vault.raise_all_watermarks(floor).unwrap();
        assert_eq!(vault.are_shares_loaded(&[signer(1).share]).unwrap(), is_complete);
    }
}

#[test]
fn a_restart_in_the_epoch_of_a_move_settles_on_the_floor_of_the_move() {
    let folder = tempfile::tempdir().unwrap();
    let moved = WatermarkFloor::for_new_share(&chain(7).network, Epoch(120), Slot(120 * 32), None);
    open(folder.path()).load_shares(vec![share(1)], moved, LoadReason::Anew).unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Resume).unwrap();
    vault.finalize_watermark_floors(None, Some(Epoch(120))).unwrap();
    assert!(!permits(&vault, 119, 122) && permits(&vault, 120, 122));
}

#[test]
fn an_earlier_floor_lowers_nothing_of_an_open_one() {
    let floors = crate::open_floors::OpenFloors::default();
    floors.insert_or_raise(signer(1).share, unknown());
    floors
        .insert_or_raise(signer(1).share, WatermarkFloor::at_current_slot(Epoch(110), Slot(110 * 32), None));
    assert_eq!(floors.get(&signer(1).share), Some(unknown()));
}

#[test]
fn arming_at_a_known_floor_closes_the_open_one() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.load_shares(vec![share(1)], unknown(), LoadReason::Anew).unwrap();
    vault.load_shares(vec![share(1)], super::floor(10, 120), LoadReason::Anew).unwrap();
    assert_eq!(vault.count_temporary_floors(FloorStatus::OpenSource), 0);
    assert!(permits(&vault, 10, 121));
}
