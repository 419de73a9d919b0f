//! The log of duties.

use super::*;
use types::{BeaconRole, CommitteeId, CommitteeIndex, Epoch, PublicKeyBytes, ValidatorDuty, ValidatorIndex};

fn record(slot: u64, validator: u64) -> DutyRecord {
    record_of(BeaconRole::Attester, slot, validator)
}

fn record_of(role: BeaconRole, slot: u64, validator: u64) -> DutyRecord {
    let duty = ValidatorDuty::without_committee(
        role,
        PublicKeyBytes([2; 48]),
        ValidatorIndex(validator),
        Slot(slot),
    );
    let duty = ValidatorDuty { committee_index: CommitteeIndex(1), ..duty };
    DutyRecord::open(Epoch(slot / 32), CommitteeId([3; 32]), &duty).unwrap()
}

fn submitted(slot: u64) -> DutyRecord {
    DutyRecord { outcome: Outcome::Submitted, ..record(slot, 1) }
}

fn journal(dir: &Path) -> Arc<JournalDb> {
    Arc::new(JournalDb::open(dir).unwrap())
}

fn slots(log: &DutyLog, of: std::ops::Range<u64>) -> Vec<u64> {
    of.filter(|slot| !log.of_slot(Slot(*slot)).unwrap().is_empty()).collect()
}

#[test]
fn a_restart_finds_what_was_left_running() {
    let dir = tempfile::tempdir().unwrap();
    {
        let log = DutyLog::new(Arc::new(JournalDb::open(dir.path()).unwrap()));
        let ended = DutyRecord { outcome: Outcome::Submitted, ..record(7, 1) };
        log.write(&[record(7, 1), record(7, 2), record(8, 1)]).unwrap();
        log.write([&ended]).unwrap();
        assert_eq!(log.of_slot(Slot(7)).unwrap(), vec![ended, record(7, 2)]);
    }
    let log = DutyLog::new(Arc::new(JournalDb::open(dir.path()).unwrap()));
    let end = |record: &mut DutyRecord| {
        record.outcome = Outcome::Failed;
        record.reason = Some("node_stopped".to_owned());
    };
    assert_eq!(log.close_open(end).unwrap(), 2);
    assert_eq!(log.close_open(end).unwrap(), 0);
    assert_eq!(log.of_slot(Slot(8)).unwrap()[0].reason.as_deref(), Some("node_stopped"));
}

fn tidy(log: &DutyLog, now: u64) {
    while log.tidy(Slot(now)).unwrap() {}
}

#[test]
fn an_end_is_told_once_however_often_and_wherever_its_record_changes() {
    let (dir, told) = (tempfile::tempdir().unwrap(), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&told);
    let listener = move |record: &DutyRecord| noted.lock().push(record.slot.get());
    let log = DutyLog::new(journal(dir.path())).telling_ends(Arc::new(listener));
    let changed = |warning: &str| DutyRecord { warnings: vec![warning.to_owned()], ..submitted(7) };
    log.write(&[record(7, 1), submitted(8), record(9, 1)]).unwrap();
    log.write(&[submitted(7), submitted(8)]).unwrap();
    log.write(&[changed("late")]).unwrap();
    tidy(&log, 1_000);
    assert_eq!(in_table(&log), [9]);
    log.write(&[changed("not_included")]).unwrap();
    log.close_open(|record| record.outcome = Outcome::Failed).unwrap();
    assert_eq!(*told.lock(), [8, 7, 9]);
}

/// The slots of the rows that a start reads.
fn in_table(log: &DutyLog) -> Vec<u64> {
    let rows = log.journal.rows(JournalTable::Duties, &[]).unwrap();
    rows.iter().map(|(key, _)| slot_of(key).unwrap().get()).collect()
}

#[test]
fn a_start_reads_the_last_slots_alone_and_every_step_there_gives_whole_answers() {
    let dir = tempfile::tempdir().unwrap();
    let records: Vec<_> = (0..300).map(submitted).collect();
    DutyLog::open(dir.path()).unwrap().write(&records).unwrap();
    loop {
        let log = DutyLog::open(dir.path()).unwrap();
        assert!((0..300).flat_map(|slot| log.of_slot(Slot(slot)).unwrap()).eq(records.iter().cloned()));
        if !log.tidy(Slot(300)).unwrap() {
            assert_eq!(in_table(&log), Vec::from_iter(256..300));
            break;
        }
    }
}

