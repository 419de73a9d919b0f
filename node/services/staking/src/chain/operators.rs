//! Reads operators' fees, whitelists and limits from contract views.

use std::collections::BTreeSet;
use std::time::Instant;

use alloy_primitives::{Address, U256};
use contracts_abi::view::accounting::{self, DeclaredFee};
use contracts_abi::{Generation, topic, view, whitelist};
use execution::ContractLog;
use futures::{StreamExt, stream};
use types::OperatorId;

use super::amount::Money;
use super::error::ChainError;
use super::funds::Asset;
use super::registry::{PROGRESS_AFTER, Registry, VIEWS_AT_ONCE};

/// Far more than any network has.
const MAX_OPERATORS: u64 = 1_000_000;

/// An operator at the latest block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorTerms {
    /// Its id.
    pub id: OperatorId,
    /// The account that registered it.
    pub owner: Address,
    /// Its fee for new clusters, per block and validator.
    pub fee: U256,
    /// The fee's currency.
    pub asset: Asset,
    /// It takes validators of whitelisted accounts only.
    pub is_private: bool,
    /// A contract that can whitelist further accounts.
    pub whitelisting_contract: Option<Address>,
    /// Its validators in active clusters that pay in `asset`. These count towards the registry's limit.
    pub validators: u32,
    /// With v2, its validators in clusters that still pay in SSV.
    pub legacy_validators: u32,
    /// Permanently removed.
    pub is_removed: bool,
}

impl Registry {
    /// The terms of an operator, also of a removed one.
    ///
    /// # Errors
    /// [`ChainError::UnknownOperator`] if the id was never given out; any other [`ChainError`].
    pub async fn operator_terms(&self, id: OperatorId) -> Result<OperatorTerms, ChainError> {
        let current = self.view(view::operator_call(id.get()), view::read_operator).await?;
        if current.owner.is_zero() {
            return Err(ChainError::UnknownOperator { id });
        }
        let legacy = match self.generation {
            Generation::V1 => None,
            Generation::V2 => {
                Some(self.view(view::legacy_operator_call(id.get()), view::read_operator).await?)
            }
        };
        Ok(OperatorTerms {
            id,
            owner: current.owner,
            fee: current.fee,
            asset: self.asset(),
            is_private: current.is_private,
            whitelisting_contract: current.whitelisting_contract,
            validators: current.validator_count,
            legacy_validators: legacy.as_ref().map_or(0, |legacy| legacy.validator_count),
            is_removed: !current.is_registered(legacy.as_ref()),
        })
    }

    /// The terms of these operators, in their order.
    ///
    /// # Errors
    /// As [`Self::operator_terms`].
    pub async fn terms_of(&self, ids: &[OperatorId]) -> Result<Vec<OperatorTerms>, ChainError> {
        let views: Vec<_> = ids.iter().map(|id| self.operator_terms(*id)).collect();
        self.ask_all("reading the operators", views).await
    }

    /// All operators that are not removed. Ids are consecutive, so no logs are needed.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn operators(&self) -> Result<Vec<OperatorTerms>, ChainError> {
        let mut answers = stream::iter(1..=MAX_OPERATORS)
            .map(|id| self.operator_terms(OperatorId(id)))
            .buffered(VIEWS_AT_ONCE);
        let mut found = Vec::new();
        let mut told = Instant::now();
        while let Some(answer) = answers.next().await {
            // Their number is not known before the end.
            if told.elapsed() > PROGRESS_AFTER {
                self.out.note(format_args!("reading the operators: {} so far", found.len()));
                told = Instant::now();
            }
            match answer {
                Err(ChainError::UnknownOperator { .. }) => return Ok(found),
                Ok(terms) if terms.is_removed => {}
                terms => found.push(terms?),
            }
        }
        Err(ChainError::Answer { method: "eth_call", what: "an operator list that never ends" })
    }

    /// The most validators that one operator may have.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn validator_limit(&self) -> Result<u32, ChainError> {
        Ok(self.number(accounting::validator_limit_call()).await?.saturating_to())
    }

    /// Whether an operator accepts this account's validators. Queried per operator, as one reverting
    /// whitelisting contract would fail a combined call.
    pub(super) async fn admits(
        &self,
        operator: &OperatorTerms,
        account: Address,
    ) -> Result<bool, ChainError> {
        if !operator.is_private {
            return Ok(true);
        }
        match self
            .view(whitelist::admitting_call(vec![operator.id.get()], account), whitelist::read_admitting)
            .await
        {
            Err(ChainError::Reverted(_)) => Ok(false),
            ids => Ok(ids?.contains(&operator.id.get())),
        }
    }

    /// Filters operators to those that accept this account.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn admitting(
        &self,
        operators: Vec<OperatorTerms>,
        account: Address,
    ) -> Result<Vec<OperatorTerms>, ChainError> {
        let views: Vec<_> = operators.iter().map(|one| self.admits(one, account)).collect();
        let answers = self.ask_all("reading the whitelists", views).await?;
        Ok(operators.into_iter().zip(answers).filter_map(|(one, admits)| admits.then_some(one)).collect())
    }

    /// The accounts on an operator's whitelist, by the registry's events.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn whitelist(&self, id: OperatorId) -> Result<Vec<Address>, ChainError> {
        let (added, removed) =
            (topic("OperatorMultipleWhitelistUpdated"), topic("OperatorMultipleWhitelistRemoved"));
        let mut listed = BTreeSet::new();
        let apply = |log: ContractLog| {
            let change = whitelist::read_change(&log.data).ok().filter(|(ids, _)| ids.contains(&id.get()));
            for account in change.into_iter().flat_map(|(_, accounts)| accounts) {
                if log.topics.first() == added.as_ref() {
                    listed.insert(account);
                } else {
                    listed.remove(&account);
                }
            }
        };
        let topics = vec![added.into_iter().chain(removed).collect()];
        self.each_unpruned_log(topics, "whitelist changes", apply).await?;
        Ok(listed.into_iter().collect())
    }

    /// An operator's earnings in one of [`Self::assets`].
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn earnings(&self, id: OperatorId, asset: Asset) -> Result<Money, ChainError> {
        Ok(asset.money(self.number(self.books(asset).earnings_call(id.get())).await?))
    }

    /// An operator's open fee declaration.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn declared_fee(&self, id: OperatorId) -> Result<Option<DeclaredFee>, ChainError> {
        self.view(accounting::declared_fee_call(id.get()), accounting::read_declared_fee).await
    }

    /// For each of these operators, the higher fee that it has declared and can still execute.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn fee_increases(
        &self,
        operators: &[OperatorTerms],
    ) -> Result<Vec<Option<DeclaredFee>>, ChainError> {
        let now = self.rpc.head_time().await?;
        let views: Vec<_> = operators.iter().map(|one| self.declared_fee(one.id)).collect();
        let declared = self.ask_all("reading the declared fees", views).await?;
        let increase = |(declared, one): (Option<DeclaredFee>, &OperatorTerms)| {
            declared.filter(|declared| !one.is_removed && declared.fee > one.fee && declared.until >= now)
        };
        Ok(declared.into_iter().zip(operators).map(increase).collect())
    }
}
