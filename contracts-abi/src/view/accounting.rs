//! Views of fees, balances and limits. Each returns one number ([`read_number`]) unless it says otherwise.

use alloy_primitives::{Address, U256};
use ethers_core::abi::{ParamType, Token};

use super::decode_one;
use crate::abi::{SHARED, V2};
use crate::call::ClusterRef;
use crate::convert::from_ethers_u256;
use crate::read::{self, Fault};

/// Selects one of the registry's two sets of balances and fees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Books {
    /// In the contract version's own asset: SSV in v1, ether in v2.
    Current,
    /// In SSV, kept by v2 for clusters that have not migrated.
    Legacy,
}

impl Books {
    /// A cluster's balance after the fees up to now. Reverts for a liquidated cluster.
    #[must_use]
    pub fn balance_call(self, owner: Address, of: &ClusterRef) -> Vec<u8> {
        match self {
            Self::Current => SHARED.calldata("getBalance", &[&owner, &of.operator_ids, &of.cluster]),
            Self::Legacy => V2.calldata("getBalanceSSV", &[&owner, &of.operator_ids, &of.cluster]),
        }
    }

    /// The whole cluster's fee per block while it is active.
    #[must_use]
    pub fn burn_rate_call(self, owner: Address, of: &ClusterRef) -> Vec<u8> {
        match self {
            Self::Current => SHARED.calldata("getBurnRate", &[&owner, &of.operator_ids, &of.cluster]),
            Self::Legacy => V2.calldata("getBurnRateSSV", &[&owner, &of.operator_ids, &of.cluster]),
        }
    }

    /// The number of blocks whose fees a cluster must hold as collateral.
    #[must_use]
    pub fn threshold_period_call(self) -> Vec<u8> {
        match self {
            Self::Current => SHARED.calldata("getLiquidationThresholdPeriod", &[]),
            Self::Legacy => V2.calldata("getLiquidationThresholdPeriodSSV", &[]),
        }
    }

    /// The smallest collateral of any cluster with validators.
    #[must_use]
    pub fn minimum_collateral_call(self) -> Vec<u8> {
        match self {
            Self::Current => SHARED.calldata("getMinimumLiquidationCollateral", &[]),
            Self::Legacy => V2.calldata("getMinimumLiquidationCollateralSSV", &[]),
        }
    }

    /// An operator's earnings.
    #[must_use]
    pub fn earnings_call(self, operator_id: u64) -> Vec<u8> {
        match self {
            Self::Current => SHARED.calldata("getOperatorEarnings", &[&operator_id]),
            Self::Legacy => V2.calldata("getOperatorEarningsSSV", &[&operator_id]),
        }
    }
}

/// The network's fee per block and validator.
#[must_use]
pub fn network_fee_call() -> Vec<u8> {
    SHARED.calldata("getNetworkFee", &[])
}

/// The most validators that one operator may have.
#[must_use]
pub fn validator_limit_call() -> Vec<u8> {
    SHARED.calldata("getValidatorsPerOperatorLimit", &[])
}

/// v2 only: 0 if the cluster pays in SSV, 1 if in ether. Reverts for a cluster that does not exist.
#[must_use]
pub fn asset_type_call(owner: Address, operator_ids: Vec<u64>) -> Vec<u8> {
    V2.calldata("getClusterAssetType", &[&owner, &operator_ids])
}

/// v2 only: the effective balance that an active cluster is charged for, in whole ether.
#[must_use]
pub fn effective_balance_call(owner: Address, of: &ClusterRef) -> Vec<u8> {
    V2.calldata("getEffectiveBalance", &[&owner, &of.operator_ids, &of.cluster])
}

/// Decodes a view's single number result.
///
/// # Errors
/// The result is malformed.
pub fn read_number(answer: &[u8]) -> Result<U256, Fault> {
    decode_one(ParamType::Uint(256), answer)?.into_uint().map(from_ethers_u256).ok_or(Fault::UnknownType)
}

/// A fee change that was declared and is not executed yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeclaredFee {
    /// The new fee per block and validator.
    pub fee: U256,
    /// Start of the window in which it can be executed, in Unix seconds.
    pub from: u64,
    /// End of that window.
    pub until: u64,
}

/// An operator's open fee declaration; see [`read_declared_fee`].
#[must_use]
pub fn declared_fee_call(operator_id: u64) -> Vec<u8> {
    SHARED.calldata("getOperatorDeclaredFee", &[&operator_id])
}

/// Decodes [`declared_fee_call`].
///
/// # Errors
/// The result is malformed.
pub fn read_declared_fee(answer: &[u8]) -> Result<Option<DeclaredFee>, Fault> {
    let kinds = [ParamType::Bool, ParamType::Uint(256), ParamType::Uint(64), ParamType::Uint(64)];
    match read::values(&kinds, answer)?.as_slice() {
        [Token::Bool(is_declared), Token::Uint(fee), Token::Uint(from), Token::Uint(until)] => {
            let (fee, from, until) = (from_ethers_u256(*fee), from.low_u64(), until.low_u64());
            Ok(is_declared.then_some(DeclaredFee { fee, from, until }))
        }
        _ => Err(Fault::UnknownType),
    }
}
