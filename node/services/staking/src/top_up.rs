//! Tops up a cluster; safe to run periodically.

use std::fmt;

use alloy_primitives::Address;
use common::words::listed;
use contracts_abi::call::cluster;
use contracts_abi::view::accounting::Books;
use schemars::JsonSchema;
use serde::Serialize;
use types::OperatorId;

use crate::chain::history::History;
use crate::chain::{
    Action, Caller, ChainError, Money, NOT_MIGRATED, Outcome, Outlook, Proof, Runway, committee,
};
use crate::{Error, Funding, Result, Signing, Staking};

/// What to pay into a cluster, and when.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct TopUp {
    /// What to pay.
    pub funding: Funding,
    /// The cluster's owner, if it is not the paying account.
    pub owner: Option<Address>,
    /// With [`Funding::Days`], pay only if the runway is below this many days. Defaults to 90 % of the
    /// target, so that no top-up is smaller than its gas.
    pub below_days: Option<u32>,
    /// With [`Funding::Days`], also pay into a liquidated cluster. That does not start its validators.
    pub allow_liquidated: bool,
}

impl TopUp {
    /// Pays into the caller's own cluster.
    pub const fn new(funding: Funding) -> Self {
        Self { funding, owner: None, below_days: None, allow_liquidated: false }
    }
}

/// The result of a top-up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ToppedUp {
    /// A description of the call; `None` if there was nothing to pay.
    pub action: Option<String>,
    /// The paying account.
    #[schemars(with = "api_client::schema::Address")]
    pub from: Address,
    /// The amount paid.
    pub amount: Money,
    /// The cluster is liquidated, and stays so.
    pub is_liquidated: bool,
    /// How many validators the cluster has.
    pub validators: u32,
    /// Why the beacon node could not tell the effective balance. The runway was counted without it, and may
    /// be too long.
    pub stake_problem: Option<String>,
    /// The runway after the payment; `None` if the cluster is liquidated.
    pub runway: Option<Runway>,
    /// The result of the call.
    #[serde(flatten)]
    pub outcome: Option<Outcome>,
}

impl fmt::Display for ToppedUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.action, &self.outcome) {
            (Some(action), Some(outcome)) => write!(f, "{action}: {outcome}"),
            _ => f.write_str("nothing to pay, so nothing was sent"),
        }
    }
}

impl Staking {
    /// Pays into the cluster of these operators. A runway is counted by effective balance: watch
    /// [`ToppedUp::stake_problem`].
    ///
    /// # Errors
    /// [`ChainError::Liquidated`]; the contract would refuse; the transaction does not get into a block.
    pub async fn top_up(&self, operators: &[OperatorId], how: TopUp, signing: Signing) -> Result<ToppedUp> {
        let (registry, ids) = (&self.registry, committee(operators)?);
        let days = if let Funding::Days(days) = how.funding { Some(days) } else { None };
        if how.below_days > days {
            return Err(Error::Argument("--below-days must not be more than --days".to_owned()));
        }
        let mut caller = Caller::open(registry, signing, how.owner).await?;
        if days.is_none() {
            caller.must_not_repeat()?;
        }
        let (from, owner) = (caller.account, how.owner.unwrap_or(caller.account));
        let history = match days {
            Some(_) => History::read_for_costs(registry, owner, &[], Some(&ids)).await?,
            None => History::read(registry, owner, &[], Proof::None).await?,
        };
        let cluster = history.cluster(&ids);
        let funds = registry.funds(owner, &cluster).await?;
        let is_liquidated = funds.is_liquidated;
        if is_liquidated && days.is_some() && !how.allow_liquidated {
            return Err(ChainError::Liquidated.into());
        }
        if registry.books(funds.asset) == Books::Legacy {
            return Err(Error::WouldRevert(NOT_MIGRATED.to_owned()));
        }
        if is_liquidated {
            registry.out.warn("the cluster is liquidated, and a deposit does not restart it: use `capstan cluster reactivate`");
        }
        // A deposit only lengthens the runway, so it is made whatever is unknown.
        let outlook = registry.outlook(&history, &ids).await?;
        let funds = outlook.funds;
        let stake_problem = days.and_then(|days| stake_problem(&outlook, registry.blocks_in(days)));
        let validators = cluster.cluster.validator_count;
        let mut is_due = true;
        if let Some(days) = days {
            if validators == 0 {
                let others = history
                    .clusters()
                    .into_iter()
                    .filter(|ids| history.cluster(ids).cluster.validator_count > 0);
                let others: String =
                    others.map(|ids| format!(". Cluster {} has validators", listed(&ids))).collect();
                registry.out.warn(format_args!(
                    "the cluster has no validators: check that --operators names the right cluster{others}"
                ));
            }
            let threshold =
                how.below_days.map_or(registry.blocks_in(days) / 10 * 9, |days| registry.blocks_in(days));
            is_due = !funds.deposit_for(threshold).is_zero();
        }
        let amount = if is_due { how.funding } else { Funding::Nothing }.deposit(registry, &funds)?;
        let after = outlook.after_deposit(amount.units);
        let runway = (!is_liquidated).then(|| registry.report_runway(&ids, &after));
        if amount.units.is_zero() {
            return Ok(ToppedUp {
                action: None,
                from,
                amount,
                is_liquidated,
                validators,
                stake_problem,
                runway,
                outcome: None,
            });
        }
        let what = format!("cluster {} of {owner}: deposit {amount}", listed(&ids));
        let call = cluster::deposit(registry.generation, owner, cluster, amount.units);
        let (outcome, _) = caller.make(Action::new(&what, call).paying(amount.units)).await?;
        caller.finish()?;
        Ok(ToppedUp {
            action: Some(what),
            from,
            amount,
            is_liquidated,
            validators,
            stake_problem,
            runway,
            outcome: Some(outcome),
        })
    }
}

fn stake_problem(outlook: &Outlook, blocks: u64) -> Option<String> {
    let why = outlook.unknown.as_ref()?;
    (outlook.may_end_within(blocks) || matches!(why, Error::Beacon(_)))
        .then(|| format!("{why}; give --beacon-url or --effective-balance"))
}
