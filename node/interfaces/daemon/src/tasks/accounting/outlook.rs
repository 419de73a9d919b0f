//! What a cluster will pay.

use alloy_primitives::U256;
use api_client::MIN_ETHER;
use contracts_abi::view::accounting::DeclaredFee;
use contracts_abi::{ClusterRef, Generation};
use staking::chain::{Asset, ChainError, Funds, OperatorTerms, Registry};
use types::{Address, OperatorId};

/// A cluster's funds once the oracles have reported and declared fees apply.
#[derive(Debug, Clone)]
pub struct Outlook {
    /// The effective balance that the contract charges for, in ETH, if known.
    pub ether: Option<u64>,
    /// The beacon chain's figure, once read.
    pub expected: Option<u64>,
    /// Funds at the larger one.
    pub at_stake: Funds,
    /// The higher fees that its operators have declared.
    pub raises: Vec<(OperatorId, DeclaredFee)>,
    /// Funds with those raises, if any.
    pub at_declared_fees: Option<Funds>,
}

impl Outlook {
    /// Projects a cluster's freshly read `funds`.
    pub(super) async fn read(
        client: &Registry,
        (owner, tuple): (Address, &ClusterRef),
        funds: Funds,
        expected: Option<u64>,
        mut raises: Vec<(OperatorTerms, DeclaredFee)>,
    ) -> Result<Self, ChainError> {
        let is_told = client.generation == Generation::V2 && !funds.is_liquidated;
        let ether = match is_told {
            false => None,
            true => match client.effective_balance(owner, tuple).await {
                // The cluster has just changed.
                Err(ChainError::Reverted(_)) => None,
                answer => Some(answer?),
            },
        };
        let at_stake = match expected.filter(|_| !funds.is_liquidated) {
            Some(expected) => client.at_stake(tuple, funds, expected).await?,
            None => funds,
        };
        // A cluster that still pays in SSV keeps its fees.
        raises.retain(|(terms, _)| terms.asset == funds.asset && !funds.is_liquidated);
        let more = raises.iter().map(|(terms, declared)| declared.fee.saturating_sub(terms.fee));
        let at_declared_fees = match more.reduce(U256::saturating_add) {
            None => None,
            Some(more) => {
                let count = tuple.cluster.validator_count;
                let by_count = u64::from(count).saturating_mul(MIN_ETHER);
                let charged = ether.max(expected).filter(|_| funds.asset == Asset::Eth).unwrap_or(by_count);
                let more = more.saturating_mul(U256::from(charged)).div_ceil(U256::from(MIN_ETHER));
                let burn_rate = at_stake.burn_rate.saturating_add(more);
                let collateral = client.collateral(client.books(funds.asset), burn_rate, count).await?;
                Some(Funds { burn_rate, collateral, ..funds })
            }
        };
        let raises = raises.into_iter().map(|(terms, declared)| (terms.id, declared)).collect();
        Ok(Self { ether, expected, at_stake, raises, at_declared_fees })
    }
}
