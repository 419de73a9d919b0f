//! Duties are asked for when they are due, whatever else is being asked for.

use super::*;

use std::collections::BTreeSet;

use beacon::{AttesterDuties, Expectations, Head, Settings};
use crypto::bls::SecretKey;
use duty::ValidatorKeys;
use test_support::beacon_node::{Answer, FakeNode, PATH_DATA, PATH_FINALITY, PATH_VALIDATORS, Seen};
use test_support::rules::{chain_rules, mainnet};
use test_support::until;
use types::rules::ChainRules;
use types::{CommitteeId, CommitteeIndex, OperatorId, PublicKeyBytes, Root};
use validation::RegistryView;

use crate::clock::unix_millis;
use crate::state::directory::{Committee, RegistryEntry};
use crate::state::ranks::tests::{OLD, STRANGER as A_STRANGER, directory as directory_of, key};

const ATTESTERS: &str = "/eth/v1/validator/duties/attester/";
const SUBSCRIPTIONS: &str = "/eth/v1/validator/beacon_committee_subscriptions";
const SEATS: &str = "/eth/v1/validator/sync_committee_subscriptions";
/// The routes for attestation data, aggregates and contributions.
pub(crate) const DUTY_DATA: [&str; 3] =
    [PATH_DATA, "/eth/v2/validator/aggregate_attestation", "/eth/v1/validator/sync_committee_contribution"];

const NO_DUTIES: &str =
    r#"{"dependent_root":"0x0707070707070707070707070707070707070707070707070707070707070707","data":[]}"#;

/// The validator that the chain is asked for in vain.
pub(crate) const STRANGER: PublicKeyBytes = PublicKeyBytes([0xcc; 48]);

fn is_about_foreign(seen: &Seen) -> bool {
    String::from_utf8_lossy(&seen.body).contains(&STRANGER.to_string())
}

/// A beacon node that knows this validator, never answers a request about the foreign validator, proposers or
/// sync committees, and has no duties and no attestation data.
pub(crate) async fn beacon_node(own: PublicKeyBytes) -> FakeNode {
    let (node, far) = (FakeNode::start().await, u64::MAX);
    let known = format!(
        r#"{{"data":[{{"index":"7","status":"active_ongoing","validator":{{"pubkey":"{own}","activation_epoch":"0","exit_epoch":"{far}"}}}}]}}"#
    );
    let validators =
        move |seen: &Seen| if is_about_foreign(seen) { Answer::Never } else { Answer::ok(&known) };
    node.on(PATH_VALIDATORS, Answer::By(Arc::new(validators)));
    node.on(ATTESTERS, Answer::ok(NO_DUTIES));
    node.on("/eth/v1/validator/duties/", Answer::Never);
    node.on("/eth/v2/validator/duties/", Answer::Never);
    DUTY_DATA.iter().for_each(|path| node.on(path, Answer::Json(404, "{}".to_owned())));
    ["/", PATH_FINALITY].iter().for_each(|path| node.on(path, Answer::ok("")));
    node
}

/// A chain of the main network's rules that is a second into an epoch.
fn chain() -> Arc<ChainRules> {
    let genesis = unix_millis() / 1_000 - 10 * 384 - 1;
    Arc::new(chain_rules(mainnet(), genesis, Root::repeat_byte(9), &[], &[]))
}

fn secret(number: u8) -> SecretKey {
    SecretKey::from_be_bytes(&[number; 32]).unwrap()
}

fn committee(members: std::ops::RangeInclusive<u64>, validators: u32) -> Arc<Committee> {
    let members: Vec<_> = members.map(OperatorId).collect();
    let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
    Arc::new(Committee { id, members, keys, validators, ours: true })
}

