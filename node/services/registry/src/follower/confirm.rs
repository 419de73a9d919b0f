//! Checks a checkpoint against the contract's current state, as far as possible. Sends no transactions.
//!
//! Each cluster's tuple, which includes its validator count, is checked against the hash that the contract
//! stores. Each key is confirmed with its owner and operators by simulating its exit request, and each
//! operator's validator count rules out a further cluster. So the checkpoint has exactly the contract's
//! registrations, except that it may lack liquidated clusters.
//!
//! Contracts have changed tuples without an event, so a differing tuple alone rejects nothing: [`odd`] says
//! what must hold then.

mod odd;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{Bytes, U64, U256};
use contracts_abi::call::{operator, validator};
use contracts_abi::view::accounting::Books;
use contracts_abi::view::{self, OperatorView};
use contracts_abi::{Cluster, ClusterRef, Generation, Revert, operator_key};
use execution::{CallError, Client};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use types::{Address, PublicKeyBytes};

use self::odd::{Counts, OddCluster};
use crate::keeper::book::{ExpectedCluster, ExpectedState, Mismatch};
use crate::state::oddities::Oddities;

/// Maximum number of concurrent calls.
const AT_ONCE: usize = 8;
/// Keys in one call: about five million gas.
const KEYS_AT_ONCE: usize = 500;
/// Limit on clusters whose tuples differ from the contract. Each costs extra calls, and more suggest a
/// forgery or an unknown contract.
const MOST_ODD: usize = 256;
/// Stop after this many operators in a row without validators, past the last listed id. Anybody can register
/// any number with keys that nodes ignore.
const MOST_IDLE: u32 = 1024;
/// Sender for calls where any will do.
const ANYBODY: Address = Address::repeat_byte(0xca);

/// Why a checkpoint is not confirmed.
pub(super) enum ConfirmError {
    Mismatch(Mismatch),
    Call(CallError),
}

impl From<CallError> for ConfirmError {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

impl From<Mismatch> for ConfirmError {
    fn from(why: Mismatch) -> Self {
        Self::Mismatch(why)
    }
}

fn mismatch(what: String) -> ConfirmError {
    ConfirmError::Mismatch(Mismatch(what))
}

/// Contract queries at a given block.
#[derive(Clone, Copy)]
pub(super) struct Contract<'a> {
    pub client: &'a Client,
    pub address: Address,
    pub block: u64,
}

