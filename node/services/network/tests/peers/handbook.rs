//! The operator's page on disconnections and drops has every reason.

use network::{DisconnectReason, DropReason};

#[test]
fn every_reason_stands_on_the_page() {
    let page = include_str!("../../../../../deploy/manual/DROPS.md");
    let parted = DisconnectReason::ALL.map(DisconnectReason::label);
    let dropped = DropReason::ALL.map(DropReason::label);
    for label in parted.iter().chain(&dropped) {
        assert!(page.contains(&format!("`{label}`")), "{label} is missing");
    }
}
