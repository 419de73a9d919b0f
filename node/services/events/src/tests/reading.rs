//! Cursors, bounds, and the published schemas.

use super::*;
use crate::{Cursor, EventsError};

#[test]
fn pages_join_up_across_a_restart() {
    let journal = Journal::new();
    journal.append(5);
    let first = journal.log.read(Start::Oldest, &Filter::default(), 3).unwrap();
    let journal = journal.restarted();
    let second = journal.log.read(first.next.to_string().parse().unwrap(), &Filter::default(), 3).unwrap();
    assert_eq!((first.more, second.more), (true, false));
    assert_eq!([first.events, second.events].concat(), journal.all());
    assert_eq!(journal.log.locate(Start::Now).unwrap(), second.next);
}

#[test]
fn the_newest_events_are_read_without_a_cursor() {
    let journal = Journal::keeping(Retention { bytes: 2_000, ..EVERYTHING });
    journal.append(100);
    let last = |count: u64| {
        let start = Start::Last(count).to_string().parse().unwrap();
        journal.log.read(start, &Filter::default(), 1_000).unwrap().events
    };
    let kept = journal.all();
    assert_eq!((last(0), last(2)), (vec![], kept[kept.len() - 2..].to_vec()));
    assert_eq!([last(99), last(u64::MAX)], [kept.clone(), kept], "no gap where nothing was missed");
}

#[test]
fn a_cursor_of_another_log_is_refused() {
    let (journal, other) = (Journal::new(), Journal::new());
    journal.append(2);
    let deliveries = other.deliveries([]);
    (0..3).for_each(|_| drop(deliveries.test(None).unwrap()));
    for event in other.all() {
        assert!(matches!(journal.log.locate(Start::After(event.cursor)), Err(EventsError::ForeignCursor(_))));
    }
}

#[test]
fn what_expires_is_counted_to_the_reader_who_missed_it() {
    let journal = Journal::keeping(Retention { bytes: 2_000, ..EVERYTHING });
    journal.append(1);
    let read = journal.all()[0].cursor;
    journal.append(99);
    let (status, kept) = (journal.log.status(), journal.all());
    assert!(status.bytes <= 2_000 && !kept.is_empty());
    assert_eq!(journal.db.rows(store::JournalTable::Ids, b"").unwrap().len(), kept.len());
    let events = journal.log.read(Start::After(read), &Filter::default(), 100).unwrap().events;
    assert_eq!((events[0].kind.as_str(), &events[1..]), ("log.gap", &kept[..]));
    assert_eq!(events[0].data["left_out"], 99 - kept.len());

    let journal = Journal::keeping(Retention { age: Duration::ZERO, ..EVERYTHING });
    journal.append(3);
    std::thread::sleep(Duration::from_millis(2));
    journal.append(0);
    assert_eq!((journal.log.status().expired, journal.log.status().bytes), (3, 0));
}

#[test]
fn nothing_is_readable_before_it_is_durable() {
    let journal = Journal::open(tempfile::tempdir().unwrap(), EVERYTHING, |db| db.break_disk().unwrap());
    journal.log.report_readiness(None, &health::Report::default()).unwrap_err();
    assert_eq!((journal.all(), journal.log.locate(Start::Now).unwrap()), (vec![], Cursor::default()));
}

#[test]
fn the_log_goes_on_without_a_gap_when_the_disk_works_again() {
    let journal = Journal::new();
    journal.append(2);
    let (before, is_broken) = (journal.all(), journal.db.disk_switch());
    is_broken.store(true, std::sync::atomic::Ordering::SeqCst);
    journal.log.report_readiness(None, &health::Report::default()).unwrap_err();
    assert!(
        journal.log.report_readiness(None, &health::Report::default()).is_err(),
        "what failed does not count as written"
    );
    assert_eq!(journal.all(), before);
    is_broken.store(false, std::sync::atomic::Ordering::SeqCst);
    journal.db.recover().unwrap();
    journal.log.report_readiness(None, &health::Report::default()).unwrap();
    journal.append(1);
    let journal = journal.restarted();
    assert_eq!(journal.kinds(), ["log.test", "log.test", "node.ready", "log.test"]);
    assert_eq!(journal.all()[..2], before);
}

#[test]
fn events_age_no_faster_than_the_chain() {
    let journal = Journal::keeping(Retention { age: Duration::ZERO, ..EVERYTHING });
    let finalize = |time| {
        let finalize = |transaction: &mut crate::log::Transaction<'_>| {
            transaction.finalize(registry::Finalized { block: 1, time });
            Ok(())
        };
        journal.log.transact(finalize).unwrap();
    };
    finalize(1);
    journal.append(3);
    std::thread::sleep(Duration::from_millis(2));
    journal.append(0);
    assert_eq!(journal.log.status().expired, 0);
    finalize(u64::from(u32::MAX));
    assert_eq!(journal.log.status().expired, 3);
}

#[test]
fn a_filter_that_no_event_could_meet_is_refused() {
    let types = |text: &str| FilterText { types: text.into(), ..FilterText::default() }.parse();
    assert_eq!(types("Node.*, "), types("node.not_ready,node.ready"));
    assert!(types("duty.mised").unwrap_err().0.contains("duty.missed"));
    FilterText { validators: "17".into(), ..FilterText::default() }.parse().unwrap_err();
}

/// After a change: `UPDATE_SCHEMAS=1 cargo test -p events`.
#[test]
fn the_handbook_has_every_type_and_its_schema() {
    let deploy = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../deploy");
    let page = std::fs::read_to_string(deploy.join("manual/EVENTS.md")).unwrap();
    for (kind, schema) in crate::schemas() {
        let file = deploy.join(format!("events/{kind}.json"));
        if std::env::var_os("UPDATE_SCHEMAS").is_some() {
            std::fs::write(&file, format!("{schema:#}\n")).unwrap();
        }
        assert_eq!(
            serde_json::from_slice::<serde_json::Value>(&std::fs::read(file).unwrap()).unwrap(),
            schema
        );
        assert!(page.contains(&format!("[`{kind}`](../events/{kind}.json)")), "{kind}");
    }
}
