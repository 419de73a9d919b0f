//! The task that receives slashings and accepts them once proven: by their signatures, or by two beacon
//! nodes.
//!
//! Three loops run concurrently. One verifies slashings from events and blocks. One polls every beacon node
//! for validators that were accused or have a slashed status, and once an epoch for all. It reads past blocks
//! for missed slashings. The third proves [double votes](super::double_votes).

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use beacon::{BeaconNodes, HeardSlashing, SaidSlashed, Slashing};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use operator::{AssignedValidator, ConditionCause, SlotClock, UnusableShare, ValidatorCondition};
use parking_lot::Mutex;
use registry::{ShareFault, ValidatorSet};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use types::{Address, Epoch, PublicKeyBytes, Slot, ValidatorIndex};

use super::Slashings;
use super::double_votes::ProofState;
use super::proof::{self, Verdict};
use super::second_opinion::SecondOpinion;
use crate::node::RunningNode;

/// An older slashing engages no brake: it does not show that keys sign in two places now. About 27 hours.
pub(super) const RECENT_EPOCHS: u64 = 256;
/// Epochs for which an accused validator is polled, and past blocks are searched: a status is at most that
/// old.
const SUSPECT_EPOCHS: u64 = 2;
/// Limit per source and epoch on the signers in pending or unproven slashings: as many as in the largest
/// slashing. Beyond it, the accused are only polled, so a flood of forgeries delays no other source.
/// Slashings without co-signers have their own budget: they can be proven while others lack a second beacon
/// node.
pub(super) const BUDGET: usize = 1 << 18;
/// Minimum budget cost of one slashing.
pub(super) const MIN_COST: usize = BUDGET / 64;
/// Timeout of one block search, in slots.
const SEARCH_SLOTS: u32 = 4;
/// Validators per request. With all in one, a large operator would time out on a slow node.
pub(super) const VALIDATORS_PER_REQUEST: usize = 512;

/// A validator of this node.
#[derive(Debug, Clone, Copy)]
pub(super) struct OwnValidator {
    pub key: PublicKeyBytes,
    /// As reported by one beacon node, which may also deny that there is one.
    pub index: Option<ValidatorIndex>,
    /// From the registry, where the validator's key has signed for it.
    pub owner: Address,
    /// Slashed, by one beacon node's status.
    pub is_said_slashed: bool,
}

/// Our validators, by index.
pub(super) type OwnByIndex = HashMap<ValidatorIndex, OwnValidator>;

/// An accused validator.
struct Suspect {
    until: Epoch,
    /// Its slashing could not be checked.
    is_open: bool,
}

/// State kept between polls.
#[derive(Default)]
pub(super) struct PollState {
    /// Slashed long ago.
    old: HashSet<PublicKeyBytes>,
    /// Reported slashed, but by too few nodes.
    unproven: HashSet<PublicKeyBytes>,
    /// When all validators were last polled.
    polled: Option<Epoch>,
    searched: Option<Epoch>,
    rechecked: Option<Epoch>,
    has_failed_to_save: bool,
}

pub(super) struct Watch {
    pub beacon: BeaconNodes,
    pub clock: SlotClock,
    pub slashings: Arc<Slashings>,
    pub ours: Box<dyn Fn() -> Vec<OwnValidator> + Send + Sync>,
    /// False while another machine of the standby group is active.
    may_write: Box<dyn Fn() -> bool + Send + Sync>,
    /// Locked before [`Slashings::found`] where both are needed.
    suspects: Mutex<HashMap<PublicKeyBytes, Suspect>>,
    second_opinion: SecondOpinion,
}

