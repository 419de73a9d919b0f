//! Finds which owner SSV nodes run a validator key for.
//!
//! The contract accepts a key once per owner, and charges each. Nodes run the first valid registration until
//! it is removed, and never fall back to one that they ignored. Events are not indexed by key, so all owners'
//! registrations are read.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::Address;
use checkpoint::Standing as Row;
use contracts_abi::{RegistryEvent, topic};
use execution::{CompleteLogs, ContractLog};
use keyshares::acceptance::Malformed;
use keyshares::{Item, Registration, nonce};
use types::rules::ShareLayout;
use types::{OperatorId, PublicKeyBytes};

use super::basis::CheckpointState;
use super::error::ChainError;
use super::eth::event;
use super::history::{operator_topics, owner_topics};
use super::known_operators::KnownOperators;
use super::registry::{Found, Proof, Registry};
use super::share_keys::{ShareKey, Summary, rivals, share_keys, share_keys_of};

/// So many registrations are verified together, between two reports of progress.
pub(crate) const VERIFIED_AT_ONCE: usize = 256;

/// Cached verified logs, with the owner and keys that they cover.
pub(super) type CachedLogs = (Address, Wanted, CompleteLogs);

/// The validators whose events are kept whole under any owner.
#[derive(PartialEq, Eq)]
pub(super) enum Wanted {
    Keys(BTreeSet<PublicKeyBytes>),
    All,
}

impl Wanted {
    fn has(&self, key: &PublicKeyBytes) -> bool {
        match self {
            Self::Keys(keys) => keys.contains(key),
            Self::All => true,
        }
    }
}

/// A key's ownership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Claim {
    /// Owner of the key's valid registration.
    pub holder: Option<Address>,
    /// Holder's operators.
    pub operators: Vec<OperatorId>,
    /// The owner who held the key when the queried owner registered it; nodes ignore the later registration.
    pub ignored_for: Option<Address>,
    /// The rule that the queried owner's registration breaks, if it is not from a checkpoint.
    pub skipped: Option<Malformed>,
    /// The holder's share keys.
    share_keys: Vec<ShareKey>,
    /// Block of the key's last removal by a holder.
    pub released: Option<u64>,
    /// Its cluster was active at the removal.
    pub was_run: bool,
    /// The removing owner, if only a checkpoint shows the removal. [`Self::released`] is then its block, and
    /// [`Self::was_run`] is unknown.
    pub released_before_by: Option<Address>,
}

/// What nodes have stored of some validators.
#[derive(Default)]
pub(super) struct Claims {
    by_key: BTreeMap<PublicKeyBytes, Claim>,
    /// The validator that each of their share keys belongs to.
    by_share_key: BTreeMap<ShareKey, PublicKeyBytes>,
}

/// An event about one of the validators.
struct Step {
    key: PublicKeyBytes,
    block: u64,
    event: RegistryEvent,
    /// The owner's nonce, for a registration.
    nonce: u64,
    /// The result of a registration's checks so far.
    verdict: Result<(), Malformed>,
}

impl Step {
    fn registration(&self, layout: ShareLayout) -> Option<Registration<'_>> {
        let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = &self.event
        else {
            return None;
        };
        Some(Registration { owner: *owner, nonce: self.nonce, operator_ids, public_key, shares, layout })
    }
}

impl Registry {
    /// Reads the checkpoint and logs about an owner and these keys, and replays them by the nodes' rules.
    /// The claims also tell who has the share keys of `planned`.
    pub(super) async fn read_claims(
        &self,
        owner: Address,
        keys: &[PublicKeyBytes],
        planned: &[Item],
        proof: Proof,
    ) -> Result<(CheckpointState, Found, Claims), ChainError> {
        let mut before = self.read_checkpoint(owner, keys).await?;
        let wanted = Wanted::Keys(keys.iter().copied().collect());
        let mut found = Box::pin(self.logs_about(owner, wanted, proof)).await?;
        if keys.is_empty() {
            return Ok((before, found, Claims::default()));
        }
        let mut concerned = keys.to_vec();
        if !rivals_in(&before, &found.logs, keys, planned).is_empty() {
            self.out.note(format_args!("another registration has the same share key: reading all of them"));
            found = Box::pin(self.logs_about(owner, Wanted::All, proof)).await?;
            concerned.extend(rivals_in(&before, &found.logs, keys, planned));
            before = self.read_checkpoint(owner, &concerned).await?;
        }
        before.summaries = Vec::new();
        let mut claims = Claims::of_checkpoint(&before, owner, &concerned);
        let mut steps = claims.steps_in(&before, &found.logs);
        self.verify(&mut steps).await?;
        steps.into_iter().for_each(|step| claims.apply(step, owner));
        Ok((before, found, claims))
    }

