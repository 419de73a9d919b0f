//! Registers the validators of a keyshares file, several in one transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use alloy_primitives::{Address, U256};
use common::words::{by_count, listed, plural};
use contracts_abi::call::validator::{Assignment, bulk_register, register};
use contracts_abi::view::accounting::asset_type_call;
use contracts_abi::{Call, Cluster, ClusterRef, Generation};
use keyshares::batches::batches;
use keyshares::verify::verify_all;
use keyshares::{Item, Keyshares, nonce};
use schemars::JsonSchema;
use serde::Serialize;
use types::rules::ShareLayout;
use types::{OperatorId, PublicKeyBytes};

use crate::chain::bulk::{Batch, Bulk, Work};
use crate::chain::claims::VERIFIED_AT_ONCE;
use crate::chain::history::History;
use crate::chain::layout::{SIGNING_TIME, URGENT_SIGNING_TIME, deadline_mark};
use crate::chain::share_keys::share_keys_of;
use crate::chain::{
    Action, Added, Amount, Caller, ChainError, Funds, Money, Outlook, Proof, Quote, Registry, Runway,
};
use crate::{Error, Quorum, Result, Risk, Signing, Staking};

/// A cluster's balance must last this many blocks, while the registration waits to be mined.
const RESERVE_BLOCKS: u64 = 32;
const IF_LIVE: &str = "use `capstan validator move`, which waits until they stop attesting";

/// What to pay into each cluster.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub enum Funding {
    /// Pay nothing; use its balance.
    #[default]
    Nothing,
    /// A fixed sum.
    Amount(Amount),
    /// Top up to a runway of this many days.
    Days(u32),
}

impl Funding {
    #[doc(hidden)]
    pub fn deposit(self, registry: &Registry, funds: &Funds) -> Result<Money> {
        match self {
            Self::Nothing => Ok(funds.asset.money(U256::ZERO)),
            Self::Amount(amount) => amount.of(funds.asset),
            Self::Days(days) => Ok(funds.asset.money(funds.deposit_for(registry.blocks_in(days)))),
        }
    }
}

/// How to register.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Register {
    /// What to pay into each cluster.
    pub funding: Funding,
    /// Skip verifying the owner's registrations against the blocks. If the execution client omits one, nodes
    /// ignore the new validators, which are still charged for.
    pub trust_logs: bool,
    /// Also write Safe files that cannot check that the previous file was executed.
    pub trust_order: bool,
    /// Register validators without checking that they are silent, and that their former operators have
    /// stopped. If anything else still signs for them, they get slashed.
    pub allow_live: bool,
    /// Register validators even if their cluster is left with a runway of less than 30 days, or an unknown
    /// one.
    pub allow_short_runway: bool,
    /// Register validators even if another owner has them. Nodes ignore such a registration, and it is paid
    /// for all the same.
    pub ignore_other_owner: bool,
}

impl Register {
    /// All checks on.
    pub const fn new(funding: Funding) -> Self {
        Self {
            funding,
            trust_logs: false,
            trust_order: false,
            allow_live: false,
            allow_short_runway: false,
            ignore_other_owner: false,
        }
    }

    pub(crate) const fn proof(self) -> Proof {
        Proof::unless_trusted(self.trust_logs)
    }
}

/// The result of a registration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ValidatorsRegistered {
    /// The account that owns the validators.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// Validators of the file that had been registered before.
    pub already_registered: usize,
    /// The runway of each cluster that gets validators, once all are registered.
    pub runways: Vec<Runway>,
    /// Whether each committee that gets validators has a quorum. A move has these in [`crate::Moved`].
    pub quorums: Vec<Quorum>,
    /// The others' transactions.
    #[serde(flatten)]
    pub bulk: Bulk,
}

impl fmt::Display for ValidatorsRegistered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bulk.write_summary(Work::Register, f)?;
        if self.already_registered > 0 {
            writeln!(f, "{} already registered", plural(self.already_registered, "validator"))?;
        }
        write!(f, "owner {}", self.owner)
    }
}

impl Staking {
    /// Registers validators. May be called again after a failure: already registered validators are skipped.
    ///
    /// # Errors
    /// The shares are invalid, or are for another owner, nonce or network; they may land on the wrong side of
    /// the fork Glamsterdam; another owner has a validator, or the beacon node sees one live; a runway would
    /// be short; one of these checks cannot be made; the contract would revert; a transaction is not mined.
    pub async fn register(
        &self,
        keyshares: &Keyshares,
        how: Register,
        signing: Signing,
    ) -> Result<ValidatorsRegistered> {
        self.register_with(keyshares, how, signing, false).await
    }