#[test]
fn a_move_that_was_cut_short_and_a_late_write_leave_each_record_once_and_newest() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    let other = DutyRecord { outcome: Outcome::Failed, ..record(5, 2) };
    log.write([&submitted(5), &other]).unwrap();
    log.journal.archive().add(0, &log.journal.rows(JournalTable::Duties, &[]).unwrap()).unwrap();
    assert_eq!(log.of_slot(Slot(5)).unwrap(), [submitted(5), other.clone()]);
    tidy(&log, 100);
    let later = DutyRecord { warnings: vec!["not_included".to_owned()], ..submitted(5) };
    log.write([&later]).unwrap();
    for _ in 0..2 {
        assert_eq!(log.of_slot(Slot(5)).unwrap(), [later.clone(), other.clone()]);
        tidy(&log, 100);
    }
    assert!(in_table(&log).is_empty());
    assert_eq!(log.newest().unwrap(), Some(Slot(5)));
}

#[test]
fn an_open_duty_stays_where_a_start_finds_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&[record(5, 2), submitted(5), submitted(40)]).unwrap();
    tidy(&log, 1000);
    assert_eq!(in_table(&log), [5]);
    assert_eq!(log.close_open(|record| record.outcome = Outcome::Failed).unwrap(), 1);
}

#[test]
fn a_record_that_has_not_changed_costs_no_commit() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&[submitted(5)]).unwrap();
    let generation = log.journal.generation();
    log.write(&[submitted(5)]).unwrap();
    assert_eq!(log.journal.generation(), generation);
}

#[test]
fn a_damaged_file_costs_its_own_slots_alone() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&[submitted(5), submitted(40)]).unwrap();
    tidy(&log, 100);
    std::fs::write(dir.path().join(format!("journal/duties/{:020}", 0)), "damage").unwrap();
    assert!(log.of_slot(Slot(5)).unwrap_err().to_string().contains("slot 5 are damaged"));
    log.write(&[submitted(100)]).unwrap();
    assert_eq!((slots(&log, 32..101), log.failure()), (vec![40, 100], None));
}

/// A node with few validators has duties in few slots, and one that was off has none.
#[test]
fn expired_slots_leave_although_later_slots_have_gaps() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    let now = 94 + DutyLog::KEEP_SLOTS;
    log.write(&[submitted(5), record(6, 1), submitted(63), submitted(95), submitted(now)]).unwrap();
    tidy(&log, now);
    assert_eq!(slots(&log, 0..100), [95]);
}

#[test]
fn a_clock_that_is_weeks_ahead_erases_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&[submitted(5), submitted(6)]).unwrap();
    log.write(&[DutyRecord { outcome: Outcome::Failed, ..record(2 * DutyLog::KEEP_SLOTS, 1) }]).unwrap();
    tidy(&log, 2 * DutyLog::KEEP_SLOTS + 100);
    assert_eq!(slots(&log, 0..10), [5, 6]);
}

#[test]
fn whatever_the_slots_the_bytes_are_bounded() {
    let dir = tempfile::tempdir().unwrap();
    let one = u64::try_from(serde_json::to_vec(&submitted(400)).unwrap().len()).unwrap();
    // A node that starts again counts what is there.
    for end in [480, 640] {
        let log = DutyLog::bounded(journal(dir.path()), 80 * one);
        log.write(&Vec::from_iter((end - 160..end).map(submitted))).unwrap();
        tidy(&log, end);
        assert_eq!(slots(&log, 0..end), Vec::from_iter(end - 96..end), "two files, and the table");
    }
}

#[test]
fn the_bytes_are_bounded_too_while_no_file_can_be_written() {
    let dir = tempfile::tempdir().unwrap();
    let one = u64::try_from(serde_json::to_vec(&submitted(400)).unwrap().len()).unwrap();
    let log = DutyLog::bounded(journal(dir.path()), 128 * one);
    log.write(&Vec::from_iter((320..416).map(submitted))).unwrap();
    tidy(&log, 416);
    let in_the_way = dir.path().join("journal/duties/draft");
    std::fs::create_dir(&in_the_way).unwrap();
    for end in (448..=640).step_by(32) {
        log.write(&Vec::from_iter((end - 32..end).map(submitted))).unwrap();
        assert!(log.tidy(Slot(end)).is_err());
        assert_eq!(slots(&log, 0..end), Vec::from_iter(end - 128..end));
    }
    std::fs::remove_dir(in_the_way).unwrap();
    tidy(&log, 640);
    assert_eq!((slots(&log, 0..640).len(), in_table(&log).len()), (128, 32));
}

