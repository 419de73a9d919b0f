//! Commands that open an older version's data directory.

use test_support::fixture;

use crate::support::Place;

#[test]
fn a_command_that_migrates_a_database_says_so_once() {
    for (database, command) in [
        ("journal", &["duties"][..]),
        ("journal", &["duty", "1"]),
        ("journal", &["events"]),
        ("history", &["history", "show"]),
        ("history", &["backup", "--out", "backup.tar"]),
    ] {
        let place = Place::new();
        let old = std::fs::read_to_string(fixture::path(database, 1)).unwrap();
        fixture::unpack(&old, &place.path("data"));
        let args = [command, &["--data-dir", "data", "--json"]].concat();
        let (first, second) = (place.run(&args), place.run(&args));
        let label = if database == "history" { "slashing protection" } else { database };
        let note = format!("the {label} database in data was migrated");
        assert_eq!(first.stderr.matches(&note).count(), 1, "{command:?}: {}{}", first.stdout, first.stderr);
        assert!(!first.stdout.contains("migrated"), "{command:?}: {}", first.stdout);
        assert!(!second.stderr.contains("migrated"), "{command:?}: {}", second.stderr);
    }
}

#[test]
fn a_restore_says_what_it_migrates() {
    let place = Place::new();
    for (database, dir) in [("history", "saved"), ("history", "data"), ("journal", "data")] {
        fixture::unpack(&std::fs::read_to_string(fixture::path(database, 1)).unwrap(), &place.path(dir));
    }
    place.json(&["backup", "--data-dir", "saved", "--out", "backup.tar"]);
    let said = place.run(&["restore", "backup.tar", "--data-dir", "data"]).stderr;
    for database in ["slashing protection", "journal"] {
        assert!(said.contains(&format!("the {database} database in data was migrated")), "{said}");
    }
}