/// Runs until the node stops.
pub(crate) async fn run(node: Arc<RunningNode>, clock: SlotClock, stop: CancellationToken) -> Result<()> {
    let (beacon, slashings, member) =
        (node.beacon.clone(), Arc::clone(&node.slashings), node.standby.clone());
    let overview = Arc::clone(&node.overview);
    let ours = move || {
        let Some((known, overview)) = node.known.load_full().zip(node.overview.load_full()) else {
            return Vec::new();
        };
        let set = known.registry.set();
        overview.validators().iter().filter_map(|one| own_validator(one, &set)).collect()
    };
    let may_write = move || member.as_deref().is_none_or(operator::Lease::is_held);
    let watch = Watch::new(beacon, clock, slashings, ours, may_write);
    let ask = async {
        let mut asked = PollState::default();
        loop {
            watch.poll(&mut asked).await;
            sleep(watch.slot()).await;
        }
    };
    let prove = async {
        let mut state = ProofState::default();
        let take = || overview.load().as_ref()?.take_double_vote();
        loop {
            watch.prove_double_votes(&mut state, take, watch.clock.epoch()).await;
            sleep(watch.clock.times().slashings_cache()).await;
        }
    };
    tokio::select! {
        () = stop.cancelled() => Ok(()),
        () = ask => Ok(()),
        () = prove => Ok(()),
        () = watch.receive() => anyhow::bail!("slashings are not heard any more: restart the node, and report this with the log"),
    }
}

fn own_validator(one: &AssignedValidator, set: &ValidatorSet) -> Option<OwnValidator> {
    // The owner is known by checkpoint only.
    let is_in_doubt = matches!(
        one.cause,
        ConditionCause::Unusable(UnusableShare::Share(
            ShareFault::Unproven | ShareFault::UnprovenRemoved | ShareFault::RegisteredTwice
        ))
    );
    let row = set
        .validator(&one.public_key)
        .filter(|_| !is_in_doubt && one.cause.condition() != ValidatorCondition::Removed)?;
    Some(OwnValidator {
        key: one.public_key,
        index: one.index,
        owner: row.owner,
        is_said_slashed: one.slashed,
    })
}

pub(super) fn by_index(all: Vec<OwnValidator>) -> OwnByIndex {
    all.into_iter().filter_map(|one| Some((one.index?, one))).collect()
}

/// Whether the proof needs keys that only beacon nodes have.
fn has_co_signers(slashing: &Slashing, ours: &OwnByIndex) -> bool {
    slashing.messages().iter().flat_map(|one| &one.signers).any(|index| !ours.contains_key(index))
}

pub(super) fn log_engaged(validator: PublicKeyBytes, owner: Address, until: Option<Epoch>) {
    let owner = format!("{owner:#x}");
    if let Some(epoch) = until {
        tracing::error!(
            %validator, owner,
            "slashing brake engaged: this owner's validators sign no attestations or blocks here; those that stay silent resume in epoch {epoch}"
        );
    } else {
        tracing::error!(
            %validator, owner,
            "slashing brake engaged: this owner's validators sign no attestations or blocks here until `capstan release-brake OWNER`"
        );
    }
}

impl Watch {
    pub(super) fn new(
        beacon: BeaconNodes,
        clock: SlotClock,
        slashings: Arc<Slashings>,
        ours: impl Fn() -> Vec<OwnValidator> + Send + Sync + 'static,
        may_write: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let (ours, may_write) = (Box::new(ours), Box::new(may_write));
        Self {
            beacon,
            clock,
            slashings,
            ours,
            may_write,
            suspects: Mutex::default(),
            second_opinion: SecondOpinion::default(),
        }
    }

    fn slot(&self) -> Duration {
        self.clock.times().slot()
    }

    pub(super) fn epoch_length(&self) -> Duration {
        self.slot().saturating_mul(u32::try_from(self.clock.rules().network.slots_per_epoch()).unwrap_or(1))
    }

    /// The first epoch after a pause that begins now; `None` if only a release ends it.
    pub(super) fn end_of_new_pause(&self) -> Option<Epoch> {
        (!self.slashings.holds_until_release).then(|| operator::end_of_pause(self.clock.epoch()))
    }

    pub(super) fn is_recent(&self, epoch: Epoch) -> bool {
        epoch.saturating_add(RECENT_EPOCHS) >= self.clock.epoch()
    }

