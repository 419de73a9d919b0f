//! The public networks, as data. Source: `ssv networkconfig/*.go`; chain ids from the chains themselves.
//!
//! Boole is scheduled on none of them. Glamsterdam has passed on hoodi and sepolia.

use alloy_primitives::{Address, address};

use super::{Deployment, ForkSchedule, Glamsterdam, NetworkRules, PeerLimits, RoundTimeouts, RulesError};
use crate::ids::{DomainType, Epoch};
use crate::preset::PresetName;

/// discv5 protocol id of every public network: "ssvdv5".
pub(super) const DISCOVERY_PROTOCOL_ID: [u8; 6] = *b"ssvdv5";

/// The only entry of SSV's own gas limit schedule, on every public network.
pub(super) const GLAMSTERDAM_GAS_LIMIT: u64 = 200_000_000;

/// One public network.
pub(super) struct Row {
    pub(super) name: &'static str,
    chain_id: u64,
    contract: Address,
    deploy_block: u64,
    pub(super) genesis_time: u64,
    pub(super) glamsterdam: Glamsterdam,
    total_ethereum_validators: u64,
    pub(super) alan: DomainType,
    pub(super) boole: DomainType,
    bootnodes: &'static [&'static str],
}

impl Row {
    /// The public network that has this contract.
    pub(super) fn of(deployment: Deployment) -> Option<&'static Self> {
        ROWS.iter().find(|row| row.chain_id == deployment.chain_id && row.contract == deployment.contract)
    }
}

const HOODI: u64 = 560_048;

pub(super) const ROWS: &[Row] = &[
    Row {
        name: "mainnet",
        chain_id: 1,
        contract: address!("0xDD9BC35aE942eF0cFa76930954a156B3fF30a4E1"),
        deploy_block: 17_507_487,
        genesis_time: 1_606_824_023,
        glamsterdam: Glamsterdam::WithGloas(Epoch(505_600)),
        total_ethereum_validators: 1_064_860,
        alan: DomainType([0, 0, 0, 1]),
        boole: DomainType([0, 0, 0, 2]),
        bootnodes: &[
            "enr:-Ja4QAbDe5XANqJUDyJU1GmtS01qqMwDYx9JNZgymjBb55fMaha80E2HznRYoUGy6NFVSvs1u1cFqSM0MgJI-h1QKLeGAZKaTo7LgmlkgnY0gmlwhDQrfraJc2VjcDI1NmsxoQNEj0Pgq9-VxfeX83LPDOUPyWiTVzdI-DnfMdO1n468u4Nzc3YBg3RjcIITioN1ZHCCD6I",
            "enr:-Ja4QFpDBTMnLOykFvZsV8LnBibOQnhAgsN2SkOXApEcRbxyJNkHO9go3gonVUIREbUa0gHvzYdgzZ3U4ezmCyJrkI6GAZfeUw2QgmlkgnY0gmlwhId9yoSJc2VjcDI1NmsxoQMZzUHaN3eClRgF9NAqRNc-ilGpJDDJxdenfo4j-zWKKYNzc3YBg3RjcIITiIN1ZHCCD6A",
            "enr:-Li4QIzHQ2H82twhvsu8EePZ6CA1gl0_B0WWsKaT07245TkHUqXay-MXEgObJB7BxMFl8TylFxfnKNxQyGTXh-2nAlOGAYuraxUEh2F0dG5ldHOIAAAAAAAAAACEZXRoMpD1pf1CAAAAAP__________gmlkgnY0gmlwhBKCzUSJc2VjcDI1NmsxoQNKskkQ6-mBdBWr_ORJfyHai5uD0vL6Fuw90X0sPwmRsoN0Y3CCE4iDdWRwgg-g",
            "enr:-Li4QH7FwJcL8gJj0zHAITXqghMkG-A5bfWh2-3Q7vosy9D1BS8HZk-1ITuhK_rfzG3v_UtBDI6uNJZWpdcWfrQFCxKGAYnQ1DRCh2F0dG5ldHOIAAAAAAAAAACEZXRoMpD1pf1CAAAAAP__________gmlkgnY0gmlwhBLb3g2Jc2VjcDI1NmsxoQKeSDcZWSaY9FC723E9yYX1Li18bswhLNlxBZdLfgOKp4N0Y3CCE4mDdWRwgg-h",
        ],
    },
    Row {
        name: "hoodi",
        chain_id: HOODI,
        contract: address!("0x80b1D93D1b27d0C2f6Bf11F8A29337537De575d2"),
        deploy_block: 4_186_799,
        genesis_time: 1_742_213_400,
        glamsterdam: Glamsterdam::At(Epoch(143_616)),
        total_ethereum_validators: 1_107_955,
        alan: DomainType([0, 0, 5, 5]),
        boole: DomainType([0, 0, 5, 6]),
        bootnodes: &[
            "enr:-Ja4QIKlyNFuFtTOnVoavqwmpgSJXfhSmhpdSDOUhf5-FBr7bBxQRvG6VrpUvlkr8MtpNNuMAkM33AseduSaOhd9IeWGAZWjRbnvgmlkgnY0gmlwhCNVVTCJc2VjcDI1NmsxoQNTTyiJPoZh502xOZpHSHAfR-94NaXLvi5J4CNHMh2tjoNzc3YBg3RjcIITioN1ZHCCD6I",
        ],
    },
    Row {
        name: "sepolia",
        chain_id: 11_155_111,
        contract: address!("0x261419B48F36EdF420743E9f91bABF4856e76f99"),
        deploy_block: 7_795_814,
        genesis_time: 1_655_733_600,
        glamsterdam: Glamsterdam::At(Epoch(353_024)),
        total_ethereum_validators: 1_781,
        alan: DomainType([0, 0, 5, 0x69]),
        boole: DomainType([0, 0, 5, 0x6a]),
        bootnodes: &[
            "enr:-Ja4QIE0Ml0a8Pq9zD-0g9KYGN3jAMPJ0CAP0i16fK-PSHfLeORl-Z5p8odoP1oS5S2E8IsF5jNG7gqTKhjVsHR-Z_CGAZXrnTJrgmlkgnY0gmlwhCOjXGWJc2VjcDI1NmsxoQKCRDQsIdFsJDmu_ZU2H6b2_HRJbuUneDXHLfFkSQH9O4Nzc3YBg3RjcIITioN1ZHCCD6I",
        ],
    },
];

