//! Committees that attest in one slot share commits, verifications and requests, and a bad one costs the
//! others nothing.

use crypto::{bls, shamir};
use duty::RecombineTask;
use journal::Outcome;
use test_support::beacon_node::{Answer, FakeNode, PATH_ATTESTATIONS, Seen};
use test_support::until;
use tokio::time::Instant;
use types::beacon::AttestationData;
use types::{PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, SignatureBytes};

use super::unknown_fork::{AHEAD, prepare_an_attestation, world_under};
use super::*;
use crate::committee::consensus::starts::record_consensus_starts;
use crate::committee::signing::recombiner::RecombineJob;
use crate::pool::Priority;
use crate::state::duty_fetcher::tests::beacon_node;
use crate::state::ranks::PriorityTier;

pub(super) const COUNT: u8 = 8;
/// The validator of the committee that a test spoils.
const BAD: ValidatorIndex = ValidatorIndex(103);

/// A validator with a committee of its own. All committees have the world's operators; the first has the
/// world's name too.
pub(super) struct Attester {
    pub index: ValidatorIndex,
    pub committee: CommitteeId,
    run: DutyId,
    signer: vault::SignerId,
    pub shares: BTreeMap<OperatorId, SecretKey>,
    pub keys: Arc<CommitteeKeys>,
}

impl Attester {
    pub(super) fn new(world: &World, number: u8) -> Self {
        let (index, key) = (ValidatorIndex(100 + u64::from(number)), 60 + number);
        let committee = if number == 0 { id() } else { CommitteeId([number; 32]) };
        let shares = shamir::split(&secret(key), &members(), 3, &mut rand::rng()).unwrap();
        let shares: BTreeMap<_, _> = shares.into_iter().map(|share| (share.operator, share.secret)).collect();
        let public_shares = shares.iter().map(|(operator, share)| (*operator, share.public_key().to_bytes()));
        let keys = Arc::new(ValidatorKeys::parse(&public(key), public_shares).unwrap());
        let domain = world.context.clock.rules().network.domain_at(world.slot);
        Self {
            index,
            committee,
            run: DutyId {
                slot: world.slot,
                message_id: MessageId::committee(domain, RunnerRole::Committee, &committee),
            },
            signer: vault::SignerId {
                validator: public(key),
                share: shares[&world.own].public_key().to_bytes(),
            },
            keys: Arc::new(std::iter::once((index, keys)).collect()),
            shares,
        }
    }

    fn arm(&mut self, world: &World) {
        let epoch = world.context.clock.rules().network.epoch_of(world.slot);
        let floor = WatermarkFloor::new_final(epoch.saturating_sub(3), epoch.saturating_sub(1), world.slot);
        let vault::SignerId { validator, share } = self.signer;
        let secret = self.shares.remove(&world.own).unwrap();
        world
            .vault
            .load_shares(vec![SecretShare { validator, share, secret }], floor, vault::LoadReason::Anew)
            .unwrap();
    }

    pub(super) fn assignment(&self, world: &World) -> ScheduledDuty {
        let mut setup = world.setup(Arc::clone(&self.keys));
        setup.common.committee_id = self.committee;
        world.assignment_of(setup, self.index, self.signer)
    }

    /// The partial signature of another operator; a lie is over something else than it says.
    fn part(&self, world: &World, signer: OperatorId, is_lie: bool) -> CommitteeEvent {
        let data = AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
        let signing_root =
            types::Signable::Attestation(data).signing_root(data.slot, world.context.clock.rules());
        let partial_signature =
            bls::sign(&self.shares[&signer], if is_lie { Root::ZERO } else { signing_root });
        let entry =
            PartialSignatureMessage { partial_signature, signing_root, signer, validator_index: self.index };
        let (msg_type, messages) = (PartialSignatureType::PostConsensus, List::new(vec![entry]).unwrap());
        let data = PartialSignatureMessages { msg_type, slot: world.slot, messages }.as_ssz_bytes();
        world.signed(self.run, MsgType::PartialSignature, data, [signer], Vec::new())
    }
}

