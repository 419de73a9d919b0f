//! Whether validators will be run, asked before their stake is deposited.
//!
//! Three sources add findings to each validator: the chain ([`registration`]), running nodes ([`operators`]) and the deposit data
//! ([`deposits`]). A validator's answer is the worst of its findings ([`report`]).

mod deposits;
mod operators;
mod registration;
mod report;

use std::collections::BTreeMap;

use types::OperatorId;
use url::Url;

pub use self::deposits::DepositData;
pub use self::report::{Candidate, Finding, Report};
use crate::chain::Proof;
use crate::{Result, Selected, Staking};

/// What to check validators against. What cannot be checked for want of a node stays unknown.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Check {
    /// The runway that each cluster must have; 30 days by default.
    pub days: u32,
    /// The HTTP API of a node or observer that follows the operators, and so knows who is heard.
    pub observer_api: Option<Url>,
    /// The HTTP API of each operator's own node, which alone knows whether its shares decrypt.
    pub operator_apis: Vec<(OperatorId, Url)>,
    /// What will be deposited.
    pub deposits: Option<DepositData>,
    /// Count the owner's nonces from the execution client's logs without checking them against the blocks.
    pub trust_logs: bool,
}

impl Default for Check {
    fn default() -> Self {
        Self { days: 30, observer_api: None, operator_apis: Vec::new(), deposits: None, trust_logs: false }
    }
}

impl Staking {
    /// Checks that validators are registered so that nodes accept them, are funded, and have operators that can sign. Deposit only when
    /// [`Report::ready`] is a yes.
    ///
    /// # Errors
    /// A validator has no owner, or the chain or the deposit data cannot be read. A fault of a validator is no error: it is in the report.
    pub async fn check(&self, validators: &[Selected], check: &Check) -> Result<Report> {
        let (registry, mut by_owner) = (&self.registry, BTreeMap::<_, Vec<_>>::new());
        for one in validators {
            by_owner.entry(one.owner()?).or_default().push(one.clone());
        }
        let deposits = check.deposits.as_ref().map(|data| data.read(registry)).transpose()?;
        let proof = if check.trust_logs { Proof::None } else { Proof::Whole };
        let mut validators = Vec::new();
        for (owner, named) in &by_owner {
            validators.extend(registration::check(registry, *owner, named, check.days, proof).await?);
        }
        operators::check(registry, check, &mut validators).await?;
        if let Some(deposits) = deposits {
            deposits.check(&mut validators);
        }
        Ok(Report::of(validators))
    }
}