/// A committee with a validator of ours, and one that we have no share of.
fn directory(own: PublicKeyBytes) -> RegistrySnapshot {
    let (committee, share) = (committee(1..=4, 2), |number| secret(number).public_key().to_bytes());
    let shares = (1..=4).map(|number| (OperatorId(number.into()), share(number)));
    let own_validator = OwnValidator {
        public_key: own,
        owner: Address::repeat_byte(1),
        fee_recipient: Address::repeat_byte(2),
        committee: committee.id,
        share: share(1),
        keys: Arc::new(ValidatorKeys::parse(&own, shares).unwrap()),
        liquidated: false,
        joined: None,
    };
    let mut directory = RegistrySnapshot { operator: Some(OperatorId(1)), ..RegistrySnapshot::default() };
    for key in [own, STRANGER] {
        directory.validators.insert(key, RegistryEntry { committee: committee.id, liquidated: false });
    }
    directory.own.insert(own, Arc::new(own_validator));
    directory.committees.insert(committee.id, committee);
    directory
}

fn unknown_recipients(clock: &Arc<SlotClock>) -> ProposalRecipients {
    let (_, registry) = tokio::sync::watch::channel(registry::RegistryStatus::default());
    ProposalRecipients { clock: Arc::clone(clock), registry }
}

/// A fetcher for this validator that knows nothing yet.
fn fetcher_of(own: PublicKeyBytes, beacon: BeaconNodes) -> DutyFetcher {
    let clock = Arc::new(SlotClock::new(chain()));
    DutyFetcher {
        clock: Arc::clone(&clock),
        beacon,
        directory: Arc::new(ArcSwap::from_pointee(directory(own))),
        statuses: ValidatorStatuses::default(),
        duty_cache: Arc::default(),
        recipients: unknown_recipients(&clock),
        registry_view: Arc::default(),
        wake_fetcher: Arc::default(),
    }
}

#[tokio::test]
async fn an_unanswered_question_about_the_next_epoch_holds_up_none_about_this_one() {
    const PROPOSERS: &str = "/eth/v1/validator/duties/proposer/";
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let (node, now) = (beacon_node(own).await, format!("{PROPOSERS}10"));
    node.on(&now, Answer::ok(NO_DUTIES));
    let settings = Settings::new(vec![node.url.clone()], Duration::from_secs(12));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let genesis = unix_millis() / 1_000 - 10 * 384 - 200;
    let rules = Arc::new(chain_rules(mainnet(), genesis, Root::repeat_byte(9), &[], &[]));
    let fetcher = DutyFetcher { clock: Arc::new(SlotClock::new(rules)), ..fetcher_of(own, beacon) };
    let (cache, wake) = (Arc::clone(&fetcher.duty_cache), Arc::clone(&fetcher.wake_fetcher));
    tokio::spawn(fetcher.run());
    node.wait_for(&format!("{PROPOSERS}11"), 1).await;
    until("the proposers are known", async || cache.has_proposers(Epoch(10))).await;
    let reorg = Head {
        slot: types::Slot(330),
        block: Root::ZERO,
        epoch_transition: false,
        previous_duty_dependent_root: Root::ZERO,
        current_duty_dependent_root: Root::ZERO,
        execution_optimistic: false,
    };
    cache.invalidate(Epoch(10), &reorg);
    wake.notify_one();
    tokio::time::timeout(Duration::from_secs(30), node.wait_for(&now, 2)).await.expect("asked again");
}

#[tokio::test]
async fn a_lookup_that_fails_is_repeated_within_the_slot() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    let failure = Answer::Json(503, "{}".into());
    let answers = [failure.clone(), failure.clone(), failure, Answer::ok(NO_DUTIES)];
    node.then("/eth/v1/validator/duties/proposer/", answers);
    let settings = Settings::new(vec![node.url.clone()], Duration::from_secs(12));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let fetcher = fetcher_of(own, beacon);
    let wakeups = WakeupSignals::default();
    wakeups.wake_request_loops();
    tokio::select! {
        () = fetcher.request_loop(&wakeups, RequestKind::Proposers) => {}
        () = until("the proposers are known", async || fetcher.duty_cache.has_proposers(Epoch(10))) => {}
    }
}

