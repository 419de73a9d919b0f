//! Clusters that will soon pay more: for an effective balance that the oracles have not reported yet, or for
//! a declared fee.
//!
//! Anybody can top up a validator, and compounding ones grow by themselves, so a balance is reported in steps
//! of [`STEP_PERCENT`]. Ids contain the amount and the day, so beacon nodes that briefly differ cause no
//! repeats.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use types::{Address, OperatorId};

use super::states::{cluster_name, today};
use crate::event::Stored;
use crate::facts::{Fact, FallingRunway};
use crate::{EventLog, EventsError};

/// A balance is reported when it exceeds the contract's and the last reported one by more than this.
const STEP_PERCENT: u64 = 5;

/// A cluster's current and future cost. Runways are in whole days, balances in ETH; unknown values are
/// `None`.
#[derive(Debug, Clone, Default)]
pub struct ClusterOutlook {
    /// Its owner.
    pub owner: Address,
    /// Its operators.
    pub operators: Vec<OperatorId>,
    /// ETH the contract charges for.
    pub effective_balance: Option<u64>,
    /// ETH once the queues are cleared.
    pub expected_effective_balance: Option<u64>,
    /// Runway today.
    pub contract_runway_days: Option<u64>,
    /// By the larger of the two.
    pub runway_days: Option<u64>,
    /// Some stake of the cluster is not known or not deposited yet, so the runway may be shorter.
    pub is_upper_bound: bool,
    /// The higher fees that its operators have declared.
    pub raises: Vec<FeeRaise>,
    /// With `raises`.
    pub runway_days_at_declared_fees: Option<u64>,
}

/// An open declaration of a higher fee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeeRaise {
    /// Whose.
    pub operator: OperatorId,
    /// The new fee, in decimal.
    pub fee: String,
    /// When it lapses, in Unix seconds.
    pub until: u64,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Reported {
    /// The last reported balance, or the lowest one since.
    ether: u64,
    /// The last reported declaration of each operator.
    raises: BTreeMap<u64, FeeRaise>,
}

impl ClusterOutlook {
    fn fact(&self, operator: Option<OperatorId>, runway_days: u64) -> Fact {
        Fact::ClusterRunwayFalling(FallingRunway {
            owner: self.owner.into(),
            operators: self.operators.clone(),
            cause: if operator.is_some() { "declared_fee" } else { "effective_balance" },
            operator,
            runway_days,
            is_upper_bound: self.is_upper_bound,
            contract_runway_days: self.contract_runway_days,
            effective_balance: self.effective_balance,
            expected_effective_balance: self.expected_effective_balance,
        })
    }

    /// The event and id suffix for a balance rise, if reportable.
    fn new_balance(&self, reported: &mut Reported) -> Option<(String, Fact)> {
        let (charged, expected) = self.effective_balance.zip(self.expected_effective_balance)?;
        reported.ether = reported.ether.min(expected);
        let days = self.runway_days.filter(|days| Some(*days) < self.contract_runway_days)?;
        let threshold = charged.max(reported.ether).saturating_mul(100 + STEP_PERCENT);
        (expected.saturating_mul(100) > threshold).then(|| {
            reported.ether = expected;
            (expected.to_string(), self.fact(None, days))
        })
    }

    /// Events for new fee raises.
    fn new_raises(&self, reported: &mut Reported) -> Vec<(String, Fact)> {
        let Some(days) = self.runway_days_at_declared_fees else { return Vec::new() };
        let is_news = |raise: &&FeeRaise| {
            reported.raises.insert(raise.operator.get(), (*raise).clone()).as_ref() != Some(*raise)
        };
        let event = |raise: &FeeRaise| {
            (format!("{}:{}", raise.operator, raise.fee), self.fact(Some(raise.operator), days))
        };
        self.raises.iter().filter(is_news).map(event).collect()
    }
}

impl EventLog {
    /// Reports the clusters whose runway is about to fall.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_outlooks(&self, clusters: &[ClusterOutlook]) -> Result<(), EventsError> {
        let named = clusters.iter().map(|one| (cluster_name(one.owner, &one.operators), one));
        self.update_states("outlook", named, |transaction, name, cluster, reported: &mut Reported| {
            for (figure, fact) in
                cluster.new_balance(reported).into_iter().chain(cluster.new_raises(reported))
            {
                let id = self.id(format_args!("{}:{name}:{figure}:{}", fact.kind(), today()));
                transaction.append(&Stored::new(id, &fact)?)?;
            }
            Ok(())
        })
    }
}
