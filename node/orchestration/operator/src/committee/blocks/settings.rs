//! The `[proposals]` section of the configuration.

use std::fmt;

use types::rules::{ChainRules, NetworkRules};
use types::{BeaconFork, ByteList, Epoch, PublicKeyBytes};

use crate::committee::blocks::owner_rules::RulesByOwner;

/// The builder boost factor that selects local blocks only.
pub(crate) const LOCAL: u64 = 0;

/// Each validator is registered with builders once in this many epochs (`ssv
/// operator/duties/validator_registration.go`).
pub(crate) const REGISTRATION_EPOCHS: u64 = 10;

/// The gas limit that SSV clients use in registrations when none is configured, and in proposer preferences
/// when none is scheduled either.
pub const DEFAULT_GAS_LIMIT: u64 = 36_000_000;

/// This operator's settings for block production: graffiti, gas limit, builders and timing.
#[derive(Debug, Clone)]
pub struct ProposalConfig {
    /// The graffiti of blocks that this operator requests, padded with zeroes.
    pub graffiti: [u8; 32],
    /// The gas limit in registrations, or `None` to adopt the one that the other operators sign.
    pub gas_limit: Option<u64>,
    /// The gas limit in proposer preferences, or `None` for the scheduled one.
    pub gloas_gas_limit: Option<u64>,
    /// Whether validators are registered with builders, and builders' blocks are requested.
    pub builder: bool,
    /// The percentage by which a builder's bid is weighted against a local block. 0 prefers the local block,
    /// 100 takes whichever pays more, and 2^64-1 prefers the builder's block.
    pub builder_boost_factor: u64,
    /// Delay from the start of the slot until a block is requested before Gloas, in milliseconds.
    pub delay_millis: u64,
    /// The same from Gloas on.
    pub gloas_delay_millis: u64,
    /// The minimum value of a builder's bid from Gloas on, in gwei.
    pub min_bid: u64,
    /// The builders that the beacon nodes query directly from Gloas on.
    pub builders: Vec<DirectBuilder>,
    /// Overrides for single owners.
    pub owners: RulesByOwner,
}

/// The data by which a builder authenticates a proposer's requests. It may be a secret that the two share.
pub type AuthData = ByteList<4_096>;

/// A builder that the beacon nodes query directly. A quorum of operators must configure it with the same
/// `auth_data`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DirectBuilder {
    /// The URL at which the beacon nodes reach the builder.
    pub url: String,
    /// The builder's URL without credentials and path, for logs.
    pub name: String,
    /// The authentication data that the validator signs for each proposal.
    pub auth_data: AuthData,
    /// The keys with which the builder's bids must be signed. An empty list accepts any key.
    pub public_keys: Vec<PublicKeyBytes>,
    /// The maximum execution-layer payment, in gwei, that is counted when this builder's bid is valued.
    pub max_execution_payment: u64,
    /// Overrides [`ProposalConfig::min_bid`] for this builder.
    pub min_bid: Option<u64>,
    /// Overrides [`ProposalConfig::builder_boost_factor`] for this builder.
    pub boost_factor: Option<u64>,
}

impl DirectBuilder {
    /// Maximum number of builders that the beacon nodes query directly. Each needs a signed authorisation,
    /// and peers accept no more than this many for one proposal.
    pub const MOST: usize = duty::sign_only::MAX_AUTHORISATIONS;
}

impl fmt::Debug for DirectBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DirectBuilder").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Default for ProposalConfig {
    fn default() -> Self {
        let mut graffiti = [0; 32];
        graffiti.iter_mut().zip(b"capstan").for_each(|(place, byte)| *place = *byte);
        Self {
            graffiti,
            gas_limit: None,
            gloas_gas_limit: None,
            builder: true,
            builder_boost_factor: 100,
            delay_millis: 0,
            gloas_delay_millis: 0,
            min_bid: 0,
            builders: Vec::new(),
            owners: RulesByOwner::default(),
        }
    }
}

impl ProposalConfig {
    /// Returns the configured delay of block requests in `fork`, in milliseconds. A delay from before Gloas
    /// ends with that fork, whose attestations are due earlier.
    #[must_use]
    pub fn delay_millis_in(&self, fork: BeaconFork) -> u64 {
        if fork.is_gloas() { self.gloas_delay_millis } else { self.delay_millis }
    }

