//! A dry run for operator 1 of four, with one validator. Messages and our attestation data are given, so
//! nothing here waits for time.

use arc_swap::ArcSwap;
use beacon::{ProposerDuties, ProposerDuty, Validator, ValidatorStatus};
use duty::runner::SignTask;
use duty::{AnyBeaconVote, LocalAttestationData};
use journal::DutyLog;
use types::beacon::{AttestationData, ValidatorRegistration};
use types::message::full_data_root;
use types::signing::signing_root;
use types::{
    Address, BeaconDomainType, BeaconRole, BeaconVote, ByteList, Checkpoint, CommitteeIndex, Encode, List,
    MessageId, MsgType, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType,
    PublicKeyBytes, QbftMessage, QbftMessageType, Root, Round, Signable, SignatureBytes, SignedSsvMessage,
    SsvMessage, TreeHash, ValidatorDuty,
};
use validation::Content;

use super::*;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::tests::submitted::in_form_of_phase0;
use crate::committee::tests::{TO_GLOAS, chain, chain_of, unreachable_beacon};
use crate::ledger::Ledger;
use crate::ledger::journal_writer::JournalWriter;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::tests::registry_synced_to;
use crate::safety::signing_guards::tests::{HEAD, move_on_a_thin_chain, with_optimistic_head};
use crate::state::directory::{Committee, RegistryEntry};

const COMMITTEE: CommitteeId = CommitteeId([3; 32]);
const VALIDATOR: ValidatorIndex = ValidatorIndex(7);
const SLOT: Slot = Slot(9);

fn id_of(role: RunnerRole, key: &PublicKeyBytes) -> MessageId {
    let domain = chain().network.domain_at(SLOT);
    if role.is_committee_role() {
        MessageId::committee(domain, role, &COMMITTEE)
    } else {
        MessageId::validator(domain, role, key)
    }
}

fn receive(
    collector: &mut DecisionCollector,
    role: RunnerRole,
    signers: &[u64],
    content: &Content,
    value: &[u8],
) {
    let msg_id = id_of(role, &PublicKeyBytes([1; 48]));
    let message = SignedSsvMessage {
        signatures: List::empty(),
        operator_ids: List::new(signers.iter().copied().map(OperatorId).collect::<Vec<_>>()).unwrap(),
        ssv_message: SsvMessage { msg_type: MsgType::Consensus, msg_id, data: ByteList::empty() },
        full_data: ByteList::new(value.to_vec()).unwrap(),
    };
    collector.on_message((&message, content), (COMMITTEE, 3), 40);
}

fn step(msg_type: QbftMessageType, round: u64, value: &[u8]) -> Content {
    Content::Consensus(QbftMessage {
        msg_type,
        height: SLOT,
        round: Round(round),
        identifier: ByteList::empty(),
        root: full_data_root(value),
        data_round: Round(0),
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
    })
}

fn bundle(msg_type: PartialSignatureType, slot: Slot, validator: u64) -> Content {
    let one = PartialSignatureMessage {
        partial_signature: SignatureBytes([0; 96]),
        signing_root: Root::repeat_byte(5),
        signer: OperatorId(1),
        validator_index: ValidatorIndex(validator),
    };
    Content::PartialSignatures(PartialSignatureMessages {
        msg_type,
        slot,
        messages: List::new(vec![one]).unwrap(),
    })
}

