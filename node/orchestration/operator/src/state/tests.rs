//! At the size of the main network, questions are spread evenly; and what is kept up to date by its changes
//! is what would be built anew.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use beacon::{Validator, ValidatorStatus};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use registry::{Member, SharedMap, ValidatorRow, ValidatorSet};
use test_support::rules::{chain_rules, mainnet};
use types::{
    Address, ChainRules, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Root, Slot, SsvFork, ValidatorIndex,
};
use validation::{RegistryView, ValidatorStanding};

use super::directory::{Committee, OwnValidator, RegistryEntry, RegistrySnapshot};
use super::directory_builder::SnapshotBuilder;
use super::epoch_position::EpochPosition;
use super::foreign_refresh::ForeignStatusPoller;
use super::own_refresh::OwnStatusPoller;
use super::registry_view::GossipRegistryView;
use super::selection::{SelectedValidators, ValidatorSelection};
use super::sync_membership::SyncMembership;
use super::validator_statuses::ValidatorStatuses;

const FORKS: &[SsvFork] = &[SsvFork::Alan];

/// Its last bytes are as scattered as a real key's.
fn key(number: u64) -> PublicKeyBytes {
    let mut key = PublicKeyBytes([0; 48]);
    key.0[..8].copy_from_slice(&number.to_be_bytes());
    key.0[40..].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
    key
}

fn active(key: &PublicKeyBytes) -> Validator {
    Validator {
        public_key: *key,
        index: ValidatorIndex(u64::from_be_bytes(*key.0.first_chunk().unwrap())),
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }
}

/// One committee of ours with so many validators, of which the first are ours.
fn directory(validators: u32, own: u64) -> RegistrySnapshot {
    let members: Vec<_> = (1..=4).map(OperatorId).collect();
    let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
    let mut directory = RegistrySnapshot { operator: Some(OperatorId(1)), ..RegistrySnapshot::default() };
    directory.committees.insert(id, Arc::new(Committee { id, members, keys, validators, ours: true }));
    let registered = RegistryEntry { committee: id, liquidated: false };
    directory.validators.extend((0..validators.into()).map(|number| (key(number), registered)));
    let model = RegistrySnapshot::with_fee_recipient(Address::ZERO).own.into_values().next().unwrap();
    let own_validator =
        |key| (key, Arc::new(OwnValidator { public_key: key, ..OwnValidator::clone(&model) }));
    directory.own.extend((0..own).map(key).map(own_validator));
    directory
}

/// The validators that were named in a slot, request by request.
#[derive(Debug, Default)]
struct Asked {
    own: Vec<PublicKeyBytes>,
    foreign: Vec<Vec<PublicKeyBytes>>,
    /// With the period.
    seats: Vec<(u64, Vec<ValidatorIndex>)>,
}

impl Asked {
    fn statuses(&self) -> usize {
        self.own.len() + self.foreign.concat().len()
    }
}

/// A node's questions, to a chain on which everybody is active.
struct Node {
    rules: ChainRules,
    directory: Arc<RegistrySnapshot>,
    statuses: ValidatorStatuses,
    inquiry: OwnStatusPoller,
    foreign: ForeignStatusPoller,
    seats: SyncMembership,
}

impl Node {
    fn new(directory: RegistrySnapshot) -> Self {
        Self {
            rules: chain_rules(mainnet(), 1_000, Root::ZERO, &[], &[]),
            directory: Arc::new(directory),
            statuses: ValidatorStatuses::default(),
            inquiry: OwnStatusPoller::default(),
            foreign: ForeignStatusPoller::default(),
            seats: SyncMembership::default(),
        }
    }

    /// So many seconds into a slot.
    fn ask(&mut self, slot: u64, second: u64) -> Asked {
        let now =
            EpochPosition::at_time(&self.rules, self.rules.slot_start_millis(Slot(slot)) + second * 1_000);
        let answer = |keys: &[PublicKeyBytes]| {
            self.statuses.apply_response(keys, &keys.iter().map(active).collect::<Vec<_>>())
        };
        let mut asked = Asked {
            own: self.inquiry.keys_to_fetch(&self.directory, &self.statuses.snapshot(), now),
            ..Asked::default()
        };
        answer(&asked.own);
        self.inquiry.mark_fetched(&asked.own, now.epoch);
        self.foreign.apply_registry(&self.directory, FORKS, &self.statuses);
        while let Some(batch) = self.foreign.next_batch(now, &self.statuses) {
            answer(&batch.keys);
            self.foreign.mark_fetched(&batch);
            asked.foreign.push(batch.keys);
        }
        while let Some(question) = self.seats.next_batch(&self.rules.network, now, &self.statuses.snapshot())
        {
            assert_eq!(self.rules.network.sync_period_of(question.epoch), question.period);
            self.seats.mark_fetched(&question, now);
            asked.seats.push((question.period, question.indices));
        }
        asked
    }
}