pub(super) struct Slate {
    pub world: World,
    node: FakeNode,
    pub attesters: Vec<Attester>,
    mailboxes: Vec<Mailbox>,
    /// Commits of the slashing protection database before the slot.
    before: u64,
}

impl Slate {
    /// Committees whose attestations have begun. The share of `unarmed` cannot sign, and `apart` has had a
    /// bad signature before.
    async fn begun(count: u8, unarmed: Option<ValidatorIndex>, apart: Option<ValidatorIndex>) -> Self {
        Self::ranked(count, unarmed, apart, |_| PriorityTier::Established).await
    }

    /// The same with a rank for each.
    pub(super) async fn ranked(
        count: u8,
        unarmed: Option<ValidatorIndex>,
        apart: Option<ValidatorIndex>,
        rank: impl Fn(&Attester) -> PriorityTier,
    ) -> Self {
        let node = beacon_node(public(50)).await;
        let world = World::beside(&node.url, DoppelgangerHandle::default()).await;
        let (context, slot) = (&world.context, world.slot);
        context.beacon.chain().await.unwrap();
        let mut attesters: Vec<_> = (0..count).map(|number| Attester::new(&world, number)).collect();
        attesters
            .iter_mut()
            .filter(|attester| Some(attester.index) != unarmed)
            .for_each(|attester| attester.arm(&world));
        let before = world.vault.history_version().generation.0;
        let mut duties: Vec<_> = attesters
            .iter()
            .map(|attester| ScheduledDuty { rank: rank(attester), ..attester.assignment(&world) })
            .collect();
        let named = attesters.iter().map(|attester| attester.committee).zip(&mut duties);
        record_consensus_starts(&context.signer, slot, Some(0), named.collect()).await;
        // However late in the slot it is, the attestations wait for each other.
        let _early = [context.batches.signing.reservations(), context.batches.recombining.reservations()]
            .map(|guests| guests.reserve(slot, far()));
        let mut mailboxes = Vec::new();
        for (attester, duty) in attesters.iter().zip(duties) {
            let (sender, inbox) = mpsc::channel(MAILBOX_CAPACITY);
            let mailbox = Mailbox::new(sender);
            let mut committee = CommitteeTask::new(attester.committee, Arc::clone(context), &mailbox);
            if Some(attester.index) == apart {
                let failed = SignatureId { validator: attester.index, root: Root::ZERO };
                let results = vec![duty::RecombineResult { id: failed, result: Err(Vec::new()) }];
                let input = Input::Recombined { stage: duty::Stage::Post, results };
                committee.interpreter.unbatch_on_bad_signature(slot.saturating_sub(1), &input, &[].into());
            }
            let view = Input::AttestationData(Some(LocalAttestationData::with_all_watermarks(
                world.beacon_vote(),
                Vec::new(),
            )));
            let begin = CommitteeEvent::Begin(vec![attester.run], StartTrigger::CLOCK);
            let view = CommitteeEvent::Answer { id: attester.run, input: view };
            committee
                .handle_events([CommitteeEvent::Prepare { slot, duties: vec![duty] }, begin, view])
                .await;
            tokio::spawn(committee.run(inbox));
            mailboxes.push(mailbox);
        }
        Self { world, node, attesters, mailboxes, before }
    }

    /// One committee after the other decides, and so many other operators sign; one of them lies about the
    /// validator `lied_of`.
    pub(super) async fn decide(&self, signers: usize, lied_of: Option<ValidatorIndex>) {
        let world = &self.world;
        let others = || members().into_iter().filter(|operator| *operator != world.own);
        for (attester, mailbox) in self.attesters.iter().zip(&self.mailboxes) {
            mailbox
                .send(world.said_in(
                    attester.run,
                    QbftMessageType::Commit,
                    others(),
                    world.beacon_vote().as_ssz_bytes(),
                ))
                .await;
            for (number, signer) in others().take(signers).enumerate() {
                mailbox
                    .send(attester.part(world, signer, number == 0 && Some(attester.index) == lied_of))
                    .await;
            }
        }
    }

