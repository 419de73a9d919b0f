//! What a beacon node may miss or forget is told again.

use duty::collector::SignatureId;
use duty::runner::SignedDutyMessage;
use test_support::beacon_node::Answer;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences, SignedProposerPreferences};
use types::{Address, Signable, SignatureBytes};

use super::duplicate_instance::Believed;
use super::*;
use crate::committee::blocks::direct_builders::tell_builder;
use crate::committee::submit::submit;
use crate::ledger::scope::DutyScope;
use crate::schedule::reminders::ProposerPrepResender;
use crate::state::duty_fetcher::tests::beacon_node;
use crate::state::preferences::PreferencesCache;

const PREFERENCES: &str = "/eth/v1/validator/proposer_preferences";

fn preferences_for(slot: Slot) -> ProposerPreferences {
    ProposerPreferences {
        dependent_root: Root::repeat_byte(1),
        proposal_slot: slot,
        validator_index: VALIDATOR,
        fee_recipient: Address::repeat_byte(1),
        target_gas_limit: 36_000_000,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_are_offered_until_they_are_taken_and_again_to_a_node_that_may_have_forgotten() {
    let node = beacon_node(public(50)).await;
    node.on(PREFERENCES, Answer::Json(503, r#"{"message":"busy"}"#.to_owned()));
    let world = World::on(chain_of(&TO_GLOAS), &node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    let slot = world.slot.saturating_add(1_000);
    let object = Signable::Preferences(preferences_for(slot));
    let scope = DutyScope {
        slot,
        committee: id(),
        role: RunnerRole::ProposerPreferences,
        validator: Some(VALIDATOR),
    };
    let signed = SignedDutyMessage {
        id: SignatureId { validator: VALIDATOR, root: Root::ZERO },
        object,
        signature: SignatureBytes([1; 96]),
    };
    let duty = ValidatorDuty::without_committee(BeaconRole::ProposerPreferences, public(50), VALIDATOR, slot);
    world.context.ledger.schedule(Epoch(0), id(), &[duty]);
    assert!(submit(&world.context, scope, vec![signed]).await[0].1.is_err());

    node.on(PREFERENCES, Answer::ok(""));
    let refused = node.seen(PREFERENCES).len();
    let reminders = tokio::spawn(
        ProposerPrepResender { context: Arc::clone(&world.context), duty_cache: Arc::default() }.run(),
    );
    node.wait_for(PREFERENCES, refused + 1).await;
    world.context.beacon.tell_again();
    let seen = node.wait_for(PREFERENCES, refused + 2).await;
    assert!(seen.iter().all(|one| one.body == seen[0].body));
    reminders.abort();

    let data_dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(data_dir.path()).unwrap();
    log.write(&world.context.ledger.slot_records(slot).unwrap()).unwrap();
    let restarted = PreferencesCache::from_records(&log.of_slot(slot).unwrap());
    assert!(restarted.take_resubmit_flag());
    assert_eq!(
        (restarted.upcoming_preferences(slot).len(), restarted.upcoming_preferences(slot)),
        (1, world.context.preferences.upcoming_preferences(slot))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_tells_its_beacon_node_the_preferences_that_the_active_machine_signed() {
    let (node, group) = (beacon_node(public(50)).await, Arc::<Believed>::default());
    node.on(PREFERENCES, Answer::ok(""));
    let (mut machines, mut reminders) = (Vec::new(), tokio::task::JoinSet::new());
    for url in [&nobody(), &node.url] {
        let world =
            World::with_lease(chain_of(&TO_GLOAS), url, DoppelgangerHandle::default(), Some(group.clone()))
                .await;
        reminders.spawn(
            ProposerPrepResender { context: Arc::clone(&world.context), duty_cache: Arc::default() }.run(),
        );
        machines.push(world);
    }
    let (active, standby) = (&machines[0], &machines[1]);
    standby.context.beacon.chain().await.unwrap();
    let message = preferences_for(active.slot.saturating_add(1_000));
    let signed = SignedProposerPreferences { message, signature: SignatureBytes([1; 96]) };
    active.context.preferences.insert(signed);

    test_support::until("the beacon node is told", async || !node.seen(PREFERENCES).is_empty()).await;
    assert_eq!(standby.context.preferences.upcoming_preferences(standby.slot), [signed]);
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_are_offered_again_to_a_builder_that_was_not_reached() {
    const PATH: &str = "/eth/v1/validator/builder_preferences";
    let node = beacon_node(public(50)).await;
    let refusal = r#"{"message":"failed","failures":[{"index":0,"message":"builder unreachable"}]}"#;
    node.then(PATH, [Answer::Json(400, refusal.to_owned()), Answer::ok("")]);
    let world = World::on(chain_of(&TO_GLOAS), &node.url, DoppelgangerHandle::default()).await;
    let Context { beacon, clock, .. } = &*world.context;
    beacon.chain().await.unwrap();
    let data = ByteList::new(vec![1]).unwrap();
    let told = beacon::BuilderPreferences {
        proposer_pubkey: public(50),
        url: "https://builder.example".to_owned(),
        auth: BuilderRequestAuth { data, slot: world.slot.saturating_add(1_000) }
            .sign(SignatureBytes([1; 96])),
        max_execution_payment: 0,
    };
    tell_builder(beacon.clone(), Arc::clone(clock), VALIDATOR, "builder".to_owned(), told).await;
    assert_eq!(node.seen(PATH).len(), 2);
}