#[test]
fn in_an_outage_a_lookup_is_repeated_twice_per_slot() {
    let times = mainnet().times();
    let pauses = [0, 1, 2, 12, 13, u32::MAX].map(|failures| retry_pause(times, failures));
    let expected = [None, Some(100), Some(200), Some(1_000), Some(6_000), Some(6_000)];
    assert_eq!(pauses, expected.map(|millis| millis.map(Duration::from_millis)));
}

#[tokio::test]
async fn among_several_owners_a_removal_causes_no_request() {
    const RECIPIENTS: &str = "/eth/v1/validator/prepare_beacon_proposer";
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut directory = directory_of(&[(1, OLD), (2, A_STRANGER)]);
    let node = beacon_node(key(0)).await;
    node.on("/eth/v1/validator/duties/sync/", Answer::ok(NO_DUTIES));
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(12));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let fetcher = fetcher_of(secret(50).public_key().to_bytes(), beacon);
    fetcher.statuses.add(&[0, 1].map(|place| beacon::Validator {
        public_key: key(place),
        index: ValidatorIndex(place.into()),
        status: beacon::ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }));
    let (epoch, mut sent) = (fetcher.clock.epoch(), SentToBeacon::default());
    let mut round = async |directory: &RegistrySnapshot| {
        fetcher.directory.store(Arc::new(directory.clone()));
        fetcher.ensure_sync_duties(epoch).await.unwrap();
        fetcher.prepare_proposers(epoch, &mut sent).await.unwrap();
        ["/eth/v1/validator/duties/sync/", RECIPIENTS].map(|path| node.seen(path).len())
    };
    assert_eq!(round(&directory).await, [1, 1]);
    directory.own.remove(&key(1));
    assert_eq!(round(&directory).await, [1, 1]);
    directory.has_several_owners = false;
    assert_eq!(round(&directory).await, [2, 2]);
}

#[test]
fn among_several_owners_a_new_validator_is_looked_up_when_the_duties_of_the_slot_are_done() {
    use crate::state::{epoch_position::EpochPosition, own_refresh::OwnStatusPoller};

    let (rules, directory) = (chain(), directory_of(&[(1, OLD), (2, A_STRANGER)]));
    let due = |millis| {
        OwnStatusPoller::default().keys_to_fetch(
            &directory,
            &Statuses::default(),
            EpochPosition::at_time(&rules, millis),
        )
    };
    assert_eq!(due(rules.slot_start_millis(types::Slot(5)) + 2_000), [key(0)]);
    assert!(due(EpochPosition::idle_start_millis(&rules, types::Slot(5))).contains(&key(1)));
}

#[tokio::test]
async fn attester_duties_and_new_committees_wait_for_no_other_question() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(12));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let clock = Arc::new(SlotClock::new(chain()));
    let (duty_cache, wake_fetcher) = (Arc::new(DutyCache::default()), Arc::new(Notify::new()));
    let directories = Arc::new(ArcSwap::from_pointee(directory(own)));
    let registry_view = Arc::new(ArcSwap::from_pointee(GossipRegistryView::default()));
    let duties = DutyFetcher {
        clock: Arc::clone(&clock),
        beacon,
        directory: Arc::clone(&directories),
        statuses: ValidatorStatuses::default(),
        duty_cache: Arc::clone(&duty_cache),
        recipients: unknown_recipients(&clock),
        registry_view: Arc::clone(&registry_view),
        wake_fetcher: Arc::clone(&wake_fetcher),
    };
    let running = tokio::spawn(duties.run());
    // Our validators come first; the question about the others stays open from here on.
    node.wait_for(ATTESTERS, 1).await;
    until("the stranger is asked for", async || node.seen(PATH_VALIDATORS).iter().any(is_about_foreign))
        .await;

    let root = Root::repeat_byte(9);
    let head = Head {
        slot: clock.slot(),
        block: root,
        epoch_transition: false,
        previous_duty_dependent_root: root,
        current_duty_dependent_root: root,
        execution_optimistic: false,
    };
    let reorganise = async || {
        // The answer is on its way into the book.
        while duty_cache.invalidate(clock.epoch(), &head).is_empty() {
            tokio::task::yield_now().await;
        }
        wake_fetcher.notify_one();
    };
    reorganise().await;
    node.wait_for(ATTESTERS, 2).await;

    let registered = committee(5..=8, 1);
    let mut changed = RegistrySnapshot::clone(&directories.load());
    changed.committees.insert(registered.id, Arc::clone(&registered));
    directories.store(Arc::new(changed));
    reorganise().await;
    node.wait_for(ATTESTERS, 3).await;
    assert_eq!(registry_view.load().committee(&registered.id).map(|seen| seen.registered), Some(1));
    running.abort();
}

