//! The books on disk, on a chain with four epochs a day.

use std::collections::BTreeMap;
use std::fs;

use journal::Wei;
use tempfile::TempDir;
use types::{Address, Epoch, Root, Slot, ValidatorIndex};

use crate::entry::{Entry, EpochRecord, Estimates, Figure};
use crate::payments::{Claim, Owed};
use crate::{
    BlockRewards, Books, DAYS_FOLDER, Filter, Joined, Range, RewardTable, Rewards, State, Times, restore_days,
};

/// From midnight of 30 January 2026.
const TIMES: Times = Times { genesis: 1_769_731_200, slot_millis: 2_700_000, slots_per_epoch: 8 };
/// An epoch as the last release wrote it: validator 64 proposed, 65 missed a block, and 66 is unknown.
const RELEASED: &str = r#"{"closing":"0x935b20eafbc775592c64b105789a4f9dc9763586f06640899d00f21cb732c53b","clusters":[{"owner":"0x14dc79964da2c08b23698b3d3cc7ca32193d9955","operators":[1,2,3,4],"sums":{"known":2,"unknown":1,"gwei":{"earned":90,"attestations":20,"sync_committee":0,"blocks":70,"ideal":160,"lost_by_cause":{"no_record":70},"lost_by_operator":{},"missed_payloads_by_cause":{"no_record":{"gwei":2,"unknown":0}},"missed_payloads_by_operator":{}}},"blocks":[{"slot":38,"validator_index":64,"missed_because":null,"reward_gwei":70,"value_wei":"1000000000","promised_wei":"0","origin":"local","fee_recipient":null},{"slot":39,"validator_index":65,"missed_because":"no_record","reward_gwei":70,"value_wei":"2000000000","promised_wei":null,"origin":null,"fee_recipient":null}]}]}
[[[64,[[10,0,70,80],{},{}]],[65,[[10,0,0,80],{"no_record":70},{}],[{"no_record":{"gwei":2,"unknown":0}},{}]],[66,null]]]"#;

fn started(dir: &TempDir) -> Books {
    let books = Books::new(dir.path(), true, TIMES);
    books.list().unwrap();
    books
}

fn entry(index: u64, attestations: Figure<i64>) -> Entry {
    Entry {
        index,
        owner: Address::repeat_byte(u8::try_from(index).unwrap()),
        operators: vec![1, 2, 3, 4],
        estimates: Estimates { ideal: attestations.value().unwrap_or(0), ..Estimates::default() },
        attestations,
        sync_committee: Figure::Known(0),
        blocks: Figure::Known(0),
        received: Figure::Known(0),
        block_rows: Vec::new(),
    }
}

/// Validator 1 earns a bit of its own in each epoch, so a sum shows which epochs are in it and that none is
/// twice.
fn account(epoch: u64) -> EpochRecord {
    EpochRecord { entries: vec![entry(1, Figure::Known(1 << (2 * epoch)))], ..EpochRecord::default() }
}

fn bits(epochs: impl IntoIterator<Item = u64>) -> i64 {
    epochs.into_iter().map(|epoch| 1 << (2 * epoch)).sum()
}

fn settle(books: &Books, epochs: impl IntoIterator<Item = u64>) {
    for epoch in epochs {
        books.write(Epoch(epoch), &account(epoch)).unwrap();
        books.make_final(Epoch(epoch)).unwrap();
    }
}

/// With the number of answers that it took.
fn ask(books: &Books, newest: u64, mut range: Range, filter: &Filter) -> (Rewards, usize) {
    let mut all = Joined::default();
    for answers in 1.. {
        let part = books.answer(newest, &range, filter).unwrap();
        range.to_epoch = part.rest_to_epoch;
        all.add(part);
        if range.to_epoch.is_none() {
            return (all.finish(), answers);
        }
    }
    unreachable!()
}

fn days(books: &Books, newest: u64) -> Rewards {
    ask(books, newest, Range { from_epoch: Some(0), by_day: true, ..Range::default() }, &Filter::default()).0
}

