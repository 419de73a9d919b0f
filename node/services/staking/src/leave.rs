//! The two ways in which validators leave: an exit from the beacon chain, and a removal from their operators.

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::Address;
use common::words::{listed, plural};
use contracts_abi::call::validator;
use contracts_abi::{Call, ClusterRef};
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};

use crate::branches::SPLIT_RISK;
use crate::chain::bulk::{Batch, Bulk, Work};
use crate::chain::history::History;
use crate::chain::layout::deadline_mark;
use crate::chain::{Action, Caller, ChainError, Outcome, Proof, Registry};
use crate::{Error, Move, Result, Selected, Signing, Staking};

/// Maximum validators per transaction, as in the public tools.
pub(crate) const MAX_VALIDATORS: usize = 500;
/// Gas for one validator of 13 operators, with room to spare.
pub(crate) const GAS_PER_VALIDATOR: u64 = 30_000;

/// Exit/removal options.
#[derive(Debug, Clone)]
pub struct Leaving {
    /// By exit or by removal.
    pub work: Work,
    /// Their expected operators.
    pub operators: Option<Vec<OperatorId>>,
    /// Remove them without checking that they have exited.
    pub allow_live: bool,
    /// Request the exit without checking that nodes accept these registrations.
    pub allow_ignored: bool,
}

impl Leaving {
    /// With all checks on.
    const fn checked(work: Work) -> Self {
        Self { work, operators: None, allow_live: false, allow_ignored: false }
    }
}

/// An unsent exit or removal, with its history.
pub(crate) struct Departure<'a> {
    leaving: Leaving,
    named: Vec<Selected>,
    caller: Caller<'a>,
    history: History,
    /// The time from which calls that others sign must not be executed.
    pub deadline: Option<u64>,
}

/// The result of an exit or a removal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ValidatorsLeft {
    #[serde(skip)]
    work: Work,
    /// The validators of all transactions.
    pub validators: Vec<PublicKeyBytes>,
    /// Validators that were skipped because they are not registered.
    pub not_registered: usize,
    /// The call's result, if there is exactly one call.
    #[serde(flatten)]
    pub outcome: Option<Outcome>,
    /// The result of each call.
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

impl Staking {
    /// Has the operators exit validators from the beacon chain. That cannot be undone.
    ///
    /// # Errors
    /// The account has not registered one of them, or nodes ignore that registration; the contract would
    /// refuse; a transaction does not get into a block.
    pub async fn exit(&self, validators: &[Selected], signing: Signing) -> Result<ValidatorsLeft> {
        self.leave_as(Leaving::checked(Work::Exit), validators, signing).await
    }

    /// Removes validators from their operators, who stop signing for them. May be called again after a
    /// failure.
    ///
    /// # Errors
    /// As [`Self::exit`]; [`Error::Live`] for one that has not exited, and [`Error::Unchecked`] if no beacon
    /// node can tell.
    pub async fn remove(&self, validators: &[Selected], signing: Signing) -> Result<ValidatorsLeft> {
        self.leave_as(Leaving::checked(Work::Remove), validators, signing).await
    }

    /// Removes validators without checking that they have exited. Those that have not are offline and
    /// penalised from then on.
    ///
    /// # Errors
    /// As [`Self::exit`].
    pub async fn remove_live(&self, validators: &[Selected], signing: Signing) -> Result<ValidatorsLeft> {
        let leaving = Leaving { allow_live: true, ..Leaving::checked(Work::Remove) };
        self.leave_as(leaving, validators, signing).await
    }

    /// Exits or removes them.
    #[doc(hidden)]
    pub async fn leave_as(
        &self,
        leaving: Leaving,
        named: &[Selected],
        signing: Signing,
    ) -> Result<ValidatorsLeft> {
        let departure = Box::pin(self.prepare_departure(leaving, named, signing)).await?;
        Box::pin(self.depart(departure, None)).await
    }