    /// Waits until so many duties have ended; returns the validators that are not submitted.
    pub(super) async fn not_submitted(&self, ended: u8) -> Vec<(ValidatorIndex, Outcome)> {
        let ledger = &self.world.context.ledger;
        let has_ended =
            async || ledger.duty_counts().submitted + ledger.duty_counts().failed >= u64::from(ended);
        until("the end of the votes", has_ended).await;
        let records = ledger.slot_records(self.world.slot).unwrap().into_iter();
        let outcomes = records.map(|record| (record.validator_index, record.outcome));
        outcomes.filter(|(_, outcome)| *outcome != Outcome::Submitted).collect()
    }

    /// Commits of the slashing protection database, verified batches and requests.
    fn work(&self) -> (u64, usize, usize) {
        let commits = self.world.vault.history_version().generation.0 - self.before;
        (commits, self.world.worker.batches.lock().len(), self.node.seen(PATH_ATTESTATIONS).len())
    }
}

fn far() -> Instant {
    Instant::now() + Duration::from_secs(3_600)
}

/// The index of the bad validator's attestation in a request.
fn place_of_bad(seen: &Seen) -> Option<usize> {
    let body = String::from_utf8_lossy(&seen.body);
    body.split(r#""attester_index":"#).skip(1).position(|rest| rest.starts_with(&format!("\"{BAD}\"")))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_attestations_of_a_slot_cost_two_commits_one_verification_and_one_request() {
    let slate = Slate::begun(COUNT, None, None).await;
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(COUNT).await, []);
    assert_eq!(slate.work(), (2, 1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_schedule_records_a_slot_and_all_its_starts_in_one_commit() {
    let world = world_under(AHEAD).await;
    let before = world.vault.history_version().generation.0;
    prepare_an_attestation(&world).await;
    assert_eq!(world.vault.last_send_slot().unwrap(), Some(world.slot));
    assert_eq!(world.vault.last_consensus_slot_of(id(), RunnerRole::Committee).unwrap(), Some(world.slot));
    assert_eq!(world.vault.history_version().generation.0, before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_counts_as_recorded_once_and_never_after_a_failed_write() {
    let world = World::new().await;
    let is_recorded = async |number| {
        let attester = Attester::new(&world, number);
        let mut duty = attester.assignment(&world);
        record_consensus_starts(
            &world.context.signer,
            world.slot,
            None,
            vec![(attester.committee, &mut duty)],
        )
        .await;
        duty.is_start_recorded
    };
    assert_eq!([is_recorded(1).await, is_recorded(1).await], [true, false]);
    world.broken.store(true, std::sync::atomic::Ordering::SeqCst);
    assert!(!is_recorded(2).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_that_is_refused_neither_fails_nor_holds_the_others() {
    let slate = Slate::begun(COUNT, Some(BAD), None).await;
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(COUNT - 1).await, [(BAD, Outcome::Running)]);
    assert_eq!(slate.work(), (2, 1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_partial_signature_is_its_committees_alone() {
    let slate = Slate::begun(COUNT, None, None).await;
    slate.decide(2, Some(BAD)).await;
    assert_eq!(slate.not_submitted(COUNT - 1).await, [(BAD, Outcome::Running)]);
    assert_eq!(slate.work(), (2, 1, 1));
    let records = slate.world.context.ledger.slot_records(slate.world.slot).unwrap();
    let blaming = records.iter().filter(|record| !record.bad_partial_signatures.is_empty());
    assert_eq!(blaming.map(|record| record.validator_index).collect::<Vec<_>>(), [BAD]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committee_that_had_a_bad_signature_is_verified_by_itself() {
    let slate = Slate::begun(COUNT, None, Some(BAD)).await;
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(COUNT).await, []);
    let mut batches = slate.world.worker.batches.lock().clone();
    batches.sort_unstable();
    assert_eq!(batches, [1, usize::from(COUNT) - 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_that_the_beacon_node_refuses_fails_alone_whether_it_is_named_or_not() {
    for (is_named, requests) in [(true, 1), (false, 1 + usize::from(COUNT))] {
        let slate = Slate::begun(COUNT, None, None).await;
        let answer = move |seen: &Seen| match place_of_bad(seen) {
            None => Answer::ok(""),
            Some(place) if is_named => Answer::Json(
                400,
                format!(
                    r#"{{"message":"no","failures":[{{"index":{place},"message":"invalid signature"}}]}}"#
                ),
            ),
            Some(_) => Answer::Json(400, r#"{"message":"invalid signature"}"#.to_owned()),
        };
        slate.node.on(PATH_ATTESTATIONS, Answer::By(Arc::new(answer)));
        slate.decide(2, None).await;
        assert_eq!(slate.not_submitted(COUNT).await, [(BAD, Outcome::Failed)]);
        assert_eq!(slate.work(), (2, 1, requests));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_that_makes_the_request_fail_fails_alone() {
    let slate = Slate::begun(COUNT, None, None).await;
    let answer = |seen: &Seen| Answer::Json(place_of_bad(seen).map_or(200, |_| 500), "{}".to_owned());
    slate.node.on(PATH_ATTESTATIONS, Answer::By(Arc::new(answer)));
    slate.decide(2, None).await;
    assert_eq!(slate.not_submitted(COUNT).await, [(BAD, Outcome::Failed)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn attestations_that_met_a_syncing_node_are_submitted_again() {
    let slate = Slate::begun(1, None, None).await;
    slate.node.then(PATH_ATTESTATIONS, [Answer::Json(503, "{}".to_owned()), Answer::ok("")]);
    slate.decide(2, None).await;
    until("they are offered again", async || slate.node.seen(PATH_ATTESTATIONS).len() == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn our_signature_is_published_even_if_the_others_have_completed_the_duty() {
    let mut slate = Slate::begun(1, None, None).await;
    let mut witness = Witness::of(&mut slate.world).await;
    let late = slate.world.context.batches.signing.reservations().reserve(slate.world.slot, far());
    slate.decide(3, None).await;
    assert_eq!(slate.not_submitted(1).await, []);
    assert_eq!(slate.work(), (1, 1, 1), "nothing is signed yet");
    drop(late);
    let published =
        async { while witness.next().await.unwrap().ssv_message.msg_type != MsgType::PartialSignature {} };
    tokio::time::timeout(Duration::from_secs(120), published).await.unwrap();
}

/// One batch gives up on an operator after four bad parts.
#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_lies_in_many_committees_still_counts_where_it_does_not() {
    let (world, root) = (World::new().await, Root::repeat_byte(1));
    let parts = |number| {
        let attester = Attester::new(&world, number);
        let part = |(operator, share): (&OperatorId, &SecretKey)| -> (OperatorId, SignatureBytes) {
            let is_lie = *operator == OperatorId(1) && number < COUNT - 1;
            (*operator, bls::sign(share, if is_lie { Root::ZERO } else { root }))
        };
        let slot = SignatureId { validator: attester.index, root };
        let tasks =
            vec![RecombineTask { id: slot, parts: attester.shares.iter().take(3).map(part).collect() }];
        RecombineJob { committee: attester.committee, keys: attester.keys, tasks }
    };
    let mut results = world.worker.recombine((0..COUNT).map(parts).collect(), Priority::First).await.unwrap();
    assert!(results.pop().unwrap()[0].result.is_ok());
    assert!(results.iter().all(|results| results[0].result == Err(vec![OperatorId(1)])));
}
