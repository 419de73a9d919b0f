//! Chooses a transaction's gas limit and price. The price is the execution client's suggestion, within the
//! user's limits.

use contracts_abi::Fees;

use super::error::ChainError;
use super::rpc::Rpc;

const GWEI: u128 = 1_000_000_000;
/// The tip where the client does not suggest one.
const DEFAULT_TIP: u128 = GWEI;

/// The most gas that one transaction may use (EIP-7825).
const TRANSACTION_GAS_CAP: u64 = 1 << 24;
/// Gas added to a registry call's estimate. On the block that last settled fees, the estimate omits the
/// writes that settle them again: under Amsterdam up to 15,000 for each of 13 operators, the network and the
/// cluster.
pub(super) const SETTLEMENT_GAS: u64 = 250_000;
/// Gas added for a system contract call. Queued behind others, a request may write four previously unused
/// storage slots.
pub(super) const NEW_SLOTS_GAS: u64 = 500_000;

/// The most gas that one transaction may have on this chain.
pub(super) async fn max_transaction_gas(rpc: &Rpc) -> Result<u64, ChainError> {
    Ok(rpc.gas_limit().await?.min(TRANSACTION_GAS_CAP))
}

/// Returns the estimate plus a reserve, as state may change before mining. The reserve never takes it above
/// `most`.
pub(super) fn limit_for(estimate: u64, reserve: u64, most: u64) -> u64 {
    estimate.saturating_add((estimate / 8).max(reserve)).min(most.max(estimate))
}

/// The most to pay for a unit of gas, in wei.
#[derive(Debug, Clone, Copy)]
pub(super) struct GasCeilings {
    pub price: u128,
    pub tip: u128,
}

impl GasCeilings {
    /// The fees to sign now.
    pub async fn fees(self, rpc: &Rpc) -> Result<Fees, ChainError> {
        let check_price = |asked| check_ceiling("gas price", "--max-gas-price", asked, self.price);
        let Some(base) = rpc.base_fee().await? else {
            return Ok(Fees::Legacy { gas_price_wei: check_price(rpc.gas_price().await?)? });
        };
        let tip = match rpc.max_priority_fee().await {
            Ok(tip) => check_ceiling("tip", "--max-tip", tip, self.tip)?,
            Err(error) if error.is_refusal() => DEFAULT_TIP.min(self.tip),
            Err(error) => return Err(error),
        };
        // Twice the base fee leaves room for six full blocks.
        let max_fee_wei = check_price(base.saturating_add(tip))?.saturating_add(base).min(self.price);
        Ok(Fees::Dynamic { max_fee_wei, max_priority_fee_wei: tip })
    }

    /// Raises `fees` to outbid `rival` by `percent`, up to the ceilings. Clients require 10 % more of both
    /// price and tip.
    pub fn outbid(self, fees: Fees, rival: Fees, percent: u128) -> Fees {
        let raised = |wei: u128| wei.saturating_add(wei.saturating_mul(percent) / 100).saturating_add(1);
        let ((price, tip), (rival_price, rival_tip)) = (price_and_tip(fees), price_and_tip(rival));
        let price = price.max(raised(rival_price)).min(self.price);
        match fees {
            Fees::Legacy { .. } => Fees::Legacy { gas_price_wei: price },
            Fees::Dynamic { .. } => Fees::Dynamic {
                max_fee_wei: price,
                max_priority_fee_wei: tip.max(raised(rival_tip)).min(self.tip).min(price),
            },
        }
    }
}

const fn price_and_tip(fees: Fees) -> (u128, u128) {
    match fees {
        Fees::Legacy { gas_price_wei } => (gas_price_wei, gas_price_wei),
        Fees::Dynamic { max_fee_wei, max_priority_fee_wei } => (max_fee_wei, max_priority_fee_wei),
    }
}

fn check_ceiling(
    what: &'static str,
    flag: &'static str,
    asked: u128,
    ceiling: u128,
) -> Result<u128, ChainError> {
    if asked > ceiling {
        return Err(ChainError::TooExpensive {
            what,
            flag,
            asked: in_gwei(asked),
            ceiling: in_gwei(ceiling),
        });
    }
    Ok(asked)
}

fn in_gwei(wei: u128) -> String {
    format!("{}.{:09}", wei / GWEI, wei % GWEI).trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// EIP-8038 makes a write cost 10,000.
    #[test]
    fn the_reserve_settles_13_operators_and_never_passes_the_cap() {
        let limit = |estimate| limit_for(estimate, SETTLEMENT_GAS, TRANSACTION_GAS_CAP);
        assert!(limit(80_000) >= 80_000 + 15 * 10_000);
        assert_eq!(limit(16_000_000), TRANSACTION_GAS_CAP);
        assert_eq!(limit(17_000_000), 17_000_000, "the client is to refuse it, rather than the block");
    }

    #[test]
    fn a_rival_is_outbid_only_up_to_the_ceilings() {
        let fees = |max_fee_wei, max_priority_fee_wei| Fees::Dynamic { max_fee_wei, max_priority_fee_wei };
        let ceilings = GasCeilings { price: 1_000, tip: 100 };
        assert_eq!(ceilings.outbid(fees(500, 1), fees(100, 40), 15), fees(500, 47));
        assert_eq!(ceilings.outbid(fees(50, 0), fees(50, 0), 100), fees(101, 1));
        assert_eq!(
            ceilings.outbid(fees(50, 1), Fees::Legacy { gas_price_wei: u128::MAX }, 15),
            fees(1_000, 100)
        );
    }
}