#[tokio::test]
async fn an_exiting_validator_needs_no_attester_duty_from_its_exit_epoch_on() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(12));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let duties = fetcher_of(own, beacon);
    let (last, exit_epoch) = (Epoch(10), Epoch(11));
    duties.statuses.add(&[beacon::Validator {
        public_key: own,
        index: ValidatorIndex(7),
        status: beacon::ValidatorStatus::ActiveExiting,
        activation_epoch: Epoch(0),
        exit_epoch,
    }]);
    // The beacon node has no duty in either epoch, which is wrong in the first alone.
    for (epoch, attesters, questions) in [(last, 1, 2), (exit_epoch, 0, 1)] {
        let before = node.seen(ATTESTERS).len();
        duties.fetch_attesters(epoch).await.unwrap();
        duties.fetch_attesters(epoch).await.unwrap();
        assert_eq!(node.seen(ATTESTERS).len() - before, questions, "epoch {epoch}");
        assert_eq!(duties.statuses.attester_indices(&duties.directory.load(), epoch).len(), attesters);
    }
}

#[tokio::test]
async fn a_beacon_node_that_was_restarted_is_told_again_what_to_collect() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(1));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let clock = Arc::new(SlotClock::new(chain()));
    let (duty_cache, wake_fetcher) = (Arc::new(DutyCache::default()), Arc::new(Notify::new()));
    let duty = AttesterDuty {
        public_key: own,
        validator_index: ValidatorIndex(7),
        slot: clock.slot().saturating_add(20),
        committee_index: CommitteeIndex(1),
        committee_length: 4,
        committees_at_slot: 2,
        validator_committee_index: 0,
    };
    let duties =
        AttesterDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties: vec![duty] };
    let asked = BTreeSet::from([duty.validator_index]);
    duty_cache.put_attesters(clock.epoch(), asked.clone(), duties);
    let seat = SyncDuty { public_key: own, validator_index: duty.validator_index, seats: vec![3] };
    let period = clock.rules().network.sync_period_of(clock.epoch());
    duty_cache.put_sync_duties(period, asked, vec![seat]);
    let directory = Arc::new(ArcSwap::from_pointee(directory(own)));
    let (registry_view, statuses) =
        (Arc::new(ArcSwap::from_pointee(GossipRegistryView::default())), ValidatorStatuses::default());
    let duties = DutyFetcher {
        recipients: unknown_recipients(&clock),
        clock,
        beacon: beacon.clone(),
        directory,
        statuses,
        duty_cache,
        registry_view,
        wake_fetcher: Arc::clone(&wake_fetcher),
    };
    let running = tokio::spawn(duties.run());
    node.wait_for(SUBSCRIPTIONS, 1).await;
    node.wait_for(SEATS, 1).await;

    let (votes, seats, mut uninformed) =
        (node.seen(SUBSCRIPTIONS).len(), node.seen(SEATS).len(), beacon.uninformed());
    uninformed.borrow_and_update();
    node.set_down(true);
    // Any failed call makes it unready, but only a failed probe is taken for a restart.
    until("it is missed", async || beacon.status().nodes[0].syncing.is_none()).await;
    node.set_down(false);
    uninformed.changed().await.unwrap();
    wake_fetcher.notify_one();
    node.wait_for(SUBSCRIPTIONS, votes + 1).await;
    node.wait_for(SEATS, seats + 1).await;
    running.abort();
}