#[test]
fn a_decision_is_the_commits_of_a_quorum_in_one_round_with_their_value_and_is_told_once() {
    let mut collector = DecisionCollector::new(OperatorId(1));
    let mut decisions = collector.start_slot(SLOT);
    let mut say = |signers: &[u64], kind, round, about: &[u8], value: &[u8]| {
        receive(&mut collector, RunnerRole::Committee, signers, &step(kind, round, about), value);
        decisions.try_recv().ok().map(|decision| (decision.round, decision.value))
    };
    let (commit, proposal) = (QbftMessageType::Commit, QbftMessageType::Proposal);
    assert_eq!(say(&[1], proposal, 1, b"a", b"a"), None);
    assert_eq!(say(&[1, 2], commit, 1, b"a", b""), None);
    assert_eq!(say(&[2], commit, 1, b"a", b""), None, "an operator counts once");
    assert_eq!(say(&[3], QbftMessageType::Prepare, 1, b"a", b""), None);
    assert_eq!(say(&[3], commit, 2, b"a", b""), None, "another round");
    assert_eq!(say(&[1, 2, 4], commit, 3, b"b", b"not b"), None, "the value is not known yet");
    assert_eq!(say(&[2], proposal, 3, b"b", b"b"), Some((Round(3), b"b".to_vec())));
    assert_eq!(say(&[1, 2, 3], commit, 3, b"b", b"b"), None);
}

#[test]
fn values_beyond_the_bound_of_a_slot_are_dropped_and_counted() {
    let mut collector = DecisionCollector::new(OperatorId(1));
    let _decisions = collector.start_slot(SLOT);
    for round in 1..=9 {
        let value = vec![round; 4 << 20];
        let proposal = step(QbftMessageType::Proposal, round.into(), &value);
        receive(&mut collector, RunnerRole::Proposer, &[1], &proposal, &value);
    }
    assert_eq!(collector.dropped_count(), 1);
}

#[test]
fn only_the_running_nodes_signatures_are_kept_and_preferences_wait_for_their_slot() {
    let (mut collector, later) = (DecisionCollector::new(OperatorId(1)), SLOT.saturating_add(8));
    let _decisions = collector.start_slot(SLOT);
    let (post, preferences) =
        (PartialSignatureType::PostConsensus, PartialSignatureType::ProposerPreferences);
    receive(&mut collector, RunnerRole::Committee, &[1], &bundle(post, SLOT, 7), b"");
    receive(&mut collector, RunnerRole::Committee, &[2], &bundle(post, SLOT, 8), b"");
    receive(&mut collector, RunnerRole::Proposer, &[1], &bundle(post, SLOT, 9), b"");
    receive(&mut collector, RunnerRole::ProposerPreferences, &[1], &bundle(preferences, later, 7), b"");
    let heard = collector.finish_slot(SLOT);
    assert_eq!((heard.attesters, heard.signing_roots.len()), (BTreeSet::from([VALIDATOR]), 0));
    assert_eq!(collector.finish_slot(later).signing_roots.len(), 1);
    assert_eq!(collector.finish_slot(later).signing_roots.len(), 0);
}

struct World {
    judge: DryRunTask,
    key: PublicKeyBytes,
    slot: Slot,
    registry: watch::Sender<registry::RegistryStatus>,
    _folder: tempfile::TempDir,
}

impl World {
    /// The last block that was read of the contract is so many seconds old.
    fn new(registry_age: u64) -> Self {
        Self::on(&chain(), registry_age, unreachable_beacon())
    }