fn earned(all: &Rewards) -> i64 {
    all.total.gwei.as_ref().map_or(0, |gwei| gwei.earned)
}

/// The rows of a table by the names of its columns.
fn cells(table: &RewardTable) -> Vec<BTreeMap<String, String>> {
    let split = |line: &str| {
        let mut is_quoted = false;
        let cells = line.split(|next| {
            is_quoted ^= next == '"';
            next == ',' && !is_quoted
        });
        cells.map(|cell| cell.replace('"', "")).collect::<Vec<_>>()
    };
    let rows: Vec<_> = table.csv().lines().map(split).collect();
    assert!(rows.iter().all(|row| row.len() == rows[0].len()), "{rows:?}");
    rows[1..].iter().map(|row| rows[0].iter().cloned().zip(row.iter().cloned()).collect()).collect()
}

fn of<'a>(row: &'a BTreeMap<String, String>, names: &str) -> Vec<&'a str> {
    names.split(' ').map(|name| row[name].as_str()).collect()
}

#[test]
fn an_unknown_part_is_no_number_and_spoils_no_other() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    let lacking = Entry {
        sync_committee: Figure::Unknown("node 1 is contradicted".into()),
        ..entry(2, Figure::Known(7))
    };
    let paid = Entry { received: Figure::Known(5 * 10_u128.pow(17) + 1), ..entry(1, Figure::Known(5)) };
    let entries = vec![paid, lacking, entry(3, Figure::Unchecked(11))];
    books.write(Epoch(0), &EpochRecord { entries, ..EpochRecord::default() }).unwrap();
    books.make_final(Epoch(0)).unwrap();
    let each = Filter { each_validator: true, ..Filter::default() };
    for all in
        [books.read(Epoch(0), &each), ask(&books, 0, Range { by_day: true, ..Range::default() }, &each).0]
    {
        assert_eq!((all.total.checked, all.total.unchecked, all.total.unknown, earned(&all)), (1, 1, 1, 23));
        assert_eq!((all.total.known, all.validators[2].sums.known), (1, 0));
        let rows = cells(&RewardTable::by_validator(&all));
        let names = "earned_eth attestations_eth sync_committee_eth unknown_validators unchecked_validators";
        assert_eq!(of(&rows[1], names), ["unknown", "0.000000007", "unknown", "1", "0"]);
        assert_eq!(of(&rows[2], names), ["0.000000011", "0.000000011", "0.000000000", "0", "1"]);
        assert_eq!(
            of(&rows[0], "received_eth time end_time"),
            ["0.500000000000000001", "2026-01-30T00:00:00.000Z", "2026-01-30T06:00:00.000Z"]
        );
    }
    let cell = |index, column: &str| {
        let all = books.read(Epoch(0), &Filter { indices: vec![index], ..Filter::default() });
        cells(&RewardTable::by_epoch(&all))[0][column].clone()
    };
    let incomplete = "final, but the beacon node's data is incomplete for some validators";
    let unchecked = "final, but unchecked against balances";
    assert_eq!([1, 2, 3].map(|index| cell(index, "state")), ["final", incomplete, unchecked]);
    assert_eq!([1, 3].map(|index| cell(index, "checks")), ["checked", "unchecked against balances"]);
    assert!(cell(2, "checks").ends_with("some validators. sync_committee: node 1 is contradicted"));
}

