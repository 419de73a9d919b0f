//! What must hold with any beacon node: each test runs once for each client's habits, as
//! `clients::CLIENT::TEST`.

mod gloas;
mod reads;
mod submissions;

use self::gloas::*;
use self::reads::*;
use self::submissions::*;
use crate::support::*;
use beacon::BeaconNodes;
use std::sync::LazyLock;
use std::time::UNIX_EPOCH;
use test_support::beacon_chain::{BeaconChain, Config};

/// The slot of the clock, and of the head. It lasts an hour, so no test sees it end.
const SLOT: u64 = 21;

static CHAIN: LazyLock<Config> = LazyLock::new(|| {
    let seconds_per_slot = 3_600;
    let genesis_time = UNIX_EPOCH.elapsed().unwrap().as_secs() - SLOT * seconds_per_slot - 60;
    Config { genesis_time, seconds_per_slot, chain_id: 1 }
});

/// A node of this client, in step and without flags.
async fn start(client: &str) -> FakeNode {
    let node = BeaconChain::behind(FakeNode::start_as(client).await, *CHAIN).node;
    node.set(|conditions| conditions.slot = SLOT);
    node
}

/// No probe follows the first unless a call fails, so a node that is blamed for an answer shows as not ready.
async fn connected(client: &str) -> (FakeNode, BeaconNodes) {
    let node = start(client).await;
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    (node, nodes)
}

/// The answers so far count as no fault of the node.
#[track_caller]
fn assert_not_blamed(nodes: &BeaconNodes) {
    let status = &nodes.status().nodes[0];
    assert_eq!((status.not_ready_because.as_deref(), status.failed_permille), (None, 0));
}

macro_rules! with_each {
    (current: [$($client:ident),*] older: [$($older:ident),*] tests: $tests:tt under_gloas: $gloas:tt) => {
        $(with_each!($client $tests $gloas);)*
        $(with_each!($older $tests);)*

        #[test]
        fn no_client_is_left_out() {
            let mut tested = [$(stringify!($client),)* $(stringify!($older),)*];
            tested.sort_unstable();
            assert_eq!(clients(), tested);
        }
    };
    ($client:ident $([$($test:ident,)*])*) => {
        mod $client {
            $($(#[tokio::test]
            async fn $test() {
                super::$test(stringify!($client)).await;
            })*)*
        }
    };
}

with_each!(current: [grandine, lighthouse, lodestar, nimbus, prysm, teku] older: [grandine_2, prysm_7_1, teku_26_6] tests: [
    a_node_is_ready_while_it_is_at_the_head,
    heads_and_reorganisations_are_told,
    duties_are_read,
    data_are_read_and_the_refusal_of_a_past_slot_is_final,
    a_slower_node_is_asked_for_data_when_it_has_the_head,
    what_was_collected_is_read_and_nothing_is_nobodys_fault,
    liveness_is_told_or_not_known,
    a_second_signer_never_passes_for_silent,
    a_bad_item_fails_no_other,
    a_long_batch_arrives_whole,
    a_syncing_node_refuses_nothing_for_good,
    a_validator_that_has_left_spoils_no_subscription,
    a_node_without_a_relay_says_so_and_is_no_worse_for_it,
    a_block_is_built_and_published,
] under_gloas: [
    a_payload_is_taken_with_its_blobs,
    a_payload_is_taken_though_its_block_is_still_being_imported,
    a_payload_that_the_node_has_is_a_success_and_is_soon_left_alone,
    the_forks_first_ptc_duties_are_read_when_it_has_begun,
    a_missing_payload_is_told_when_payload_attestations_are_due,
    the_refusal_of_another_slot_does_not_pass_for_an_empty_slot,
    a_bad_payload_attestation_or_preference_fails_no_other,
]);
