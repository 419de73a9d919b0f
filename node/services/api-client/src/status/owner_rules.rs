//! The builder settings that differ for single owners.

use std::fmt;

use common::words::plural;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One entry of `proposals.owners`. A setting that is null is that of `[proposals]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OwnerRules {
    /// The owner, 0x-hex.
    pub owner: String,
    /// Whether builders are used.
    pub builder: Option<bool>,
    /// The weight of a builder's payment against a local block's, in percent.
    pub builder_boost_factor: Option<u64>,
    /// The gas limit of registrations.
    pub gas_limit: Option<u64>,
    /// The gas limit of proposer preferences, from Gloas on.
    pub gloas_gas_limit: Option<u64>,
    /// The minimum bid, from Gloas on.
    pub min_bid_gwei: Option<u64>,
    /// The builders that are asked directly, from Gloas on, without login and path.
    pub builders: Option<Vec<String>>,
    /// How many of this node's validators the entry covers; null until the registry is read.
    pub validators: Option<usize>,
}

impl fmt::Display for OwnerRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.owner)?;
        self.builder.iter().try_for_each(|is_on| write!(f, " builder={is_on}"))?;
        self.builder_boost_factor
            .iter()
            .try_for_each(|factor| write!(f, " builder_boost_factor={factor}"))?;
        self.gas_limit.iter().try_for_each(|limit| write!(f, " gas_limit={limit}"))?;
        self.gloas_gas_limit.iter().try_for_each(|limit| write!(f, " gloas_gas_limit={limit}"))?;
        self.min_bid_gwei.iter().try_for_each(|gwei| write!(f, " min_bid_gwei={gwei}"))?;
        self.builders.iter().try_for_each(|names| write!(f, " builders=[{}]", names.join(", ")))?;
        self.validators.iter().try_for_each(|count| write!(f, " ({})", plural(*count, "validator")))
    }
}
