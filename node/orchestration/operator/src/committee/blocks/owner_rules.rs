//! `[[proposals.owners]]`: builder settings that differ for one owner's validators. A reload replaces them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use types::Address;

use crate::committee::blocks::settings::{DirectBuilder, ProposalConfig};

/// One owner's overrides of [`ProposalConfig`]. A field that is `None` keeps the general setting.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnerRules {
    /// Overrides [`ProposalConfig::gas_limit`].
    pub gas_limit: Option<u64>,
    /// Overrides [`ProposalConfig::gloas_gas_limit`].
    pub gloas_gas_limit: Option<u64>,
    /// Overrides [`ProposalConfig::builder`].
    pub builder: Option<bool>,
    /// Overrides [`ProposalConfig::builder_boost_factor`].
    pub builder_boost_factor: Option<u64>,
    /// Overrides [`ProposalConfig::min_bid`].
    pub min_bid: Option<u64>,
    /// Replaces [`ProposalConfig::builders`].
    pub builders: Option<Vec<DirectBuilder>>,
}

/// The overrides in force, by owner. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct RulesByOwner(Arc<ArcSwap<BTreeMap<Address, OwnerRules>>>);

impl RulesByOwner {
    /// Puts these overrides in force. Duties that are already planned keep the previous ones.
    pub fn replace(&self, rules: BTreeMap<Address, OwnerRules>) {
        self.0.store(Arc::new(rules));
    }

    /// Returns the overrides in force.
    #[must_use]
    pub fn all(&self) -> Arc<BTreeMap<Address, OwnerRules>> {
        self.0.load_full()
    }
}

impl From<BTreeMap<Address, OwnerRules>> for RulesByOwner {
    fn from(rules: BTreeMap<Address, OwnerRules>) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(rules)))
    }
}

impl ProposalConfig {
    /// Returns the settings for the validators of `owner`.
    pub(crate) fn for_owner(&self, owner: Address) -> Cow<'_, Self> {
        let all = self.owners.0.load();
        let Some(rules) = all.get(&owner) else { return Cow::Borrowed(self) };
        let builder = rules.builder.unwrap_or(self.builder);
        let builders = rules.builders.as_ref().unwrap_or(&self.builders);
        Cow::Owned(Self {
            gas_limit: rules.gas_limit.or(self.gas_limit),
            gloas_gas_limit: rules.gloas_gas_limit.or(self.gloas_gas_limit),
            builder,
            builder_boost_factor: rules.builder_boost_factor.unwrap_or(self.builder_boost_factor),
            min_bid: rules.min_bid.unwrap_or(self.min_bid),
            builders: if builder { builders.clone() } else { Vec::new() },
            owners: self.owners.clone(),
            ..*self
        })
    }
}
