//! Parses and formats amounts of ether and SSV.

use std::fmt;
use std::str::FromStr;

use alloy_primitives::U256;
use alloy_primitives::utils::format_ether;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

use super::funds::Asset;

/// Suffix, decimals and asset. `gwei` precedes `wei`, with which it ends.
const UNITS: [(&str, usize, Asset); 5] = [
    ("ether", 18, Asset::Eth),
    ("eth", 18, Asset::Eth),
    ("gwei", 9, Asset::Eth),
    ("wei", 0, Asset::Eth),
    ("ssv", 18, Asset::Ssv),
];

/// An amount on the command line: base units, or a decimal number with a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Amount {
    units: U256,
    /// The asset, if a unit named it.
    pub asset: Option<Asset>,
}

impl Amount {
    /// Converts the amount to `asset`.
    ///
    /// # Errors
    /// Its unit belongs to the other asset.
    pub fn of(self, asset: Asset) -> crate::Result<Money> {
        match self.asset {
            Some(typed) if typed != asset => Err(crate::Error::Argument(format!(
                "the amount is {}, but this call takes {}",
                typed.money(self.units),
                asset.name()
            ))),
            _ => Ok(asset.money(self.units)),
        }
    }

    /// In base units of whichever asset.
    #[doc(hidden)]
    pub const fn units(self) -> U256 {
        self.units
    }
}

impl From<U256> for Amount {
    fn from(units: U256) -> Self {
        Self { units, asset: None }
    }
}

impl FromStr for Amount {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str =
            "expected a whole number of base units (wei), or a number with a unit: 1.5eth, 20gwei, 300ssv";
        let text = text.trim().to_lowercase();
        if !text.contains(|letter: char| letter.is_ascii_digit()) {
            return Err(FORM);
        }
        let unit = UNITS.iter().find_map(|(name, decimals, asset)| {
            Some((text.strip_suffix(name)?.trim_end(), *decimals, *asset))
        });
        let Some((number, decimals, asset)) = unit else {
            return text.parse::<U256>().map(Self::from).map_err(|_| FORM);
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if !whole.chars().chain(fraction.chars()).all(|letter| letter.is_ascii_digit()) {
            return Err(FORM);
        }
        if fraction.len() > decimals {
            return Err("too many decimal places for this unit");
        }
        let units = U256::from_str_radix(&format!("{whole}{fraction:0<decimals$}"), 10)
            .map_err(|_| "the amount is too large")?;
        Ok(Self { units, asset: Some(asset) })
    }
}

/// An amount in a result: exact, as `1.5 ETH` in text and as a decimal string of base units in JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(
    with = "api_client::schema::Decimal",
    description = "An amount in wei, or in the smallest unit of SSV."
)]
pub struct Money {
    /// In base units.
    pub units: U256,
    /// Asset.
    pub asset: Asset,
}

impl Asset {
    /// An amount of this asset.
    #[must_use]
    pub const fn money(self, units: U256) -> Money {
        Money { units, asset: self }
    }
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = format_ether(self.units);
        f.pad(&format!("{} {}", number.trim_end_matches('0').trim_end_matches('.'), self.asset.name()))
    }
}

impl Serialize for Money {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.units)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_exact_and_read_back_as_printed() {
        let read = |text: &str| text.parse::<Amount>().unwrap().of(Asset::Eth).unwrap();
        for (typed, printed) in [
            ("1500000000000000000", "1.5 ETH"),
            ("100Ether", "100 ETH"),
            (".25eth", "0.25 ETH"),
            ("1.77 gwei", "0.00000000177 ETH"),
            ("0x10", "0.000000000000000016 ETH"),
            ("0wei", "0 ETH"),
        ] {
            assert_eq!(read(typed).to_string(), printed);
            assert_eq!(read(printed), read(typed));
        }
    }

    #[test]
    fn unclear_amounts_and_the_wrong_asset_are_refused() {
        let huge = format!("{}eth", "9".repeat(70));
        for wrong in ["", "eth", "1.5", "1,5eth", "-1eth", "1.5wei", "1e18", "1.2.3eth", "5btc", &huge] {
            assert!(wrong.parse::<Amount>().is_err(), "{wrong}");
        }
        let error = "20ssv".parse::<Amount>().unwrap().of(Asset::Eth).unwrap_err();
        assert_eq!(error.to_string(), "the amount is 20 SSV, but this call takes ETH");
    }
}
