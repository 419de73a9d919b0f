//! The look at each slot, with a beacon node whose slots take an hour.

use std::time::Duration;

use beacon::{Expectations, Settings, Validator, ValidatorStatus};
use futures::FutureExt as _;
use registry::RegistryStatus;
use test_support::beacon_node::{
    FakeNode, GENESIS, PATH_GENESIS, PATH_SPEC, PATH_SYNCING, SPEC, changed, report,
};
use test_support::rules::{chain_rules, mainnet};
use tokio::sync::watch;
use types::{Address, Epoch, ValidatorIndex};

use super::*;
use crate::clock::unix_millis;
use crate::monitor::tests::watches::{COMMITTEE, directory};
use crate::safety::freshness::tests::registry_synced_to;
use crate::safety::tests::log::Log;
use crate::state::condition::ConditionCause;

const HOUR: u64 = 3_600;
const OWN: ValidatorIndex = ValidatorIndex(7);

/// Our clock is in slot 100, and the beacon node is `behind` by so many slots.
pub(crate) async fn monitors(behind: u8) -> (SlotMonitors, FakeNode, watch::Sender<RegistryStatus>) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let (node, genesis) = (FakeNode::start().await, unix_millis() / 1_000 - 100 * HOUR);
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
    node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", &HOUR.to_string()));
    node.on(PATH_SYNCING, report(100 - u64::from(behind), 0, &[]));
    node.date_ahead(-3_600 * i64::from(behind));
    let settings = Settings::new(vec![node.url.clone()], Duration::from_secs(HOUR));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();

    let mut network = mainnet();
    network.seconds_per_slot = HOUR;
    let rules = Arc::new(chain_rules(network, genesis, Root::repeat_byte(9), &[], &[]));
    let ((registry, freshness), directory) = (registry_synced_to(&rules, None), directory());
    let statuses = ValidatorStatuses::default();
    statuses.add(&[Validator {
        public_key: directory.own_validators().next().unwrap().public_key,
        index: OWN,
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch(u64::MAX),
    }]);
    let monitors = SlotMonitors {
        clock: Arc::new(SlotClock::new(rules)),
        beacon,
        statuses,
        directory: Arc::new(ArcSwap::from_pointee(directory)),
        state: Arc::default(),
        freshness,
        ledger: Arc::default(),
        stopped: Box::new(HashSet::new),
    };
    (monitors, node, registry)
}

#[tokio::test]
async fn the_first_look_comes_at_once_and_finds_a_wrong_clock() {
    let (monitors, _node, _registry) = monitors(3).await;
    let state = Arc::clone(&monitors.state);
    assert_eq!(monitors.run().now_or_never(), None);
    assert!(state.clock_state().exceeds_gossip_disparity());
    assert_eq!(state.recipients.recipients_since(RegistrySnapshot::PAYING_OWNER, Slot(100)), [Address::ZERO]);
}

#[tokio::test]
async fn a_registry_that_is_too_old_is_told_once_and_so_is_its_return() {
    let ((monitors, _node, registry), log) = (monitors(0).await, Log::start());
    let mut was_too_old = false;
    let told = [None, None, Some(unix_millis() / 1_000), Some(unix_millis() / 1_000)].map(|read| {
        registry.send_modify(|status| status.block_time = read);
        was_too_old = monitors.check_registry(was_too_old);
        (log.count("no attestations or blocks are signed"), log.count("up to date again"))
    });
    assert_eq!(told, [(1, 0), (1, 0), (1, 1), (1, 1)]);
}

#[tokio::test]
async fn validators_are_gone_with_their_operator_only_if_the_node_had_one_and_has_it_no_more() {
    let (monitors, _node, _registry) = monitors(0).await;
    for (operator, is_observer, cause) in [
        (Some(OperatorId(1)), false, ConditionCause::Removed),
        (None, true, ConditionCause::Removed),
        (None, false, ConditionCause::OperatorRemoved),
    ] {
        for directory in
            [directory(), RegistrySnapshot { operator, is_observer, ..RegistrySnapshot::default() }]
        {
            monitors.directory.store(Arc::new(directory));
            monitors.update_validator_statuses();
        }
        assert_eq!(monitors.state.conditions.removed_validators()[0].cause, cause);
    }
}

#[tokio::test]
async fn a_lost_quorum_is_told_once_and_so_is_its_return() {
    let ((monitors, _node, _registry), log) = (monitors(0).await, Log::start());
    let quorums = &monitors.state.quorums;
    (80..100).for_each(|slot| quorums.record_duty(COMMITTEE, Slot(slot)));
    let told = [&[][..], &[2], &[3], &[]].map(|heard| {
        quorums.mark_seen(COMMITTEE, &heard.iter().copied().map(OperatorId).collect::<Vec<_>>(), Slot(99));
        monitors.check_committees();
        (log.count("has no quorum"), log.count("has a quorum again"))
    });
    assert_eq!(told, [(1, 0), (1, 0), (1, 1), (1, 1)]);
}
