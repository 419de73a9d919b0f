//! The vault as the conductor uses it: off the I/O threads, because it waits for the disk and computes.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use duty::runner::{AggregateObject, ShareObject, ShareRequest, ShareTask};
use duty::{SignRequest, Signed, SigningObject, SigningTask, Watermark, Withheld};
use types::{
    BeaconRole, CommitteeId, Epoch, PublicKeyBytes, Root, RunnerRole, SignatureBytes, Slot, ValidatorIndex,
};
use vault::{
    AttestationRequest, BlockRequest, Certainty, ConsensusStart, Object, ObjectRequest, Vault, Watermarks,
};

use crate::clock::{SlotClock, unix_millis};
use crate::pool::{CryptoPool, Priority};
use crate::safety::clock_check::{self, REACH_EPOCHS, SigningHorizon, TimeEvidence};
use crate::safety::doppelganger::{DoppelgangerWatch, withheld_role};
use crate::safety::freshness::Freshness;
use crate::safety::handover::Handovers;
use crate::safety::slowness::{SLOW_SLOT_DIVISOR, SigningTimes};
use crate::safety::waits::CallTimer;
use crate::state::directory::Directory;

/// How often in a slot, and how many times, a vote looks whether its head is verified by now: for a third of a slot.
pub(crate) const VERIFICATION_POLLS_PER_SLOT: u64 = 120;
pub(crate) const MAX_VERIFICATION_POLLS: u64 = VERIFICATION_POLLS_PER_SLOT / 3;

/// What shares had signed at one moment; nothing is permitted to a share that is not in it.
#[derive(Debug, Default)]
pub(crate) struct ShareWatermarks(HashMap<PublicKeyBytes, Watermarks>);

impl ShareWatermarks {
    /// Whether a share may sign a vote with this target.
    pub(crate) fn may_attest(&self, share: PublicKeyBytes, target: Epoch) -> bool {
        self.0.get(&share).is_some_and(|watermarks| watermarks.target < target)
    }

    /// How many of the shares cannot sign their next vote for this epoch's source, or any vote for longer than a waiting period.
    pub(crate) fn count_blocked(&self, source: Option<Epoch>, epoch: Epoch) -> usize {
        // Only a chain that justifies will have a later source when a share's wait is over.
        let is_ahead = |watermarks: &Watermarks, source: Epoch| {
            watermarks.source > source && (watermarks.target < epoch || source.next() < epoch)
        };
        let is_blocked = |watermarks: &&Watermarks| {
            watermarks.target > epoch.saturating_add(REACH_EPOCHS)
                || source.is_some_and(|source| is_ahead(watermarks, source))
        };
        self.0.values().filter(is_blocked).count()
    }

    /// The highest slot that a share signed a block for; the last one there is for a share without a record, which signs nothing.
    pub(crate) fn highest_block(&self, share: PublicKeyBytes) -> Slot {
        self.0.get(&share).map_or(Slot(u64::MAX), |watermarks| watermarks.slot)
    }
}

/// What a duty wants signed, with the shares it may use.
pub(crate) type SignJob = (Arc<HashMap<ValidatorIndex, vault::Signer>>, ShareRequest);
/// What a decided vote wants signed, with the shares it may use.
pub(crate) type AttestationJob = (Arc<HashMap<ValidatorIndex, vault::Signer>>, SignRequest);
/// A partial signature, or why there is none.
pub(crate) type SignResult = Result<SignatureBytes, Withheld>;

/// Makes partial signatures, by way of the signing history.
#[derive(Clone)]
pub(crate) struct Signer {
    vault: Arc<Vault>,
    clock: Arc<SlotClock>,
    watch: DoppelgangerWatch,
    freshness: Freshness,
    handovers: Handovers,
    beacon: Option<BeaconNodes>,
    /// Tells the owners of validators, for the slashing brake.
    directory: Arc<ArcSwap<Directory>>,
    /// Where signatures that can wait are made; none if a remote signer makes them.
    pool: Option<CryptoPool>,
    /// How long writes of the history take, with whatever else a signature waits for.
    waits: CallTimer,
    /// The same by party.
    pub times: SigningTimes,
}

