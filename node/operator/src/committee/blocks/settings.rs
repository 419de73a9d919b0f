//! The settings of `[proposals]`.

use std::fmt;

use types::rules::NetworkRules;
use types::{ByteList, Epoch, PublicKeyBytes};

/// The boost factor at which no builder is asked.
pub(crate) const LOCAL: u64 = 0;

/// A registration is made once in so many epochs (`ssv operator/duties/validator_registration.go`).
pub(crate) const REGISTRATION_EPOCHS: u64 = 10;

/// The gas limit of the other clients where none is set, in registrations and preferences alike.
pub const DEFAULT_GAS_LIMIT: u64 = 36_000_000;

/// How this operator has blocks built.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposals {
    /// What own blocks carry; zeroes fill it up.
    pub graffiti: [u8; 32],
    /// The gas limit of registrations and preferences; `None` to follow the committee.
    pub gas_limit: Option<u64>,
    /// Whether builders are registered with and asked.
    pub builder: bool,
    /// 0 local blocks, 100 whichever pays more, 2^64-1 builders' blocks.
    pub builder_boost_factor: u64,
    /// How long after the start of a slot a block is asked for, in milliseconds.
    pub delay_millis: u64,
    /// The same from Gloas on, where it is another one.
    pub gloas_delay_millis: Option<u64>,
    /// The least that a bid must pay from Gloas on, in gwei.
    pub min_bid: u64,
    /// The builders that the beacon nodes ask directly from Gloas on.
    pub builders: Vec<DirectBuilder>,
}

/// What a builder knows a proposer's requests by. It may be a secret of the two.
pub type AuthData = ByteList<4_096>;

/// A builder that is asked directly. A quorum of the committee must have one with the same `auth_data`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DirectBuilder {
    /// Where the beacon nodes reach it.
    pub url: String,
    /// The same without credentials and path, for logs.
    pub name: String,
    /// What is signed for each proposal.
    pub auth_data: AuthData,
    /// The keys that its bids must be signed with; any if there are none.
    pub public_keys: Vec<PublicKeyBytes>,
    /// The most that counts of what it promises to pay in the payload, in gwei.
    pub max_execution_payment: u64,
    /// In the place of [`Proposals::min_bid`].
    pub min_bid: Option<u64>,
    /// In the place of [`Proposals::builder_boost_factor`].
    pub boost_factor: Option<u64>,
}

impl DirectBuilder {
    /// How many a node can have: peers take no more authorisations for a proposal.
    pub const MOST: usize = duty::sign_only::MAX_AUTHORISATIONS;
}

impl fmt::Debug for DirectBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DirectBuilder").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Default for Proposals {
    fn default() -> Self {
        let mut graffiti = [0; 32];
        graffiti.iter_mut().zip(b"capstan").for_each(|(place, byte)| *place = *byte);
        Self {
            graffiti,
            gas_limit: None,
            builder: true,
            builder_boost_factor: 100,
            delay_millis: 0,
            gloas_delay_millis: None,
            min_bid: 0,
            builders: Vec::new(),
        }
    }
}

impl Proposals {
    /// The weight of builders' blocks.
    pub(crate) const fn boost(&self) -> u64 {
        if self.builder { self.builder_boost_factor } else { LOCAL }
    }

    /// What is signed for the direct builders, in their order. Builders with the same data share an authorisation.
    pub(crate) fn auth_data(&self) -> Vec<AuthData> {
        let mut all = Vec::new();
        for builder in self.builders.iter().take(DirectBuilder::MOST) {
            if !all.contains(&builder.auth_data) {
                all.push(builder.auth_data.clone());
            }
        }
        all
    }

    /// The gas limit of registrations and preferences of this epoch, unless the committee is followed to another.
    pub(crate) fn gas_limit_at(&self, rules: &NetworkRules, epoch: Epoch) -> u64 {
        self.gas_limit.unwrap_or_else(|| network_gas_limit(&rules.name, epoch))
    }
}

/// The gas limit that the reference registers with (`ssv networkconfig`): 30 million, and 36 million from an epoch of each network on.
fn network_gas_limit(network: &str, epoch: Epoch) -> u64 {
    let raised_from = match network {
        "mainnet" => 385_150,
        "hoodi" => 29_000,
        _ => 0,
    };
    if epoch.get() >= raised_from { DEFAULT_GAS_LIMIT } else { 30_000_000 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gas_limit_is_the_networks_unless_one_is_given() {
        let rules = NetworkRules::builtin("mainnet").unwrap();
        let own = Proposals { gas_limit: Some(1), ..Proposals::default() };
        let network = Proposals::default();
        assert_eq!(network.gas_limit_at(&rules, Epoch(385_149)), 30_000_000);
        assert_eq!(network.gas_limit_at(&rules, Epoch(385_150)), 36_000_000);
        assert_eq!(own.gas_limit_at(&rules, Epoch(385_150)), 1);
    }

    #[test]
    fn without_builders_nobody_waits_for_one() {
        let proposals = Proposals { builder: false, ..Proposals::default() };
        assert_eq!((proposals.boost(), Proposals::default().boost()), (LOCAL, 100));
        assert!(proposals.graffiti.starts_with(b"capstan\0"));
    }
}
