//! One committee's task with everything around it real but the beacon node: a vault, a network, keys. The
//! test stands where the mailbox is, so only requests for blocks wait for time.

mod aggregated;
pub(crate) mod asked_again;
mod beside_registrations;
mod blamed;
mod bounds;
mod braked;
mod congested;
mod cutoff;
mod duplicate_instance;
mod gas_limit;
mod heard;
mod late_block;
mod late_duties;
mod leaders_block;
mod leaving;
mod lower_ranks;
mod moved;
mod observed;
mod old_registry;
mod overload;
mod preferences;
mod promise;
mod redirected;
mod registered;
mod reminded;
mod results;
mod stalled;
pub(crate) mod submitted;
mod together;
mod unknown_fork;

use std::net::SocketAddr;
use std::sync::LazyLock;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use beacon::{BeaconNodes, Expectations, Settings};
use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use duty::collector::SignatureId;
use duty::{
    AttestationIndex, CommitteeKeys, CommitteeRunner, CommitteeSetup, CommonSetup, DutyEnd, Effect,
    LocalAttestationData, ValidatorKeys, Warning,
};
use journal::DutyLog;
use network::{Network, NetworkConfig, NetworkEvent, NetworkHandle, Topic};
use tempfile::TempDir;
use test_support::rules::chain_rules;
use tokio::net::TcpSocket;
use tokio::sync::watch;
use types::message::{QbftMessage, QbftMessageType, full_data_root};
use types::rules::{ChainRules, NetworkRules};
use types::{
    BeaconDomainType, BeaconRole, BeaconVote, ByteList, Checkpoint, CommitteeDuty, CommitteeIndex, Encode,
    Epoch, List, MessageId, MsgType, OperatorId, PublicKeyBytes, Root, Round, RunnerRole, SignedSsvMessage,
    Slot, SsvFork, SsvMessage, SubnetId, Thresholds, ValidatorDuty, ValidatorIndex,
};
use vault::{SecretShare, Vault, WatermarkFloor};

use super::blocks::watch::ProposalMonitor;
use super::duties::deadlines;
use super::messages::broadcast::OutgoingMsg;
use super::*;
use std::collections::HashMap;

use crate::batching::single_flight::SingleFlight;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::batches::{AttestationBatchers, BatchDelays};
use crate::committee::attestations::data::AttestationDataCache;
use crate::committee::blocks::direct_builders::BuilderAuthorisations;
use crate::committee::blocks::settings::ProposalConfig;
use crate::committee::consensus::starts::ConsensusStartRecorder;
use crate::committee::duties::runner::DutyRunner;
use crate::committee::signing::batchers::SigningBatchers;
use crate::committee::signing::recombiner::{RecombineWorker, Recombiner};
use crate::committee::signing::signer::DutySigner;
use crate::committee::submitters::Submitters;
use crate::drops::DropCounters;
use crate::ledger::Ledger;
use crate::ledger::journal_writer::JournalWriter;
use crate::pool::CryptoPool;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::tests::registry_synced_to;
use crate::safety::identity::OperatorIdentity;
use crate::safety::signing_guards::SigningGuards;
use crate::state::directory::RegistrySnapshot;
use crate::state::exits::ExitTracker;
use crate::state::registrations::RegistrationCache;
use crate::state::validator_statuses::ValidatorStatuses;

const LOCAL: &str = include_str!("../../../../../rules/types/samples/local.toml");

/// An address at which nobody answers: this process holds the port, and does not listen.
pub(crate) fn nobody() -> String {
    static HELD: LazyLock<TcpSocket> = LazyLock::new(|| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        socket
    });
    format!("http://{}", HELD.local_addr().unwrap())
}

/// A client whose only beacon node never answers.
pub(crate) fn unreachable_beacon() -> BeaconNodes {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let settings = Settings::new(vec![nobody()], Duration::from_secs(3));
    BeaconNodes::start(&settings, Expectations::default()).unwrap()
}

