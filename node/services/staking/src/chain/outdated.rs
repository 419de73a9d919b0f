//! Looks for signs that SSV has changed since this version. The contract would charge for a registration
//! that nodes no longer take, so none is made then (decision 0175).

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use alloy_primitives::Address;
use api_client::{GWEI_PER_ETHER, MIN_ETHER};
use contracts_abi::{RegistryEvent, is_known_topic, is_known_version, topic};
use execution::{ContractLog, Query};
use health::Outdated;
use keyshares::unreadable::{self, RECENT_BLOCKS, Recent, Unreadable};
use keyshares::{Registration, nonce};
use types::PublicKeyBytes;
use types::rules::ShareLayout;

use super::beacon::{Beacon, BeaconFailure};
use super::error::ChainError;
use super::eth::event;
use super::registry::{Proof, Registry};

/// No further step back is begun after this time: some clients give only ten blocks' logs at once.
const READING_TIME: Duration = Duration::from_secs(5);
/// Blocks of the first step back from the head; each further step is twice as long.
const FIRST_STEP: u64 = 512;

/// What the last week's logs show.
#[derive(Default)]
struct RecentLogs {
    /// Each registration, and whether it has proofs. `None` if it has neither known length.
    registrations: Vec<(Address, u64, Option<bool>)>,
    unknown: Option<Outdated>,
    /// The first block that was read.
    first_block: u64,
}

impl RecentLogs {
    fn add(&mut self, log: &ContractLog) {
        let block = log.block.number;
        if let Some(topic) = log.topics.first().copied().filter(|topic| !is_known_topic(topic)) {
            self.unknown = Some(Outdated::UnknownEvent { topic, block });
        } else if let Some(RegistryEvent::ValidatorAdded { owner, operator_ids, shares, .. }) = event(log) {
            let blob = keyshares::ShareBlob::split(&shares, operator_ids.len());
            self.registrations.push((owner, block, blob.map(|blob| blob.has_proofs())));
        }
    }
}

/// A key that an owner has registered, with what may prove that it holds the key.
struct Claimed {
    key: PublicKeyBytes,
    nonce: u64,
    shares: Vec<u8>,
}

impl Claimed {
    fn is_proven_by(&self, owner: Address) -> bool {
        let Self { key, nonce, shares } = self;
        let layout = ShareLayout::Plain;
        Registration { owner, nonce: *nonce, operator_ids: &[], public_key: &key.0, shares, layout }
            .proves_key()
    }
}

/// The sign that a contract's version is, if any.
#[must_use]
pub fn of_version(version: &str) -> Option<Outdated> {
    (!is_known_version(version)).then(|| Outdated::ContractVersion { version: version.to_owned() })
}

/// The sign that these registrations are.
#[must_use]
pub const fn of_registrations(Unreadable { count, owners, since_block }: Unreadable) -> Outdated {
    Outdated::Registrations { count, owners, since_block }
}

/// Those of the keys that have a whole stake on the beacon chain.
///
/// # Errors
/// [`BeaconFailure`]
pub async fn with_stake(
    beacon: &Beacon,
    keys: &[PublicKeyBytes],
) -> Result<BTreeSet<PublicKeyBytes>, BeaconFailure> {
    let is_whole = |stake: &api_client::Stake| {
        stake.validator.as_ref().is_some_and(|held| held.effective_balance >= MIN_ETHER * GWEI_PER_ETHER)
    };
    Ok(beacon.held_stakes(keys).await?.into_iter().filter(is_whole).map(|stake| stake.public_key).collect())
}

impl Registry {
    /// Fails if the contract or other owners' registrations show that this version is out of date. Returns
    /// the first block whose logs were looked at.
    ///
    /// # Errors
    /// [`ChainError::OutOfDate`], or why it cannot be told.
    pub async fn must_be_up_to_date(&self) -> Result<u64, ChainError> {
        let logs = Box::pin(self.recent_logs()).await?;
        let mut signs = self.signs_of_contract(&logs).await?;
        if signs.is_empty() {
            signs.extend(Box::pin(self.unreadable_registrations(&logs)).await?.map(of_registrations));
        }
        if signs.is_empty() { Ok(logs.first_block) } else { Err(ChainError::OutOfDate(signs)) }
    }

    /// The same for a call that has no shares, and so depends on the contract alone.
    ///
    /// # Errors
    /// As [`Self::must_be_up_to_date`].
    pub async fn must_know_contract(&self) -> Result<(), ChainError> {
        let signs = self.signs_of_contract(&Box::pin(self.recent_logs()).await?).await?;
        if signs.is_empty() { Ok(()) } else { Err(ChainError::OutOfDate(signs)) }
    }