impl Contract<'_> {
    async fn call(self, from: Address, data: Vec<u8>) -> Result<Result<Bytes, Revert>, CallError> {
        let call = json!({ "from": from, "to": self.address, "data": Bytes::from(data) });
        match self.client.call("eth_call", (call, U64::from(self.block))).await {
            Err(CallError::Refused { revert: Some(data), .. }) => Ok(Err(Revert::decode(&data))),
            answer => answer.map(Ok),
        }
    }

    pub(super) async fn view<T, E>(
        self,
        data: Vec<u8>,
        read: fn(&[u8]) -> Result<T, E>,
    ) -> Result<T, CallError> {
        let answer = self.call(ANYBODY, data).await?.ok().and_then(|bytes| read(&bytes).ok());
        answer.ok_or_else(|| {
            CallError::Unreadable("unexpected response from the contract's view function".to_owned())
        })
    }

    /// Whether any operator was ever registered with this key; `None` if unknown.
    pub(super) async fn has_key(self, text: &[u8]) -> Result<Option<bool>, CallError> {
        let Ok(text) = std::str::from_utf8(text) else { return Ok(None) };
        Ok(match self.call(ANYBODY, operator::register(text, U256::ZERO, false).calldata).await? {
            Ok(_) => Some(false),
            Err(Revert::Registry { name: "OperatorAlreadyExists", .. }) => Some(true),
            Err(_) => None,
        })
    }

    /// Fails if the contract has our key under another id than `listed`. That would hide our validators, and
    /// let copies of their shares sign.
    pub(super) async fn confirm_own_id(self, listed: u64, text: &[u8]) -> Result<(), ConfirmError> {
        let question = (self.address, operator_key::id_slot(text), U64::from(self.block));
        let registered = match self.client.call("eth_getStorageAt", question).await {
            Err(CallError::Refused { .. }) => U256::ZERO,
            answer => answer?,
        };
        // An unusual encoding of the key, or a client without the method, must not keep a node from starting.
        if registered.is_zero() {
            tracing::warn!(
                operator = listed,
                "operator id not confirmed by the contract: check that it is yours (CHECKPOINTS.md)"
            );
        } else if registered != U256::from(listed) {
            return Err(mismatch(format!(
                "this node's key belongs to operator {registered} in the contract, not to {listed}"
            )));
        }
        Ok(())
    }

    /// Checks `book` against the contract. Returns and logs the mismatches that are no reason to reject it.
    pub(super) async fn confirm(self, book: &ExpectedState) -> Result<Oddities, ConfirmError> {
        let clusters: Vec<_> = book
            .clusters
            .iter()
            .map(|((owner, ids), account)| Box::pin(self.cluster(*owner, ids, account)))
            .collect();
        let (mut clusters, mut odd) = (stream::iter(clusters).buffered(AT_ONCE), Vec::new());
        while let Some(found) = clusters.try_next().await? {
            odd.extend(found);
            if odd.len() > MOST_ODD {
                return Err(mismatch(format!(
                    "more than {MOST_ODD} of its clusters differ from the contract"
                )));
            }
        }
        let (counted, unconfirmed) = self.operators(book).await?;
        let counts = Counts::of(book, &odd, counted);
        let oddities = counts.check(unconfirmed)?;
        for owner in counts.owners_that_may_have_more() {
            self.check_no_further_key(owner, book).await?;
        }
        for what in &oddities.named {
            tracing::warn!(what, "not confirmed by the contract; duties are not affected (ODD-CLUSTERS.md)");
        }
        if oddities.more > 0 {
            tracing::warn!(
                more = oddities.more,
                "further clusters or operators are not confirmed by the contract"
            );
        }
        Ok(oddities)
    }

    /// Returns the revert if the contract rejects this tuple.
    async fn tuple_revert(
        self,
        owner: Address,
        ids: &[u64],
        tuple: Cluster,
    ) -> Result<Option<Revert>, CallError> {
        let cluster = ClusterRef { operator_ids: ids.to_vec(), cluster: tuple };
        let mut answer = self.call(ANYBODY, Books::Current.burn_rate_call(owner, &cluster)).await?;
        // Not yet migrated to ether.
        if matches!(answer, Err(Revert::Registry { name: "IncorrectClusterVersion", .. })) {
            answer = self.call(ANYBODY, Books::Legacy.burn_rate_call(owner, &cluster)).await?;
        }
        Ok(answer.err())
    }

    /// Confirms a cluster's keys (no tuple needed); returns it if its tuple differs.
    async fn cluster<'b>(
        self,
        owner: Address,
        ids: &'b [u64],
        account: &ExpectedCluster,
    ) -> Result<Option<OddCluster<'b>>, ConfirmError> {
        let wrong = |what: String| mismatch(format!("{} {what}", odd::describe_cluster(owner, ids)));
        let (listed, counted) = (account.keys.len(), account.tuple.validator_count);
        if u32::try_from(listed) != Ok(counted) {
            return Err(wrong(format!("has {counted} validators, not {listed}")));
        }
        let objection = self.tuple_revert(owner, ids, account.tuple).await?;
        let keys: Vec<_> = account.keys.iter().collect();
        for keys in keys.chunks(KEYS_AT_ONCE) {
            let exit = validator::bulk_exit(keys.iter().map(|key| key.0.to_vec()).collect(), ids.to_vec());
            if let Err(revert) = self.call(owner, exit.calldata).await? {
                let also = if objection.is_some() { "differs from the contract, and " } else { "" };
                return Err(wrong(format!("{also}has different validators in the contract: {revert}")));
            }
        }
        let Some(objection) = objection else { return Ok(None) };
        // The only guessable tuple: a liquidation resets everything but the count.
        let liquidated = Cluster { validator_count: counted, active: false, ..Cluster::NEW };
        let is_liquidated = self.tuple_revert(owner, ids, liquidated).await?.is_none();
        Ok(Some(OddCluster { owner, ids, tuple: account.tuple, objection, is_liquidated }))
    }

    /// Fails if `owner` has registered one of our validator keys that `book` does not list for it: that
    /// second registration might be the valid one.
    async fn check_no_further_key(self, owner: Address, book: &ExpectedState) -> Result<(), ConfirmError> {
        let mut keys = BTreeSet::new();
        for ((_, ids), account) in &book.clusters {
            keys.extend(account.keys.iter().copied().filter(|_| book.is_own(ids)));
        }
        for (_, account) in book.clusters.iter().filter(|((of, _), _)| *of == owner) {
            keys.retain(|key| !account.keys.contains(key));
        }
        let ask = move |key: PublicKeyBytes| {
            Box::pin(async move {
                if self.view(view::validator_call(owner, &key.0), view::read_validator).await? {
                    return Err(mismatch(format!(
                        "it leaves out that {owner} has registered validator {key} too"
                    )));
                }
                Ok(())
            })
        };
        stream::iter(keys).map(ask).buffer_unordered(AT_ONCE).try_collect().await
    }

    /// An operator's owner, whether it is registered, and its validators in clusters of either kind.
    async fn operator(self, id: u64, generation: Generation) -> Result<(Address, bool, u64), CallError> {
        let found = self.view(view::operator_call(id), view::read_operator).await?;
        let legacy = match generation {
            Generation::V1 => None,
            Generation::V2 => Some(self.view(view::legacy_operator_call(id), view::read_operator).await?),
        };
        let count =
            legacy.iter().chain([&found]).map(|view: &OperatorView| u64::from(view.validator_count)).sum();
        Ok((found.owner, found.is_registered(legacy.as_ref()), count))
    }

    /// Returns each registered operator's validator count, and describes the unconfirmed operators.
    ///
    /// Ids are sequential, and nodes ignore some operators, so all ids are queried, up to the first that does
    /// not exist, or to [`MOST_IDLE`].
    async fn operators(
        self,
        book: &ExpectedState,
    ) -> Result<(BTreeMap<u64, u64>, Vec<String>), ConfirmError> {
        let version = self.view(view::version_call(), view::read_version).await?;
        let unknown = || CallError::Unreadable(format!("unknown contract version {version}"));
        let generation = Generation::from_version(&version).ok_or_else(unknown)?;
        let own =
            book.clusters.iter().filter(|((_, ids), account)| book.is_own(ids) && !account.keys.is_empty());
        let fellows: BTreeSet<u64> = own.flat_map(|((_, ids), _)| ids).copied().collect();
        let ask =
            move |id| Box::pin(async move { self.operator(id, generation).await.map(|found| (id, found)) });
        let mut operators = stream::iter(1..).map(ask).buffered(AT_ONCE);
        let (mut counts, mut unconfirmed, mut idle) = (BTreeMap::new(), Vec::new(), 0_u32);
        while let Some((id, (owner, is_registered, count))) = operators.try_next().await? {
            if owner.is_zero() {
                if let Some((id, _)) = book.operators.range(id..).chain(book.operators.range(..1)).next() {
                    return Err(mismatch(format!("the contract has no operator {id}")));
                }
                break;
            }
            match book.operators.get(&id) {
                // Early builds of v2 let a registration bring a removed operator back, without an event.
                Some(None) if is_registered && !fellows.contains(&id) => {
                    unconfirmed.push(format!("operator {id} (removed, but active in the contract)"));
                }
                Some(listed) if *listed != is_registered.then_some(owner) => {
                    return Err(mismatch(format!("operator {id} differs from the contract")));
                }
                _ => {}
            }
            // Count revived ones too: a forger could claim any was removed.
            counts.extend(is_registered.then_some((id, count)));
            let is_idle = count == 0 && book.operators.range(id..).next().is_none();
            idle = if is_idle { idle.saturating_add(1) } else { 0 };
            if idle >= MOST_IDLE {
                unconfirmed.push(format!("operators after {id} (not checked: too many are unlisted)"));
                break;
            }
        }
        Ok((counts, unconfirmed))
    }
}