#[test]
fn no_slot_asks_for_much_more_than_the_median_and_everybody_is_asked_for_in_time() {
    let (mut node, start) = (Node::new(directory(130_000, 3_000)), 246 * 32);
    let first = node.ask(start, 0);
    assert_eq!((first.own.len(), first.statuses()), (3_000, 130_000), "nobody waits at the start");
    assert_eq!(first.seats.iter().map(|(_, indices)| indices.len()).sum::<usize>(), 130_000);

    let (mut sizes, mut seated, mut last_asked) = (Vec::new(), Vec::new(), vec![start; 130_000]);
    for slot in start + 1..258 * 32 {
        let early = node.ask(slot, 0);
        assert!(early.statuses() == 0 && early.seats.is_empty(), "nothing before the duties of slot {slot}");
        let late = node.ask(slot, 10);
        assert_eq!(node.ask(slot, 11).statuses(), 0, "one turn in a slot");
        assert!(late.foreign.is_empty() || ![0, 1, 16, 31].contains(&(slot % 32)));
        assert!(late.foreign.len() <= 1 && late.seats.len() <= 1);
        for key in late.own.iter().chain(late.foreign.iter().flatten()) {
            let number = usize::try_from(active(key).index.get()).unwrap();
            let waited = slot - std::mem::replace(&mut last_asked[number], slot);
            let most = if number >= 3_000 {
                4 * 32
            } else if slot < start + 64 {
                64
            } else {
                32
            };
            assert!(waited <= most, "{number} waited {waited} slots");
        }
        sizes.push(late.statuses());
        for (period, indices) in late.seats {
            assert!(period == 1 && slot < 254 * 32 && indices.len() < 1_200, "slot {slot}");
            seated.extend(indices);
        }
    }
    assert!(last_asked.iter().all(|slot| *slot >= 253 * 32));
    seated.sort_unstable();
    assert!(seated.into_iter().eq((0..130_000).map(ValidatorIndex)), "each once for the next period");
    sizes.sort_unstable();
    let (median, most) = (sizes[sizes.len() / 2], sizes[sizes.len() - 1]);
    assert!(median < 1_300 && most * 10 <= median * 11, "{median} and {most}");
}

#[test]
fn a_few_are_asked_for_once_in_an_epoch() {
    let mut node = Node::new(directory(10, 4));
    node.ask(0, 0);
    let asked =
        (32..96).flat_map(|slot| [0, 10].map(|second| (slot, second, node.ask(slot, second).statuses())));
    let asked: Vec<_> = asked.filter(|(_, _, count)| *count > 0).collect();
    assert_eq!(asked, [(32, 0, 4), (34, 10, 6), (64, 0, 4), (66, 10, 6)]);
}

#[test]
fn who_is_new_or_about_to_change_waits_for_no_turn() {
    let mut node = Node::new(directory(2_000, 1_000));
    node.ask(5, 0);
    let mut more = directory(2_002, 1_000);
    more.own.insert(
        key(2_001),
        Arc::new(OwnValidator { public_key: key(2_001), ..OwnValidator::clone(&more.own[&key(0)]) }),
    );
    node.directory = Arc::new(more);
    let asked = node.ask(6, 0);
    assert_eq!((asked.own, asked.foreign), (vec![key(2_001)], vec![vec![key(2_000)]]));
    assert_eq!(asked.seats, [(0, vec![ValidatorIndex(2_001), ValidatorIndex(2_000)])]);

    node.statuses.add(&[Validator { status: ValidatorStatus::ActiveExiting, ..active(&key(7)) }]);
    node.statuses.apply_response(&[key(8), key(1_500)], &[]);
    let asked = node.ask(7, 0);
    assert_eq!((asked.statuses(), asked.own), (1, vec![key(8)]), "its deposit may have come");
    assert_eq!(node.ask(32, 0).own, [key(7)]);
    assert_eq!(node.ask(96, 0).own.len(), 1_001, "they have missed their turns");
}