    /// Verifies slashings from events and blocks until their stream ends.
    pub(super) async fn receive(&self) {
        let (mut slashings, mut checks) = (self.beacon.slashings(), FuturesUnordered::new());
        let (mut spent, mut epoch) = (HashMap::<_, usize>::new(), self.clock.epoch());
        let (mut ours, mut listed) = (Arc::new(by_index((self.ours)())), Instant::now());
        loop {
            let heard = tokio::select! {
                Some((source, refund)) = checks.next() => {
                    let spent = spent.entry(source).or_default();
                    *spent = spent.saturating_sub(refund);
                    continue;
                }
                heard = slashings.next() => heard,
            };
            let Some(heard) = heard else { return };
            if listed.elapsed() >= self.clock.times().slashings_cache() {
                (ours, listed) = (Arc::new(by_index((self.ours)())), Instant::now());
            }
            let accused = self.accuse(&heard, &ours);
            if std::mem::replace(&mut epoch, self.clock.epoch()) != epoch {
                spent.clear();
            }
            let source = (heard.node.as_ref().map(|(id, _)| *id), has_co_signers(&heard.slashing, &ours));
            let spent = spent.entry(source).or_default();
            if accused.is_empty() || *spent >= BUDGET {
                continue;
            }
            let cost =
                heard.slashing.messages().iter().map(|one| one.signers.len()).sum::<usize>().max(MIN_COST);
            *spent = spent.saturating_add(cost);
            let ours = Arc::clone(&ours);
            checks.push(async move {
                let is_proven = self.check(heard, &ours, &accused).await == Verdict::Proven;
                (source, if is_proven { cost } else { 0 })
            });
        }
    }

    /// Returns our validators that this slashing newly accuses, and starts polling them.
    pub(super) fn accuse(&self, heard: &HeardSlashing, ours: &OwnByIndex) -> Vec<OwnValidator> {
        let is_recent = self.is_recent(proof::epoch_of(&heard.slashing, self.clock.rules()));
        let mut accused: Vec<_> =
            heard.slashing.offenders().filter_map(|index| ours.get(&index)).copied().collect();
        let found = self.slashings.found.lock();
        accused.retain(|one| found.proven.get(&one.key).is_none_or(|was_recent| is_recent && !was_recent));
        drop(found);
        let (until, mut suspects) = (self.clock.epoch().saturating_add(SUSPECT_EPOCHS), self.suspects.lock());
        for one in &accused {
            suspects.entry(one.key).or_insert(Suspect { until, is_open: false }).until = until;
        }
        accused
    }

    pub(super) async fn check(
        &self,
        heard: HeardSlashing,
        ours: &OwnByIndex,
        accused: &[OwnValidator],
    ) -> Verdict {
        let chain = Arc::clone(self.clock.rules());
        let is_recent = self.is_recent(proof::epoch_of(&heard.slashing, &chain));
        let key = |index| ours.get(&index).map(|one| one.key);
        // Whoever is alerted must know that a single beacon node could have forged this.
        let is_one_word = self.beacon.witnesses_needed() == 1 && has_co_signers(&heard.slashing, ours);
        let proof = if is_one_word { "signatures, under the only beacon node's keys" } else { "signatures" };
        let verdict =
            timeout(self.epoch_length(), proof::judge(heard.slashing.messages(), key, &self.beacon, chain))
                .await;
        let verdict = verdict.unwrap_or(Verdict::Open);
        let source = heard.node.as_ref().map_or("a block", |(_, name)| name.as_str());
        let (validator, validators) = (accused.first().map(|one| one.key.to_string()), accused.len());
        match verdict {
            Verdict::Proven => {
                if is_one_word && is_recent {
                    // A brake from before a restart has other evidence.
                    let earlier: HashSet<_> =
                        self.slashings.brakes().iter().map(|one| one.validator).collect();
                    let keys = accused.iter().map(|one| one.key).filter(|key| !earlier.contains(key));
                    self.second_opinion.keep(heard.slashing, ours, keys.collect(), &self.beacon);
                }
                accused.iter().for_each(|one| self.accept_slashing(one, is_recent, proof));
                // `poll` retries, and logs a failure.
                let _unsaved = self.save().await;
            }
            Verdict::Forged | Verdict::UnknownSigner => {
                tracing::warn!(
                    source,
                    validator,
                    validators,
                    "forged slashing ignored: its signatures are wrong; check that beacon node"
                );
            }
            Verdict::Open => {
                tracing::warn!(
                    source,
                    validator,
                    validators,
                    "slashing not confirmed: too few beacon nodes agree on the keys of its signers; check a block explorer and the beacon nodes"
                );
                let mut suspects = self.suspects.lock();
                for one in accused {
                    suspects.entry(one.key).and_modify(|suspect| suspect.is_open = true);
                }
                drop(suspects);
                let found = &mut *self.slashings.found.lock();
                found
                    .unconfirmed
                    .extend(accused.iter().map(|one| one.key).filter(|key| !found.proven.contains_key(key)));
            }
        }
        verdict
    }