    /// Registers validators; a move has made the check for another signer already.
    pub(crate) async fn register_with(
        &self,
        keyshares: &Keyshares,
        how: Register,
        signing: Signing,
        is_moving: bool,
    ) -> Result<ValidatorsRegistered> {
        let all = &keyshares.shares;
        let owner = check(&self.registry, all)?;
        let registered = Box::pin(self.register_checked(owner, all, how, signing, is_moving)).await;
        if registered.is_err() {
            Box::pin(self.registry.warn_of_pending(owner, layout_of(all))).await;
        }
        registered
    }

    async fn register_checked(
        &self,
        owner: Address,
        all: &[Item],
        how: Register,
        signing: Signing,
        is_moving: bool,
    ) -> Result<ValidatorsRegistered> {
        let registry = &self.registry;
        let layout = layout_of(all);
        let caller = Caller::open(registry, signing.clone(), Some(owner)).await?;
        caller.must_be(owner)?;
        let keys: Vec<_> = all.iter().map(|item| item.data.public_key).collect();
        let history = registry
            .read_for_nonce(&caller, History::about_shares(registry, owner, all, how.proof()))
            .await?;
        if !how.ignore_other_owner {
            check_holders(&keys, &history)?;
        }
        check_registered(all, &history)?;
        let (done, items) = all.split_at(count_done(registry, owner, all, &history).await?);
        let mut deadline = None;
        if !items.is_empty() {
            // By now a move has made this check, and taken the validators offline.
            if !is_moving {
                registry.must_be_up_to_date().await?;
            }
            let unsent = if is_moving { URGENT_SIGNING_TIME } else { SIGNING_TIME };
            let within = registry.time_to_land(&signing, count_calls(registry, items).await?, unsent);
            Box::pin(registry.must_take(layout, within)).await?;
            if !caller.sends() {
                deadline = Box::pin(registry.tell_deadline(layout)).await?;
            }
        }
        let deadline = deadline_mark(deadline);
        let Plan { parts, batches, deposits, outlooks } =
            Plan::of(registry, &caller, &history, how.funding, (done, items), &BTreeMap::new()).await?;
        let mut quorums = Vec::new();
        if !items.is_empty() && !is_moving {
            quorums = Box::pin(tell_quorums(registry, items)).await;
            registry.must_be_silent(&history, &keys[done.len()..], IF_LIVE, how.allow_live).await?;
            // Unless it was waived, that check has shown the beacon node to be at the head.
            let is_settled = how.allow_short_runway || !how.allow_live;
            Risk::ShortRunway.rule_out(is_settled, registry.await_beacon()).await?;
        }
        let runways = check_runways(registry, outlooks, how).await?;
        caller.must_afford(&deposits).await?;
        let mut count = Work::Register.count_in_one_run(&caller, &batches);
        if !caller.sends() {
            count =
                count_in_order(registry, &caller, &history, &batches[..count], how.trust_order, is_moving);
        }
        let action = |n: usize, to| {
            let what = format!(
                "{}, paying {}{deadline}",
                Work::Register.describe(&batches[n]),
                registry.asset().money(deposits[n])
            );
            let action = Action::new(what, build_call(registry.generation, parts[n], to, deposits[n]))
                .paying(deposits[n]);
            // A batch run out of order would invalidate all nonces. This view reverts until the previous
            // batch's cluster exists.
            let before = batches[..n].last().filter(|_| registry.generation == Generation::V2);
            Action {
                guard: before.map(|before| {
                    asset_type_call(owner, before.operators.iter().map(|id| id.get()).collect())
                }),
                layout: Some(layout),
                ..action
            }
        };
        let bulk = Bulk::run(registry, caller, history, &batches, count, action).await?;
        Ok(ValidatorsRegistered { owner, already_registered: done.len(), runways, quorums, bulk })
    }
}

/// Warns of committees that may not run. That refuses nothing: these validators have no signer to lose, and
/// their deposit waits for [`Staking::check`].
async fn tell_quorums(registry: &Registry, items: &[Item]) -> Vec<Quorum> {
    let committees: BTreeSet<_> = items.iter().map(|item| &item.payload.operator_ids).collect();
    let ids: BTreeSet<_> = committees.iter().copied().flatten().copied().collect();
    let judgement = registry.judge_operators(ids).await;
    let quorums: Vec<_> = committees.into_iter().map(|ids| judgement.quorum(ids)).collect();
    quorums.iter().for_each(|quorum| registry.tell_quorum(quorum));
    quorums
}

/// The layout of entries that have passed [`check`].
pub(crate) fn layout_of(items: &[Item]) -> ShareLayout {
    items.first().map_or(ShareLayout::Plain, |item| item.data.layout)
}