const MEMBERS: [u64; 4] = [1, 2, 3, 4];
/// Made once: the search for primes takes longer than most tests.
pub(crate) static OPERATOR_KEYS: LazyLock<[Arc<OperatorPrivateKey>; 4]> =
    LazyLock::new(|| MEMBERS.map(|_| Arc::new(OperatorPrivateKey::generate().unwrap())));
const VALIDATOR: ValidatorIndex = ValidatorIndex(7);

/// The forks up to Gloas.
pub(crate) const TO_GLOAS: [u64; 7] = [1, 2, 3, 4, 5, 6, 7];

/// A chain that is a thousand slots old.
pub(crate) fn chain() -> Arc<ChainRules> {
    chain_of(&TO_GLOAS[..5])
}

/// The same with the forks from Altair on in these epochs.
pub(crate) fn chain_of(epochs: &[u64]) -> Arc<ChainRules> {
    let (network, genesis) = (NetworkRules::from_toml(LOCAL).unwrap(), unix_millis() / 1000 - 3000);
    Arc::new(chain_rules(network, genesis, Root::repeat_byte(9), epochs, &[]))
}

fn members() -> Vec<OperatorId> {
    MEMBERS.map(OperatorId).to_vec()
}

fn id() -> CommitteeId {
    CommitteeId::of(&members())
}

fn secret(number: u8) -> SecretKey {
    SecretKey::from_be_bytes(&[number; 32]).unwrap()
}

fn public(number: u8) -> PublicKeyBytes {
    secret(number).public_key().to_bytes()
}

/// The validator's key is number 50, the operators' shares of it are 1 to 4.
fn share(operator: OperatorId) -> vault::SignerId {
    vault::SignerId { validator: public(50), share: public(u8::try_from(operator.get()).unwrap()) }
}

/// One operator of four and its committee's task; the task's events come to the test.
struct World {
    context: Arc<Context>,
    vault: Arc<Vault>,
    worker: RecombineWorker,
    /// Breaks the disk of the slashing protection database.
    broken: Arc<AtomicBool>,
    /// Says how far the contract is read.
    registry: watch::Sender<registry::RegistryStatus>,
    committee: CommitteeTask,
    mailbox: Mailbox,
    inbox: mpsc::Receiver<CommitteeEvent>,
    events: mpsc::Receiver<NetworkEvent>,
    /// The slot of the duty; this operator leads it.
    slot: Slot,
    own: OperatorId,
    rsa: Vec<Arc<OperatorPrivateKey>>,
    _data_dir: TempDir,
}

impl World {
    async fn new() -> Self {
        Self::with(DoppelgangerHandle::default()).await
    }

    /// A world in which `watch` says who is under observation.
    async fn with(watch: DoppelgangerHandle) -> Self {
        Self::beside(&nobody(), watch).await
    }

    /// A world with a beacon node at this address.
    async fn beside(beacon: &str, watch: DoppelgangerHandle) -> Self {
        Self::on(chain(), beacon, watch).await
    }

    /// A world whose chain is in Gloas.
    async fn in_gloas() -> Self {
        Self::on(chain_of(&TO_GLOAS), &nobody(), DoppelgangerHandle::default()).await
    }

    async fn on(rules: Arc<ChainRules>, beacon: &str, watch: DoppelgangerHandle) -> Self {
        Self::with_lease(rules, beacon, watch, None).await
    }

    async fn with_lease(
        rules: Arc<ChainRules>,
        beacon: &str,
        watch: DoppelgangerHandle,
        lease: Option<Arc<dyn crate::Lease>>,
    ) -> Self {
        Self::with_identity(rules, beacon, watch, |own, key| {
            OperatorIdentity::new(own, key).with_lease(lease)
        })
        .await
    }

