//! The gas price of a transaction: what the execution client suggests, within the user's ceilings.

use contracts_abi::Fees;

use super::error::ChainError;
use super::rpc::Rpc;

const GWEI: u128 = 1_000_000_000;
/// The tip where the client does not suggest one.
const DEFAULT_TIP: u128 = GWEI;

/// The most to pay for a unit of gas, in wei.
#[derive(Debug, Clone, Copy)]
pub(super) struct GasCeilings {
    pub price: u128,
    pub tip: u128,
}

impl GasCeilings {
    /// The fees to sign now.
    pub async fn fees(self, rpc: &Rpc) -> Result<Fees, ChainError> {
        let check_price = |asked| check("gas price", "--max-gas-price", asked, self.price);
        let Some(base) = rpc.base_fee().await? else {
            return Ok(Fees::Legacy { gas_price_wei: check_price(rpc.gas_price().await?)? });
        };
        let tip = match rpc.max_priority_fee().await {
            Ok(tip) => check("tip", "--max-tip", tip, self.tip)?,
            Err(error) if error.is_refusal() => DEFAULT_TIP.min(self.tip),
            Err(error) => return Err(error),
        };
        // Twice the base fee leaves room for six full blocks.
        let max_fee_wei = check_price(base.saturating_add(tip))?.saturating_add(base).min(self.price);
        Ok(Fees::Dynamic { max_fee_wei, max_priority_fee_wei: tip })
    }
}

fn check(what: &'static str, flag: &'static str, asked: u128, ceiling: u128) -> Result<u128, ChainError> {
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