/// The number of transactions that register these validators.
pub(crate) async fn count_calls(registry: &Registry, items: &[Item]) -> Result<usize> {
    Ok(batches(items, registry.gas_for_validators().await?).len())
}

/// The transactions that a registration takes.
pub(crate) struct Plan<'a> {
    parts: Vec<&'a [Item]>,
    pub batches: Vec<Batch>,
    /// Paid per batch.
    pub deposits: Vec<U256>,
    pub outlooks: Outlooks,
}

/// Each cluster's funds after the registration, by its operators.
type Outlooks = BTreeMap<Vec<OperatorId>, Outlook>;

/// Checks the runway that each cluster is left with.
pub(crate) async fn check_runways(
    registry: &Registry,
    outlooks: Outlooks,
    how: Register,
) -> Result<Vec<Runway>> {
    let mut runways = Vec::new();
    for (ids, outlook) in outlooks {
        runways.push(registry.must_leave_runway(&ids, outlook, how.allow_short_runway).await?);
    }
    Ok(runways)
}

impl<'a> Plan<'a> {
    /// Plans batches for `items`, which follow `done`. `freed` is the capacity that a prior removal frees per
    /// operator.
    pub async fn of(
        registry: &Registry,
        caller: &Caller<'_>,
        history: &History,
        funding: Funding,
        (done, items): (&[Item], &'a [Item]),
        freed: &BTreeMap<OperatorId, u32>,
    ) -> Result<Self> {
        check_operators(registry, &operators_in(items), history).await?;
        check_nonce(items, history)?;
        check_share_keys(items, history)?;
        let parts = batches(items, registry.gas_for_validators().await?);
        let batches: Vec<_> = parts.iter().map(|part| to_batch(part)).collect();
        // Scripts that run once per call pay in every round; they see the value before signing.
        let paid = if caller.only_shows() { &[] } else { done };
        let (deposits, outlooks) =
            deposits(funding, registry, caller, history, paid, &batches, freed).await?;
        Ok(Self { parts, batches, deposits, outlooks })
    }
}

/// Fails if another owner registered a key first: nodes permanently ignore a second registration.
pub(crate) fn check_holders(keys: &[PublicKeyBytes], history: &History) -> Result<()> {
    for &validator in keys {
        let claim = history.claim(&validator);
        if let Some(holder) = claim.ignored_for {
            return Err(Error::Keyshares(format!("validator {validator} {}", ignored_message(holder))));
        }
        if let Some(holder) = claim.holder.filter(|holder| *holder != history.owner) {
            return Err(Error::OtherOwner { validator, holder });
        }
    }
    Ok(())
}

/// The message for an ignored registration.
pub(crate) fn ignored_message(holder: Address) -> String {
    format!(
        "was registered while it belonged to another owner, {holder}, so nodes ignore it: split its key again with --moving, \
         and use `capstan validator move`"
    )
}

/// How many validators at the start of the file are registered, by both the logs and the contract's view.
async fn count_done(
    registry: &Registry,
    owner: Address,
    items: &[Item],
    history: &History,
) -> Result<usize, ChainError> {
    let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
    let (known, logged) = (registry.has_validators(owner, &keys).await?, history.registrations());
    match keys.iter().zip(&known).find(|(key, is_known)| logged.contains_key(*key) != **is_known) {
        Some((key, _)) => Err(ChainError::Contradiction(*key)),
        None => Ok(known.iter().take_while(|is_known| **is_known).count()),
    }
}

/// Returns how many batches to prepare. A Safe file can detect that the previous one failed only if that
/// creates a v2 cluster.
fn count_in_order(
    registry: &Registry,
    caller: &Caller<'_>,
    history: &History,
    batches: &[Batch],
    trust_order: bool,
    is_moving: bool,
) -> usize {
    let has_guards = !caller.only_shows() && registry.generation == Generation::V2;
    let guards_next =
        |batch: &&Batch| has_guards && history.cluster(&batch.operators).cluster == Cluster::NEW;
    let guarded = batches.iter().take_while(guards_next).count() + 1;
    if guarded >= batches.len() {
        batches.len()
    } else if caller.only_shows() || trust_order {
        registry.out.warn(format_args!(
            "nothing on chain enforces the order of these calls. If one call fails, reject all later calls: you would \
             pay for validators that nodes ignore",
        ));
        batches.len()
    } else {
        // `validator move` has no such flag.
        let advice = if is_moving { "" } else { ". Pass --trust-order to write their files anyway" };
        registry.out.note(format_args!(
            "stopping after batch {guarded}: if it fails, later batches would still execute with the wrong owner nonces{advice}"
        ));
        guarded
    }
}

/// Returns each batch's deposit, and the funds that result: a cluster's first batch pays for all. Fails early
/// if the contract would revert partway through.
async fn deposits(
    funding: Funding,
    registry: &Registry,
    caller: &Caller<'_>,
    history: &History,
    paid: &[Item],
    batches: &[Batch],
    freed: &BTreeMap<OperatorId, u32>,
) -> Result<(Vec<U256>, Outlooks)> {
    let (mut by_cluster, mut by_operator) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, u32>::new());
    for Batch { operators, validators } in batches {
        let count = u32::try_from(validators.len()).unwrap_or(u32::MAX);
        by_cluster.entry(operators).or_default().extend(validators.iter().copied());
        operators.iter().for_each(|id| *by_operator.entry(*id).or_default() += count);
    }
    by_operator
        .iter_mut()
        .for_each(|(id, count)| *count = count.saturating_sub(freed.get(id).copied().unwrap_or(0)));
    let (mut obstacles, mut deposits) =
        (registry.objections(caller.account, &by_operator).await?, BTreeMap::new());
    let mut outlooks = Outlooks::new();
    let paid: BTreeSet<_> = paid.iter().map(|item| &item.payload.operator_ids).collect();
    let mut step = registry.out.steps("computing the clusters' costs", by_cluster.len());
    for (ids, mut added) in by_cluster {
        step();
        // Before a move within one cluster, that cluster still pays for the validators.
        added.retain(|key| history.registrations().get(key).is_none_or(|present| present.operators != *ids));
        let Quote { outlook, obstacle } = registry.quote_cluster(history, ids, Added::Keys(&added)).await?;
        let funds = outlook.funds;
        let (cluster, mut deposit) = (listed(ids), funding.deposit(registry, &funds)?);
        let is_repeat = matches!(funding, Funding::Amount(_)) && paid.contains(ids);
        if is_repeat && funds.deposit_for(RESERVE_BLOCKS).is_zero() {
            registry.out.note(format_args!(
                "cluster {cluster}: --amount is not paid again: the first batch is registered, and the cluster's balance \
                 covers the remaining validators. Use `capstan cluster deposit` to add more"
            ));
            deposit.units = U256::ZERO;
        } else if is_repeat {
            caller.must_not_repeat()?;
            registry.out.note(format_args!(
                "cluster {cluster}: depositing a further {deposit}, since its balance does not cover the remaining validators"
            ));
        } else if !deposit.units.is_zero() {
            registry.out.note(format_args!("cluster {cluster}: adding {deposit} to its balance"));
        }
        let obstacle = obstacle.map(str::to_owned).or_else(|| funds.shortfall(deposit.units));
        obstacles.extend(obstacle.map(|why| format!("cluster {cluster}: {why}")));
        deposits.insert(ids, deposit.units);
        outlooks.insert(ids.clone(), outlook.after_deposit(deposit.units));
    }
    if !obstacles.is_empty() {
        caller.refuse(Error::WouldRevert(format!(
            "the registry contract would reject these validators: {}",
            obstacles.join("; ")
        )))?;
    }
    let by_batch = batches.iter().map(|batch| deposits.remove(&batch.operators).unwrap_or_default());
    Ok((by_batch.collect(), outlooks))
}