    async fn with_identity(
        rules: Arc<ChainRules>,
        beacon: &str,
        watch: DoppelgangerHandle,
        identity: impl FnOnce(OperatorId, Arc<OperatorPrivateKey>) -> OperatorIdentity,
    ) -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        // Before the slot is read: on a busy machine the search for primes can outlast its duties.
        let rsa = OPERATOR_KEYS.to_vec();
        let clock = Arc::new(SlotClock::new(Arc::clone(&rules)));
        let slot = clock.slot();
        let own = types::leader(SsvFork::Alan, &members(), slot, Round(1)).unwrap();
        let (vault, broken) = Vault::on_faulty_disk(Arc::clone(&rules)).unwrap();
        let epoch = rules.network.epoch_of(slot);
        let floor =
            WatermarkFloor::new_final(Epoch(epoch.get() - 3), Epoch(epoch.get() - 1), Slot(slot.get() - 1));
        let signer = share(own);
        let armed = SecretShare {
            validator: signer.validator,
            share: signer.share,
            secret: secret(u8::try_from(own.get()).unwrap()),
        };
        vault.load_shares(vec![armed], floor, vault::LoadReason::Anew).unwrap();
        let settings = Settings::new(vec![beacon.to_owned()], std::time::Duration::from_secs(3));
        let beacon = BeaconNodes::start(&settings, Expectations::default()).unwrap();
        let (network, events) =
            Network::start(NetworkConfig::loopback(), Arc::clone(&rules.network)).await.unwrap();
        let data_dir = tempfile::tempdir().unwrap();
        let log = DutyLog::open(data_dir.path()).unwrap();
        let mut directory = RegistrySnapshot::default();
        directory.committees.insert(id(), Arc::new(listed(&rsa)));
        let directory = Arc::new(arc_swap::ArcSwap::from_pointee(directory));
        let ledger = Arc::new(Ledger::new(Some(own), Arc::clone(&directory), Arc::clone(&clock)));
        let vault = Arc::new(vault);
        let (registry, freshness) = registry_synced_to(&rules, Some(unix_millis() / 1_000));
        let guards = SigningGuards::new(
            Arc::clone(&clock),
            beacon.clone(),
            Arc::clone(&vault),
            Arc::clone(&directory),
            freshness.clone(),
            watch.clone(),
        );
        let signer = DutySigner::new(guards, None);
        let submitters = Submitters::start(&beacon, rules.network.times());
        let pool = CryptoPool::start().unwrap();
        let worker = RecombineWorker::new(pool.clone());
        // No wait ends by time: a test that expects a question brings it.
        let long = Duration::from_secs(3_600);
        let max_wait = crate::batching::slot_batcher::MaxBatchDelay { per_missing: long, total: long };
        let batch_waits = BatchDelays { signing: max_wait, recombining: max_wait, submitting: max_wait };
        let context = Arc::new(Context {
            batches: AttestationBatchers::start(
                batch_waits,
                Arc::clone(&clock),
                &signer,
                worker.clone(),
                beacon.clone(),
            ),
            clock: Arc::clone(&clock),
            identity: identity(own, Arc::clone(&rsa[place(own)])),
            recombiner: Recombiner::start(worker.clone(), Duration::ZERO),
            pool,
            network,
            beacon: beacon.clone(),
            starts: ConsensusStartRecorder::start(signer.clone()),
            signing: SigningBatchers::start(&signer, short_waits()),
            signer,
            attestation_data: AttestationDataCache::new(beacon, Arc::clone(&clock)),
            journal: JournalWriter::start(Arc::clone(&ledger), log),
            ledger,
            directory,
            ranks: Default::default(),
            precedence: Default::default(),
            congestion: Default::default(),
            costs: Default::default(),
            drops: DropCounters::default(),
            registrations: RegistrationCache::default(),
            preferences: crate::state::preferences::PreferencesCache::default(),
            authorisations: BuilderAuthorisations::default(),
            submitters,
            aggregate_requests: SingleFlight::default(),
            contribution_requests: SingleFlight::default(),
            payload_data_requests: SingleFlight::default(),
            exits: Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap()),
            statuses: ValidatorStatuses::default(),
            proposals: ProposalConfig::default(),
            skips_silent_leaders: true,
            monitors: Arc::default(),
            doppelganger: watch,
            freshness,
            runtime: tokio::runtime::Handle::current(),
        });
        let (sender, inbox) = mpsc::channel(MAILBOX_CAPACITY);
        let mailbox = Mailbox::new(sender);
        let committee = CommitteeTask::new(id(), Arc::clone(&context), &mailbox);
        Self {
            context,
            vault,
            worker,
            broken,
            registry,
            committee,
            mailbox,
            inbox,
            events,
            slot,
            own,
            rsa,
            _data_dir: data_dir,
        }
    }

    fn setup(&self, keys: Arc<CommitteeKeys>) -> CommitteeSetup {
        let rules = self.context.clock.rules();
        let epoch = rules.network.epoch_of(self.slot);
        CommitteeSetup {
            common: CommonSetup {
                fork: SsvFork::Alan,
                domain: rules.network.domain_at(self.slot),
                committee_id: id(),
                committee: qbft::Committee::new(self.own, members(), Thresholds::of_size(4)),
                leader: Arc::new(qbft::RoundRobin::new(members(), None)),
                verifier: Arc::<qbft::CommitteeKeys>::clone(&listed(&self.rsa).keys)
                    as Arc<dyn qbft::SignatureVerifier>,
                cut_off: rules.network.timeouts.cutoff_round,
                keys,
            },
            domains: rules.beacon.domains(epoch),
            attestation_index: AttestationIndex::Zero,
        }
    }

    /// The duty of this slot, scheduled.
    fn assignment(&self) -> CommitteeEvent {
        let shares = members().into_iter().map(|operator| (operator, share(operator).share));
        let parsed = Arc::new(ValidatorKeys::parse(&public(50), shares).unwrap());
        let keys: Arc<CommitteeKeys> = Arc::new(std::iter::once((VALIDATOR, parsed)).collect());
        let duties = vec![self.assignment_of(self.setup(keys), VALIDATOR, share(self.own))];
        CommitteeEvent::Prepare { slot: self.slot, duties }
    }

    /// The committee duty of one validator in this slot, scheduled.
    fn assignment_of(
        &self,
        setup: CommitteeSetup,
        validator: ValidatorIndex,
        signer: vault::SignerId,
    ) -> ScheduledDuty {
        let duty = ValidatorDuty {
            role: BeaconRole::Attester,
            public_key: signer.validator,
            slot: self.slot,
            validator_index: validator,
            committee_index: CommitteeIndex(0),
            committee_length: 4,
            committees_at_slot: 1,
            validator_committee_index: 0,
            validator_sync_committee_indices: List::empty(),
        };
        let epoch = self.context.clock.rules().network.epoch_of(self.slot);
        self.context.ledger.schedule(epoch, setup.common.committee_id, std::slice::from_ref(&duty));
        let duty = CommitteeDuty { slot: self.slot, validator_duties: vec![duty] };
        let keys = Arc::clone(&setup.common.keys);
        let machine = DutyRunner::Committee(Box::new(CommitteeRunner::new(setup, duty).unwrap()));
        ScheduledDuty::new(machine, keys, Arc::new(HashMap::from([(validator, signer)])))
    }

    /// The name of the committee duty of this slot.
    fn id(&self) -> DutyId {
        let domain = self.context.clock.rules().network.domain_at(self.slot);
        DutyId { slot: self.slot, message_id: MessageId::committee(domain, RunnerRole::Committee, &id()) }
    }

    fn begin(&self) -> CommitteeEvent {
        CommitteeEvent::Begin(vec![self.id()], StartTrigger::CLOCK)
    }

    fn beacon_vote(&self) -> BeaconVote {
        let epoch = self.context.clock.rules().network.epoch_of(self.slot).get();
        let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(7) };
        BeaconVote {
            block_root: Root::repeat_byte(0xbb),
            source: checkpoint(epoch - 1),
            target: checkpoint(epoch),
        }
    }

    async fn attestation_data(&self) -> CommitteeEvent {
        let watermarks =
            self.context.signer.read_watermarks(vec![vec![share(self.own).share]]).await.remove(0);
        let view = LocalAttestationData::with_all_watermarks(self.beacon_vote(), watermarks);
        CommitteeEvent::Answer { id: self.id(), input: Input::AttestationData(Some(view)) }
    }

    /// What the three others have decided.
    fn decided(&self) -> CommitteeEvent {
        let others = members().into_iter().filter(|operator| *operator != self.own);
        self.said(QbftMessageType::Commit, others, self.beacon_vote().as_ssz_bytes())
    }

    /// A prepare of one operator.
    fn prepare_of(&self, operator: OperatorId) -> CommitteeEvent {
        self.said(QbftMessageType::Prepare, [operator], Vec::new())
    }

    /// A QBFT message of these operators about the committee duty, in round 1.
    fn said(
        &self,
        msg_type: QbftMessageType,
        signers: impl IntoIterator<Item = OperatorId>,
        full_data: Vec<u8>,
    ) -> CommitteeEvent {
        self.said_in(self.id(), msg_type, signers, full_data)
    }

    /// The same in any committee duty of this slot.
    fn said_in(
        &self,
        id: DutyId,
        msg_type: QbftMessageType,
        signers: impl IntoIterator<Item = OperatorId>,
        full_data: Vec<u8>,
    ) -> CommitteeEvent {
        let word = QbftMessage {
            msg_type,
            height: self.slot,
            round: Round(1),
            identifier: ByteList::new(id.message_id.0.to_vec()).unwrap(),
            root: full_data_root(&self.beacon_vote().as_ssz_bytes()),
            data_round: Round(0),
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        };
        self.signed(id, MsgType::Consensus, word.as_ssz_bytes(), signers, full_data)
    }

    /// Any message of these operators.
    fn signed(
        &self,
        id: DutyId,
        msg_type: MsgType,
        data: Vec<u8>,
        signers: impl IntoIterator<Item = OperatorId>,
        full_data: Vec<u8>,
    ) -> CommitteeEvent {
        let ssv_message = SsvMessage { msg_type, msg_id: id.message_id, data: ByteList::new(data).unwrap() };
        let (mut signatures, mut operator_ids) = (List::empty(), List::empty());
        for operator in signers {
            let signature = self.rsa[place(operator)].sign(&ssv_message.signed_bytes()).unwrap();
            signatures.push(ByteList::new(signature.to_vec()).unwrap()).unwrap();
            operator_ids.push(operator).unwrap();
        }
        let full_data = ByteList::new(full_data).unwrap();
        let message = SignedSsvMessage { signatures, operator_ids, ssv_message, full_data };
        CommitteeEvent::Message { id, message }
    }

    /// Lets the committee decide its last duties without a message from `dead`.
    fn decide_without(&self, dead: OperatorId) {
        let quorums = &self.context.monitors.quorums;
        let alive: Vec<_> = members().into_iter().filter(|member| *member != dead).collect();
        for slot in (1..20).rev().map(|age| self.slot.saturating_sub(age)) {
            quorums.record_duty(id(), slot);
            // Heard of late, also if the test takes several slots.
            quorums.mark_seen(id(), &alive, self.slot);
            quorums.record_decision(id(), slot);
        }
    }

    /// Lets the time pass in which the duty is worth something.
    async fn give_up(&mut self) {
        let epoch = self.context.clock.rules().network.slots_per_epoch();
        self.committee.open(CommitteeEvent::Tick { slot: self.slot.saturating_add(epoch).next() }).await;
    }

    /// Handles the events that come until one is the answer to an effect, and gives back what it says.
    async fn open_answer(&mut self) -> Input {
        loop {
            let letter = self.inbox.recv().await.unwrap();
            let answer = match &letter {
                CommitteeEvent::Answer { input, .. } | CommitteeEvent::BatchRecombined { input, .. } => {
                    Some(input.clone())
                }
                CommitteeEvent::Prepare { .. }
                | CommitteeEvent::Begin(..)
                | CommitteeEvent::Message { .. }
                | CommitteeEvent::Timeout { .. }
                | CommitteeEvent::MaySkip { .. }
                | CommitteeEvent::RecheckBlock(_)
                | CommitteeEvent::BlockRequestedAgain(_)
                | CommitteeEvent::BlockRequestFailed(_)
                | CommitteeEvent::GasLimit { .. }
                | CommitteeEvent::Tick { .. }
                | CommitteeEvent::Done(_)
                | CommitteeEvent::Leave => None,
            };
            self.committee.open(letter).await;
            if let Some(answer) = answer {
                return answer;
            }
        }
    }
}