impl Signer {
    /// `watch` says which validators are under observation, `freshness` whether the registry is recent enough to sign by.
    pub(crate) fn new(
        vault: Arc<Vault>,
        clock: Arc<SlotClock>,
        watch: DoppelgangerWatch,
        freshness: Freshness,
    ) -> Self {
        let (directory, waits) = (Arc::default(), CallTimer::default());
        let (handovers, times) = (freshness.handovers(), SigningTimes::default());
        vault.time_with(Arc::new(times.clone()));
        Self { vault, clock, watch, freshness, handovers, beacon: None, directory, pool: None, waits, times }
    }

    /// Signs nothing slashable for a validator of this directory whose owner is stopped by the slashing brake.
    pub(crate) fn with_owners_of(self, directory: Arc<ArcSwap<Directory>>) -> Self {
        Self { directory, ..self }
    }

    fn is_braked(&self, validator: &PublicKeyBytes) -> bool {
        self.directory.load().own(validator).is_some_and(|own| self.vault.is_braked(own.owner))
    }

    /// Signs nothing slashable for a time that these beacon nodes know to be in the future, and nothing for a head that they have not verified.
    pub(crate) fn with_time_of(self, beacon: BeaconNodes) -> Self {
        Self { beacon: Some(beacon), ..self }
    }

    /// Makes the signatures that can wait on this pool, behind the work of votes and blocks.
    pub(crate) fn with_pool(self, pool: Option<CryptoPool>) -> Self {
        Self { pool, ..self }
    }

    fn time_evidence(&self) -> TimeEvidence {
        self.beacon.as_ref().map(|beacon| TimeEvidence::of(&beacon.status())).unwrap_or_default()
    }

    pub(crate) fn horizon(&self) -> SigningHorizon {
        SigningHorizon::at(self.clock.rules(), unix_millis(), &self.time_evidence())
    }

    /// The latest slot of which a record of consensus counts.
    pub(crate) fn latest_plausible_slot(&self) -> Slot {
        clock_check::reach(self.clock.rules(), unix_millis(), &self.time_evidence())
    }

    /// Whether the chain shows that this slot has come or is near, so that it is no invention of our clock.
    pub(crate) fn is_witnessed(&self, slot: Slot) -> bool {
        let near = REACH_EPOCHS.saturating_mul(self.clock.rules().network.slots_per_epoch());
        self.horizon().includes(slot)
            && self.time_evidence().newest_block.is_none_or(|block| slot <= block.saturating_add(near))
    }

    fn is_unverified(&self, head: Root) -> bool {
        self.beacon.as_ref().is_some_and(|beacon| beacon.is_unverified(head))
    }

    /// Whether the head or the target of a decided vote is unverified.
    pub(crate) fn has_unverified(&self, request: &SignRequest) -> bool {
        let blocks = |task: &SigningTask| match task.object {
            SigningObject::Attestation(data) => [data.beacon_block_root, data.target.root],
            SigningObject::SyncMessage(block) => [block; 2],
        };
        let blocks: BTreeSet<_> = request.tasks.iter().flat_map(blocks).collect();
        blocks.into_iter().any(|block| self.is_unverified(block))
    }