/// Returns a formatted [`Error::Keyshares`].
macro_rules! unfit {
    ($($words:tt)*) => { return Err(Error::Keyshares(format!($($words)*))) };
}

/// Checks that all entries are valid, with one owner and layout, consecutive nonces and no duplicate key.
/// Returns the owner.
pub(crate) fn check(registry: &Registry, items: &[Item]) -> Result<Address> {
    let Some(first) = items.first() else { unfit!("contains no validators") };
    let (owner, mut nonce, mut keys) = (first.data.owner_address, first.data.owner_nonce, BTreeSet::new());
    let mut share_keys = BTreeMap::new();
    let mut step = registry.out.steps("verifying the shares", items.len());
    for (item, verdict) in items.iter().zip(items.chunks(VERIFIED_AT_ONCE).flat_map(verify_all)) {
        step();
        let data = &item.data;
        registry.must_be_named_by(data.layout).map_err(ChainError::from)?;
        verdict.map_err(|why| Error::Keyshares(format!("validator {}: {why}", data.public_key)))?;
        if data.layout != first.data.layout {
            unfit!("has shares with and without proofs: split the keys again");
        }
        if data.owner_address != owner {
            unfit!("has more than one owner: {owner} and {}", data.owner_address);
        }
        if data.owner_nonce != nonce {
            unfit!("has non-consecutive nonces: found {}, expected {nonce}", data.owner_nonce);
        }
        if !keys.insert(data.public_key) {
            unfit!("contains duplicate validator {}", data.public_key);
        }
        for share_key in share_keys_of(item) {
            if let Some(other) = share_keys.insert(share_key, data.public_key) {
                return Err(share_key_taken(item, share_key.0, other));
            }
        }
        nonce = nonce::later(nonce, 1);
    }
    Ok(owner)
}