#[test]
fn who_is_not_registered_or_not_heard_any_more_is_forgotten() {
    let mut node = Node::new(directory(10, 0));
    node.ask(0, 0);
    node.statuses.apply_response(&[key(8)], &[]);
    let mut fewer = directory(9, 0);
    for number in [7, 8] {
        fewer
            .validators
            .insert(key(number), RegistryEntry { committee: CommitteeId([9; 32]), liquidated: false });
    }
    node.directory = Arc::new(fewer);
    let known = |node: &Node| [6, 7, 8, 9].map(|number| node.statuses.was_fetched(&key(number)));
    node.ask(1, 0);
    assert_eq!(known(&node), [true, true, true, false]);
    node.ask(2, 10);
    assert_eq!(known(&node), [true, false, false, false]);
}

#[test]
fn the_statuses_say_what_is_news_and_forget_what_the_chain_forgot() {
    let (statuses, keys) = (ValidatorStatuses::default(), [key(0), key(1)]);
    let [one, other] = keys.each_ref().map(active);
    assert!(statuses.apply_response(&keys, &[one, other]));
    assert!(!statuses.apply_response(&keys, &[other, one]));
    assert!(statuses.apply_response(&[key(1)], &[]));
    assert_eq!((statuses.get(&key(0)), statuses.get(&key(1))), (Some(one), None));
    assert_eq!([0, 1, 2].map(|number| statuses.is_not_on_chain(&key(number))), [false, true, false]);
    assert!(statuses.add(&[Validator { exit_epoch: Epoch(9), ..one }, other]));
    assert!(
        statuses.has_exit_epoch(one.index)
            && !statuses.has_exit_epoch(other.index)
            && !statuses.is_not_on_chain(&key(1))
    );
    assert!(statuses.add(&[one]) && !statuses.has_exit_epoch(one.index));
}

#[test]
fn what_follows_its_changes_is_what_would_be_built_anew() {
    // The view's shortcuts take each of the last hundred for one of the first.
    let key = |number: u64| {
        let mut key = key(number % 200);
        (key.0[8], key.0[16]) = (u8::from(number >= 200), u8::from(number >= 200));
        key
    };
    let (mut random, selection) = (StdRng::seed_from_u64(1), ValidatorSelection::OwnShares);
    let (mut rows, mut builder, mut selected) =
        (SharedMap::default(), SnapshotBuilder::default(), SelectedValidators::default());
    let (view, statuses) = (ArcSwap::<GossipRegistryView>::default(), ValidatorStatuses::default());
    for round in 0..150_u64 {
        for _ in 0..random.random_range(0..40) {
            let (key, first) = (key(random.random_range(0..300)), random.random_range(1..60));
            let committee =
                (first..first + 4).map(|id| Member { operator: OperatorId(id), share: key }).collect();
            let row = ValidatorRow { key, owner: Address::ZERO, committee, liquidated: random.random() };
            match random.random_range(0..8) {
                0..=2 => drop(rows.insert(key, Arc::new(row))),
                3 => drop(rows.remove(&key)),
                4 | 5 => drop(
                    statuses.add(&[Validator { index: ValidatorIndex(random.random()), ..active(&key) }]),
                ),
                6 => drop(statuses.apply_response(&[key], &[])),
                _ => statuses.remove(&[key]),
            }
        }
        let mut set = ValidatorSet::empty().with_validators(rows.clone());
        set.own_operator = Some(OperatorId(4 + round / 50));
        let own = rows.values().filter(|row| selection.contains(&set, row));
        assert!(selected.update_and_get(&selection, &set).eq(own));
        let directory = builder.build(&set);
        GossipRegistryView::update(&view, &ArcSwap::new(Arc::clone(&directory)), &statuses);

        let (view, mut committees) = (view.load(), BTreeMap::<_, Vec<_>>::new());
        rows.values().for_each(|row| committees.entry(row.committee_id()).or_default().push(row));
        assert_eq!(directory.committees.len(), committees.len());
        for (id, rows) in committees {
            let seen = view.committee(&id).unwrap();
            let indices: BTreeSet<_> =
                rows.iter().filter_map(|row| Some(statuses.get(&row.key)?.index)).collect();
            assert_eq!((seen.operators, seen.registered), (rows[0].operators().as_slice(), rows.len()));
            assert!(seen.validators.iter().eq(&indices), "round {round}");
            assert_eq!(directory.committees[&id].ours, selection.contains(&set, rows[0]));
        }
        for key in (0..300).map(key) {
            let attesting = |known: Validator| ValidatorStanding::Attesting { index: known.index };
            let standing = statuses.get(&key).map_or(ValidatorStanding::Unknown, attesting);
            let seen = view.validator(&key).map(|seen| (seen.committee, seen.liquidated, seen.standing));
            assert_eq!(seen, rows.get(&key).map(|row| (row.committee_id(), row.liquidated, standing)));
        }
    }
}