impl NetworkRules {
    /// Names of the built-in networks.
    pub fn builtin_names() -> impl Iterator<Item = &'static str> {
        ROWS.iter().map(|row| row.name)
    }

    /// The built-in networks, as one text.
    #[must_use]
    pub fn offered_names() -> String {
        Self::builtin_names().collect::<Vec<_>>().join(", ")
    }

    /// More than one empty slot in this many suggests a chain split. Mainnet misses about one slot in a
    /// hundred, and Hoodi one in ten.
    #[must_use]
    pub const fn slots_per_empty(&self) -> u64 {
        if self.chain_id == HOODI { 6 } else { 16 }
    }

    /// A built-in network.
    ///
    /// # Errors
    /// [`RulesError::UnknownNetwork`] with the names that exist.
    pub fn builtin(name: &str) -> Result<Self, RulesError> {
        let Some(row) = ROWS.iter().find(|row| row.name == name) else {
            return Err(RulesError::UnknownNetwork { name: name.to_owned(), known: Self::offered_names() });
        };
        Ok(Self {
            name: row.name.to_owned(),
            preset: PresetName::Mainnet,
            chain_id: row.chain_id,
            contract: row.contract,
            views: None,
            deploy_block: row.deploy_block,
            follow_distance: 8,
            seconds_per_slot: 12,
            total_ethereum_validators: row.total_ethereum_validators,
            discovery_protocol_id: DISCOVERY_PROTOCOL_ID,
            bootnodes: row.bootnodes.iter().map(|&enr| enr.to_owned()).collect(),
            forks: ForkSchedule::new(row.alan, Some((row.boole, Epoch::FAR_FUTURE)))?,
            glamsterdam: row.glamsterdam,
            genesis_time: Some(row.genesis_time),
            glamsterdam_gas_limit: Some(GLAMSTERDAM_GAS_LIMIT),
            timeouts: RoundTimeouts::PUBLIC,
            peers: PeerLimits::PUBLIC,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::role::SsvFork;
    use std::collections::BTreeSet;

    #[test]
    fn every_row_builds_and_every_domain_is_its_own() {
        let mut domains = BTreeSet::new();
        for name in NetworkRules::builtin_names() {
            let rules = NetworkRules::builtin(name).unwrap();
            assert_eq!(rules.timeouts, RoundTimeouts::of_slot(rules.slot_millis()));
            assert!(!rules.bootnodes.is_empty());
            for row in rules.forks.rows() {
                assert!(domains.insert(row.domain), "{name} {:?}", row.fork);
            }
            assert_eq!(rules.forks.at(Epoch(1_000_000)), SsvFork::Alan);
        }
        assert_eq!(domains.len(), 6);
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let error = NetworkRules::builtin("goerli").unwrap_err().to_string();
        assert!(error.contains("mainnet, hoodi, sepolia."), "{error}");
    }
}
