//! Stateless checks of consensus data: for a proposer in the Boole fork, and for three roles in the Alan
//! fork.

use ssz::Decode;

use super::{Contributions, ProposerConsensusData};
use crate::beacon::gloas::attestation::AggregateAndProofGloas;
use crate::beacon::{AggregateAndProof, AggregateAndProofElectra, AnyProposedBlock, BeaconFork};
use crate::preset::{Mainnet, Minimal, Preset, PresetName};
use crate::refusal::RefusalCode;
use crate::role::BeaconRole;

/// Why consensus data are invalid in the Alan fork. Its value checks report all as code 64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AlanDataError {
    /// A rule that has a Boole code.
    #[error("{0}")]
    Rule(RefusalCode),
    /// A builder registration has no consensus (Alan's code 10).
    #[error("a validator registration has no consensus data")]
    Registration,
    /// A voluntary exit has no consensus (Alan's code 11).
    #[error("a voluntary exit has no consensus data")]
    Exit,
    /// No aggregate has this version; ssv-spec has no code for this.
    #[error("unknown aggregate version")]
    UnknownAggregateVersion,
}

impl ProposerConsensusData {
    /// Decodes the block.
    ///
    /// # Errors
    /// As [`crate::beacon::ProposedBlock::decode`]: 11 or 1.
    pub fn block(&self, preset: PresetName) -> Result<AnyProposedBlock, RefusalCode> {
        AnyProposedBlock::decode(preset, self.version, &self.data_ssz)
    }

    /// Boole fork checks: a proposer duty (code 10), a valid encoding (11, 1).
    ///
    /// # Errors
    /// The code of the first broken rule.
    pub fn validate(&self, preset: PresetName) -> Result<(), RefusalCode> {
        if self.duty.role != BeaconRole::Proposer {
            return Err(RefusalCode::UnknownDutyRoleData);
        }
        self.block(preset).map(drop)
    }

    /// Alan fork checks (`ValidatorConsensusData.Validate`): the data must decode as the role's object.
    ///
    /// # Errors
    /// The first broken rule.
    pub fn validate_alan(&self, preset: PresetName) -> Result<(), AlanDataError> {
        match self.duty.role {
            BeaconRole::Aggregator => self.check_aggregate(preset),
            BeaconRole::Proposer => self.block(preset).map(drop).map_err(AlanDataError::Rule),
            BeaconRole::SyncCommitteeContribution => {
                let decodes = match preset {
                    PresetName::Mainnet => Contributions::<Mainnet>::from_ssz_bytes(&self.data_ssz).is_ok(),
                    PresetName::Minimal => Contributions::<Minimal>::from_ssz_bytes(&self.data_ssz).is_ok(),
                };
                require_decoded(decodes)
            }
            BeaconRole::ValidatorRegistration => Err(AlanDataError::Registration),
            BeaconRole::VoluntaryExit => Err(AlanDataError::Exit),
            BeaconRole::Attester
            | BeaconRole::SyncCommittee
            | BeaconRole::PayloadAttester
            | BeaconRole::ProposerPreferences
            | BeaconRole::Other(_) => Err(AlanDataError::Rule(RefusalCode::UnknownDutyRoleData)),
        }
    }

    fn check_aggregate(&self, preset: PresetName) -> Result<(), AlanDataError> {
        let fork = self.version.fork().ok_or(AlanDataError::UnknownAggregateVersion)?;
        match preset {
            PresetName::Mainnet => self.check_aggregate_in::<Mainnet>(fork),
            PresetName::Minimal => self.check_aggregate_in::<Minimal>(fork),
        }
    }

    fn check_aggregate_in<P: Preset>(&self, fork: BeaconFork) -> Result<(), AlanDataError> {
        require_decoded(if fork.is_gloas() {
            AggregateAndProofGloas::<P>::from_ssz_bytes(&self.data_ssz).is_ok()
        } else if fork.has_electra_attestations() {
            AggregateAndProofElectra::<P>::from_ssz_bytes(&self.data_ssz).is_ok()
        } else {
            AggregateAndProof::from_ssz_bytes(&self.data_ssz).is_ok()
        })
    }
}

fn require_decoded(decodes: bool) -> Result<(), AlanDataError> {
    if decodes { Ok(()) } else { Err(AlanDataError::Rule(RefusalCode::UnmarshalSsz)) }
}
