//! The owners' builder rules that are in force, and whom they cover.

use std::collections::HashMap;

use types::Address;

use super::{Known, RunningNode};
use crate::config::OwnerSection;

impl RunningNode {
    /// Each rule with its number of validators. A rule for the wrong address has none.
    pub(crate) fn shown_owner_rules(&self) -> Vec<api::OwnerRules> {
        let rules = self.owner_rules.all();
        let known = self.known.load_full().filter(|_| !rules.is_empty());
        let counts = known.and_then(|known| known.validators_by_owner());
        let show = |(owner, rules): (&Address, _)| api::OwnerRules {
            validators: counts.as_ref().map(|counts| counts.get(owner).copied().unwrap_or(0)),
            ..OwnerSection::shown(*owner, rules)
        };
        rules.iter().map(show).collect()
    }
}

impl Known {
    /// `None` until the contract is read.
    fn validators_by_owner(&self) -> Option<HashMap<Address, usize>> {
        self.registry.status().block_time?;
        let mut counts = HashMap::<_, usize>::new();
        for row in self.accounting.rows(&self.registry.set(), &self.selection) {
            let count = counts.entry(row.owner).or_default();
            *count = count.saturating_add(1);
        }
        Some(counts)
    }
}