    fn on(rules: &Arc<types::ChainRules>, registry_age: u64, beacon: BeaconNodes) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let clock = Arc::new(SlotClock::new(Arc::clone(rules)));
        let mut directory = RegistrySnapshot::with_fee_recipient(Address::repeat_byte(1));
        let key = directory.own_validators().next().unwrap().public_key;
        let keys = Arc::new(qbft::CommitteeKeys::new(Default::default()));
        let members = (1..=4).map(OperatorId).collect();
        let committee = Committee { id: COMMITTEE, members, keys, validators: 1, ours: true };
        directory.committees.insert(COMMITTEE, Arc::new(committee));
        directory.validators.insert(key, RegistryEntry { committee: COMMITTEE, liquidated: false });
        let directory = Arc::new(ArcSwap::from_pointee(directory));
        let ledger = Arc::new(Ledger::new(None, Arc::clone(&directory), Arc::clone(&clock)));
        let log = DutyLog::open(folder.path()).unwrap();
        let slot = clock.slot();
        let (registry, freshness) = registry_synced_to(rules, Some(unix_millis() / 1_000 - registry_age));
        let node = Overview {
            clock,
            directory,
            statuses: Default::default(),
            duty_cache: Arc::default(),
            journal: JournalWriter::start(Arc::clone(&ledger), log.clone()),
            ledger,
            log,
            monitors: Arc::default(),
            doppelganger: DoppelgangerHandle::default(),
            freshness,
            verdicts: Default::default(),
            drops: Default::default(),
            findings: ArcSwap::default(),
            signing: None,
        };
        let run = Arc::new(DryRun::new(OperatorId(1), ProposalConfig::default(), false));
        Self {
            judge: DryRunTask::new(run, Arc::new(node), beacon, watch::channel(None).1),
            key,
            slot,
            registry,
            _folder: folder,
        }
    }

    fn duty(&self, role: BeaconRole) -> ValidatorDuty {
        ValidatorDuty::without_committee(role, self.key, VALIDATOR, self.slot)
    }

    /// Our beacon node would attest from epoch 4 to epoch 5.
    fn plan_slot(&self, plan: DutyPlan) -> SlotState {
        let own =
            OwnBeaconVote { view: Ok(LocalAttestationData::new(vote(4, 5), Vec::new())), in_time: Ok(()) };
        SlotState {
            slot: self.slot,
            directory: self.judge.node.directory.load_full(),
            plans: BTreeMap::from([(COMMITTEE, plan)]),
            own_beacon_vote: OnceCell::new_with(Some(own)),
            asked: Mutex::default(),
        }
    }

    fn plan(&self) -> DutyPlan {
        let committee_duties =
            [BeaconRole::Attester, BeaconRole::SyncCommittee].map(|role| self.duty(role)).into();
        DutyPlan { committee_duties, proposals: vec![self.duty(BeaconRole::Proposer)], ..DutyPlan::default() }
    }

    async fn decide(&self, role: RunnerRole, value: Vec<u8>, millis: u64) -> Vec<String> {
        let decision =
            Decision { id: id_of(role, &self.key), committee: COMMITTEE, round: Round(1), value, millis };
        self.judge.check_decision(&self.plan_slot(self.plan()), decision).await;
        self.endings()
    }

    /// What has ended since the last look.
    fn endings(&self) -> Vec<String> {
        let tally = std::mem::take(&mut *self.judge.run.tally.lock());
        let done = tally.duties.keys().filter(|(_, outcome)| *outcome == Outcome::Done);
        let others = tally
            .causes
            .keys()
            .map(|(role, outcome, why)| format!("{} {} {why}", role.name(), outcome.name()));
        done.map(|(role, _)| format!("{} done", role.name())).chain(others).collect()
    }
}

fn vote(source: u64, target: u64) -> BeaconVote {
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(1) };
    BeaconVote { block_root: HEAD, source: checkpoint(source), target: checkpoint(target) }
}

#[tokio::test]
async fn a_beacon_vote_is_checked_against_our_data_and_against_what_would_have_been_signed() {
    let world = World::new(0);
    let decide = |vote: BeaconVote| world.decide(RunnerRole::Committee, vote.as_ssz_bytes(), 0);
    let refused = ["attester refused decided_value_refused", "sync_committee refused decided_value_refused"];
    assert_eq!(decide(vote(3, 5)).await, refused, "another source");
    assert_eq!(decide(vote(4, 5)).await, ["attester done", "sync_committee done"]);
    assert_eq!(
        decide(vote(4, 5)).await,
        ["sync_committee done", refused[0]],
        "a second vote for that target"
    );
}

#[tokio::test]
async fn an_old_registry_stops_attestations_and_a_decision_after_its_round_is_late() {
    let endings = World::new(600).decide(RunnerRole::Committee, vote(4, 5).as_ssz_bytes(), 60_000).await;
    assert_eq!(endings, ["attester refused registry_too_old", "sync_committee late decision_late"]);
}