    /// Waits a while for them to be verified. An optimistic node may tell of a block a moment before a healthy one has verified it.
    pub(crate) async fn wait_until_verified(&self, request: &SignRequest) {
        let pause =
            Duration::from_millis(self.clock.rules().network.slot_millis() / VERIFICATION_POLLS_PER_SLOT);
        for _ in 0..MAX_VERIFICATION_POLLS {
            if !self.has_unverified(request) {
                return;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Writes down that these speak in the consensus of a slot, in one write. Answers in their order; none if nothing could be written:
    /// then nobody must speak. With `used_reach` that write also records the slot, as [`Self::record_slot`] does.
    pub(crate) async fn begin_consensus(
        &self,
        keys: Vec<(CommitteeId, RunnerRole)>,
        slot: Slot,
        used_reach: Option<u64>,
    ) -> Vec<ConsensusStart> {
        let (vault, reach, _wait) =
            (Arc::clone(&self.vault), self.latest_plausible_slot(), self.waits.begin());
        let write = move || match used_reach {
            Some(used_reach) => vault.record_slot_and_starts(slot, used_reach, &keys, reach),
            None => vault.begin_consensus_within(&keys, slot, reach),
        };
        match tokio::task::spawn_blocking(write).await {
            Ok(Ok(answers)) => answers,
            Ok(Err(error)) => {
                tracing::error!(%slot, %error, "cannot record the start of consensus: not sending consensus messages");
                Vec::new()
            }
            Err(_) => Vec::new(),
        }
    }

    /// The last slots in whose votes this operator has spoken, in the order of the committees. None if the history is not readable.
    pub(crate) async fn last_committee_duty_slots(&self, committees: Vec<CommitteeId>) -> Vec<Option<Slot>> {
        let (vault, reach) = (Arc::clone(&self.vault), self.latest_plausible_slot());
        let last =
            move |id| Ok(vault.last_consensus_of(id, RunnerRole::Committee)?.filter(|slot| *slot <= reach));
        let read = move || committees.into_iter().map(last).collect::<Result<_, vault::HistoryError>>();
        match tokio::task::spawn_blocking(read).await {
            Ok(Ok(slots)) => slots,
            Ok(Err(error)) => {
                tracing::error!(%error, "the slashing protection database cannot be read");
                Vec::new()
            }
            // A lost thread: the node stops.
            Err(_) => Vec::new(),
        }
    }

    /// See [`Vault::record_slot`]. After a failure the history refuses every write until it has recovered, so no consensus begins and nothing slashable is signed.
    pub(crate) async fn record_slot(&self, slot: Slot, reach: u64) -> bool {
        let (vault, _wait) = (Arc::clone(&self.vault), self.waits.begin());
        let written = tokio::task::spawn_blocking(move || vault.record_slot(slot, reach)).await;
        if let Ok(Err(error)) = &written {
            tracing::error!(%error, "the slashing protection database cannot be written");
        }
        matches!(written, Ok(Ok(())))
    }

    /// What these shares have signed so far.
    pub(crate) async fn share_watermarks(&self, shares: Vec<PublicKeyBytes>) -> ShareWatermarks {
        let vault = Arc::clone(&self.vault);
        let read = tokio::task::spawn_blocking(move || {
            let watermarks = vault.watermarks(&shares)?;
            let known = shares
                .into_iter()
                .zip(watermarks)
                .filter_map(|(share, watermarks)| Some((share, watermarks?)));
            Ok::<_, vault::HistoryError>(ShareWatermarks(known.collect()))
        });
        match read.await {
            Ok(Ok(share_watermarks)) => share_watermarks,
            Ok(Err(error)) => {
                tracing::error!(%error, "the slashing protection database cannot be read");
                ShareWatermarks::default()
            }
            // A lost thread: the node stops.
            Err(_) => ShareWatermarks::default(),
        }
    }

    /// What the shares of each list have signed so far, in their order. A share without a record gets a watermark that refuses everything.
    pub(crate) async fn watermarks(&self, lists: Vec<Vec<PublicKeyBytes>>) -> Vec<Vec<Watermark>> {
        const CLOSED: Watermark = Watermark { source: Epoch(u64::MAX), target: Epoch(u64::MAX) };
        let share_watermarks = self.share_watermarks(lists.concat()).await;
        let watermark = |share| {
            let watermarks = share_watermarks.0.get(share)?;
            Some(Watermark { source: watermarks.source, target: watermarks.target })
        };
        lists
            .iter()
            .map(|shares| shares.iter().map(|share| watermark(share).unwrap_or(CLOSED)).collect())
            .collect()
    }

    /// How many shares can sign.
    pub(crate) fn ready_shares(&self) -> usize {
        self.vault.ready()
    }

    /// How many shares wait until the clock is certain.
    pub(crate) fn shares_awaiting_clock(&self) -> usize {
        self.vault.open_floors(Certainty::OpenTime)
    }

    /// How many shares are held to the plain floor until a beacon node tells the justified epoch.
    pub(crate) fn shares_awaiting_source(&self) -> usize {
        self.vault.open_floors(Certainty::OpenSource)
    }

    /// How many moved validators wait for the chain.
    pub(crate) fn held_after_moves(&self) -> usize {
        self.handovers.held()
    }

    /// Whether no former operators of this validator can still be signing on another branch. `source` is that of an attestation.
    fn is_handed_over(&self, signer: Option<&vault::Signer>, slot: Slot, source: Option<Epoch>) -> bool {
        let last_target = |share: &PublicKeyBytes| self.vault.last_target(share).ok().flatten();
        signer.is_none_or(|signer| self.handovers.allow(signer, (slot, source), last_target))
    }

    /// Why the history takes no writes at the moment.
    pub(crate) fn failure(&self) -> Option<String> {
        self.vault.failure().or_else(|| self.stalled_write())
    }

    /// Tells of a write that has not ended for a slot. A disk that hangs reports no error.
    pub(crate) fn stalled_write(&self) -> Option<String> {
        let waited =
            self.waits.oldest_without(&self.times.etcd).saturating_sub(self.times.remote_signer.oldest());
        (waited > Duration::from_millis(self.clock.rules().network.slot_millis())).then(|| {
            format!("a write to the slashing protection database has been stuck for {} s", waited.as_secs())
        })
    }

    /// Whether recording and signing together have taken so long within this time that they explain a late vote.
    pub(crate) fn is_slow(&self, within: Duration) -> bool {
        self.waits.longest(within)
            > Some(Duration::from_millis(self.clock.rules().network.slot_millis() / SLOW_SLOT_DIVISOR))
    }

    /// Shares that stopped because their record could not be written.
    pub(crate) fn stopped_shares(&self) -> HashSet<PublicKeyBytes> {
        self.vault.stopped().into_iter().collect()
    }

    /// Makes the partial signatures of decided votes, in their order: attestations by permit, all in one transaction of the history.
    pub(crate) async fn sign_committee_duties(&self, jobs: Vec<AttestationJob>) -> Vec<Vec<Signed>> {
        let (vault, now, _wait) = (Arc::clone(&self.vault), self.horizon().attestations, self.waits.begin());
        let sort = |(signers, request): AttestationJob| {
            let (request, withheld) = self.apply_attestation_guards(request, &signers);
            ((signers, request), withheld)
        };
        let (jobs, mut answers): (Vec<_>, Vec<_>) = jobs.into_iter().map(sort).unzip();
        let signed = tokio::task::spawn_blocking(move || sign_committee_duties(&vault, now, &jobs)).await;
        for (job, signed) in signed.unwrap_or_default() {
            if let Some(answers) = answers.get_mut(job) {
                answers.push(signed);
            }
        }
        answers
    }

    /// Takes out the votes that must not be signed now.
    fn apply_attestation_guards(
        &self,
        request: SignRequest,
        signers: &HashMap<ValidatorIndex, vault::Signer>,
    ) -> (SignRequest, Vec<Signed>) {
        let (slot, is_unverified) = (request.slot, self.has_unverified(&request));
        let is_covered = |task: &SigningTask| {
            signers
                .get(&task.validator)
                .is_none_or(|signer| self.freshness.covers_validator(slot, &signer.validator))
        };
        let is_braked = |task: &SigningTask| {
            signers.get(&task.validator).is_some_and(|signer| self.is_braked(&signer.validator))
        };
        let why = |task: &SigningTask| match task.object {
            SigningObject::Attestation(_) if is_braked(task) => Some(Withheld::SlashingBrake),
            SigningObject::Attestation(_) | SigningObject::SyncMessage(_) if is_unverified => {
                Some(Withheld::HeadUnverified)
            }
            SigningObject::Attestation(_) if !is_covered(task) => Some(Withheld::RegistryTooOld),
            SigningObject::Attestation(data)
                if !self.is_handed_over(signers.get(&task.validator), slot, Some(data.source.epoch)) =>
            {
                Some(Withheld::HeldAfterMove)
            }
            SigningObject::Attestation(_) if !self.watch.is_safe(task.validator) => {
                Some(Withheld::Doppelganger)
            }
            SigningObject::Attestation(_) | SigningObject::SyncMessage(_) => None,
        };
        let (mut tasks, mut withheld) = (Vec::new(), Vec::new());
        for task in request.tasks {
            match why(&task) {
                None => tasks.push(task),
                Some(why) => withheld.push(Signed {
                    validator: task.validator,
                    role: match task.object {
                        SigningObject::Attestation(_) => BeaconRole::Attester,
                        SigningObject::SyncMessage(_) => BeaconRole::SyncCommittee,
                    },
                    signature: Err(why),
                }),
            }
        }
        (SignRequest { tasks, ..request }, withheld)
    }

    /// Makes the partial signatures of any other duty, in the order of the request: blocks by permit, everything else as it is.
    pub(crate) async fn sign_objects(&self, job: SignJob) -> Vec<SignResult> {
        let work = self.signing_work(vec![job]);
        tokio::task::spawn_blocking(work).await.unwrap_or_default().pop().unwrap_or_default()
    }

    /// As [`Self::sign_objects`], for many duties that can wait: those of one root share its hash to the curve.
    pub(crate) async fn sign_batch(
        &self,
        requests: Vec<SignJob>,
        priority: Priority,
    ) -> Vec<Vec<SignResult>> {
        let work = self.signing_work(requests);
        match &self.pool {
            Some(pool) => pool.run_at(priority, work).await.unwrap_or_default(),
            None => tokio::task::spawn_blocking(work).await.unwrap_or_default(),
        }
    }

    /// The work of signing, which blocks.
    fn signing_work(&self, requests: Vec<SignJob>) -> impl FnOnce() -> Vec<Vec<SignResult>> + Send + 'static {
        let (vault, now) = (Arc::clone(&self.vault), self.horizon().blocks);
        let heads =
            requests.iter().flat_map(|(_, request)| &request.tasks).filter_map(|task| task.object.head());
        let unverified: Vec<_> = heads.filter(|head| self.is_unverified(*head)).collect();
        let (watch, freshness, signer) = (self.watch.clone(), self.freshness.clone(), self.clone());
        let mut moved = Vec::new();
        for (signers, request) in &requests {
            let is_held = |task: &&ShareTask| {
                matches!(&task.object, ShareObject::Block(header)
                    if !self.is_handed_over(signers.get(&task.validator), header.slot, None))
            };
            moved.extend(request.tasks.iter().filter(is_held).map(|task| task.validator));
        }
        let withheld = move |task: &ShareTask, duty: Slot| {
            if matches!(task.object, ShareObject::Block(_)) && signer.is_braked(&task.public_key) {
                return Some(Withheld::SlashingBrake);
            }
            if task.object.head().is_some_and(|head| unverified.contains(&head)) {
                return Some(Withheld::HeadUnverified);
            }
            // The block that was decided may be of a later slot than its duty.
            if let ShareObject::Block(header) = &task.object
                && !freshness.covers_validator(duty.max(header.slot), &task.public_key)
            {
                return Some(Withheld::RegistryTooOld);
            }
            if matches!(task.object, ShareObject::Block(_)) && moved.contains(&task.validator) {
                return Some(Withheld::HeldAfterMove);
            }
            let is_held_back = withheld_role(&task.object).is_some() && !watch.is_safe(task.validator);
            is_held_back.then_some(Withheld::Doppelganger)
        };
        move || sign_objects(&vault, withheld, now, &requests)
    }
}

/// A validator, and the number of the job that it is in.
type JobValidator = (usize, ValidatorIndex);

/// Each answer comes with the number of its job.
fn sign_committee_duties(vault: &Vault, now: Slot, jobs: &[AttestationJob]) -> Vec<(usize, Signed)> {
    let (mut attesters, mut votes) = (Vec::new(), Vec::new());
    let mut by_block: BTreeMap<(Slot, Root), (Vec<JobValidator>, Vec<vault::Signer>)> = BTreeMap::new();
    for (job, (signers, request)) in jobs.iter().enumerate() {
        for task in &request.tasks {
            let Some(signer) = signers.get(&task.validator).copied() else { continue };
            match &task.object {
                SigningObject::Attestation(data) => {
                    attesters.push((job, task.validator));
                    votes.push(AttestationRequest { signer, data: *data });
                }
                SigningObject::SyncMessage(block) => {
                    let (members, keys) = by_block.entry((request.slot, *block)).or_default();
                    members.push((job, task.validator));
                    keys.push(signer);
                }
            }
        }
    }
    let mut signed = sign_attestations(vault, now, attesters, &votes);
    for ((slot, block), (members, keys)) in by_block {
        let answers = vault.sign_sync_messages(slot, block, &keys);
        log_refusals("sync committee messages", &answers);
        signed.extend(members.into_iter().zip(answers).map(|((job, validator), answer)| {
            let signature = answer.map(|signed| signed.signature).map_err(to_withheld);
            (job, Signed { validator, role: BeaconRole::SyncCommittee, signature })
        }));
    }
    signed
}

/// Whose refusal it is.
const fn to_withheld(why: vault::Refused) -> Withheld {
    let is_remote = matches!(why, vault::Refused::SignerDown | vault::Refused::SignerRefused);
    if is_remote { Withheld::SignerFailed } else { Withheld::Refused }
}

/// One line for all that the vault refused of one request.
fn log_refusals<T>(what: &'static str, answers: &[Result<T, vault::Refused>]) {
    let mut refusals = answers.iter().filter_map(|answer| answer.as_ref().err());
    if let Some(refused) = refusals.next() {
        tracing::warn!(what, count = refusals.count().saturating_add(1), %refused, "signature refused");
    }
}

fn sign_attestations(
    vault: &Vault,
    now: Slot,
    attesters: Vec<JobValidator>,
    votes: &[AttestationRequest],
) -> Vec<(usize, Signed)> {
    let answer =
        |(job, validator), signature| (job, Signed { validator, role: BeaconRole::Attester, signature });
    let (mut permitted, mut permits, mut signed) = (Vec::new(), Vec::new(), Vec::new());
    let answers = vault.permit_attestations(now, votes);
    log_refusals("attestations", &answers);
    for (validator, permit) in attesters.into_iter().zip(answers) {
        match permit {
            Ok(permit) => {
                permitted.push(validator);
                permits.push(permit);
            }
            Err(why) => signed.push(answer(validator, Err(to_withheld(why)))),
        }
    }
    let signature =
        |made: Result<vault::Signed, vault::Refused>| made.map(|made| made.signature).map_err(to_withheld);
    let signatures = vault.sign_many(permits).into_iter().map(signature);
    signed.extend(
        permitted.into_iter().zip(signatures).map(|(validator, signature)| answer(validator, signature)),
    );
    signed
}

/// An answer for each task of each job, in their order.
fn sign_objects(
    vault: &Vault,
    withheld: impl Fn(&ShareTask, Slot) -> Option<Withheld>,
    now: Slot,
    requests: &[SignJob],
) -> Vec<Vec<SignResult>> {
    let none = |(_, request): &SignJob| vec![Err(Withheld::Refused); request.tasks.len()];
    let mut answers: Vec<Vec<SignResult>> = requests.iter().map(none).collect();
    let mut answer = |(job, task): (usize, usize), answer| {
        if let Some(place) = answers.get_mut(job).and_then(|answers| answers.get_mut(task)) {
            *place = answer;
        }
    };
    let (mut places, mut objects, mut block_places, mut blocks) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    let tasks = requests.iter().enumerate().flat_map(|(job, (signers, request))| {
        let tasks = request.tasks.iter().enumerate();
        tasks.map(move |(place, task)| ((job, place), signers, request.slot, task))
    });
    for (place, signers, slot, task) in tasks {
        let Some(signer) = signers.get(&task.validator).copied() else { continue };
        if let Some(why) = withheld(task, slot) {
            answer(place, Err(why));
        } else if let ShareObject::Block(header) = &task.object {
            block_places.push(place);
            blocks.push(BlockRequest { signer, header: *header });
        } else if let Some(object) = to_vault_object(&task.object) {
            places.push(place);
            objects.push(ObjectRequest { signer, slot, object });
        }
    }
    let (objects, blocks) = (vault.sign_objects(&objects), sign_blocks(vault, now, &blocks));
    log_refusals("objects", &objects);
    log_refusals("blocks", &blocks);
    let signed = objects.into_iter().chain(blocks);
    for (place, signed) in places.into_iter().chain(block_places).zip(signed) {
        answer(place, signed.map(|signed| signed.signature).map_err(to_withheld));
    }
    answers
}

fn sign_blocks(
    vault: &Vault,
    now: Slot,
    blocks: &[BlockRequest],
) -> Vec<Result<vault::Signed, vault::Refused>> {
    let sign = |permit| vault.sign_many(vec![permit]).pop().unwrap_or(Err(vault::Refused::NotArmed));
    vault.permit_blocks(now, blocks).into_iter().map(|permit| permit.and_then(sign)).collect()
}

/// The vault's word for what a share signs; blocks have their own way.
fn to_vault_object(object: &ShareObject) -> Option<Object> {
    Some(match object {
        ShareObject::Block(_) => return None,
        ShareObject::Randao(epoch) => Object::Randao(*epoch),
        ShareObject::SlotSelection(slot) => Object::SlotSelection(*slot),
        ShareObject::SyncSelection(data) => Object::SyncSelection(*data),
        ShareObject::Aggregate(AggregateObject::Phase0(aggregate)) => Object::Aggregate(aggregate.clone()),
        ShareObject::Aggregate(AggregateObject::Electra(aggregate)) => {
            Object::AggregateElectra(aggregate.clone())
        }
        ShareObject::Aggregate(AggregateObject::Gloas(aggregate)) => {
            Object::AggregateGloas(aggregate.clone())
        }
        ShareObject::Envelope(envelope) => Object::Envelope(*envelope),
        ShareObject::PayloadAttestation(data) => Object::PayloadAttestation(*data),
        ShareObject::Preferences(preferences) => Object::Preferences(*preferences),
        ShareObject::RequestAuth(auth) => Object::RequestAuth(auth.clone()),
        ShareObject::Contribution(contribution) => Object::Contribution(contribution.clone()),
        ShareObject::Registration(registration) => Object::Registration(*registration),
        ShareObject::Exit(exit) => Object::Exit(*exit),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_signer_that_fails_is_not_taken_for_slashing_protection() {
        let refusals = [vault::Refused::SignerDown, vault::Refused::SignerRefused, vault::Refused::Stopped];
        let reasons = refusals.map(|why| to_withheld(why).reason().name());
        assert_eq!(reasons, ["signer_failed", "signer_failed", "signing_refused"]);
    }

    #[test]
    fn a_share_votes_above_its_watermark_and_one_without_a_watermark_never() {
        let (known, other) = (PublicKeyBytes([1; 48]), PublicKeyBytes([2; 48]));
        let watermarks = Watermarks { source: Epoch(8), target: Epoch(9), slot: Slot(300) };
        let share_watermarks = ShareWatermarks(HashMap::from([(known, watermarks)]));
        assert_eq!([9, 10].map(|target| share_watermarks.may_attest(known, Epoch(target))), [false, true]);
        assert_eq!(share_watermarks.highest_block(known), Slot(300));
        assert!(!share_watermarks.may_attest(other, Epoch(u64::MAX)));
        assert_eq!(share_watermarks.highest_block(other), Slot(u64::MAX));
    }

    #[test]
    fn a_waiting_share_with_a_higher_source_is_blocked_unless_the_chain_justifies() {
        let blocked = |source, chain| {
            let watermarks = Watermarks { source: Epoch(source), target: Epoch(11), slot: Slot(0) };
            ShareWatermarks(HashMap::from([(PublicKeyBytes([1; 48]), watermarks)]))
                .count_blocked(Some(Epoch(chain)), Epoch(10))
        };
        assert_eq!([blocked(4, 3), blocked(3, 3), blocked(10, 9)], [1, 0, 0]);
    }
}
