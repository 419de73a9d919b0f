//! Parses the flags that take money, and refuses what can only be a mistake.
//!
//! A number without a unit is in base units, as programs write it. One that is far too small for its flag has
//! lost its unit. With `wei` it is taken as typed.

use std::str::FromStr;

use alloy_primitives::U256;
use staking::chain::Registry;
use staking::{Amount, Asset, Money};

use crate::exit::usage;
use crate::output::Output;

const GWEI: u64 = 1_000_000_000;
const ETHER: u64 = GWEI * GWEI;
/// The largest stake in gwei, the beacon chain's unit. So many wei are less than a call's gas costs.
const LARGEST_SLIP: u64 = 2_048 * GWEI;
/// No gas price or fee for a block is meant as so few wei, and none is typed as more gwei.
const LARGEST_SLIP_OF_A_PRICE: u64 = 99_999;
/// A higher limit for the price of gas limits nothing.
const MAX_GAS_PRICE: u64 = 100_000 * GWEI;

/// How a fee is marked as one for a year, also as the commands print it.
const YEARLY: [&str; 5] = ["/year", "/yr", "/y", "a year", "per year"];
const BY_BLOCK: [&str; 3] = ["/block", "a block", "per block"];

/// Reads an amount, unless it has no unit and is at most `slip`. `units` are those that were likely meant.
fn with_unit_unless_large(text: &str, slip: u64, units: &[&str]) -> Result<Amount, String> {
    let amount: Amount = text.parse()?;
    let number = amount.units();
    if amount.asset.is_some() || number.is_zero() || number > U256::from(slip) {
        return Ok(amount);
    }
    let meant: Vec<_> = units.iter().map(|unit| format!("{number}{unit}")).collect();
    Err(format!("the unit is missing, so this is almost zero: write {} or {number}wei", meant.join(", ")))
}

/// An amount to pay, withdraw or approve.
pub(crate) fn payment(text: &str) -> Result<Amount, String> {
    with_unit_unless_large(text, LARGEST_SLIP, &["eth", "ssv", "gwei"])
}

/// A limit for the fee of a request to a system contract.
pub(crate) fn request_fee(text: &str) -> Result<Amount, String> {
    with_unit_unless_large(text, LARGEST_SLIP_OF_A_PRICE, &["eth", "gwei"])
}

/// A limit for the price of one gas.
pub(crate) fn gas_price(text: &str) -> Result<Amount, String> {
    let amount = with_unit_unless_large(text, LARGEST_SLIP_OF_A_PRICE, &["gwei"])?;
    if amount.units() > U256::from(MAX_GAS_PRICE) {
        return Err("too much for the price of one gas: write it in gwei, such as 20gwei".to_owned());
    }
    Ok(amount)
}

/// A fee for a year, which may say so.
pub(crate) fn yearly_fee(text: &str) -> Result<Amount, String> {
    let text = text.trim().to_lowercase();
    with_unit_unless_large(without(&text, &YEARLY).unwrap_or(&text), LARGEST_SLIP, &["eth", "ssv"])
}

fn without<'a>(text: &'a str, endings: &[&str]) -> Option<&'a str> {
    endings.iter().find_map(|ending| text.strip_suffix(ending))
}

/// An operator's fee for each validator of 32 ETH.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fee {
    /// As the contract keeps it.
    PerBlock(Amount),
    /// As the commands show it.
    PerYear(Amount),
}

impl FromStr for Fee {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().to_lowercase();
        if without(&text, &YEARLY).is_some() {
            return yearly_fee(&text).map(Self::PerYear);
        }
        let amount = without(&text, &BY_BLOCK).unwrap_or(&text);
        if amount.parse::<Amount>().is_err() {
            return Err(
                "expected a fee for a year, such as 0.005eth/year, or for a block: 1.9gwei".to_owned()
            );
        }
        with_unit_unless_large(amount, LARGEST_SLIP_OF_A_PRICE, &["eth/year", "ssv/year", "gwei"])
            .map(Self::PerBlock)
    }
}

