//! Asks the contract about all of a checkpoint that it can confirm without history. Nothing is sent: these are all `eth_call`s.
//!
//! Each cluster's tuple, which has its number of validators, is held against the hash that the contract keeps. Each key is confirmed with its
//! owner and operators by trying to ask for its exit, and each operator's count leaves no room for a further cluster. So the checkpoint has exactly
//! the contract's registrations, except that it may lack clusters that are liquidated.

use alloy_primitives::{Bytes, U64, U256};
use contracts_abi::call::{operator, validator};
use contracts_abi::view::accounting::Books;
use contracts_abi::view::{self, OperatorView};
use contracts_abi::{ClusterRef, Generation, Revert};
use execution::{CallError, Client};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use types::Address;

use crate::keeper::book::{Account, Book, Untrue};

/// Calls that are under way at the same time.
const AT_ONCE: usize = 8;
/// Keys in one call: about five million gas.
const KEYS_AT_ONCE: usize = 500;
/// Asks where it does not matter who does.
const ANYBODY: Address = Address::repeat_byte(0xca);

/// Why a checkpoint is not confirmed.
pub(super) enum Unconfirmed {
    Untrue(Untrue),
    Call(CallError),
}

impl From<CallError> for Unconfirmed {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

fn untrue(what: String) -> Unconfirmed {
    Unconfirmed::Untrue(Untrue(what))
}

/// The contract at the end of a block.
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

    async fn view<T, E>(self, data: Vec<u8>, read: fn(&[u8]) -> Result<T, E>) -> Result<T, CallError> {
        let answer = self.call(ANYBODY, data).await?.ok().and_then(|bytes| read(&bytes).ok());
        answer.ok_or_else(|| {
            CallError::Unreadable("unexpected response from the contract's view function".to_owned())
        })
    }

    /// Whether any operator was ever registered with this key; `None` if the contract does not tell. It never tells which one.
    pub(super) async fn has_key(self, text: &[u8]) -> Result<Option<bool>, CallError> {
        let Ok(text) = std::str::from_utf8(text) else { return Ok(None) };
        Ok(match self.call(ANYBODY, operator::register(text, U256::ZERO, false).calldata).await? {
            Ok(_) => Some(false),
            Err(Revert::Registry { name: "OperatorAlreadyExists", .. }) => Some(true),
            Err(_) => None,
        })
    }

    /// Holds all of a book against the contract.
    pub(super) async fn confirm(self, book: &Book) -> Result<(), Unconfirmed> {
        let clusters: Vec<_> = book
            .clusters
            .iter()
            .map(|((owner, ids), account)| Box::pin(self.cluster(*owner, ids, account)))
            .collect();
        stream::iter(clusters).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        self.operators(book).await
    }

    async fn cluster(self, owner: Address, ids: &[u64], account: &Account) -> Result<(), Unconfirmed> {
        let wrong = |what: String| untrue(format!("the cluster of {owner} with operators {ids:?} {what}"));
        let (listed, counted) = (account.keys.len(), account.tuple.validator_count);
        if u32::try_from(listed) != Ok(counted) {
            return Err(wrong(format!("has {counted} validators, not {listed}")));
        }
        let cluster = ClusterRef { operator_ids: ids.to_vec(), cluster: account.tuple };
        let mut answer = self.call(ANYBODY, Books::Current.burn_rate_call(owner, &cluster)).await?;
        // It has not migrated to ether.
        if matches!(answer, Err(Revert::Registry { name: "IncorrectClusterVersion", .. })) {
            answer = self.call(ANYBODY, Books::Legacy.burn_rate_call(owner, &cluster)).await?;
        }
        answer.map_err(|revert| wrong(format!("differs from the contract: {revert}")))?;
        let keys: Vec<_> = account.keys.iter().collect();
        for keys in keys.chunks(KEYS_AT_ONCE) {
            let exit = validator::bulk_exit(keys.iter().map(|key| key.0.to_vec()).collect(), ids.to_vec());
            let answer = self.call(owner, exit.calldata).await?;
            answer.map_err(|revert| wrong(format!("has different validators in the contract: {revert}")))?;
        }
        Ok(())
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

    /// Ids are given out in order, and nodes ignore some operators: all are asked for, up to the first that does not exist.
    async fn operators(self, book: &Book) -> Result<(), Unconfirmed> {
        let version = self.view(view::version_call(), view::read_version).await?;
        let unknown = || CallError::Unreadable(format!("unknown contract version {version}"));
        let (generation, counts) = (Generation::from_version(&version).ok_or_else(unknown)?, book.counts());
        let ask =
            move |id| Box::pin(async move { self.operator(id, generation).await.map(|found| (id, found)) });
        let mut operators = stream::iter(1..).map(ask).buffered(AT_ONCE);
        while let Some((id, (owner, is_registered, count))) = operators.try_next().await? {
            if owner.is_zero() {
                let beyond = book.operators.range(id..).chain(book.operators.range(..1)).next();
                return beyond
                    .map_or(Ok(()), |(id, _)| Err(untrue(format!("the contract has no operator {id}"))));
            }
            if book.operators.get(&id).is_some_and(|listed| *listed != is_registered.then_some(owner)) {
                return Err(untrue(format!("operator {id} differs from the contract")));
            }
            // Fewer are no sign against a checkpoint whose clusters are all confirmed: a removed operator has none.
            let listed = counts.get(&id).copied().unwrap_or(0);
            if count > listed {
                return Err(untrue(format!(
                    "operator {id} has {count} validators in the contract, not {listed}"
                )));
            }
        }
        Ok(())
    }
}
