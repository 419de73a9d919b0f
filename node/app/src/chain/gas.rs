//! The gas price of a transaction: what the execution client suggests, within the user's ceilings.

use alloy_primitives::U256;
use contracts_abi::Fees;

use super::amount::Amount;
use super::args::SendArgs;
use super::error::ChainError;
use super::funds::Asset;
use super::rpc::Rpc;

const GWEI: u128 = 1_000_000_000;
/// The tip where the client does not suggest one.
const DEFAULT_TIP: u128 = GWEI;

/// The most to pay for a unit of gas, in wei.
#[derive(Debug, Clone, Copy)]
pub(super) struct GasCeilings {
    price: u128,
    /// Far lower than the price: an exaggerated base fee is refunded, a tip is not.
    tip: u128,
}

impl GasCeilings {
    pub const DEFAULT: Self = Self { price: 100 * GWEI, tip: 10 * GWEI };

    /// Those of the command line.
    pub fn of(args: &SendArgs) -> anyhow::Result<Self> {
        let wei = |given: Option<Amount>, default: u128| {
            given
                .unwrap_or(U256::from(default).into())
                .of(Asset::Eth)
                .map(|money| money.units.saturating_to())
        };
        Ok(Self {
            price: wei(args.max_gas_price, Self::DEFAULT.price)?,
            tip: wei(args.max_tip, Self::DEFAULT.tip)?,
        })
    }

    /// The fees to sign now.
    pub async fn fees(self, rpc: &Rpc) -> Result<Fees, ChainError> {
        let check_price = |asked| check("gas price", "--max-gas-price", asked, self.price);
        let Some(base) = rpc.base_fee().await? else {
            return Ok(Fees::Legacy { gas_price_wei: check_price(rpc.gas_price().await?)? });
        };
        let tip = match rpc.max_priority_fee().await {
            Ok(tip) => check("tip", "--max-tip", tip, self.tip)?,
            Err(ChainError::Refused { .. }) => DEFAULT_TIP.min(self.tip),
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