/// Fails if another stored validator has one of the share keys. A validator's own are freed by its removal.
fn check_share_keys(items: &[Item], history: &History) -> Result<()> {
    for item in items {
        for share_key in share_keys_of(item) {
            if let Some(other) = history.user_of(&share_key).filter(|user| *user != item.data.public_key) {
                return Err(share_key_taken(item, share_key.0, other));
            }
        }
    }
    Ok(())
}

fn share_key_taken(item: &Item, operator: u64, other: PublicKeyBytes) -> Error {
    Error::Keyshares(format!(
        "share key already used: validator {} has the same one for operator {operator} as validator {other}, so nodes would \
         skip it. Split its key again, or run `capstan dkg reshare`",
        item.data.public_key
    ))
}

/// Fails if a validator is registered with other shares than this file's, or so that nodes skip it.
pub(crate) fn check_registered(items: &[Item], history: &History) -> Result<()> {
    let registrations = history.registrations();
    for item in items {
        let key = item.data.public_key;
        if let Some(other) = registrations.get(&key).filter(|registration| !registration.is_of(item)) {
            unfit!(
                "validator {key} is registered with other shares (operators {}): `capstan validator move` replaces them",
                listed(&other.operators)
            );
        }
    }
    let mut ignored = items.iter().map(|item| &item.data).filter(|data| {
        registrations.get(&data.public_key).is_some_and(|registration| registration.nonce != data.owner_nonce)
    });
    if let Some(first) = ignored.next() {
        let count = ignored.count() + 1;
        unfit!(
            "{count} {} registered at the wrong nonce, which nodes ignore (the first: {}). `capstan validator ready --json` \
             lists all such validators: remove them and split their keys again",
            by_count(count, "validator was", "validators were"),
            first.public_key
        );
    }
    for key in items.iter().map(|item| &item.data.public_key) {
        if let Some(why) = history.why_skipped(key) {
            unfit!(
                "validator {key} is registered, but nodes skip it ({why}): split its key again with --moving, and use `capstan \
                 validator move`"
            );
        }
    }
    Ok(())
}

/// These validators' operators, with their keys as given in the file.
fn operators_in(items: &[Item]) -> BTreeSet<(OperatorId, &str)> {
    let all = items.iter().flat_map(|item| &item.data.operators);
    all.map(|operator| (operator.id, operator.operator_key.as_str())).collect()
}

/// Checks the file's operator keys: a share encrypted to a wrong key is unusable, but its registration is
/// still charged for.
async fn check_operators(
    registry: &Registry,
    operators: &BTreeSet<(OperatorId, &str)>,
    history: &History,
) -> Result<()> {
    let ids: Vec<_> = operators.iter().map(|(id, _)| *id).collect();
    for (registered, (_, text)) in history.operators(registry, &ids).await?.iter().zip(operators) {
        if !registered.has_key(text) {
            unfit!(
                "has a key for operator {} that differs from the registered key: that operator could not decrypt its shares. \
                 Generate the shares again with the registered key",
                registered.id
            );
        }
    }
    Ok(())
}

fn check_nonce(items: &[Item], history: &History) -> Result<()> {
    let (Some(first), next) = (items.first(), history.next_nonce()) else { return Ok(()) };
    let (signed, validator) = (first.data.owner_nonce, first.data.public_key);
    if signed == next { Ok(()) } else { Err(Error::WrongNonce { validator, signed, next }) }
}

fn to_batch(items: &[Item]) -> Batch {
    let operators = items.first().map(|item| item.payload.operator_ids.clone()).unwrap_or_default();
    Batch { operators, validators: items.iter().map(|item| item.data.public_key).collect() }
}

fn build_call(generation: Generation, batch: &[Item], to: ClusterRef, amount: U256) -> Call {
    let assignment = |item: &Item| Assignment {
        public_key: item.payload.public_key.0.to_vec(),
        shares: item.payload.shares_data.to_vec(),
    };
    match batch {
        [one] => register(generation, assignment(one), to, amount),
        several => bulk_register(generation, several.iter().map(assignment).collect(), to, amount),
    }
}
