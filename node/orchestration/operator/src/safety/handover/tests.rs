use super::*;

const REMOVED: u64 = 100;

fn network() -> NetworkRules {
    NetworkRules::builtin("mainnet").unwrap()
}

/// The first epoch, counted from the removal, in which a validator attests that was removed and registered in
/// one block. The chain is told by the slots since then, and by how far the source lies back in each epoch.
fn begins(has_block: impl Fn(u64) -> bool, lag: impl Fn(u64) -> u64) -> Option<u64> {
    begins_on(&network(), has_block, lag)
}

fn begins_on(
    network: &NetworkRules,
    has_block: impl Fn(u64) -> bool,
    lag: impl Fn(u64) -> u64,
) -> Option<u64> {
    let first = REMOVED * 32;
    let mut newest = BlockPosition { number: 7, slot: Slot(first) };
    let mut handover = Handover::new(network, newest, Slot(first));
    for since in 1..300 * 32 {
        let (slot, epoch) = (Slot(first + since), since / 32);
        if has_block(since) {
            newest = BlockPosition { number: newest.number + 1, slot };
        }
        let source = Epoch(REMOVED + epoch - lag(epoch));
        if since % 32 == 5 && epoch >= 2 && handover.may_sign(network, slot, Some(source), newest) {
            return Some(epoch);
        }
    }
    None
}

#[test]
fn a_whole_chain_costs_no_epoch() {
    assert_eq!(begins(|_| true, |_| 1), Some(2));
    assert_eq!(begins(|slot| slot % 16 != 0, |_| 2), Some(2));
    assert_eq!(begins(|slot| slot > 4, |_| 1), Some(2), "a few empty slots");
}

#[test]
fn a_network_that_always_lacks_a_tenth_of_its_blocks_waits_only_for_more() {
    let on_hoodi =
        |one_in| begins_on(&NetworkRules::builtin("hoodi").unwrap(), |slot| slot % one_in != 0, |_| 1);
    assert_eq!(on_hoodi(10), Some(2));
    assert!(on_hoodi(5) > Some(250) && begins(|slot| slot % 10 != 0, |_| 1) > Some(250));
}

#[test]
fn the_wait_lasts_while_another_branch_has_blocks() {
    for one_in in [2, 3, 5, 8, 12] {
        let began = begins(|slot| slot % one_in != 0 || slot > 40 * 32, |_| 1).unwrap();
        assert!((42..=46).contains(&began), "one slot in {one_in} until epoch 40: {began}");
    }
    assert_eq!(
        begins(|slot| !(20..=70).contains(&slot), |_| 1),
        Some(8),
        "no block was read for the last slots"
    );
}

#[test]
fn the_wait_lasts_an_epoch_longer_than_the_chain_does_not_justify() {
    assert_eq!(begins(|_| true, |epoch| if epoch <= 9 { epoch + 1 } else { 1 }), Some(11));
    assert_eq!(begins(|_| true, |epoch| epoch + 1), None);
    assert_eq!(begins(|_| true, |epoch| epoch.max(3)), None, "the removal is never justified");
}

#[test]
fn a_chain_that_always_lacks_blocks_need_only_justify_in_the_end() {
    assert_eq!(begins(|slot| slot % 5 != 0, |_| 1), Some(WATCHED_EPOCHS + 1));
}

#[test]
fn a_clock_that_was_ahead_prolongs_nothing() {
    let (network, at) = (network(), |slot| BlockPosition { number: slot, slot: Slot(slot) });
    let mut handover = Handover::new(&network, at(3_200), Slot(3_200));
    assert!(!handover.may_sign(&network, Slot(6_400), Some(Epoch(99)), at(3_210)));
    assert!(handover.may_sign(&network, Slot(103 * 32), Some(Epoch(102)), at(103 * 32)));
}

/// Whether a validator attests in each of these slots, with so many empty ones since it was moved in the last
/// slot of an epoch.
fn attests<const N: usize>(network: &NetworkRules, empty: u64, slots: [u64; N]) -> [bool; N] {
    let removed = (REMOVED + 1) * network.slots_per_epoch() - 1;
    let mut handover =
        Handover::new(network, BlockPosition { number: 0, slot: Slot(removed) }, Slot(removed));
    slots.map(|since| {
        let newest = BlockPosition { number: since - empty, slot: Slot(removed + since) };
        handover.may_sign(network, newest.slot, Some(network.epoch_of(newest.slot).saturating_sub(1)), newest)
    })
}

#[test]
fn a_short_count_is_held_to_the_same_share_but_prolongs_nothing() {
    assert_eq!(attests(&network(), 2, [33]), [true]);
    assert_eq!(attests(&network(), 3, [33, 47, 48]), [false, false, true]);
    assert_eq!(attests(&network(), 4, [33, 63, 64]), [false, false, true]);
    assert_eq!(attests(&network(), 5, [33, 96, 97]), [false, false, true]);
}
