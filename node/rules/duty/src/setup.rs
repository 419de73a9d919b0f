//! The parameters that [`CommitteeRunner`](crate::CommitteeRunner) and [`Runner`](crate::Runner) share.

use std::sync::Arc;

use qbft::{Committee, Config, INSTANCE_CAPACITY, LeaderSelector, SignatureVerifier};
use types::{CommitteeId, DomainType, PartialSignatureMessages, RefusalCode, Round, SsvFork, ValidatorDuty};

use crate::recombine::CommitteeKeys;
use crate::signature_exchange::SignatureExchange;
use crate::step::Stage;

/// The setup that is common to the runners of consensus duties: the SSV fork, operator committee and
/// validator keys.
#[derive(Debug, Clone)]
pub struct CommonSetup {
    /// The SSV fork of the duty's epoch; it does not change during the duty.
    pub fork: SsvFork,
    /// The domain type of the duty's SSV fork, which is part of every SSV message id.
    pub domain: DomainType,
    /// The id of the operator committee.
    pub committee_id: CommitteeId,
    /// The committee's operators, and this node's own operator id.
    pub committee: Committee,
    /// Selects the leader of each QBFT round, by the formula of the SSV fork.
    pub leader: Arc<dyn LeaderSelector>,
    /// Verifies the operators' RSA signatures in QBFT justifications and decided messages.
    pub verifier: Arc<dyn SignatureVerifier>,
    /// The QBFT round at which consensus is abandoned.
    pub cut_off: Round,
    /// Public keys of the duty's validators and of their shares. A single-validator duty has exactly one
    /// validator here; an aggregator committee duty has all validators of the committee.
    pub keys: Arc<CommitteeKeys>,
}

impl CommonSetup {
    /// Returns the configuration of the duty's QBFT controller.
    #[must_use]
    pub fn qbft_config(&self) -> Config {
        Config {
            committee: self.committee.clone(),
            leader_selector: Arc::clone(&self.leader),
            verifier: Arc::clone(&self.verifier),
            cut_off: self.cut_off,
            capacity: INSTANCE_CAPACITY,
        }
    }

    /// Creates an empty `SignatureExchange`, which stores the operators' pre-consensus or post-consensus
    /// partial signatures for a duty.
    pub(crate) fn signature_exchange(&self, stage: Stage) -> SignatureExchange {
        let per_signer = PartialSignatureMessages::max_messages(self.fork);
        SignatureExchange::new(stage, &self.committee, per_signer, &self.keys)
    }

    /// Keeps only the duties of validators whose keys we have. Fails if the list was empty, or ends up empty.
    pub(crate) fn retain_known_validators(&self, duties: &mut Vec<ValidatorDuty>) -> Result<(), RefusalCode> {
        if duties.is_empty() {
            return Err(RefusalCode::NoBeaconDuties);
        }
        duties.retain(|duty| self.keys.get(duty.validator_index).is_some());
        if duties.is_empty() { Err(RefusalCode::NoValidatorShares) } else { Ok(()) }
    }
}