    /// Reads the logs, which can take minutes.
    pub(crate) async fn prepare_departure(
        &self,
        leaving: Leaving,
        named: &[Selected],
        signing: Signing,
    ) -> Result<Departure<'_>> {
        let registry = &self.registry;
        let caller = Caller::open(registry, signing, named.iter().find_map(|one| one.owner)).await?;
        named.iter().filter_map(|one| one.owner).try_for_each(|owner| caller.must_be(owner))?;
        let history = if leaving.work == Work::Exit && !leaving.allow_ignored {
            Box::pin(history_for_exit(registry, &caller, named)).await?
        } else {
            registry.current_history(&caller, &[], Proof::None).await?
        };
        Ok(Departure { leaving, named: named.to_vec(), caller, history, deadline: None })
    }

    /// Sends the exits or removals; also begins a move.
    pub(crate) async fn depart(
        &self,
        departure: Departure<'_>,
        moving: Option<Move>,
    ) -> Result<ValidatorsLeft> {
        let Departure { leaving, named, caller, history, deadline } = departure;
        let (registry, Leaving { work, operators, allow_live, .. }) = (&self.registry, leaving);
        let registered = filter_registered(work, registry, caller.account, &history, &named).await?;
        let clusters = by_cluster(&registered, operators.as_ref(), &history)?;
        if work == Work::Exit {
            for ids in clusters.keys().filter(|ids| !history.cluster(ids).cluster.active) {
                registry.out.warn(format_args!(
                    "cluster {} is liquidated, so its operators might not sign: reactivate it first",
                    listed(ids)
                ));
            }
            caller.confirm(&format!(
                "an exit cannot be undone: {} will never validate again",
                plural(registered.len(), "validator")
            ))?;
        } else if !registered.is_empty() {
            let keys: Vec<_> = registered.iter().map(|one| one.key).collect();
            if allow_live {
                Box::pin(check_removal_is_seen(registry, moving, &keys, &clusters, &history)).await?;
            }
            registry.must_have_exited(&keys, allow_live).await?;
        }
        let size = usize::try_from(registry.gas_for_validators().await? / GAS_PER_VALIDATOR)
            .unwrap_or(usize::MAX)
            .clamp(1, MAX_VALIDATORS);
        let batches = batches(&clusters, size);
        let action = |n: usize, of| {
            let what = format!("{}{}", work.describe(&batches[n]), deadline_mark(deadline));
            Action::new(what, build_call(work, &batches[n].validators, of))
        };
        let count = work.count_in_one_run(&caller, &batches);
        let bulk = Bulk::run(registry, caller, history, &batches, count, action).await?;
        Ok(ValidatorsLeft {
            work,
            validators: bulk.transactions.iter().flat_map(|one| one.batch.validators.clone()).collect(),
            not_registered: named.len() - registered.len(),
            outcome: if let [only] = bulk.transactions.as_slice() {
                Some(only.outcome.clone())
            } else {
                None
            },
            bulk,
        })
    }
}

/// Reads the caller's history; fails if nodes ignore one of these registrations. The contract accepts an exit
/// for any registration.
async fn history_for_exit(registry: &Registry, caller: &Caller<'_>, named: &[Selected]) -> Result<History> {
    let (owner, keys) = (caller.account, named.iter().map(|one| one.key).collect::<Vec<_>>());
    let read = |proof| registry.read_current(caller, History::about(registry, owner, &keys, proof));
    let mut history = Box::pin(read(Proof::None)).await?;
    let doubted: Vec<_> =
        keys.iter().copied().filter(|key| history.claim(key).holder != Some(owner)).collect();
    let known = registry.has_validators(owner, &doubted).await?;
    // An unregistered validator gets its own error, which needs no verified logs.
    if doubted.is_empty() || known.contains(&false) {
        return Ok(history);
    }
    // One missing log makes every later nonce look wrong.
    if history.unchecked_blocks > 0 {
        registry.out.note(format_args!(
            "nodes seem to ignore {}: verifying the logs against the blocks. --allow-ignored skips that",
            plural(doubted.len(), "registration")
        ));
        history = Box::pin(read(Proof::Whole)).await?;
    }
    if let Some(validator) = keys.iter().copied().find(|key| history.claim(key).holder != Some(owner)) {
        let why = history.claim(&validator).ignored_for.map_or_else(
            || "`capstan validator ready` tells why".to_owned(),
            |holder| format!("{holder} had registered it first"),
        );
        return Err(Error::Ignored { validator, why });
    }
    Ok(history)
}