/// `capstan duties` counts back from there.
#[test]
fn the_newest_slot_is_not_one_that_is_still_to_come() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&[record_of(BeaconRole::ProposerPreferences, 90, 1)]).unwrap();
    assert_eq!(log.newest().unwrap(), Some(Slot(90)), "nothing else is known");
    log.write(&[record(20, 1)]).unwrap();
    assert_eq!(log.newest().unwrap(), Some(Slot(20)));
}

#[test]
fn a_record_of_the_first_version_lies_in_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let journal = journal(dir.path());
    let mut old = serde_json::to_value(record(40, 7)).unwrap();
    for name in [
        "disagreeing",
        "beacon_answer",
        "operators",
        "own_operator",
        "heard",
        "rounds",
        "included",
        "warnings",
    ] {
        old.as_object_mut().unwrap().remove(name).unwrap();
    }
    for name in ["scheduled", "pre_quorum", "included"] {
        old["micros"].as_object_mut().unwrap().remove(name).unwrap();
    }
    let mut batch = Batch::new();
    batch.put(JournalTable::Duties, key(&record(40, 7)), serde_json::to_vec(&old).unwrap());
    journal.commit(batch).unwrap();
    let log = DutyLog::new(journal);
    assert_eq!(log.of_slot(Slot(40)).unwrap(), [record(40, 7)]);
    assert_eq!(log.close_open(|record| record.outcome = Outcome::Failed).unwrap(), 1);
}

/// Notes the number of rows in each commit.
struct Counting(Arc<JournalDb>, Mutex<Vec<usize>>);

impl Committer for Counting {
    fn commit(&self, batch: Batch<JournalTable>, _: &[&DutyRecord]) -> Result<(), LogError> {
        self.1.lock().push(batch.len());
        Ok(self.0.commit(batch).map(drop)?)
    }
}

#[test]
fn a_backlog_is_many_commits_and_so_is_what_a_restart_ends() {
    let dir = tempfile::tempdir().unwrap();
    let commits = Arc::new(Counting(journal(dir.path()), Mutex::default()));
    let log = DutyLog::new(Arc::clone(&commits.0)).committed_by(Arc::<Counting>::clone(&commits));
    let backlog: Vec<_> = (0..1_100).map(|validator| record(7, validator)).collect();
    log.write(&backlog).unwrap();
    assert_eq!(log.of_slot(Slot(7)).unwrap(), backlog);
    assert_eq!(log.close_open(|record| record.outcome = Outcome::Failed).unwrap(), 1_100);
    assert_eq!(*commits.1.lock(), [512, 512, 76, 512, 512, 76]);
}

#[test]
fn a_selection_decodes_no_other_records_in_the_table_or_the_archive() {
    let dir = tempfile::tempdir().unwrap();
    let db = journal(dir.path());
    let log = DutyLog::new(Arc::clone(&db));
    let wanted = submitted(7);
    log.write([&wanted]).unwrap();
    let mut batch = Batch::new();
    let undecodable = format!(r#"{{"public_key":"{}""#, PublicKeyBytes([9; 48]));
    batch.put(JournalTable::Duties, key(&record_of(BeaconRole::Aggregator, 7, 2)), undecodable);
    db.commit(batch).unwrap();
    let selections = [
        Selection { indices: [ValidatorIndex(1)].into(), ..Selection::default() },
        Selection { keys: [wanted.public_key].into(), ..Selection::default() },
        Selection { roles: [DutyRole::Attester].into(), ..Selection::default() },
        Selection { indices: [ValidatorIndex(5)].into(), keys: [wanted.public_key].into(), roles: [].into() },
    ];
    for now in [7, 100] {
        tidy(&log, now);
        assert!(matches!(log.of_slot(Slot(7)), Err(LogError::Decode { .. })));
        for selection in &selections {
            assert_eq!(
                log.select(Slot(7), selection).unwrap(),
                std::slice::from_ref(&wanted),
                "{selection:?}"
            );
        }
    }
    assert_eq!(db.archive().rows(7).unwrap().len(), 2);
}

#[test]
fn duties_under_a_retired_contract_are_told_from_later_ones() {
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::new(journal(dir.path()));
    log.write(&[submitted(7), submitted(8)]).unwrap();
    assert_eq!(log.retire_contract().unwrap(), Some(Slot(8)));
    log.write(&[submitted(9)]).unwrap();
    drop(log);
    let log = DutyLog::new(journal(dir.path()));
    assert_eq!(log.of_slot(Slot(8)).unwrap(), [DutyRecord { retired_contract: true, ..submitted(8) }]);
    assert_eq!(log.of_slot(Slot(9)).unwrap(), [submitted(9)]);
}