#[test]
fn a_missing_or_unchecked_payment_is_neither_known_nor_final() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    let paid = |index, received| Entry { received, ..entry(index, Figure::Known(5)) };
    let unread =
        Entry { received: Figure::Unknown("down".into()), ..entry(4, Figure::Unknown("down".into())) };
    let entries = vec![
        paid(1, Figure::Known(9)),
        paid(2, Figure::Unknown("down".into())),
        paid(3, Figure::Unchecked(9)),
        unread,
    ];
    books.write(Epoch(0), &EpochRecord { entries, ..EpochRecord::default() }).unwrap();
    let only = |index| books.read(Epoch(0), &Filter { indices: vec![index], ..Filter::default() });
    assert!(!only(1).epochs[0].is_final);
    books.make_final(Epoch(0)).unwrap();
    for (index, known, state) in [
        (1, 1, "final"),
        (2, 0, "final, but some payments are unknown"),
        (3, 0, "final, but unchecked against balances"),
    ] {
        let all = only(index);
        assert_eq!(cells(&RewardTable::by_epoch(&all))[0]["state"], state);
        assert_eq!((all.total.known, all.total.checked), (known, 1));
        assert_eq!((all.epochs[0].is_final, all.epochs[0].is_finalized), (known == 1, true));
    }
    let by_day = Range { by_day: true, ..Range::default() };
    for filter in [Filter::default(), Filter { each_validator: true, ..Filter::default() }] {
        for all in [books.read(Epoch(0), &filter), ask(&books, 0, by_day, &filter).0] {
            assert_eq!((all.total.known, all.clusters[0].sums.known, all.total.checked), (1, 1, 3));
        }
    }
}

#[test]
fn a_released_file_is_unchecked_and_its_estimates_leave_the_columns_of_facts() {
    let dir = TempDir::new().unwrap();
    fs::create_dir(dir.path().join("rewards")).unwrap();
    fs::write(dir.path().join("rewards/0000000004"), RELEASED).unwrap();
    let stopped = Books::open(dir.path()).unwrap();
    assert_eq!((stopped.has_times(), stopped.recorded().unwrap()), (false, Some((4, 4))));
    assert_eq!(
        cells(&RewardTable::by_epoch(&stopped.read(Epoch(4), &Filter::default())))[0]["time"],
        "unknown"
    );

    let books = started(&dir);
    let all = books.read(Epoch(4), &Filter::default());
    assert_eq!((all.total.known, all.total.unchecked, all.total.unknown, earned(&all)), (0, 2, 1, 90));
    let whole = cells(&RewardTable::by_epoch(&all));
    assert_eq!(of(&whole[0], "received_eth unknown_payments"), ["unknown", "2"], "the others' 0 is no sum");
    assert_eq!(books.read(Epoch(4), &Filter { each_validator: true, ..Filter::default() }).total, all.total);
    let rows = cells(&RewardTable::by_block(&all));
    let names = "reward_eth payload_eth received_eth missed_reward_estimate_eth missed_payload_estimate_eth";
    let (no_gwei, no_wei) = ("0.000000000", "0.000000000000000000");
    assert_eq!(of(&rows[0], names), ["0.000000070", "0.000000001000000000", "unknown", no_gwei, no_wei]);
    assert_eq!(of(&rows[1], names), [no_gwei, no_wei, no_wei, "0.000000070", "0.000000002000000000"]);
    assert_eq!(of(&rows[0], "time reward_state"), ["2026-01-31T04:30:00.000Z", "unchecked"]);

    fs::remove_dir_all(dir.path().join("rewards")).unwrap();
    let by_day = days(&Books::open(dir.path()).unwrap(), 4);
    assert_eq!((by_day.total, by_day.clusters, by_day.blocks), (all.total, all.clusters, all.blocks));
}