#[tokio::test]
async fn a_seat_that_is_refused_for_good_is_announced_once_in_an_epoch() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    node.on(
        SEATS,
        Answer::Json(400, r#"{"message":"Validator at index 7 is not active or exiting"}"#.into()),
    );
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(120));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    beacon.uninformed().wait_for(|count| *count == 1).await.unwrap();
    let fetcher = fetcher_of(own, beacon);
    let (epoch, index) = (fetcher.clock.epoch(), ValidatorIndex(7));
    let seat = SyncDuty { public_key: own, validator_index: index, seats: vec![3] };
    let period = fetcher.clock.rules().network.sync_period_of(epoch);
    fetcher.duty_cache.put_sync_duties(period, BTreeSet::from([index]), vec![seat]);
    let mut sent = SentToBeacon::default();
    for epoch in [epoch, epoch, epoch, epoch.next()] {
        fetcher.subscribe_subnets(epoch, &mut sent).await.unwrap();
    }
    assert_eq!(node.seen(SEATS).len(), 2);
}

#[tokio::test]
async fn seats_that_an_answer_has_left_out_are_found() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let own = secret(50).public_key().to_bytes();
    let node = beacon_node(own).await;
    let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(120));
    let (beacon, _) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
    let mut fetcher = fetcher_of(own, beacon);
    // Slots of a second, so that the quiet part of one is soon there.
    let mut network = mainnet();
    network.seconds_per_slot = 1;
    let rules = chain_rules(network, unix_millis() / 1_000 - 10 * 32 - 2, Root::repeat_byte(9), &[], &[]);
    fetcher.clock = Arc::new(SlotClock::new(Arc::new(rules)));
    let path = "/eth/v1/validator/duties/sync/";
    node.on(path, Answer::ok(r#"{"data":[]}"#));
    fetcher.statuses.add(&fetcher.beacon.validators(&[own]).await.unwrap());
    fetcher.ensure_sync_duties(Epoch(10)).await.unwrap();

    let seated = move |seen: &Seen| {
        let seat = |index: &str| {
            format!(
                r#"{{"pubkey":"{own}","validator_index":"{index}","validator_sync_committee_indices":["3"]}}"#
            )
        };
        let body = String::from_utf8_lossy(&seen.body);
        let asked = body.split('"').skip(1).step_by(2);
        Answer::ok(&format!(r#"{{"data":[{}]}}"#, asked.map(seat).collect::<Vec<_>>().join(",")))
    };
    node.on(path, Answer::By(Arc::new(seated)));
    node.on(
        "/eth/v1/beacon/states/head/sync_committees",
        Answer::ok(r#"{"data":{"validators":["7","99"]}}"#),
    );
    let cache = Arc::clone(&fetcher.duty_cache);
    let running = tokio::spawn(fetcher.run());
    until("the stranger is seated", async || cache.is_in_sync_committee(0, ValidatorIndex(99))).await;
    assert_eq!(cache.own_sync_duties(0).len(), 1, "and ours has its duties");
    running.abort();
}

#[test]
fn the_next_period_is_asked_for_before_its_border_and_each_period_once() {
    let network = NetworkRules::builtin("mainnet").unwrap();
    let asked = |epoch: u64| {
        sync_request_epochs(&network, Epoch(epoch))
            .into_iter()
            .map(|e| network.sync_period_of(e))
            .collect::<Vec<_>>()
    };
    assert_eq!(asked(0), [0]);
    assert_eq!(asked(253), [0]);
    assert_eq!(asked(254), [0, 1]);
    assert_eq!(asked(255), [0, 1]);
    assert_eq!(asked(256), [1]);
}