    /// The version is read again, since a program may keep its connection for months.
    async fn signs_of_contract(&self, logs: &RecentLogs) -> Result<Vec<Outdated>, ChainError> {
        Ok(of_version(&self.present_version().await?).into_iter().chain(logs.unknown.clone()).collect())
    }

    /// Reads back from the head for a week, or as far as the client has logs and gives them quickly.
    async fn recent_logs(&self) -> Result<RecentLogs, ChainError> {
        let began = Instant::now();
        let latest = self.rpc.block_number().await?;
        let oldest =
            self.rpc.oldest_block(latest.saturating_sub(RECENT_BLOCKS).max(self.rules.deploy_block)).await?;
        let mut recent = RecentLogs { first_block: latest.saturating_add(1), ..RecentLogs::default() };
        let mut step = FIRST_STEP;
        while recent.first_block > oldest && (step == FIRST_STEP || began.elapsed() < READING_TIME) {
            let first_block = recent.first_block.saturating_sub(step).max(oldest);
            let mut earlier = RecentLogs { first_block, ..RecentLogs::default() };
            let take = |_, logs: Vec<ContractLog>| logs.iter().for_each(|log| earlier.add(log));
            self.rpc.each_log(&Query::all(self.address), first_block..=recent.first_block - 1, take).await?;
            earlier.registrations.append(&mut recent.registrations);
            recent = RecentLogs { unknown: recent.unknown.or(earlier.unknown), ..earlier };
            step *= 2;
        }
        Ok(recent)
    }

    async fn unreadable_registrations(&self, logs: &RecentLogs) -> Result<Option<Unreadable>, ChainError> {
        let with_proofs = logs.registrations.iter().filter(|(.., has_proofs)| *has_proofs == Some(true));
        let layouts = self.layouts_of(with_proofs.map(|(_, block, _)| *block).collect()).await?;
        let judged = |&(owner, block, has_proofs): &(Address, u64, Option<bool>)| {
            let is_early = has_proofs == Some(true) && layouts.of(block) == ShareLayout::Plain;
            Recent { owner, block, is_readable: has_proofs.is_some() && !is_early }
        };
        let recent: Vec<_> = logs.registrations.iter().map(judged).collect();
        let suspects = unreadable::suspects(&recent);
        if suspects.is_empty() {
            return Ok(None);
        }
        let claimed = self.claimed_keys(&suspects).await?;
        let proven = claimed.iter().filter(|(owner, one)| one.is_proven_by(*owner));
        let mut proven: Vec<_> = proven.map(|(owner, one)| (one.key, *owner)).collect();
        // Then no stake could make a difference, and no beacon node is needed.
        if unreadable::judge(&recent, proven.iter().copied()).is_none() {
            return Ok(None);
        }
        let keys: BTreeSet<_> = proven.iter().map(|(key, _)| *key).collect();
        let not_known =
            |why: crate::Error| ChainError::MaybeOutOfDate { why: why.to_string(), cause: why.code() };
        let beacon = self.usable_beacon().map_err(not_known)?;
        let staked = with_stake(beacon, &Vec::from_iter(keys)).await.map_err(|why| not_known(why.into()))?;
        proven.retain(|(key, _)| staked.contains(key));
        Ok(unreadable::judge(&recent, proven))
    }

    /// A sample of the keys that these owners have ever registered.
    async fn claimed_keys(&self, owners: &BTreeSet<Address>) -> Result<Vec<(Address, Claimed)>, ChainError> {
        let mut by_owner = BTreeMap::<Address, (u64, Vec<Claimed>)>::new();
        for owner in owners {
            let before = self.read_checkpoint(*owner, &[]).await?;
            let next_nonce = before.next_nonce(*owner);
            let rows = before.registrations.into_iter();
            let rows = rows.map(|row| Claimed { key: row.key, nonce: row.nonce.into(), shares: row.shares });
            by_owner.insert(*owner, (next_nonce, rows.collect()));
        }
        let topics =
            vec![Vec::from_iter(topic("ValidatorAdded")), owners.iter().map(Address::into_word).collect()];
        for log in self.logs(&topics, Proof::None).await?.logs {
            if let Some(RegistryEvent::ValidatorAdded { owner, public_key, shares, .. }) = event(&log)
                && let Some((next_nonce, all)) = by_owner.get_mut(&owner)
            {
                let nonce = std::mem::replace(next_nonce, nonce::later(*next_nonce, 1));
                all.extend(public_key.as_slice().try_into().map(|key| Claimed { key, nonce, shares }));
            }
        }
        let sample = |(owner, (_, all))| unreadable::sample(all).map(move |one| (owner, one));
        Ok(by_owner.into_iter().flat_map(sample).collect())
    }
}
