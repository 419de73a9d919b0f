//! A fork of the beacon chain that this program does not know: no duty of it begins, and the ledger says why.

use beacon::{AttesterDuties, AttesterDuty, ProposerDuties, ProposerDuty, Validator, ValidatorStatus};
use journal::Outcome;
use test_support::beacon_node::{PATH_SPEC, PATH_SYNCING, report, spec_with_heze};

use super::registered::own_validator;
use super::*;
use crate::committee::routes::Mailboxes;
use crate::schedule::DutyScheduler;
use crate::schedule::begun_preferences::StartedPreferences;
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::state::duty_cache::DutyCache;
use crate::state::duty_fetcher::tests::{STRANGER, beacon_node};

/// The epoch of every world's chain lies between these.
const BEGUN: u64 = 1;
pub(super) const AHEAD: u64 = 1_000_000;

/// A world in Gloas whose validator is at work, when the beacon node has Heze from this epoch on.
pub(super) async fn world_under(heze: u64) -> World {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let node = beacon_node(STRANGER).await;
    node.on(PATH_SPEC, spec_with_heze(heze));
    node.on(PATH_SYNCING, report(1_000, 0, &[]));
    let world = World::on(chain_of(&TO_GLOAS), &node.url, DoppelgangerHandle::default()).await;
    let context = &world.context;
    context.beacon.chain().await.unwrap();
    let mut directory = RegistrySnapshot::clone(&context.directory.load());
    directory.own.insert(public(50), Arc::new(own_validator(&world)));
    context.directory.store(Arc::new(directory));
    context.statuses.add(&[Validator {
        public_key: public(50),
        index: VALIDATOR,
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }]);
    world
}

pub(super) fn schedule(world: &World, duty_cache: DutyCache) -> DutyScheduler {
    DutyScheduler {
        context: Arc::clone(&world.context),
        duty_cache: Arc::new(duty_cache),
        routes: Arc::new(Mailboxes::default()),
        heads: tokio::sync::watch::channel(None).1,
        changes: FeeRecipientChanges::new(tokio::sync::broadcast::channel(1).1),
        preferences: StartedPreferences::default(),
        searcher: None,
        used: Default::default(),
    }
}

/// The record of a committee duty that is due when the beacon node has Heze from this epoch on, and how many
/// committee duties wait for their start.
async fn attestation_under(heze: u64) -> (journal::DutyRecord, usize) {
    let (records, votes) = prepare_an_attestation(&world_under(heze).await).await;
    (records.into_iter().find(|record| record.role == journal::DutyRole::Attester).unwrap(), votes)
}

/// The records of a slot in which the validator attests, and how many committee duties wait for their start.
pub(super) async fn prepare_an_attestation(world: &World) -> (Vec<journal::DutyRecord>, usize) {
    let (context, slot) = (&world.context, world.slot);
    let duty = AttesterDuty {
        public_key: public(50),
        validator_index: VALIDATOR,
        slot,
        committee_index: CommitteeIndex(0),
        committee_length: 4,
        committees_at_slot: 1,
        validator_committee_index: 0,
    };
    let duties =
        AttesterDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties: vec![duty] };
    let duty_cache = DutyCache::default();
    duty_cache.put_attesters(context.clock.rules().network.epoch_of(slot), [VALIDATOR].into(), duties);
    // The committee ends its duties with the last sender to its mailbox: the schedule must outlive the look
    // at the ledger.
    let mut schedule = schedule(world, duty_cache);
    let votes = schedule.prepare_slot_duties(slot).await;
    let records = context.ledger.slot_records(slot).unwrap();
    drop(schedule);
    (records, votes.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_duty_of_an_unknown_fork_begins_and_the_books_say_why() {
    let (record, votes) = attestation_under(BEGUN).await;
    assert_eq!((record.outcome, votes), (Outcome::Failed, 0));
    let why = record.beacon_answer.unwrap();
    assert!(why.contains("heze") && why.contains("upgrade Capstan"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn duties_go_on_until_it_begins() {
    let (record, votes) = attestation_under(AHEAD).await;
    assert_eq!((record.outcome, record.beacon_answer, votes), (Outcome::Running, None, 1));
}

/// Preferences are signed ahead of their proposals, under the fork of these.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_signed_ahead_for_a_fork_that_is_unknown() {
    let world = world_under(AHEAD).await;
    world.registry.send_modify(|status| {
        status.block_time = Some(u64::MAX);
        status.recipients = Arc::new([].into_iter().collect());
    });
    let network = &world.context.clock.rules().network;
    let duty_cache = DutyCache::default();
    let proposals = [AHEAD - 1, AHEAD].map(|epoch| {
        let slot = network.first_slot(Epoch(epoch));
        let duties = vec![ProposerDuty { public_key: public(50), validator_index: VALIDATOR, slot }];
        let duties = ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties };
        duty_cache.put_preference_duties(Epoch(epoch), duties);
        slot
    });
    schedule(&world, duty_cache).prepare_slot_duties(world.slot).await;
    let is_told = proposals.map(|slot| world.context.ledger.slot_records(slot).is_some());
    assert_eq!(is_told, [true, false]);
}
