//! Forks of the beacon chain.

use crate::ids::byte_id;
use crate::open_enum::{open_enum, ssz_as_u64};

byte_id! {
    /// A fork's version as it enters signing domains.
    ForkVersion, 4
}

crate::named_enum! {
    /// A fork of the beacon chain, in the order of activation. The names are those of the beacon API's
    /// version header.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
    #[serde(rename_all = "lowercase")]
    pub enum BeaconFork {
        /// Genesis.
        Phase0 => "phase0",
        /// Sync committees.
        Altair => "altair",
        /// The merge.
        Bellatrix => "bellatrix",
        /// Withdrawals.
        Capella => "capella",
        /// Blobs.
        Deneb => "deneb",
        /// Attestations across committees.
        Electra => "electra",
        /// Data availability sampling.
        Fulu => "fulu",
        /// Payloads apart from blocks.
        Gloas => "gloas",
    }
}

impl BeaconFork {
    /// The number of this fork in consensus data.
    #[must_use]
    pub const fn data_version(self) -> DataVersion {
        match self {
            Self::Phase0 => DataVersion::Phase0,
            Self::Altair => DataVersion::Altair,
            Self::Bellatrix => DataVersion::Bellatrix,
            Self::Capella => DataVersion::Capella,
            Self::Deneb => DataVersion::Deneb,
            Self::Electra => DataVersion::Electra,
            Self::Fulu => DataVersion::Fulu,
            Self::Gloas => DataVersion::Gloas,
        }
    }

    /// Whether attestations span committees: they have the Electra layout, and their data's index is not a
    /// committee index.
    #[must_use]
    pub fn has_electra_attestations(self) -> bool {
        self >= Self::Electra
    }

    /// Whether Gloas applies: payloads are separate from blocks, which changes deadlines, duties, values and
    /// roots.
    #[must_use]
    pub const fn is_gloas(self) -> bool {
        match self {
            Self::Gloas => true,
            Self::Phase0
            | Self::Altair
            | Self::Bellatrix
            | Self::Capella
            | Self::Deneb
            | Self::Electra
            | Self::Fulu => false,
        }
    }
}

open_enum! {
    /// The number of a beacon fork inside consensus data (`go-eth2-client spec/dataversion.go`).
    DataVersion: u64, Other {
        /// Never sent by a correct operator.
        Unknown = 0,
        /// Phase 0.
        Phase0 = 1,
        /// Altair.
        Altair = 2,
        /// Bellatrix.
        Bellatrix = 3,
        /// Capella.
        Capella = 4,
        /// Deneb.
        Deneb = 5,
        /// Electra.
        Electra = 6,
        /// Fulu.
        Fulu = 7,
        /// Gloas.
        Gloas = 8,
    }
}

ssz_as_u64!(DataVersion);

impl DataVersion {
    /// The fork with this number, if any.
    #[must_use]
    pub fn fork(self) -> Option<BeaconFork> {
        BeaconFork::ALL.into_iter().find(|fork| fork.data_version() == self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers() {
        assert_eq!(DataVersion::from_number(4).fork(), Some(BeaconFork::Capella));
        assert_eq!(DataVersion::from_number(0).fork(), None);
        assert_eq!(DataVersion::from_number(8).fork(), Some(BeaconFork::Gloas));
        assert_eq!(DataVersion::from_number(9).fork(), None);
        for fork in BeaconFork::ALL {
            assert_eq!(BeaconFork::from_name(fork.name()), Some(fork));
            assert_eq!(fork.data_version().fork(), Some(fork));
        }
        assert!(!BeaconFork::Deneb.has_electra_attestations());
        assert!(BeaconFork::Fulu.has_electra_attestations() && !BeaconFork::Fulu.is_gloas());
        assert!(BeaconFork::Gloas.has_electra_attestations() && BeaconFork::Gloas.is_gloas());
    }
}
