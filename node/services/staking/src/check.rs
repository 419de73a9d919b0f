//! Checks, before the deposit, that operators will run the validators.
//!
//! Four sources add findings to each validator: the contract ([`registration`], [`funding`]), the operators
//! ([`operators`]), the beacon chain ([`stakes`]) and the deposit data ([`deposits`]). A validator's answer
//! is the worst of its findings ([`report`]).

mod deposits;
mod funding;
mod operators;
mod registration;
mod report;
mod stakes;

use std::collections::BTreeMap;

use alloy_primitives::Address;
use types::OperatorId;
use url::Url;

pub use self::deposits::DepositData;
pub use self::report::{Candidate, Finding, Report};
use crate::chain::Proof;
use crate::chain::history::History;
use crate::{Result, Selected, Staking, grouped};

/// Options of the readiness check.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Check {
    /// The runway that each cluster must have; 30 days by default.
    pub days: u32,
    /// The HTTP API of a node or observer that follows the operators, and so sees who is online. Without one,
    /// they are judged by whether their other validators attest.
    pub observer_api: Option<Url>,
    /// The HTTP APIs of operators' own nodes, which alone know whether their shares decrypt. The checks
    /// `operator_synced` and `operator_share` are made only for these operators.
    pub operator_apis: Vec<(OperatorId, Url)>,
    /// The planned deposits.
    pub deposits: Option<DepositData>,
    /// Count the owner's nonces from the execution client's logs without checking them against the blocks.
    pub trust_logs: bool,
    /// The withdrawal address that validators must have on the beacon chain. Used only without `deposits`;
    /// with neither, the check `withdrawal` is unknown.
    pub withdrawal: Option<Address>,
    /// Whether the withdrawal credentials must be compounding (0x02) or must not (0x01).
    pub compounding: Option<bool>,
    /// The `deposits` are meant for validators that have their 32 ether already.
    pub is_top_up: bool,
    /// The fee recipient that the owner must have set.
    pub fee_recipient: Option<Address>,
    /// Checks to leave out, by [`Finding::check`].
    pub waived: Vec<String>,
}

impl Default for Check {
    fn default() -> Self {
        Self {
            days: 30,
            observer_api: None,
            operator_apis: Vec::new(),
            deposits: None,
            trust_logs: false,
            withdrawal: None,
            compounding: None,
            is_top_up: false,
            fee_recipient: None,
            waived: Vec::new(),
        }
    }
}

impl Staking {
    /// Checks that validators are registered so that nodes accept them, are funded, and have operators that
    /// can sign. Deposit only when [`Report::ready`] is a yes.
    ///
    /// # Errors
    /// A validator has no owner, or the chain or the deposit data cannot be read. A fault of a validator is
    /// no error: it is in the report.
    pub async fn check(&self, validators: &[Selected], check: &Check) -> Result<Report> {
        let (registry, mut by_owner) = (&self.registry, BTreeMap::<_, Vec<_>>::new());
        for one in validators {
            by_owner.entry(one.owner()?).or_default().push(one);
        }
        let deposits = check.deposits.as_ref().map(|data| data.read(registry)).transpose()?;
        let proof = Proof::unless_trusted(check.trust_logs);
        let (mut validators, mut clusters) = (Vec::new(), Vec::new());
        for (owner, named) in &by_owner {
            let keys: Vec<_> = named.iter().map(|one| one.key).collect();
            let history = History::about(registry, *owner, &keys, proof).await?;
            validators.extend(registration::check(registry, &history, named, check).await?);
            clusters.extend(funding::clusters(registry, &history, &keys).await?);
        }
        operators::check(registry, check, &mut validators).await?;
        let views = stakes::StakeViews::ask(registry, check, &clusters, &validators).await;
        let mut members = grouped(&mut validators, |one| (one.owner, one.operators.clone()));
        let mut step = registry.out.steps("checking the clusters' runways", clusters.len());
        for cluster in &clusters {
            let own = members.remove(&(Some(cluster.owner), cluster.operators.clone())).unwrap_or_default();
            funding::check(registry, cluster, &views, deposits.as_ref(), check.days, own).await?;
            step();
        }
        match deposits {
            Some(deposits) => deposits.check(registry, check, &views, &mut validators),
            None => deposits::check_withdrawal(check, &views, &mut validators),
        }
        validators.iter_mut().for_each(|one| one.waive(&check.waived));
        Ok(Report::of(validators))
    }
}