#[test]
fn days_outlive_their_epochs_and_add_up_to_months() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir).keeping(2 * 4_096);
    settle(&books, (0..9).filter(|epoch| *epoch != 5));
    // The chain stops finalizing, and the first of these loses its file before it is final.
    (9..12).for_each(|epoch| books.write(Epoch(epoch), &account(epoch)).unwrap());
    assert_eq!(books.first(), Some(Epoch(10)));
    let all = days(&books, 11);
    assert_eq!(earned(&all), bits((0..12).filter(|epoch| *epoch != 5)));
    let counts: Vec<_> =
        all.days.iter().map(|one| (one.day.as_str(), one.unknown_epochs, one.open_epochs)).collect();
    assert_eq!(counts, [("2026-01-30", 0, 0), ("2026-01-31", 1, 0), ("2026-02-01", 0, 3)]);
    let months = cells(&RewardTable::by_month(&all));
    let names = "month earned_eth epochs unknown_epochs state";
    assert_eq!(
        of(&months[0], names),
        ["2026-01", "0.000020821", "8", "1", "final, but some epochs are unknown"]
    );
    assert_eq!(of(&months[1], names), ["2026-02", "0.005570560", "4", "0", "not final yet"]);

    let day = Some("2026-01-31".parse().unwrap());
    let one = Range { from_day: day, to_day: day, by_day: true, ..Range::default() };
    assert_eq!(earned(&ask(&books, 11, one, &Filter::default()).0), bits([4, 6, 7]));
    // A day's sum is not passed off as that of some of its epochs.
    let (part, _) = ask(&books, 11, Range { from_epoch: Some(6), ..one }, &Filter::default());
    assert_eq!((earned(&part), part.unknown_epochs()), (0, 2));

    books.days.prune(fs::metadata(dir.path().join(DAYS_FOLDER).join("2026-02-01")).unwrap().len()).unwrap();
    assert_eq!(days(&books, 11), all);
    let whole = Range { by_day: true, ..Range::default() };
    let (each, _) = ask(&books, 11, whole, &Filter { each_validator: true, ..Filter::default() });
    assert_eq!((earned(&each), each.unknown_epochs()), (bits(8..12), 8));
}

#[test]
fn a_part_of_a_day_or_month_is_not_plainly_final() {
    const PART: &str = "final, but only a part of the period";
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    settle(&books, 1..10);
    let (all, _) = ask(&books, 9, Range { by_day: true, ..Range::default() }, &Filter::default());
    let states = |table| Vec::from_iter(cells(&table).iter().map(|row| row["state"].clone()));
    assert_eq!(states(RewardTable::by_day(&all)), [PART, "final", PART]);
    assert_eq!(states(RewardTable::by_month(&all)), [PART, PART]);
}

#[test]
fn no_crash_reorg_or_damage_counts_an_epoch_twice_or_loses_one_that_has_a_file() {
    let dir = TempDir::new().unwrap();
    let (books, day) = (started(&dir), dir.path().join(DAYS_FOLDER).join("2026-01-30"));
    let in_file =
        || books.days.read(TIMES.day_of(0), false).unwrap().0.epochs.into_iter().collect::<Vec<_>>();
    settle(&books, [2]);
    books.write(Epoch(1), &account(9)).unwrap();
    books.remove(Epoch(1)).unwrap();
    settle(&books, [1]);
    assert!(books.write(Epoch(1), &account(9)).is_err());
    // A crash between the rename and the day's file, and one that takes a rename back.
    books.write(Epoch(3), &account(3)).unwrap();
    fs::rename(books.path(Epoch(3), false), books.path(Epoch(3), true)).unwrap();
    fs::rename(books.path(Epoch(2), true), books.path(Epoch(2), false)).unwrap();
    assert_eq!(earned(&days(&books, 3)), bits(1..4));
    let again = started(&dir);
    again.make_final(Epoch(2)).unwrap();
    assert_eq!((earned(&days(&again, 3)), in_file()), (bits(1..4), vec![1, 2, 3]));

    fs::write(&day, "{").unwrap();
    assert_eq!(earned(&days(&again, 3)), bits(1..4));
    settle(&again, [0]);
    assert_eq!((earned(&days(&again, 3)), in_file()), (bits(0..4), vec![0, 1, 2, 3]));
}

