//! `[standby]` and `capstan standby`, as far as they go without an etcd.

use store::HistoryDb;
use vault::group::{self, Position};

use crate::node;
use crate::run::{check, finding, place};
use crate::support::nowhere;

#[test]
fn half_a_standby_section_is_refused_with_what_it_lacks() {
    let place = place(nowhere());
    let alone = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let plain = format!("etcd_urls = [\"{}\"]\n", nowhere());
    let tls = format!("name = \"a\"\n{}", plain.replace("http:", "https:"));
    for (section, said) in [
        (String::new(), "standby.etcd_urls is not set"),
        ("name = \"a\"".to_owned(), "requires standby.etcd_urls"),
        (plain.clone(), "requires standby.name"),
        (format!("{plain}ca_file = \"ca.pem\""), "requires https URLs"),
        (format!("{tls}cert_file = \"own.pem\""), "requires standby.key_file"),
        (format!("{tls}ca_file = \"network.toml\""), "holds no PEM certificate"),
        (tls.replace("//", "//user:secret@"), "must not contain a user or password"),
        (tls, "has no slashing protection database"),
    ] {
        place.write("capstan.toml", &format!("{alone}[standby]\n{section}\n"), 0o644);
        let ended = place.run(&["standby", "init", "--config", "capstan.toml"]);
        assert!(
            ended.code == 2 && ended.stderr.contains(said) && !ended.stderr.contains("secret"),
            "{section}: {}",
            ended.stderr
        );
    }
}

#[test]
fn a_machine_of_a_group_does_not_start_alone_and_leaves_without_etcd_only_by_force() {
    let place = place(&node::start());
    std::fs::create_dir(place.path("data")).unwrap();
    let history = || HistoryDb::open(&place.path("data")).unwrap();
    group::merge_replicated_rows(
        &history(),
        types::Root::ZERO,
        Position { group: 1, term: 1, sequence: 1 },
        &[],
    )
    .unwrap();
    let ended = place.run(&["run", "--config", "capstan.toml"]);
    assert!(ended.code == 3 && ended.stderr.contains("belongs to a standby group"), "{}", ended.stderr);

    let alone = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write(
        "capstan.toml",
        &format!("{alone}[standby]\nname = \"a\"\netcd_urls = [\"{}\"]\n", nowhere()),
        0o644,
    );
    assert_eq!(finding(&check(&place, &[]).1, "etcd")["ok"], false);
    assert_eq!(place.run(&["standby", "dissolve", "--config", "capstan.toml"]).code, 1);
    assert!(group::replication_position(&history()).unwrap().is_some());
    assert_eq!(
        place.json(&["standby", "dissolve", "--force", "--config", "capstan.toml"])["removed_from_etcd"],
        false
    );
    assert!(
        group::replication_position(&history()).unwrap().is_none()
            && group::may_lack_history(&history()).unwrap()
    );
}