    /// Reports a slashing, and engages the brake if it is recent.
    fn accept_slashing(&self, OwnValidator { key, owner, .. }: &OwnValidator, is_recent: bool, proof: &str) {
        let vault = self.slashings.vault.get().filter(|_| is_recent);
        let until = self.end_of_new_pause();
        let has_engaged = vault.is_some_and(|vault| vault.pause_owner(*owner, *key, until));
        let mut found = self.slashings.found.lock();
        found.unconfirmed.remove(key);
        let before = found.proven.get(key).copied();
        found.proven.insert(*key, is_recent || before == Some(true));
        drop(found);
        let address = format!("{owner:#x}");
        if is_recent && before != Some(true) {
            tracing::error!(
                validator = %key, owner = address, proof,
                "slashing proven: this validator's key and the owner's other keys may be signing elsewhere; notify the owner and the committee now"
            );
        } else if before.is_none() {
            tracing::info!(validator = %key, owner = address, proof, "a validator was slashed long ago: that engages no brake");
        }
        if has_engaged {
            log_engaged(*key, *owner, until);
        }
        self.slashings.news.notify_one();
    }

    /// Saves the brakes. A standby machine loads its group's instead, and keeps its own until it is active.
    pub(super) async fn save(&self) -> Result<()> {
        let Some(vault) = self.slashings.vault.get().cloned() else { return Ok(()) };
        let may_write = (self.may_write)();
        Ok(spawn_blocking(
            move || if may_write { vault.save_pauses() } else { vault.load_pauses_and_watches() },
        )
        .await??)
    }

    /// Polls the beacon nodes once for the validators in doubt. Usually there are none.
    pub(super) async fn poll(&self, asked: &mut PollState) {
        let (doubted, now) = (self.validators_to_poll(asked), self.clock.epoch());
        let (mut keys, mut said) = (Vec::from_iter(doubted.keys().copied()), Vec::new());
        keys.sort_unstable();
        for keys in keys.chunks(VALIDATORS_PER_REQUEST) {
            // Without an answer, a status that says slashed is not known to be wrong.
            let by_status =
                keys.iter().filter(|key| doubted.get(*key).is_some_and(|own| own.is_said_slashed));
            let unanswered = by_status.map(|key| SaidSlashed { public_key: *key, epoch: now, witnesses: 0 });
            said.extend(
                self.beacon.said_slashed(keys, self.slot()).await.unwrap_or_else(|| unanswered.collect()),
            );
        }
        let (needed, mut unproven) = (self.beacon.witnesses_needed(), Vec::new());
        for one in said {
            let (Some(own), is_recent) = (doubted.get(&one.public_key), self.is_recent(one.epoch)) else {
                continue;
            };
            // The `slashed` flag stays forever, even long after the stake was withdrawn.
            if !is_recent && !own.is_said_slashed && !self.suspects.lock().contains_key(&own.key) {
                continue;
            }
            // A status is unsigned, so a single beacon node's cannot engage the brake.
            if one.witnesses >= if is_recent { needed.max(2) } else { needed } {
                self.accept_slashing(own, is_recent, "beacon nodes");
                asked.old.extend((!is_recent).then_some(own.key));
            } else if is_recent {
                unproven.push(one);
            }
        }
        let saved = self.save().await;
        if let (Err(error), false) = (&saved, asked.has_failed_to_save) {
            tracing::error!(%error, "cannot store or read the slashing brake: it holds, but perhaps not after a restart; retrying");
        }
        asked.has_failed_to_save = saved.is_err();
        asked.unproven = unproven.iter().map(|one| one.public_key).collect();
        self.note_unconfirmed(&unproven);
        if asked.rechecked.replace(now) != Some(now) {
            self.second_opinion.recheck(&self.beacon, self.clock.rules(), &self.slashings).await;
        }
        if !unproven.is_empty() && asked.searched.replace(now) != Some(now) {
            let _next_epoch = timeout(self.slot() * SEARCH_SLOTS, self.search(&unproven)).await;
        }
    }

