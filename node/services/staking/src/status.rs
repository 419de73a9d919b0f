//! Validators' status on the beacon chain, and the progress of their requests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use alloy_primitives::Address;
use common::table::{WIDTH, wrap};
use common::words::plural;
use contracts_abi::{RegistryEvent, decode, topic};
use execution::ContractLog;
use schemars::JsonSchema;
use serde::Serialize;
use types::PublicKeyBytes;

use crate::chain::{ChainError, Money, Registry};
use crate::requests::{ether, exit_obstacle, withdrawal_address};
use crate::{Request, Result, Selected, Staking, grouped};

/// A validator's beacon chain status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ValidatorStatus {
    /// Its key.
    pub validator: PublicKeyBytes,
    /// `None` until its first deposit is applied.
    pub index: Option<u64>,
    /// The Beacon API status, such as `active_ongoing`; `deposit_queued` or `unknown` while it has no index.
    pub status: String,
    /// The first byte of its withdrawal credentials: 0, 1, or 2 if it compounds.
    pub credentials: Option<u8>,
    /// Their address.
    #[schemars(with = "Option<api_client::schema::Address>")]
    pub withdrawal_address: Option<Address>,
    /// Its balance.
    pub balance: Money,
    /// What it stakes.
    pub effective_balance: Money,
    /// Deposits that wait in the beacon chain's queue.
    pub pending_deposits: Money,
    /// Partial withdrawals that are accepted but not yet paid.
    pub pending_withdrawals: Money,
    /// Stake that consolidations will bring.
    pub consolidating_in: Money,
    /// The index of its consolidation target.
    pub consolidating_into: Option<u64>,
    /// The epoch with which its duties end, once the beacon chain has set one.
    pub exit_epoch: Option<u64>,
    /// The beacon chain would take its exit now: it has been active for long enough, and is not exiting.
    pub can_exit: bool,
    /// The latest request to its operators for an exit.
    pub exit_request: Option<ExitRequest>,
    /// Requests of its withdrawal address that still wait in a system contract.
    pub queued_requests: Vec<Request>,
}

/// A request for an exit on the registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ExitRequest {
    /// Its block.
    pub block: u64,
    /// The sender. Operators obey only the owner for whom they run the validator.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// Why the validator has no exit epoch yet; `None` once it has.
    pub waits_because: Option<String>,
}

impl fmt::Display for ValidatorStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  {}", self.validator, self.status)?;
        if let Some((index, kind)) = self.index.zip(self.credentials) {
            write!(
                f,
                "\n  index {index}, {} staked of {}, 0x{kind:02x} credentials",
                self.effective_balance, self.balance
            )?;
            self.withdrawal_address.iter().try_for_each(|address| write!(f, " for {address}"))?;
        }
        for (amount, what) in [
            (self.pending_deposits, "in pending deposits"),
            (self.pending_withdrawals, "in pending withdrawals"),
            (self.consolidating_in, "in pending consolidations"),
        ] {
            if !amount.units.is_zero() {
                write!(f, "\n  {amount} {what}")?;
            }
        }
        self.consolidating_into
            .iter()
            .try_for_each(|index| write!(f, "\n  consolidating into index {index}"))?;
        self.exit_epoch.iter().try_for_each(|epoch| write!(f, "\n  exit epoch {epoch}"))?;
        if let Some(ExitRequest { block, owner, waits_because: Some(why) }) = &self.exit_request {
            let text = format!("exit requested by {owner} in block {block}, still pending: {why}");
            write!(f, "\n  {}", wrap(&text, WIDTH - 4).join("\n    "))?;
        }
        self.queued_requests.iter().try_for_each(|request| {
            write!(f, "\n  {request} requested by the withdrawal address, not on the beacon chain yet")
        })
    }
}