impl Fee {
    /// The fee as this registry takes it. Says if it had to be rounded.
    pub(crate) fn per_block(self, registry: &Registry, out: Output) -> anyhow::Result<Money> {
        let fee = self.in_contract(registry.asset(), registry.blocks_in(365))?;
        let yearly = registry.per_year(fee);
        if matches!(self, Self::PerYear(typed) if typed.units() != yearly.units) {
            out.note(format_args!("the fee is rounded down to {yearly} a year, which the contract can keep"));
        }
        Ok(fee)
    }

    fn in_contract(self, asset: Asset, blocks_a_year: u64) -> anyhow::Result<Money> {
        // The contract keeps multiples of `step`. No validator of 32 ETH earns `most` whole tokens in a year.
        let (step, most) = match asset {
            Asset::Eth => (U256::from(100_000), U256::from(2)),
            Asset::Ssv => (U256::from(10_000_000), U256::from(10_000)),
        };
        let blocks = U256::from(blocks_a_year.max(1));
        let (Self::PerBlock(typed) | Self::PerYear(typed)) = self;
        let typed = typed.of(asset)?;
        let (units, advice) = match self {
            Self::PerBlock(_) => (typed.units, "for a year, add /year"),
            Self::PerYear(_) => (typed.units / blocks / step * step, "check its unit"),
        };
        if units.is_zero() && !typed.units.is_zero() {
            return Err(usage(format!(
                "the fee is too small: {typed} a year is 0 for a block, which can never be raised. Check its unit"
            )));
        }
        let yearly = asset.money(units.saturating_mul(blocks));
        if yearly.units > most * U256::from(ETHER) {
            return Err(usage(format!("the fee is more than a validator earns, {yearly} a year: {advice}")));
        }
        Ok(asset.money(units))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn per_block(text: &str, asset: Asset) -> Result<u64, String> {
        let fee = text.parse::<Fee>()?.in_contract(asset, 2_628_000);
        fee.map(|fee| fee.units.to()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_fee_is_typed_by_the_block_or_as_it_is_shown() {
        for text in ["1770000000", "1.77gwei", "0.00000000177 ETH per block", "0.00465156 ETH a year"] {
            assert_eq!(per_block(text, Asset::Eth), Ok(1_770_000_000), "{text}");
        }
        assert_eq!(per_block("0.005eth/year", Asset::Eth), Ok(1_902_500_000));
        assert_eq!(per_block("1ssv/year", Asset::Ssv), Ok(380_510_000_000));
        assert_eq!(per_block("76528650000000", Asset::Ssv), Ok(76_528_650_000_000));
        assert_eq!(per_block("0", Asset::Eth), Ok(0));
        assert_eq!(per_block("0eth/year", Asset::Eth), Ok(0));
    }

    #[test]
    fn a_fee_that_nobody_means_is_refused() {
        for (text, asset, cause) in [
            ("2", Asset::Eth, "unit is missing"),
            ("2/year", Asset::Ssv, "unit is missing"),
            ("0.005", Asset::Eth, "0.005eth/year"),
            ("0.005eth", Asset::Eth, "add /year"),
            ("4651560000000000", Asset::Eth, "add /year"),
            ("1ssv", Asset::Ssv, "add /year"),
            ("5eth/year", Asset::Eth, "check its unit"),
            ("1.9gwei/year", Asset::Eth, "too small"),
            ("1ssv/year", Asset::Eth, "takes ETH"),
        ] {
            let why = per_block(text, asset).unwrap_err();
            assert!(why.contains(cause), "{text}: {why}");
        }
    }

    #[test]
    fn a_number_that_has_lost_its_unit_is_refused() {
        for text in ["2", "0x2", "32000000000", "2048000000000"] {
            assert!(payment(text).unwrap_err().contains("unit is missing"), "{text}");
        }
        for text in ["0", "2wei", "2eth", "10000000000000"] {
            assert!(payment(text).is_ok(), "{text}");
        }
        assert!(gas_price("50").is_err() && gas_price("0.01eth").is_err() && request_fee("1").is_err());
        assert!(gas_price("1000000").is_ok() && gas_price("5000gwei").is_ok() && request_fee("1wei").is_ok());
    }
}