#[tokio::test]
async fn a_vote_that_claims_an_unverified_payload_is_refused() {
    let (_node, beacon) = with_optimistic_head(true).await;
    let world = World::on(&chain_of(&TO_GLOAS), 0, beacon);
    let refused = ["attester refused head_unverified", "sync_committee refused head_unverified"];
    for (index, endings) in [(1, refused), (0, ["attester done", "sync_committee done"])] {
        let vote = AnyBeaconVote { beacon: vote(4, 5), index: Some(CommitteeIndex(index)) };
        let own = OwnBeaconVote { view: Ok(LocalAttestationData::new(vote, Vec::new())), in_time: Ok(()) };
        let state =
            SlotState { own_beacon_vote: OnceCell::new_with(Some(own)), ..world.plan_slot(world.plan()) };
        let id = id_of(RunnerRole::Committee, &world.key);
        let decision =
            Decision { id, committee: COMMITTEE, round: Round(1), value: vote.as_ssz_bytes(), millis: 0 };
        world.judge.check_decision(&state, decision).await;
        assert_eq!(world.endings(), endings, "index {index}");
    }
}

#[tokio::test]
async fn a_moved_validator_is_held_on_a_chain_that_may_have_split() {
    let world = World::new(0);
    let clock = &world.judge.node.clock;
    world.registry.send_modify(|status| move_on_a_thin_chain(status, clock, world.key, world.slot));
    let endings = world.decide(RunnerRole::Committee, vote(4, 5).as_ssz_bytes(), 0).await;
    assert_eq!(endings, ["sync_committee done", "attester refused held_after_move"]);
}

#[tokio::test]
async fn an_old_registry_stops_aggregates() {
    for (registry_age, is_signed) in [(0, true), (600, false)] {
        let world = World::new(registry_age);
        let object = Signable::Aggregate(in_form_of_phase0(AttestationData::default()));
        let task = SignTask { public_key: world.key, validator: VALIDATOR, object };
        let state = world.plan_slot(world.plan());
        assert_eq!(world.judge.simulate_signing(&state, &task).is_ok(), is_signed);
    }
}

#[tokio::test]
async fn other_values_have_the_check_of_their_role_and_need_a_duty() {
    let world = World::new(0);
    assert_eq!(
        world.decide(RunnerRole::Proposer, vec![1], 0).await,
        ["proposer refused decided_value_refused"]
    );
    assert_eq!(world.decide(RunnerRole::Aggregator, vec![1], 0).await, ["aggregator missed not_scheduled"]);
}

#[tokio::test]
async fn what_the_others_did_without_this_node_is_missed_and_what_nobody_did_is_excused() {
    let world = World::new(0);
    let (state, ledger) = (world.plan_slot(world.plan()), &world.judge.node.ledger);
    ledger.schedule(Epoch(0), COMMITTEE, &[world.duty(BeaconRole::Attester)]);
    let included = journal::Inclusion {
        slot: world.slot,
        block_root: Root::ZERO,
        head: None,
        target: None,
        source: None,
    };
    ledger.update_record(world.slot, (VALIDATOR, BeaconRole::Attester), |record| {
        record.included = Some(included);
    });
    world.judge.record_undecided_duties(&state, &HashSet::from([(COMMITTEE, RunnerRole::Proposer)]));
    assert_eq!(world.endings(), ["attester missed decision_not_heard", "sync_committee excused not_decided"]);
    world.judge.compare_attesters(&state, &BTreeSet::from([VALIDATOR, ValidatorIndex(8)]));
    assert_eq!(world.judge.run.results().voters_signed, 1);
    assert_eq!(world.endings(), ["attester missed not_scheduled"]);
}

