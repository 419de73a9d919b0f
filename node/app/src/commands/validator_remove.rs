//! `capstan validator remove` and `exit`: the two ways in which validators leave.

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::Address;
use anyhow::{Context, ensure};
use clap::Args;
use common::words::{listed, plural};
use contracts_abi::call::validator;
use contracts_abi::{Call, ClusterRef};
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};

use crate::chain::args::{ChainArgs, SendArgs, committee};
use crate::chain::bulk::{Batch, Bulk, Work};
use crate::chain::history::History;
use crate::chain::selection::{Selected, SelectionArgs};
use crate::chain::{Action, Caller, ChainError, Outcome, Proof, Registry};
use crate::output::Output;

/// Validators in one transaction, as the public tools limit it.
const MAX_VALIDATORS: usize = 500;
/// Gas for one validator of 13 operators, with room to spare.
const GAS_PER_VALIDATOR: u64 = 30_000;

/// Validators to remove or to exit
#[derive(Debug, Args)]
pub struct ValidatorRemoveArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// Which validators.
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Ids of the operators they are assigned to; read from the chain if left out
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', conflicts_with = "keyshares")]
    pub operators: Vec<OperatorId>,
    /// How to send the calls.
    #[command(flatten)]
    pub send: SendArgs,
}

/// What the command did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ValidatorsLeft {
    #[serde(skip)]
    work: Work,
    /// The validators of all transactions.
    pub validators: Vec<PublicKeyBytes>,
    /// Validators that were skipped because they are not registered.
    pub not_registered: usize,
    /// What became of the call, where there is exactly one.
    #[serde(flatten)]
    pub outcome: Option<Outcome>,
    /// What became of each call.
    #[serde(flatten)]
    pub bulk: Bulk,
}

impl fmt::Display for ValidatorsLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bulk.write_summary(self.work, f)?;
        match self.not_registered {
            0 => Ok(()),
            count => write!(f, "{} skipped: not registered", plural(count, "validator")),
        }
    }
}

/// Runs the command; `work` is [`Work::Remove`] or [`Work::Exit`].
///
/// # Errors
/// Wrong network or contract; validators that the account has not registered with these operators; the contract refuses;
/// a transaction does not get into a block.
pub async fn run(work: Work, args: &ValidatorRemoveArgs, out: Output) -> anyhow::Result<()> {
    let done = leave(work, args, out).await?;
    out.result(&done, &done)
}

/// As [`run`], but returns the result instead of printing it.
///
/// # Errors
/// As [`run`].
pub async fn leave(work: Work, args: &ValidatorRemoveArgs, out: Output) -> anyhow::Result<ValidatorsLeft> {
    let operators = (!args.operators.is_empty()).then(|| committee(&args.operators)).transpose()?;
    let named = args.selection.read()?;
    let registry = args.chain.open().await?;
    let caller = Caller::open(&registry, &args.send, named.iter().find_map(|one| one.owner), out).await?;
    named.iter().filter_map(|one| one.owner).try_for_each(|owner| caller.must_be(owner))?;
    let history = registry.current_history(&caller, &[], Proof::None, out).await?;
    let registered = registered(work, &registry, caller.account, &history, &named).await?;
    let clusters = by_cluster(&registered, operators.as_ref(), &history)?;
    if work == Work::Exit {
        for ids in clusters.keys().filter(|ids| !history.cluster(ids).cluster.active) {
            out.note(format_args!("warning: the cluster of operators {} is liquidated, so they may not sign: reactivate it first", listed(ids)));
        }
        caller.confirm(&format!(
            "an exit cannot be undone: {} will never validate again",
            plural(registered.len(), "validator")
        ))?;
    }
    let size =
        usize::try_from(registry.gas_for_validators().await? / GAS_PER_VALIDATOR)?.clamp(1, MAX_VALIDATORS);
    let batches = batches(&clusters, size);
    let action =
        |n: usize, of| Action::new(work.describe(&batches[n]), call(work, &batches[n].validators, of));
    let count = work.count_in_one_run(&caller, &batches);
    let bulk = Bulk::run(caller, history, &batches, count, action).await?;
    Ok(ValidatorsLeft {
        work,
        validators: bulk.transactions.iter().flat_map(|one| one.batch.validators.clone()).collect(),
        not_registered: named.len() - registered.len(),
        outcome: if let [only] = bulk.transactions.as_slice() { Some(only.outcome.clone()) } else { None },
        bulk,
    })
}

/// Those that are registered now. A removal skips what an interrupted run has removed; an exit that nobody would sign is an error.
async fn registered<'a>(
    work: Work,
    registry: &Registry,
    owner: Address,
    history: &History,
    named: &'a [Selected],
) -> anyhow::Result<Vec<&'a Selected>> {
    let known = registry.has_validators(owner, named.iter().map(|one| one.key)).await?;
    let (removed, has_work) = (history.removed(), known.contains(&true));
    let (logged, mut registered) = (history.registrations(), Vec::new());
    for (one, is_registered) in named.iter().zip(known) {
        // Whoever takes a skipped validator for removed may start its key elsewhere, and be slashed.
        ensure!(is_registered || !logged.contains_key(&one.key), ChainError::Contradiction(one.key));
        let may_skip = work == Work::Remove
            && (one.item.is_some() || (has_work && removed.contains(one.key.0.as_slice())));
        ensure!(
            is_registered || may_skip,
            "validator {} is not registered by {owner}: leave it out, or give the account that registered it",
            one.key
        );
        registered.extend(is_registered.then_some(one));
    }
    ensure!(
        has_work || named.iter().any(|one| removed.contains(one.key.0.as_slice())),
        "{owner} has never registered any of these validators on this network: check the file and --network"
    );
    Ok(registered)
}

type Clusters = BTreeMap<Vec<OperatorId>, Vec<PublicKeyBytes>>;

/// Named operators count before the chain's, so that an old file cannot remove a validator that has moved to others since.
fn by_cluster(
    validators: &[&Selected],
    given: Option<&Vec<OperatorId>>,
    history: &History,
) -> anyhow::Result<Clusters> {
    let (on_chain, mut clusters) = (history.registrations(), Clusters::new());
    for Selected { key, item, .. } in validators {
        let named = given.or(item.as_ref().map(|item| &item.payload.operator_ids));
        let operators = named.or(on_chain.get(key).map(|registration| &registration.operators));
        let operators = operators.with_context(|| {
            format!("the execution client's logs lack the registration of {key}: use another client")
        })?;
        clusters.entry(operators.clone()).or_default().push(*key);
    }
    Ok(clusters)
}

/// The first batch of every cluster comes before any second one, so that as many as possible can be prepared ahead.
fn batches(clusters: &Clusters, size: usize) -> Vec<Batch> {
    let mut rounds = Vec::new();
    for (operators, keys) in clusters {
        rounds.extend(
            keys.chunks(size)
                .map(|keys| Batch { operators: operators.clone(), validators: keys.to_vec() })
                .enumerate(),
        );
    }
    rounds.sort_by_key(|(round, _)| *round);
    rounds.into_iter().map(|(_, batch)| batch).collect()
}

fn call(work: Work, keys: &[PublicKeyBytes], of: ClusterRef) -> Call {
    let all = keys.iter().map(|key| key.0.to_vec()).collect();
    match (work == Work::Exit, keys) {
        (true, [one]) => validator::exit(one.0.to_vec(), of.operator_ids),
        (true, _) => validator::bulk_exit(all, of.operator_ids),
        (false, [one]) => validator::remove(one.0.to_vec(), of),
        (false, _) => validator::bulk_remove(all, of),
    }
}