    /// Returns the builder boost factor for block requests, which is 0 if builders are disabled.
    pub(crate) const fn boost_factor(&self) -> u64 {
        if self.builder { self.builder_boost_factor } else { LOCAL }
    }

    /// Whether a builder's block can win in `fork`. From Gloas on, a direct builder may have a factor of its
    /// own.
    #[must_use]
    pub fn wants_builders_block(&self, fork: BeaconFork) -> bool {
        let has_own_factor = |builder: &DirectBuilder| builder.boost_factor.is_some_and(|own| own != LOCAL);
        self.boost_factor() != LOCAL || fork.is_gloas() && self.builders.iter().any(has_own_factor)
    }

    /// Returns the distinct authentication data of the direct builders, in order. Builders with the same data
    /// share one authorisation.
    pub(crate) fn builder_auth_data(&self) -> Vec<AuthData> {
        let mut all = Vec::new();
        for builder in self.builders.iter().take(DirectBuilder::MOST) {
            if !all.contains(&builder.auth_data) {
                all.push(builder.auth_data.clone());
            }
        }
        all
    }

    /// Returns the gas limit of registrations: the configured one, or else the network's default for this
    /// epoch. A duty may instead adopt the gas limit that the other operators sign.
    pub(crate) fn registration_gas_limit(&self, rules: &NetworkRules, epoch: Epoch) -> u64 {
        self.gas_limit.unwrap_or_else(|| network_gas_limit(&rules.name, epoch))
    }

    /// Returns the gas limit of the preferences for a proposal in `epoch` (SIP-94, section 5). The setting
    /// for registrations plays no part: it was chosen for a chain with far smaller blocks.
    pub(crate) fn preferences_gas_limit(&self, rules: &ChainRules, epoch: Epoch) -> u64 {
        self.gloas_gas_limit.or_else(|| rules.scheduled_gas_limit(epoch)).unwrap_or(DEFAULT_GAS_LIMIT)
    }
}

/// Returns ssv 2.3's default gas limit (`ssv networkconfig`): 30 million, raised to 36 million at an
/// epoch that depends on the network.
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
        let own = ProposalConfig { gas_limit: Some(1), ..ProposalConfig::default() };
        let network = ProposalConfig::default();
        assert_eq!(network.registration_gas_limit(&rules, Epoch(385_149)), 30_000_000);
        assert_eq!(network.registration_gas_limit(&rules, Epoch(385_150)), 36_000_000);
        assert_eq!(own.registration_gas_limit(&rules, Epoch(385_150)), 1);
    }

    #[test]
    fn each_delay_counts_only_on_its_side_of_gloas() {
        let delays = |settings: ProposalConfig| {
            [BeaconFork::Fulu, BeaconFork::Gloas].map(|fork| settings.delay_millis_in(fork))
        };
        assert_eq!(delays(ProposalConfig { delay_millis: 700, ..ProposalConfig::default() }), [700, 0]);
        assert_eq!(delays(ProposalConfig { gloas_delay_millis: 200, ..ProposalConfig::default() }), [0, 200]);
    }

    #[test]
    fn a_builder_with_a_factor_of_its_own_is_waited_for_from_gloas_on() {
        let wanted = |boost_factor| {
            let builders = vec![DirectBuilder { boost_factor, ..DirectBuilder::default() }];
            let settings =
                ProposalConfig { builder_boost_factor: LOCAL, builders, ..ProposalConfig::default() };
            [BeaconFork::Fulu, BeaconFork::Gloas].map(|fork| settings.wants_builders_block(fork))
        };
        assert_eq!(wanted(Some(100)), [false, true]);
        assert_eq!(wanted(None), [false, false]);
    }

    #[test]
    fn without_builders_nobody_waits_for_one() {
        let proposals = ProposalConfig { builder: false, ..ProposalConfig::default() };
        assert_eq!((proposals.boost_factor(), ProposalConfig::default().boost_factor()), (LOCAL, 100));
        assert!(proposals.graffiti.starts_with(b"capstan\0"));
    }
}