fn place(operator: OperatorId) -> usize {
    members().iter().position(|member| *member == operator).unwrap()
}

/// The committee as the registry lists it.
fn listed(rsa: &[Arc<OperatorPrivateKey>]) -> crate::state::directory::Committee {
    let keys = members().into_iter().zip(rsa).map(|(id, key)| (id, key.public_key().clone())).collect();
    let keys = Arc::new(qbft::CommitteeKeys::new(keys));
    crate::state::directory::Committee { id: id(), members: members(), keys, validators: 1, ours: true }
}

fn topic() -> Topic {
    Topic { fork: SsvFork::Alan, subnet: SubnetId::of(SsvFork::Alan, &members()) }
}

/// Another node that receives everything the committee publishes.
struct Witness {
    handle: NetworkHandle,
    events: mpsc::Receiver<NetworkEvent>,
}

impl Witness {
    async fn of(world: &mut World) -> Self {
        let network = &world.context.network;
        network.subscribe([topic()]).await.unwrap();
        let config = NetworkConfig { bootnodes: vec![network.local_enr()], ..NetworkConfig::loopback() };
        let rules = Arc::clone(&world.context.clock.rules().network);
        let (handle, events) = Network::start(config, rules).await.unwrap();
        handle.subscribe([topic()]).await.unwrap();
        // From then on whatever is published reaches it.
        loop {
            if let NetworkEvent::PeerSubscribed { .. } = world.events.recv().await.unwrap() {
                break;
            }
        }
        Self { handle, events }
    }

