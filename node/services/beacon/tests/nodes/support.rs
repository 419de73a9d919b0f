//! Recorded answers for the mock beacon node, and the crate's settings for tests.

use beacon::{BeaconError, BeaconNodes, Budgets, Expectations, PublicationTimes, Settings};
use std::time::Duration;
pub use test_support::beacon_node::*;
pub use test_support::http::silent_port;
pub use test_support::until;
use types::beacon::AnySignedProposal;

pub const ATTESTER_DUTIES: &str = include_str!("../answers/attester_duties.json");
pub const SYNC_DUTIES: &str = include_str!("../answers/sync_duties.json");
pub const DATA_JSON: &str = include_str!("../answers/attestation_data.json");
/// Written with Lodestar 1.44.0's own codecs, minimal preset: block contents of Fulu without blobs, and a
/// blinded block of Electra.
pub const BLOCK_SSZ: &[u8] = include_bytes!("../answers/block_fulu.ssz");
pub const BLOCK_JSON: &str = include_str!("../answers/block_fulu.json");
pub const BLINDED_SSZ: &[u8] = include_bytes!("../answers/block_electra_blinded.ssz");
pub const BLINDED_JSON: &str = include_str!("../answers/block_electra_blinded.json");
/// The same of an aggregate of Fulu and of a contribution.
pub const AGGREGATE_SSZ: &[u8] = include_bytes!("../answers/aggregate.ssz");
pub const AGGREGATE_JSON: &str = include_str!("../answers/aggregate.json");
pub const CONTRIBUTION_SSZ: &[u8] = include_bytes!("../answers/contribution.ssz");
pub const CONTRIBUTION_JSON: &str = include_str!("../answers/contribution.json");
/// The same of a signed blinded block of Fulu.
pub const SIGNED_SSZ: &[u8] = include_bytes!("../answers/signed_blinded_block.ssz");
pub const SIGNED_JSON: &str = include_str!("../answers/signed_blinded_block.json");
pub const REFUSED: &str = include_str!("../answers/attestations_refused.json");

/// Budgets that let a test wait for what matters to it: on a busy machine too, a node that answers is never
/// given up.
pub fn budgets() -> Budgets {
    let mut budgets = Budgets::for_slot(Duration::from_secs(3));
    for budget in [
        &mut budgets.data,
        &mut budgets.block,
        &mut budgets.common,
        &mut budgets.duties,
        &mut budgets.bulk,
        &mut budgets.events_open,
    ] {
        budget.total = Duration::from_secs(60);
        budget.hedge_delay = Duration::from_secs(30);
    }
    budgets.choice = Duration::from_secs(50);
    budgets.submit.total = Duration::from_secs(60);
    budgets.submit.hedge_delay = Duration::from_millis(20);
    budgets.events_pause = Duration::from_millis(10);
    budgets.retry = Duration::from_millis(10);
    // Probes come only when a call failed: tests count requests.
    budgets.probe = Duration::from_secs(3_600);
    budgets.idle = Duration::from_secs(7_200);
    budgets.events_deaf = Duration::from_secs(3_600);
    budgets.events_look = Duration::from_secs(3_600);
    budgets
}

pub fn settings(nodes: &[&FakeNode]) -> Settings {
    settings_of(nodes.iter().map(|node| node.url.clone()).collect())
}

pub fn settings_of(urls: Vec<String>) -> Settings {
    install_tls();
    Settings { budgets: budgets(), spare_connections: 4, ..Settings::new(urls, Duration::from_secs(3)) }
}

pub fn install_tls() {
    // The second test of a process finds it installed.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

pub const ANYTHING: Expectations =
    Expectations { preset: None, seconds_per_slot: None, chain_id: None, genesis_validators_root: None };

/// A head event for the block with this root; its dependent roots are the same.
pub fn head_event(slot: u64, root: &str) -> String {
    format!(
        "event: head\ndata: {{\"slot\":\"{slot}\",\"block\":\"{root}\",\"state\":\"{root}\",\"epoch_transition\":false,\
         \"previous_duty_dependent_root\":\"{root}\",\"current_duty_dependent_root\":\"{root}\",\"execution_optimistic\":false}}\n\n"
    )
}

/// The nodes, probed without a pause.
pub async fn probed(nodes: &[&FakeNode], agreement: usize) -> BeaconNodes {
    let mut settings = Settings { agreement, ..settings(nodes) };
    settings.budgets.probe = Duration::from_millis(10);
    BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0
}

/// Waits until a node that is [`probed`] has given a sync report from now on, and that was read.
pub async fn next_report(node: &FakeNode) {
    node.wait_for(PATH_SYNCING, node.seen(PATH_SYNCING).len() + 3).await;
}

/// An error in the form of the API.
pub fn refusal(status: u16, message: &str) -> Answer {
    Answer::Json(status, serde_json::json!({ "code": status, "message": message }).to_string())
}

/// A publication that ends before its first pause does, so that each request is made once.
pub const ONCE: PublicationTimes = PublicationTimes {
    last_call: Duration::from_secs(60),
    block_due: Duration::ZERO,
    due: Duration::ZERO,
    end: Duration::ZERO,
    retry: Duration::from_secs(60),
    max_pause: Duration::from_secs(60),
    stall: Duration::from_millis(1),
};

/// Sends a block [`ONCE`] to each node.
pub async fn publish(nodes: &BeaconNodes, block: &AnySignedProposal) -> Result<(), BeaconError> {
    nodes.publish_block(block, ONCE).0.wait().await
}