impl Staking {
    /// Returns each validator's status, in order. Needs a beacon node. If an owner is given, only that
    /// owner's exit requests count.
    ///
    /// # Errors
    /// The beacon node or the execution client does not answer.
    pub async fn status(&self, validators: &[Selected]) -> Result<Vec<ValidatorStatus>> {
        let (registry, beacon) = (&self.registry, self.registry.required_beacon()?);
        if validators.is_empty() {
            return Ok(Vec::new());
        }
        let owners: BTreeMap<_, _> = validators.iter().map(|one| (one.key, one.owner)).collect();
        let mut asked = exit_requests(registry, &owners).await?;
        let stakes = beacon.stakes(&validators.iter().map(|one| one.key).collect::<Vec<_>>()).await?;
        let (epoch, least_age) =
            (beacon.epoch(&registry.rules).get(), beacon.spec().await?.shard_committee_period);
        let addresses = stakes.iter().filter_map(|stake| withdrawal_address(stake).ok()).collect();
        let queued = grouped(registry.queued_requests(&addresses).await?, |one| one.validator);
        let head = registry.block_number().await?;
        let status = |stake: &api_client::Stake| {
            let (key, found, address) =
                (stake.public_key, stake.validator.as_ref(), withdrawal_address(stake).ok());
            let exit_epoch = found.map(|one| one.exit_epoch).filter(|epoch| *epoch != u64::MAX);
            let why = |block: u64| match exit_obstacle(stake, epoch, least_age) {
                Some(why) => format!("the validator {why}"),
                None => format!(
                    "the operators have not submitted the exit after {}. After two epochs, request it again, or use `capstan \
                     validator request exit`",
                    plural(head.saturating_sub(block), "block")
                ),
            };
            let without_index = if stake.pending_deposits.is_empty() { "unknown" } else { "deposit_queued" };
            ValidatorStatus {
                validator: key,
                index: found.map(|one| one.index),
                status: found.map_or(without_index, |one| one.status.name()).to_owned(),
                credentials: found.map(|one| one.withdrawal_credentials[0]),
                withdrawal_address: address,
                balance: ether(found.map_or(0, |one| one.balance)),
                effective_balance: ether(found.map_or(0, |one| one.effective_balance)),
                pending_deposits: ether(
                    stake.pending_deposits.iter().map(|one| one.amount).fold(0, u64::saturating_add),
                ),
                pending_withdrawals: ether(stake.pending_withdrawals),
                consolidating_in: ether(stake.consolidating_in),
                consolidating_into: stake.consolidating_into,
                exit_epoch,
                can_exit: exit_obstacle(stake, epoch, least_age).is_none(),
                exit_request: asked.remove(&key).map(|(block, owner)| ExitRequest {
                    block,
                    owner,
                    waits_because: exit_epoch.is_none().then(|| why(block)),
                }),
                queued_requests: queued
                    .get(&key)
                    .into_iter()
                    .flatten()
                    .filter(|one| Some(one.sender) == address)
                    .map(|one| one.request)
                    .collect(),
            }
        };
        Ok(stakes.iter().map(status).collect())
    }
}

/// The block and the sender of the latest exit request for each of these validators, by its owner if that is
/// known.
async fn exit_requests(
    registry: &Registry,
    owners: &BTreeMap<PublicKeyBytes, Option<Address>>,
) -> Result<BTreeMap<PublicKeyBytes, (u64, Address)>, ChainError> {
    let mut topics = vec![topic("ValidatorExited").into_iter().collect()];
    // Clients limit the values of a topic, so only a single owner is left to their index.
    if let [Some(owner)] = Vec::from_iter(BTreeSet::from_iter(owners.values()))[..] {
        topics.push(vec![owner.into_word()]);
    }
    let mut found = BTreeMap::new();
    let take = |log: ContractLog| {
        if let Ok(Some(RegistryEvent::ValidatorExited { owner, public_key, .. })) =
            decode(&log.topics, &log.data)
            && let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
            && owners.get(&key).is_some_and(|known| known.is_none_or(|known| known == owner))
        {
            found.insert(key, (log.block.number, owner));
        }
    };
    registry.each_unpruned_log(topics, "exit requests", take).await?;
    Ok(found)
}
