//! The runway that a call leaves a cluster.

use std::fmt;

use alloy_primitives::U256;
use api_client::{MAX_ETHER, MIN_ETHER};
use common::words::{listed, plural};
use schemars::JsonSchema;
use serde::Serialize;
use types::OperatorId;

use super::error::ChainError;
use super::funds::{Asset, Funds};
use super::registry::Registry;
use crate::{Error, Result, Risk};

/// A call that leaves a shorter runway is refused.
const SHORT_RUNWAY_DAYS: u32 = 30;

/// A cluster's funds once the oracles have reported.
#[derive(Debug)]
pub struct Outlook {
    /// At the largest effective balance that any source gives.
    pub funds: Funds,
    /// Why the real effective balance may be larger: [`Error::NoBeacon`] or [`Error::Beacon`].
    pub unknown: Option<Error>,
    /// Stake may come that no source shows, as for validators that await their deposit.
    pub may_grow: bool,
}

impl Outlook {
    /// Of validators that have their stake.
    #[must_use]
    pub const fn new(funds: Funds, unknown: Option<Error>) -> Self {
        Self { funds, unknown, may_grow: false }
    }

    /// The funds, for figures that are only shown.
    ///
    /// # Errors
    /// A beacon node was given, and failed.
    pub fn unless_failed(self) -> Result<Funds> {
        match self.unknown {
            Some(failure @ Error::Beacon(_)) => Err(failure),
            _ => Ok(self.funds),
        }
    }

    /// The same after a deposit.
    #[must_use]
    pub fn after_deposit(mut self, units: U256) -> Self {
        self.funds.balance = self.funds.balance.saturating_add(units);
        self
    }

    /// Whether the cluster's fees depend on a balance that is not known.
    #[must_use]
    pub fn is_doubtful(&self) -> bool {
        (self.unknown.is_some() || self.may_grow)
            && self.funds.asset == Asset::Eth
            && !self.funds.burn_rate.is_zero()
    }

    /// Whether an unknown balance may end the runway within `blocks`. None can where the largest possible one
    /// is paid for.
    pub(crate) fn may_end_within(&self, blocks: u64) -> bool {
        let needed = Funds { balance: U256::ZERO, ..self.funds }.deposit_for(blocks);
        self.is_doubtful() && self.funds.balance < needed.saturating_mul(U256::from(MAX_ETHER / MIN_ETHER))
    }
}

/// The time until anyone may liquidate a cluster, once a call is executed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Runway {
    /// The cluster's operators.
    pub operators: Vec<OperatorId>,
    /// Whole days at today's fees; `None` if the cluster pays none.
    pub days: Option<u64>,
    /// The validators' effective balance was not checked, or their deposits are still to come, so the runway
    /// may be shorter.
    pub is_upper_bound: bool,
}

impl fmt::Display for Runway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = listed(&self.operators);
        let bound = if self.is_upper_bound { "at most " } else { "" };
        match self.days {
            Some(days) => write!(f, "cluster {cluster}: the runway will be {bound}{}", plural(days, "day")),
            None => write!(f, "cluster {cluster}: the runway will have no end, as it pays no fees"),
        }
    }
}

impl Registry {
    /// Reports the runway after a call that does not shorten it.
    pub fn report_runway(&self, ids: &[OperatorId], after: &Outlook) -> Runway {
        let runway = self.runway(ids, after);
        self.out.note(format_args!("{runway}"));
        runway
    }

    /// Checks and reports the runway after a call that sets or shortens it.
    ///
    /// # Errors
    /// Unless `is_waived`: [`ChainError::ShortRunway`], or [`Error::Unchecked`] if it may be short.
    pub async fn must_leave_runway(
        &self,
        ids: &[OperatorId],
        after: Outlook,
        is_waived: bool,
    ) -> Result<Runway> {
        let runway = self.runway(ids, &after);
        Risk::ShortRunway.rule_out(is_waived, async { self.check_runway(&runway, after) }).await?;
        self.out.note(format_args!("{runway}"));
        Ok(runway)
    }

    /// As [`Self::must_leave_runway`], after a withdrawal. A stake that is not deposited yet may be any, and
    /// nothing weighs it again once the money is gone.
    ///
    /// # Errors
    /// As [`Self::must_leave_runway`].
    pub async fn must_keep_runway(
        &self,
        ids: &[OperatorId],
        after: Outlook,
        is_waived: bool,
    ) -> Result<Runway> {
        let blocks = self.blocks_in(SHORT_RUNWAY_DAYS);
        let seems_enough = after.unknown.is_none() && after.funds.deposit_for(blocks).is_zero();
        if !is_waived && seems_enough && after.may_end_within(blocks) {
            let why = format!(
                "cluster {} has validators that await their deposit, and cannot pay for {MAX_ETHER} ETH in each: state their stake with \
                 --deposit-data or --effective-balance",
                listed(ids)
            );
            return Err(ChainError::ShortRunway(why).into());
        }
        self.must_leave_runway(ids, after, is_waived).await
    }

    fn runway(&self, ids: &[OperatorId], outlook: &Outlook) -> Runway {
        Runway {
            operators: ids.to_vec(),
            days: self.runway_days(&outlook.funds),
            is_upper_bound: outlook.is_doubtful(),
        }
    }

    fn check_runway(&self, runway: &Runway, outlook: Outlook) -> Result<()> {
        let funds = outlook.funds;
        let blocks = self.blocks_in(SHORT_RUNWAY_DAYS);
        let lacking = funds.asset.money(funds.deposit_for(blocks));
        if !lacking.units.is_zero() {
            let why = format!("{runway}, and needs {lacking} more to last {SHORT_RUNWAY_DAYS} days");
            return Err(ChainError::ShortRunway(why).into());
        }
        let may_be_short = outlook.may_end_within(blocks);
        outlook.unknown.filter(|_| may_be_short).map_or(Ok(()), Err)
    }
}