    /// Returns recently accused validators and those that a beacon node reports slashed,
    /// except settled cases.
    ///
    /// Indices and statuses come from one beacon node, which could hide a slashing from the others' events.
    /// So all are polled once an epoch.
    fn validators_to_poll(&self, asked: &mut PollState) -> HashMap<PublicKeyBytes, OwnValidator> {
        let mut ours: HashMap<_, _> = (self.ours)().into_iter().map(|one| (one.key, one)).collect();
        let for_slashings = self.slashings.brakes().into_iter().filter(|brake| brake.double_vote.is_none());
        let braked: HashSet<_> = for_slashings.map(|brake| (brake.owner, brake.validator)).collect();
        let (now, mut suspects, mut found) =
            (self.clock.epoch(), self.suspects.lock(), self.slashings.found.lock());
        found.proven.retain(|key, _| ours.contains_key(key));
        asked.old.retain(|key| ours.contains_key(key));
        suspects.retain(|key, suspect| suspect.until >= now && ours.contains_key(key));
        let can_poll = !ours.is_empty() && self.beacon.witnesses_needed() > 1;
        let doubts_all = can_poll && asked.polled.replace(now) != Some(now);
        ours.retain(|key, one| {
            let is_settled = found.proven.get(key) == Some(&true)
                || asked.old.contains(key)
                || braked.contains(&(one.owner, *key));
            let is_doubted = doubts_all || one.is_said_slashed || asked.unproven.contains(key);
            !is_settled && (suspects.contains_key(key) || is_doubted)
        });
        ours
    }

    fn note_unconfirmed(&self, unproven: &[SaidSlashed]) {
        let (suspects, mut found) = (self.suspects.lock(), self.slashings.found.lock());
        let open = suspects.iter().filter(|(_, suspect)| suspect.is_open).map(|(key, _)| *key);
        let all = open.chain(unproven.iter().map(|one| one.public_key));
        found.unconfirmed = all.filter(|key| !found.proven.contains_key(key)).collect();
    }

    /// Reads the blocks that may hold these slashings, newest first; [`Self::receive`] gets their contents.
    async fn search(&self, unproven: &[SaidSlashed]) {
        let (network, now) = (&self.clock.rules().network, self.clock.slot());
        let epoch = network.epoch_of(now);
        let latest = (0..=SUSPECT_EPOCHS).map(|back| epoch.saturating_sub(back));
        let epochs: BTreeSet<_> =
            unproven.iter().map(|one| one.epoch).filter(|named| *named <= epoch).chain(latest).collect();
        for epoch in epochs.into_iter().rev() {
            for slot in (network.first_slot(epoch).get()..=network.last_slot(epoch).min(now).get()).rev() {
                if self.slashings.found.lock().unconfirmed.is_empty() {
                    return;
                }
                let _empty_slot = self.beacon.block_votes(Slot(slot)).await;
            }
        }
    }
}