#[test]
fn a_late_payment_reaches_a_final_epoch_and_its_day_also_after_a_restart() {
    let dir = TempDir::new().unwrap();
    let block = BlockRewards { slot: 1, validator_index: 1, reward_gwei: Some(0), ..BlockRewards::default() };
    let waiting = Entry {
        received: Figure::Unknown("no receipts".into()),
        block_rows: vec![block],
        ..entry(1, Figure::Known(5))
    };
    let claim = Claim {
        slot: Slot(1),
        validator: ValidatorIndex(1),
        root: Root::default(),
        owner: waiting.owner,
        owed: Owed { accounts: Vec::new(), is_certain: true },
        offered: None,
        payload: None,
    };
    let entries = vec![waiting, entry(2, Figure::Unknown("no state".into()))];
    started(&dir)
        .write(Epoch(0), &EpochRecord { entries, claims: vec![claim], ..EpochRecord::default() })
        .unwrap();
    started(&dir).make_final(Epoch(0)).unwrap();
    let books = started(&dir);
    assert_eq!((books.claimed_epochs(), days(&books, 0).total.parts.payments.unknown), (vec![Epoch(0)], 1));
    let pay = |account: &mut EpochRecord| {
        let entry = &mut account.entries[0];
        entry.received = Figure::Known(9);
        (entry.block_rows[0].received_wei, entry.block_rows[0].received_state) = (Some(Wei(9)), State::Known);
        account.claims.clear();
    };
    books.amend(Epoch(0), pay).unwrap();
    let all = books.read(Epoch(0), &Filter::default());
    assert_eq!(
        all.epochs[0].unknown_parts.iter().map(|one| one.why.as_str()).collect::<Vec<_>>(),
        ["no state"]
    );
    fs::remove_dir_all(dir.path().join("rewards")).unwrap();
    let by_day = days(&books, 0);
    assert_eq!((by_day.total.received_wei, by_day.blocks[0].received_wei), (Some(Wei(9)), Some(Wei(9))));
    assert_eq!((earned(&by_day), by_day.total.unknown, books.claimed_epochs()), (5, 1, vec![]));
}

#[test]
fn a_restore_counts_no_epoch_twice_whatever_is_there() {
    let (old, backup) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    settle(&started(&old), [0, 1]);
    started(&old).write(Epoch(2), &account(2)).unwrap();
    fs::create_dir(backup.path().join(DAYS_FOLDER)).unwrap();
    for (name, bytes) in Books::open(old.path()).unwrap().backup().unwrap() {
        fs::write(backup.path().join(DAYS_FOLDER).join(name), bytes.unwrap()).unwrap();
    }
    for there in [vec![], vec![3], vec![1], vec![0, 1, 2], vec![1, 2], vec![1, 2, 3]] {
        let dir = TempDir::new().unwrap();
        settle(&started(&dir), there.clone());
        (0..2).for_each(|_| restore_days(backup.path(), dir.path()).unwrap());
        let books = started(&dir);
        // The node reads again what it has no file of.
        settle(&books, [1].into_iter().filter(|epoch| !there.contains(epoch)));
        assert_eq!(
            earned(&days(&books, 3)),
            bits((0..4).filter(|it| *it < 2 || there.contains(it))),
            "{there:?}"
        );
    }
}

#[test]
fn a_long_gap_is_one_row_and_a_short_one_keeps_its_epochs() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    let far = 1 << 40;
    for epoch in [0, 257, 515, far] {
        books.write(Epoch(epoch), &account(0)).unwrap();
    }
    books.note_missing(Epoch(5_000), "no state".to_owned());
    let (all, answers) =
        ask(&books, far, Range { from_epoch: Some(0), ..Range::default() }, &Filter::default());
    let rows: Vec<_> = all.epochs.iter().map(|one| (one.epoch, one.last_epoch)).collect();
    assert!(rows[..258].iter().copied().eq((0..258).map(|epoch| (epoch, None))) && answers > 1);
    let gaps = [
        (258, Some(514)),
        (515, None),
        (516, Some(4_999)),
        (5_000, None),
        (5_001, Some(far - 1)),
        (far, None),
    ];
    assert_eq!(rows[258..], gaps);
    assert_eq!((earned(&all), all.unknown_epochs()), (4, far + 1 - 4));
    assert_eq!(all.epochs[261].unknown_because.as_deref(), Some("no state"));
}

