//! Calls for many validators, in batches of one transaction each.

use std::collections::BTreeSet;
use std::fmt;

use common::words::{by_count, listed, plural};
use contracts_abi::ClusterRef;
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};

use super::caller::{Action, Caller};
use super::error::ChainError;
use super::gas::max_transaction_gas;
use super::history::History;
use super::outcome::Outcome;
use super::registry::Registry;
use crate::Error;

/// Gas of a call without its validators, at most: 13 operators, a new cluster, a Safe around it.
const BASE_GAS: u64 = 1_000_000;

/// Validators of one cluster that share a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Batch {
    /// The committee.
    pub operators: Vec<OperatorId>,
    /// The validators, in order.
    pub validators: Vec<PublicKeyBytes>,
}

/// One transaction, sent or to be sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BatchOutcome {
    /// Its contents.
    #[serde(flatten)]
    pub batch: Batch,
    /// The call's result.
    #[serde(flatten)]
    pub outcome: Outcome,
}

/// The results of all batches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Bulk {
    /// One per transaction, in order.
    pub transactions: Vec<BatchOutcome>,
    /// The total number of transactions needed.
    pub batches: usize,
    /// Number of validators whose calls must wait until these are mined.
    pub remaining: usize,
}

/// The kind of call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// Registrations.
    Register,
    /// Removals.
    Remove,
    /// Requests for voluntary exits. They carry no cluster tuple, so any number can be prepared ahead.
    Exit,
}

impl Work {
    const fn verb(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::Remove => "remove",
            Self::Exit => "exit",
        }
    }

    /// Returns how many batches one run can handle. If calls are not sent, it stops before a cluster's second
    /// batch, whose tuple is not known yet (decision 0070).
    #[must_use]
    pub fn count_in_one_run(self, caller: &Caller<'_>, batches: &[Batch]) -> usize {
        let (takes_all, mut seen) = (caller.sends() || self == Self::Exit, BTreeSet::new());
        batches.iter().take_while(|batch| takes_all || seen.insert(&batch.operators)).count()
    }

    /// Describes a batch for the user.
    #[must_use]
    pub fn describe(self, Batch { operators, validators }: &Batch) -> String {
        format!(
            "{} {} of operators {}",
            self.verb(),
            plural(validators.len(), "validator"),
            listed(operators)
        )
    }
}

impl Registry {
    /// Returns the gas available for the validators of one transaction.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn gas_for_validators(&self) -> Result<u64, ChainError> {
        Ok(max_transaction_gas(&self.rpc).await?.saturating_sub(BASE_GAS))
    }
}

impl Bulk {
    /// Makes the first `count` calls in order; `action` builds that of the n-th batch from its cluster's
    /// latest tuple.
    ///
    /// # Errors
    /// As [`Caller::make`]. The batches before the failed one stay done.
    pub async fn run(
        registry: &Registry,
        mut caller: Caller<'_>,
        mut history: History,
        batches: &[Batch],
        count: usize,
        action: impl Fn(usize, ClusterRef) -> Action,
    ) -> crate::Result<Self> {
        let total = batches.len();
        let (now, later) = batches.split_at(count.min(total));
        caller.plan(now.len());
        let calls = u64::try_from(now.len()).unwrap_or(u64::MAX);
        let mut progress = (caller.sends() && calls > 1).then(|| registry.out.begin("batches", calls));
        let mut step = (!caller.sends()).then(|| registry.out.steps("preparing the calls", now.len()));
        let mut transactions = Vec::with_capacity(now.len());
        for (index, batch) in now.iter().enumerate() {
            let place = format!("batch {} of {total}", index + 1);
            let mut action = action(index, history.cluster(&batch.operators));
            action.what = format!("{place}: {}", action.what);
            let (outcome, events) = match caller.make(action).await {
                // The same command would not resume.
                Err(error @ Error::Chain(ChainError::Layout(_))) if index > 0 => {
                    registry.out.warn(format_args!("stopped at {place}; the batches before it are done"));
                    Err(error)
                }
                Err(error) if index > 0 && caller.sends() => {
                    Err(Error::Stopped { batch: index + 1, batches: total, source: error.into() })
                }
                made => made,
            }?;
            if let Outcome::Sent { block, .. } = outcome {
                history.extend(block, events);
            }
            transactions.push(BatchOutcome { batch: batch.clone(), outcome });
            step.iter_mut().for_each(|step| step());
            progress.iter_mut().for_each(|progress| progress(u64::try_from(index + 1).unwrap_or(u64::MAX)));
        }
        caller.finish()?;
        Ok(Self {
            transactions,
            batches: total,
            remaining: later.iter().map(|batch| batch.validators.len()).sum(),
        })
    }

    /// Writes a line per transaction, and what remains.
    pub(crate) fn write_summary(&self, work: Work, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, BatchOutcome { batch, outcome }) in (1..).zip(&self.transactions) {
            if self.batches > 1 {
                write!(f, "batch {number} of {}: ", self.batches)?;
            }
            writeln!(f, "{}: {outcome}", work.describe(batch))?;
        }
        let is_prepared_ahead =
            self.transactions.iter().skip(1).any(|one| !matches!(one.outcome, Outcome::Sent { .. }));
        if work == Work::Register && is_prepared_ahead {
            writeln!(
                f,
                "Execute them in this order and skip none: the shares are signed for the owner's nonces."
            )?;
        }
        if self.remaining > 0 {
            writeln!(
                f,
                "{} {} on the outcome of the calls above. Once those calls are mined, delete their files, if any, and run the \
                 same command again.",
                self.remaining,
                by_count(
                    self.remaining,
                    "validator remains: its call depends",
                    "validators remain: their calls depend"
                )
            )?;
            if work == Work::Register {
                writeln!(
                    f,
                    "To finish in one round, give each batch its own new cluster: `capstan validator split --spread`."
                )?;
            }
        }
        Ok(())
    }
}