#[tokio::test]
async fn a_registration_must_be_the_running_nodes_but_for_a_gas_limit_that_is_followed() {
    let world = World::new(0);
    let fee_recipient = Address::repeat_byte(1);
    let ours =
        ValidatorRegistration { fee_recipient, gas_limit: 36_000_000, timestamp: 900, pubkey: world.key };
    let compare = |theirs: ValidatorRegistration, follows: bool| {
        let follows_gas_limit = follows.then_some(VALIDATOR).into_iter().collect();
        let registrations = vec![(world.duty(BeaconRole::ValidatorRegistration), ours)];
        let state = world.plan_slot(DutyPlan { registrations, follows_gas_limit, ..DutyPlan::default() });
        let domain = chain().beacon.domain(BeaconDomainType::ApplicationBuilder, Epoch(0));
        let root = signing_root(theirs.tree_hash_root(), domain);
        world.judge.compare_signing_roots(
            &state,
            &BTreeMap::from([((VALIDATOR, DutyRole::ValidatorRegistration), root)]),
        );
        world.endings().concat()
    };
    let (done, refused) = ("validator_registration done", "validator_registration refused signs_another");
    let higher = ValidatorRegistration { gas_limit: 60_000_000, ..ours };
    assert_eq!([compare(ours, false), compare(higher, true), compare(higher, false)], [done, done, refused]);
    assert_eq!(
        compare(ValidatorRegistration { fee_recipient: RegistrySnapshot::PAYING_OWNER, ..ours }, true),
        refused
    );
}

#[tokio::test]
async fn preferences_are_expected_with_the_fee_recipient_from_before_a_recent_change() {
    let world = World::on(&chain_of(&TO_GLOAS), 0, unreachable_beacon());
    let node = &world.judge.node;
    node.statuses.add(&[Validator {
        public_key: world.key,
        index: VALIDATOR,
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }]);
    let duties = vec![ProposerDuty { public_key: world.key, validator_index: VALIDATOR, slot: world.slot }];
    let duties = ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties };
    node.duty_cache.put_preference_duties(node.clock.epoch_of(world.slot), duties);
    assert!(world.judge.plan_slot(world.slot).plans.is_empty(), "without the history, nothing is compared");

    let owner = RegistrySnapshot::PAYING_OWNER;
    let change = (owner, node.clock.slot_start_ms(world.slot) / 1_000, Address::repeat_byte(1));
    world.registry.send_modify(|status| status.recipients = Arc::new([change].into_iter().collect()));
    let state = world.judge.plan_slot(world.slot);
    assert_eq!(state.plans[&COMMITTEE].preferences[0].1.fee_recipient, owner);
}

#[tokio::test]
async fn a_bid_cannot_be_judged_without_the_fee_recipient_of_its_cutoff() {
    let world = World::on(&chain_of(&TO_GLOAS), 0, unreachable_beacon());
    let own = Arc::clone(world.judge.node.directory.load().own_validator(&world.key).unwrap());
    let state = world.plan_slot(DutyPlan { own: [(VALIDATOR, own)].into(), ..world.plan() });
    let id = id_of(RunnerRole::Proposer, &world.key);
    let decision = || Decision { id, committee: COMMITTEE, round: Round(1), value: vec![1], millis: 0 };
    world.judge.check_decision(&state, decision()).await;
    assert_eq!(world.endings(), ["proposer excused waiting_period"]);
    world.registry.send_modify(|status| status.recipients = Arc::new([].into_iter().collect()));
    world.judge.check_decision(&state, decision()).await;
    assert_eq!(world.endings(), ["proposer refused decided_value_refused"]);
}

#[tokio::test]
async fn a_block_is_asked_for_only_where_no_validator_of_the_contract_is_near() {
    let mut world = World::new(0);
    let stranger = PublicKeyBytes([9; 48]);
    let duty = |slot| ProposerDuty {
        public_key: if slot == 12 { world.key } else { stranger },
        validator_index: VALIDATOR,
        slot: Slot(slot),
    };
    let duties = (8..16).map(duty).collect();
    let duties = ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties };
    world.judge.node.duty_cache.put_proposers(Epoch(1), duties);
    let is_far = |slot: &u64| {
        world.slot = Slot(*slot);
        world.judge.has_no_proposal_nearby(&world.plan_slot(DutyPlan::default()))
    };
    // The neighbours of 8 and 15 are not known.
    assert_eq!((8..16).filter(is_far).collect::<Vec<_>>(), [9, 10, 14]);
}