    /// Makes the checks that need no other validator, each in the layout of its block. Anyone can register a
    /// key, but that counts only with the key's signature.
    async fn verify(&self, steps: &mut [Step]) -> Result<(), ChainError> {
        let is_open = |step: &&mut Step| {
            step.verdict.is_ok() && matches!(step.event, RegistryEvent::ValidatorAdded { .. })
        };
        let mut open: Vec<_> = steps.iter_mut().filter(is_open).collect();
        let blocks = open.iter().map(|step| step.block).collect();
        let layouts = Box::pin(self.layouts_of(blocks)).await?.all_dated()?;
        let mut progress = self.out.steps("verifying the registrations", open.len());
        for chunk in open.chunks_mut(VERIFIED_AT_ONCE) {
            let registrations: Vec<_> =
                chunk.iter().filter_map(|step| step.registration(layouts.of(step.block))).collect();
            let verdicts = Registration::verify_many(&registrations);
            for (step, verdict) in chunk.iter_mut().zip(verdicts) {
                step.verdict = verdict;
                progress();
            }
        }
        Ok(())
    }

    /// Reads the logs of an owner, all operators, and the wanted keys under any owner, in one pass: two could
    /// straddle a reorg.
    async fn logs_about(
        &self,
        owner: Address,
        mut wanted: Wanted,
        proof: Proof,
    ) -> Result<Found, ChainError> {
        let mut latest = self.latest.lock().await;
        let earlier = match latest.take() {
            Some((of, about, logs @ CompleteLogs { end: Some(end), .. }))
                if proof == Proof::Whole
                    && of == owner
                    && (about == wanted || about == Wanted::All)
                    && Box::pin(self.rpc.has_block(end)).await =>
            {
                wanted = about;
                logs
            }
            _ => CompleteLogs::default(),
        };
        let of_operators = operator_topics();
        let added = topic("ValidatorAdded");
        let keep = |log: ContractLog| {
            let kind = log.topics.first().copied();
            if log.topics.get(1) == Some(&owner.into_word())
                || kind.is_some_and(|kind| of_operators.contains(&kind))
            {
                return Some(log);
            }
            let event = event(&log);
            if event.as_ref().and_then(key_of).is_some_and(|key| wanted.has(&key)) {
                return Some(log);
            }
            // Other registrations matter only for the nonce that they use up, and for their share keys.
            let data =
                event.as_ref().and_then(Summary::of_event).map(|one| one.to_bytes()).unwrap_or_default();
            (kind == added).then_some(ContractLog { data, ..log })
        };
        let found = self
            .logs_where(&vec![[owner_topics(), of_operators.clone()].concat()], keep, earlier, proof)
            .await?;
        // Unverified logs are never read on from.
        if found.verified.is_some() {
            let logs =
                CompleteLogs { logs: found.logs.clone(), end: found.verified, ..CompleteLogs::default() };
            *latest = Some((owner, wanted, logs));
        }
        Ok(found)
    }
}

fn key_of(event: &RegistryEvent) -> Option<PublicKeyBytes> {
    let (RegistryEvent::ValidatorAdded { public_key, .. }
    | RegistryEvent::ValidatorRemoved { public_key, .. }) = event
    else {
        return None;
    };
    public_key.as_slice().try_into().ok()
}

/// The other validators that the registrations of `keys` depend on, be they made or planned.
fn rivals_in(
    before: &CheckpointState,
    logs: &[ContractLog],
    keys: &[PublicKeyBytes],
    planned: &[Item],
) -> BTreeSet<PublicKeyBytes> {
    let added = topic("ValidatorAdded");
    let summary = |log: &ContractLog| match event(log) {
        Some(event) => Summary::of_event(&event),
        None => Summary::from_bytes(&log.data),
    };
    let planned = planned.iter().map(|item| Summary::new(item.payload.public_key, share_keys_of(item)));
    let logged = logs.iter().rev().filter(|log| log.topics.first() == added.as_ref()).filter_map(summary);
    rivals(keys, planned.chain(logged).chain(before.summaries.iter().cloned()))
}

impl Claims {
    /// The claim on one of the keys.
    pub fn of(&self, key: &PublicKeyBytes) -> Claim {
        self.by_key.get(key).cloned().unwrap_or_default()
    }