/// Checks that the operators will see the removal. If they may not, aborts a move, but only warns of a
/// removal with `--allow-live`.
async fn check_removal_is_seen(
    registry: &Registry,
    moving: Option<Move>,
    keys: &[PublicKeyBytes],
    clusters: &Clusters,
    history: &History,
) -> Result<()> {
    let Some(beacon) = registry.beacon().filter(|_| moving.is_none_or(|how| !how.trust_removal)) else {
        return Ok(());
    };
    let running = clusters.iter().filter(|(ids, _)| history.cluster(ids).cluster.active);
    let running: Vec<_> = running.map(|(_, keys)| keys.as_slice()).collect();
    let mut doubt = registry.doubt_before_removal(beacon, keys, &running).await;
    if matches!(doubt, Ok(None)) && moving.is_none_or(|how| !how.allow_unfinalized) {
        doubt = registry.justification_stall(beacon).await;
    }
    if moving.is_some() {
        return doubt?.map_or(Ok(()), |why| {
            Err(Error::Live(format!(
                "{why}; {SPLIT_RISK}. Nothing was removed: wait, or make sure that they follow this chain or are stopped and pass --trust-removal"
            )))
        });
    }
    if let Some(why) = doubt.unwrap_or_else(|error| Some(error.to_string())) {
        registry.out.warn(format_args!("{why}; {SPLIT_RISK}"));
    }
    Ok(())
}

/// Returns the validators that are still registered. A removal skips those an interrupted run removed; an
/// exit fails on them.
async fn filter_registered<'a>(
    work: Work,
    registry: &Registry,
    owner: Address,
    history: &History,
    named: &'a [Selected],
) -> Result<Vec<&'a Selected>> {
    let keys: Vec<_> = named.iter().map(|one| one.key).collect();
    let known = registry.has_validators(owner, &keys).await?;
    let (removed, has_work) = (history.removed(), known.contains(&true));
    let (logged, mut registered) = (history.registrations(), Vec::new());
    for (one, is_registered) in named.iter().zip(known) {
        // A user who thinks a skipped validator is removed may start its key elsewhere: a slashing.
        if !is_registered && logged.contains_key(&one.key) {
            return Err(ChainError::Contradiction(one.key).into());
        }
        let may_skip =
            work == Work::Remove && (one.item.is_some() || (has_work && removed.contains(&one.key)));
        if !is_registered && !may_skip {
            return Err(Error::NotRegistered { validator: one.key, owner });
        }
        registered.extend(is_registered.then_some(one));
    }
    if !has_work && !named.iter().any(|one| removed.contains(&one.key)) {
        return Err(Error::NeverRegistered(owner));
    }
    Ok(registered)
}

type Clusters = BTreeMap<Vec<OperatorId>, Vec<PublicKeyBytes>>;

/// Groups by cluster. Given operators override the chain's, so an old file cannot remove a validator that has
/// since moved.
fn by_cluster(
    validators: &[&Selected],
    given: Option<&Vec<OperatorId>>,
    history: &History,
) -> Result<Clusters> {
    let (on_chain, mut clusters) = (history.registrations(), Clusters::new());
    for Selected { key, item, .. } in validators {
        let named = given.or(item.as_ref().map(|item| &item.payload.operator_ids));
        let operators = named.or(on_chain.get(key).map(|registration| &registration.operators));
        let operators = operators.ok_or(ChainError::MissingRegistration(*key))?;
        clusters.entry(operators.clone()).or_default().push(*key);
    }
    Ok(clusters)
}

/// Splits into batches, with every cluster's first batch before any second one, so that more can be prepared
/// ahead.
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

fn build_call(work: Work, keys: &[PublicKeyBytes], of: ClusterRef) -> Call {
    let all = keys.iter().map(|key| key.0.to_vec()).collect();
    match (work == Work::Exit, keys) {
        (true, [one]) => validator::exit(one.0.to_vec(), of.operator_ids),
        (true, _) => validator::bulk_exit(all, of.operator_ids),
        (false, [one]) => validator::remove(one.0.to_vec(), of),
        (false, _) => validator::bulk_remove(all, of),
    }
}