    /// The next message of the committee, or the sentinel.
    async fn next(&mut self) -> Option<SignedSsvMessage> {
        loop {
            if let NetworkEvent::Message(message) = self.events.recv().await.unwrap() {
                return types::Wire::from_wire(&message.data, SsvFork::Alan).ok();
            }
        }
    }

    /// Everything that comes before sentinels that are published last, one after the other has arrived:
    /// gossip may change the order of messages that are under way together.
    async fn before_sentinels(&mut self, world: &World) -> Vec<SignedSsvMessage> {
        let mut heard = Vec::new();
        for sentinel in [b"first".as_slice(), b"second", b"third"] {
            world.context.network.publish(topic(), sentinel).await.unwrap();
            while let Some(message) = self.next().await {
                heard.push(message);
            }
        }
        heard
    }
}

impl CommitteeTask {
    async fn open(&mut self, event: CommitteeEvent) {
        self.handle_events([event]).await;
        self.empty_outbox().await;
    }

    async fn empty_outbox(&mut self) {
        while let Some(sent) = self.interpreter.outbox.send_next_batch().await {
            self.loop_back_own_messages(sent).await;
        }
    }
}

/// The times of a slot of 1.2 s, in which batches are collected for at most 10 ms.
fn short_waits() -> types::rules::Timetable {
    types::rules::Timetable::new(Duration::from_millis(1_200))
}
