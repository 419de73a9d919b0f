//! Clusters of a lower rank hold up no established one, say nothing of the node, and are still served.

use std::collections::BTreeSet;

use duty::FailureReason;
use futures::FutureExt;
use types::Address;

use super::registered::own_validator;
use super::together::{Attester, COUNT, Slate};
use super::unknown_fork::{AHEAD, schedule, world_under};
use super::*;
use crate::committee::messages::broadcast::Broadcaster;
use crate::overview::Overview;
use crate::safety::doppelganger::Candidate;
use crate::schedule::ranking::{PriorityUpdater, preferred_subnets};
use crate::state::directory::{Committee as Listed, OwnValidator};
use crate::state::duty_cache::DutyCache;
use crate::state::ranks::PriorityTier;
use crate::state::ranks::tests::STRANGER;
use crate::state::urgency::{Pace, Urgency, Work};

/// Only the first committee is established. No wait of this world ends by time.
async fn among_unknown_peers() -> Slate {
    let rank = |attester: &Attester| {
        if attester.committee == id() { PriorityTier::Established } else { PriorityTier::Unproven }
    };
    Slate::ranked(COUNT, None, None, rank).await
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_waits_for_the_dead_committees_of_lower_ranks() {
    let mut slate = among_unknown_peers().await;
    slate.attesters.truncate(1);
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(1).await.len(), usize::from(COUNT) - 1);
    assert_eq!(slate.world.context.ledger.duty_counts().submitted, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn newcomers_are_served_and_verified_apart() {
    let slate = among_unknown_peers().await;
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(COUNT).await, []);
    assert_eq!(*slate.world.worker.batches.lock(), [1; COUNT as usize]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_ranked_bad_signature_is_verified_apart_and_costs_its_committee_nothing() {
    let mut world = World::new().await;
    let (host, lower) = (Attester::new(&world, 0), Attester::new(&world, 1));
    let mut duty = host.assignment(&world);
    let keys = [&host, &lower]
        .map(|attester| (attester.index, Arc::new(attester.keys.get(attester.index).unwrap().clone())));
    (duty.keys, duty.lower_ranked) = (Arc::new(keys.into_iter().collect()), [lower.index].into());
    let task = |attester: &Attester, signed| {
        let parts =
            attester.shares.iter().map(|(operator, share)| (*operator, crypto::bls::sign(share, signed)));
        let slot = SignatureId { validator: attester.index, root: Root::ZERO };
        duty::RecombineTask { id: slot, parts: parts.take(3).collect() }
    };
    let tasks = vec![task(&host, Root::ZERO), task(&lower, Root::repeat_byte(1))];
    let (mut run, interpreter) = (DutyRun::new(id(), duty), &mut world.committee.interpreter);
    interpreter
        .run_effect(&mut run, Effect::Recombine { stage: duty::Stage::Post, tasks }, InputOrigin::default())
        .await;
    for _ in 0..2 {
        let (CommitteeEvent::Answer { input, .. } | CommitteeEvent::BatchRecombined { input, .. }) =
            world.inbox.recv().await.unwrap()
        else {
            panic!("it is an answer")
        };
        assert!(matches!(&input, Input::Recombined { results, .. } if results.len() == 1));
        interpreter.unbatch_on_bad_signature(world.slot, &input, &run.duty.lower_ranked);
    }
    interpreter.run_effect(&mut run, Effect::BeginConsensus, InputOrigin::default()).await;
    assert!(run.reservations.recombining.is_some(), "it still shares its verification");
}

/// The operators of the lower-ranked committee.
fn theirs(world: &World) -> Vec<OperatorId> {
    vec![world.own, OperatorId(11), OperatorId(12), OperatorId(13)]
}

/// The world's validator, and since a moment ago a new owner's, number 51, in a committee on another subnet.
struct Joined {
    world: World,
    ranking: PriorityUpdater,
    serve_last: watch::Sender<BTreeSet<Address>>,
    theirs: CommitteeId,
}

impl Joined {
    async fn new() -> Self {
        let world = world_under(AHEAD).await;
        let (context, members) = (&world.context, theirs(&world));
        let (mut directory, theirs) =
            (RegistrySnapshot::clone(&context.directory.load()), CommitteeId::of(&members));
        let (public_key, joined) = (public(51), Some(1));
        let own =
            OwnValidator { public_key, owner: STRANGER, committee: theirs, joined, ..own_validator(&world) };
        directory.own.insert(public_key, Arc::new(own));
        directory.committees.insert(theirs, Arc::new(Listed { id: theirs, members, ..listed(&world.rsa) }));
        (directory.operator, directory.has_several_owners) = (Some(world.own), true);
        context.directory.store(Arc::new(directory));
        let known = context.statuses.get(&public(50)).unwrap();
        context.statuses.add(&[beacon::Validator { public_key, index: ValidatorIndex(8), ..known }]);
        let serve_last = watch::Sender::new(BTreeSet::new());
        let mut ranking = PriorityUpdater::new(serve_last.subscribe());
        ranking.update(context, world.slot.saturating_sub(20)).await;
        Self { world, ranking, serve_last, theirs }
    }

    /// Both have attested so many slots ago, with success or without.
    async fn attested(&mut self, ago: u64, are_submitted: [bool; 2]) {
        let (context, slot) = (&self.world.context, self.world.slot.saturating_sub(ago));
        for ((committee, key, index), is_submitted) in
            [(id(), 50, 7), (self.theirs, 51, 8)].into_iter().zip(are_submitted)
        {
            let duty = ValidatorDuty::without_committee(
                BeaconRole::Attester,
                public(key),
                ValidatorIndex(index),
                slot,
            );
            context.ledger.schedule(context.clock.rules().network.epoch_of(slot), committee, &[duty]);
            context.monitors.quorums.record_duty(committee, slot);
            if is_submitted {
                context.monitors.quorums.mark_seen(committee, &members(), slot);
                context.monitors.quorums.record_decision(committee, slot);
                context.ledger.end_duty(
                    slot,
                    ValidatorIndex(index),
                    BeaconRole::Attester,
                    DutyEnd::Submitted,
                );
            }
        }
        self.ranking.update(context, slot.saturating_add(2)).await;
    }

    /// The codes of the committees' reasons, so many slots ago.
    fn judged(&self, ago: u64) -> Vec<health::Code> {
        let context = &self.world.context;
        let sources = crate::monitor::committee_watch::HealthInputs {
            rules: &context.clock.rules().network,
            directory: &context.directory.load(),
            statuses: &context.statuses,
            quorums: &context.monitors.quorums,
            ledger: &context.ledger,
        };
        context.monitors.committees.update_health(sources, self.world.slot.saturating_sub(ago));
        self.overview().status().committee_problems().iter().map(health::Reason::code).collect()
    }

    fn rank(&self) -> PriorityTier {
        self.world.context.ranks.table().committee_priority(self.theirs)
    }

    fn overview(&self) -> Overview {
        let context = &self.world.context;
        Overview {
            clock: Arc::clone(&context.clock),
            directory: Arc::clone(&context.directory),
            statuses: context.statuses.clone(),
            duty_cache: Arc::default(),
            ledger: Arc::clone(&context.ledger),
            journal: context.journal.clone(),
            log: DutyLog::open(tempfile::tempdir_in(&self.world._data_dir).unwrap().keep().as_path())
                .unwrap(),
            monitors: Arc::clone(&context.monitors),
            doppelganger: context.doppelganger.clone(),
            freshness: context.freshness.clone(),
            verdicts: Default::default(),
            drops: DropCounters::default(),
            findings: Default::default(),
            signing: Some(Arc::clone(context)),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_and_the_setting_give_ranks_subnets_and_costs() {
    let mut joined = Joined::new().await;
    let (context, slot) = (Arc::clone(&joined.world.context), joined.world.slot);
    let subnets = || preferred_subnets(&context, &context.directory.load(), slot);
    let ours = SubnetId::of(context.clock.rules().network.fork_at(slot), &members());
    joined.attested(9, [true, false]).await;
    joined.attested(8, [true, true]).await;
    assert_eq!((joined.rank(), subnets()), (PriorityTier::Unproven, [ours].into()));
    joined.attested(7, [true, true]).await;
    assert_eq!((joined.rank(), subnets()), (PriorityTier::Established, [].into()));
    joined.serve_last.send_replace([STRANGER].into());
    joined.attested(6, [true, true]).await;
    assert_eq!((joined.rank(), subnets()), (PriorityTier::Last, [ours].into()));
    let cost = joined.overview().costs_by_owner()[&STRANGER];
    assert_eq!((cost.duties, cost.failed_votes), (4, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_committee_is_a_note_while_another_works_also_one_that_seldom_attests() {
    use health::Code::{CommitteeNoQuorum, NoCommitteeWorks};
    let mut joined = Joined::new().await;
    let (context, now) = (Arc::clone(&joined.world.context), joined.world.slot);
    let theirs = |ago| context.monitors.quorums.record_duty(joined.theirs, now.saturating_sub(ago));
    [20, 19].into_iter().for_each(theirs);
    assert_eq!(joined.judged(11), [CommitteeNoQuorum], "the own one has had no duty yet");
    joined.attested(11, [true, false]).await;
    assert_eq!(joined.judged(9), [CommitteeNoQuorum]);
    assert_eq!(joined.overview().committee_health().1.get(joined.theirs).unwrap().owners, [STRANGER]);
    context.record_committee_duty_result(now, joined.theirs, DutyEnd::Failed(FailureReason::NoProposal));
    assert_eq!(context.monitors.results.summarise(now, 8).judged, 0, "its failures say nothing of the node");
    for ago in [9, 8] {
        joined.attested(ago, [false, false]).await;
    }
    assert_eq!(joined.judged(0), [CommitteeNoQuorum, CommitteeNoQuorum, NoCommitteeWorks]);
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_committees_make_no_obstacle_no_verdict_and_no_silent_subnet() {
    let mut joined = Joined::new().await;
    for ago in [15, 14, 13] {
        joined.attested(ago, [false, false]).await;
    }
    let (context, now) = (&joined.world.context, joined.world.slot);
    let fork = context.clock.rules().network.fork_at(now);
    let is_due = || joined.overview().subnet_activity(fork).values().any(|subnet| subnet.due.is_some());
    assert!(joined.judged(0).contains(&health::Code::NoCommitteeWorks) && is_due());
    joined.overview().set_muted_committees(Arc::new([id(), joined.theirs].into()));
    assert_eq!((joined.judged(0), is_due()), (vec![health::Code::CommitteeAcknowledged; 2], false));
    context.record_committee_duty_result(now, id(), DutyEnd::Failed(FailureReason::NoProposal));
    assert_eq!(context.monitors.results.summarise(now, 8).judged, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_failures_of_lower_ranks_count_only_while_nothing_is_completed() {
    for is_working in [true, false] {
        let mut joined = Joined::new().await;
        joined.attested(3, [is_working, false]).await;
        let (world, mut duty) = (&joined.world, Attester::new(&joined.world, 1).assignment(&joined.world));
        duty.rank = PriorityTier::Unproven;
        world.context.report_duty_health(
            &DutyRun::new(joined.theirs, duty),
            DutyEnd::Failed(FailureReason::NoProposal),
        );
        assert_eq!(world.context.monitors.results.summarise(world.slot, 8).judged, u64::from(!is_working));
    }
}

#[tokio::test]
async fn a_lower_ranked_duty_begins_when_the_established_one_is_through() {
    let joined = Joined::new().await;
    let (context, slot) = (&joined.world.context, joined.world.slot);
    let duty = |(key, index)| beacon::AttesterDuty {
        public_key: public(key),
        validator_index: ValidatorIndex(index),
        slot,
        committee_index: CommitteeIndex(0),
        committee_length: 4,
        committees_at_slot: 1,
        validator_committee_index: 0,
    };
    let (duties, duty_cache) = ([(51, 8), (50, 7)].map(duty).into(), DutyCache::default());
    let duties = beacon::AttesterDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties };
    duty_cache.put_attesters(context.clock.rules().network.epoch_of(slot), BTreeSet::new(), duties);
    let mut schedule = schedule(&joined.world, duty_cache);
    let mut inboxes = [id(), joined.theirs].map(|committee| {
        let (sender, inbox) = mpsc::channel(MAILBOX_CAPACITY);
        schedule.routes.insert_mailbox(committee, Mailbox::new(sender));
        inbox
    });
    let votes = schedule.prepare_slot_duties(slot).await;
    let mut letters = || inboxes.each_mut().map(|inbox| std::iter::from_fn(|| inbox.try_recv().ok()).count());
    letters();
    tokio::time::pause();
    let mut beginning = Box::pin(schedule.begin_by_priority(slot, votes, StartTrigger::CLOCK));
    assert!((&mut beginning).now_or_never().is_none());
    assert_eq!(letters(), [1, 0]);
    context.precedence.mark_attesting_ended(slot, id());
    assert!(beginning.now_or_never().is_some());
    assert_eq!(letters(), [0, 1]);
}

/// A remote signer is slow, and a new owner has hundreds of selection proofs, registrations or exits to sign.
#[tokio::test(flavor = "multi_thread")]
async fn a_newcomers_attestation_does_not_queue_behind_other_duties() {
    let joined = Joined::new().await;
    let (world, mut duty) = (&joined.world, Attester::new(&joined.world, 1).assignment(&joined.world));
    let precedence = &world.context.precedence;
    let other_duty = Urgency { pace: Pace::Soon, rank: PriorityTier::Unproven };
    let _signing = [precedence.acquire_permit(other_duty).await, precedence.acquire_permit(other_duty).await];
    duty.rank = PriorityTier::Unproven;
    let run = DutyRun::new(joined.theirs, duty);
    let said = world.said_in(run.id, QbftMessageType::Prepare, [world.own], Vec::new());
    let CommitteeEvent::Message { message, .. } = said else { panic!("it is a message") };
    let message = qbft::UnsignedMessage { message: message.ssv_message, full_data: qbft::Value::empty() };
    let broadcaster = Broadcaster::new(joined.theirs, Arc::clone(&world.context));
    let sending = broadcaster.broadcast(vec![OutgoingMsg::new(&run, message, Work::Other)]);
    let sent = tokio::time::timeout(Duration::from_secs(20), sending).await;
    assert_eq!(sent.ok().map(|sent| sent.len()), Some(1));
}

/// A lower-ranked committee's operators can decide on what this node does not sign.
#[tokio::test(flavor = "multi_thread")]
async fn a_signature_withheld_from_a_lower_rank_says_nothing_of_a_node_that_works() {
    for rank in [PriorityTier::Established, PriorityTier::Unproven] {
        let mut joined = Joined::new().await;
        joined.attested(3, [true, false]).await;
        let (world, unarmed) = (&mut joined.world, ValidatorIndex(100));
        let mut run = DutyRun::new(id(), ScheduledDuty { rank, ..Attester::new(world, 0).assignment(world) });
        let data =
            types::beacon::AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
        let object = types::Signable::Attestation(data);
        let tasks = vec![duty::runner::SignTask { public_key: public(60), validator: unarmed, object }];
        let request = duty::SignRequest { slot: world.slot, tasks };
        world
            .committee
            .interpreter
            .run_effect(&mut run, Effect::SignCommitteeDuty(request), InputOrigin::default())
            .await;
        world.inbox.recv().await.unwrap();
        let failed = world.context.monitors.results.summarise(world.slot, 8).failed_here;
        assert_eq!(failed, u64::from(rank == PriorityTier::Established), "{rank:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_in_the_doppelganger_check_is_a_note_while_others_sign() {
    let mut joined = Joined::new().await;
    for rank in [PriorityTier::Unproven, PriorityTier::Established] {
        assert_eq!(joined.rank(), rank);
        for (cleared, is_note) in [(None, false), (Some(8), false), (Some(7), true)] {
            let watch = DoppelgangerHandle::new(true);
            let candidate = |index| Candidate { index, ..Default::default() };
            let now = joined.overview().clock.epoch();
            watch.lock().update(now, &[7, 8].map(ValidatorIndex).map(candidate));
            cleared.into_iter().for_each(|index| watch.lock().record_quorum(ValidatorIndex(index), now));
            let status = Overview { doppelganger: watch, ..joined.overview() }.status();
            let report = health::judge(status.readiness_problems(3), health::Role::Operator);
            assert_eq!(
                (
                    report.has(health::Code::DoppelgangerNewcomers),
                    report.has(health::Code::DoppelgangerCheck)
                ),
                (is_note, !is_note),
                "{cleared:?}"
            );
        }
        joined.attested(8, [true, true]).await;
        joined.attested(7, [true, true]).await;
    }
}