#[test]
fn a_file_that_cannot_be_opened_is_not_taken_for_one_that_is_gone() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    books.write(Epoch(0), &account(0)).unwrap();
    // Not even root opens a link to itself.
    let path = books.path(Epoch(0), false);
    fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink(&path, &path).unwrap();
    let row = books.read(Epoch(0), &Filter::default()).epochs.remove(0);
    assert!(row.unknown_because.unwrap().starts_with("cannot read") && !row.is_pending);
}

#[test]
fn one_validator_is_read_without_decoding_the_others() {
    let dir = TempDir::new().unwrap();
    let books = started(&dir);
    let entries = vec![entry(1, Figure::Known(5)), entry(2, Figure::Known(7))];
    books.write(Epoch(0), &EpochRecord { entries, ..EpochRecord::default() }).unwrap();
    books.make_final(Epoch(0)).unwrap();
    let day = books.days.list().unwrap().pop_first().unwrap();
    for path in [books.path(Epoch(0), true), books.days.path(day)] {
        let text = fs::read_to_string(&path).unwrap();
        fs::write(path, text.replace("\n[[[1,", "\n[[[1,\"no row\",")).unwrap();
    }
    for by_day in [false, true] {
        let of = |index| {
            let filter = Filter { indices: vec![index], ..Filter::default() };
            earned(&ask(&books, 0, Range { by_day, ..Range::default() }, &filter).0)
        };
        assert_eq!([of(1), of(2)], [0, 7]);
    }
}

/// Validator 1 loses 5 gwei through operator 2.
fn settle_with_loss(books: &Books, epoch: u64) {
    let mut record = account(epoch);
    record.entries[0].estimates.lost_by_operator.insert(2, 5);
    books.write(Epoch(epoch), &record).unwrap();
    books.make_final(Epoch(epoch)).unwrap();
}

#[test]
fn the_operators_of_a_retired_contract_are_not_those_that_have_their_ids_now() {
    let dir = TempDir::new().unwrap();
    // The contract changes within the second day. Owner and ids are the same on both.
    (0..6).for_each(|epoch| settle_with_loss(&started(&dir), epoch));
    crate::retire_contract(dir.path(), None).unwrap();
    let books = started(&dir);
    (6..8).for_each(|epoch| settle_with_loss(&books, epoch));
    crate::retire_contract(dir.path(), Some(Slot(1_000))).unwrap();

    let backup = TempDir::new().unwrap();
    fs::create_dir(backup.path().join(DAYS_FOLDER)).unwrap();
    for (name, content) in books.backup().unwrap() {
        fs::write(backup.path().join(DAYS_FOLDER).join(name), content.unwrap()).unwrap();
    }
    let restored = TempDir::new().unwrap();
    restore_days(backup.path(), restored.path()).unwrap();

    for (dir, by_day) in [(&dir, false), (&dir, true), (&restored, true)] {
        let books = started(dir);
        let range = Range { from_epoch: Some(0), by_day, ..Range::default() };
        let (all, _) = ask(&books, 7, range, &Filter { each_validator: true, ..Filter::default() });
        assert_eq!(earned(&all), bits(0..8));
        let loss = |sums: &crate::Sums| sums.gwei.as_ref().unwrap().lost_by_operator[&2];
        assert_eq!([loss(&all.total), loss(&all.validators[0].sums)], [10, 10]);
        let clusters: Vec<_> =
            all.clusters.iter().map(|one| (one.retired_contract, loss(&one.sums))).collect();
        assert_eq!(clusters, [(false, 10), (true, 30)]);
        assert_eq!(cells(&RewardTable::by_cluster(&all))[1]["operators"], "1 2 3 4 (old contract)");
        assert_eq!(cells(&RewardTable::by_operator(&all))[1]["lost_eth"], "0.000000010");
        let (of_operator, _) = ask(&books, 7, range, &Filter { operators: vec![2], ..Filter::default() });
        assert_eq!(earned(&of_operator), bits(6..8));
    }
}