    /// The stored validator that has this share key.
    pub fn user_of(&self, share_key: &ShareKey) -> Option<PublicKeyBytes> {
        self.by_share_key.get(share_key).copied()
    }

    fn of_checkpoint(before: &CheckpointState, asked_about: Address, keys: &[PublicKeyBytes]) -> Self {
        let mut by_key: BTreeMap<_, _> = keys.iter().map(|key| (*key, Claim::default())).collect();
        let mut by_share_key = BTreeMap::new();
        let mut last_holder = None;
        for row in &before.registrations {
            let Some(claim) = by_key.get_mut(&row.key) else { continue };
            match row.standing {
                Row::Active | Row::Liquidated => {
                    claim.hold(row.owner, row.members().collect());
                    by_share_key.extend(row.members().map(|share_key| (share_key, row.key)));
                }
                // The removal's block and cluster state are unknown, so assume the case with the longest
                // wait.
                Row::Removed => {
                    claim.released = before.block.map(|block| block.number);
                    claim.released_before_by = Some(row.owner);
                }
                Row::Ignored if row.owner == asked_about => {
                    claim.ignored_for = last_holder
                        .filter(|last: &(_, _)| last.0 == row.key && last.1 != row.owner)
                        .map(|last| last.1);
                }
                Row::Ignored => {}
            }
            if row.standing != Row::Ignored {
                last_holder = Some((row.key, row.owner));
            }
        }
        Self { by_key, by_share_key }
    }

    /// Picks the events about these validators from the logs of [`Registry::logs_about`], and checks that a
    /// registration's operators existed.
    fn steps_in(&self, before: &CheckpointState, logs: &[ContractLog]) -> Vec<Step> {
        let added = topic("ValidatorAdded");
        let mut operators = KnownOperators::of_checkpoint(before);
        let mut nonces = before.nonces.clone();
        let mut steps = Vec::new();
        for log in logs {
            let mut used = 0;
            if log.topics.first() == added.as_ref() {
                let owner = Address::from_word(log.topics.get(1).copied().unwrap_or_default());
                let next = nonces.entry(owner).or_insert(0);
                used = std::mem::replace(next, nonce::later(*next, 1));
            }
            let Some(event) = event(log) else { continue };
            operators.apply(&event);
            let Some(key) = key_of(&event).filter(|key| self.by_key.contains_key(key)) else { continue };
            let verdict = if let RegistryEvent::ValidatorAdded { operator_ids, .. } = &event
                && !operator_ids.iter().all(|id| operators.is_accepted(*id))
            {
                Err(Malformed::CommitteeUnknown)
            } else {
                Ok(())
            };
            steps.push(Step { key, block: log.block.number, event, nonce: used, verdict });
        }
        steps
    }

    fn apply(&mut self, Step { key, block, event, verdict, .. }: Step, asked_about: Address) {
        let Some(claim) = self.by_key.get_mut(&key) else { return };
        if let RegistryEvent::ValidatorAdded { owner, operator_ids, shares, .. } = event {
            if claim.holder.is_some() {
                claim.ignored_for = if owner == asked_about { claim.holder } else { claim.ignored_for };
                return;
            }
            let share_keys = share_keys(&operator_ids, &shares);
            let is_taken = share_keys.iter().any(|one| self.by_share_key.contains_key(one));
            let skipped = verdict.err().or(is_taken.then_some(Malformed::ShareKeyTaken));
            if owner == asked_about {
                claim.skipped = skipped;
            }
            if skipped.is_none() {
                self.by_share_key.extend(share_keys.iter().map(|one| (*one, key)));
                claim.hold(owner, share_keys);
            }
        } else if let RegistryEvent::ValidatorRemoved { owner, cluster, .. } = event {
            if claim.holder == Some(owner) {
                for share_key in &claim.share_keys {
                    self.by_share_key.remove(share_key);
                }
                *claim = Claim {
                    ignored_for: claim.ignored_for,
                    skipped: claim.skipped,
                    released: Some(block),
                    was_run: cluster.active,
                    ..Claim::default()
                };
            }
            if owner == asked_about {
                claim.ignored_for = None;
                claim.skipped = None;
            }
        }
    }
}

impl Claim {
    fn hold(&mut self, owner: Address, share_keys: Vec<ShareKey>) {
        self.holder = Some(owner);
        self.operators = share_keys.iter().map(|(id, _)| OperatorId(*id)).collect();
        self.share_keys = share_keys;
    }
}
