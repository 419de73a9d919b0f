//! The body of a block that carries a bid.

use super::attestation::{AttestationGloas, AttesterSlashingGloas};
use super::bid::SignedExecutionPayloadBid;
use super::payload::ExecutionRequestsGloas;
use super::payload_attestation::PayloadAttestation;
use crate::beacon::block::body::BlockBody;
use crate::beacon::block::operations::{
    Deposit, Eth1Data, ProposerSlashing, SignedBlsToExecutionChange, SignedVoluntaryExit, SyncAggregate,
};
use crate::beacon::progressive_container;
use crate::ids::{Address, Root, SignatureBytes};
use crate::preset::Preset;
use crate::progressive::ProgressiveList;

progressive_container! {
    /// The body of a block.
    pub struct BodyGloas<P: Preset> {
        /// The proposer's signature over the epoch.
        pub randao_reveal: SignatureBytes,
        /// The state of the deposit contract.
        pub eth1_data: Eth1Data,
        /// 32 bytes chosen by the proposer.
        pub graffiti: Root,
        /// Two blocks of one proposer for one slot.
        pub proposer_slashings: ProgressiveList<ProposerSlashing>,
        /// Contradicting attestations.
        pub attester_slashings: ProgressiveList<AttesterSlashingGloas>,
        /// Attestations.
        pub attestations: ProgressiveList<AttestationGloas<P>>,
        /// Deposits; always empty.
        pub deposits: ProgressiveList<Deposit>,
        /// Voluntary exits.
        pub voluntary_exits: ProgressiveList<SignedVoluntaryExit>,
        /// The sync committee's aggregate.
        pub sync_aggregate: SyncAggregate<P>,
        /// Changes of withdrawal credentials.
        pub bls_to_execution_changes: ProgressiveList<SignedBlsToExecutionChange>,
        /// The builder's bid for the payload.
        pub signed_execution_payload_bid: SignedExecutionPayloadBid,
        /// The previous slot's payload attestations.
        pub payload_attestations: ProgressiveList<PayloadAttestation<P>>,
        /// The execution requests of the parent block's payload.
        pub parent_execution_requests: ExecutionRequestsGloas,
    }
}

impl<P: Preset> BlockBody for BodyGloas<P> {
    fn randao_reveal(&self) -> SignatureBytes {
        self.randao_reveal
    }

    fn fee_recipient(&self) -> Address {
        self.signed_execution_payload_bid.message.fee_recipient
    }
}

/// A list of a block is longer than the beacon chain allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many {list} in a block: {len}, the limit is {limit}")]
pub struct TooLong {
    /// The list.
    pub list: &'static str,
    /// Length.
    pub len: usize,
    /// Its maximum length.
    pub limit: usize,
}

impl<P: Preset> BodyGloas<P> {
    /// Checks the list limits, which the types lack (`ssv-spec types/gloas/limits.go`).
    ///
    /// # Errors
    /// The first list that is too long.
    pub fn check_lengths(&self) -> Result<(), TooLong> {
        let requests = &self.parent_execution_requests;
        let commitments = &self.signed_execution_payload_bid.message.blob_kzg_commitments;
        let slashed = self.attester_slashings.iter().flat_map(|it| [&it.attestation_1, &it.attestation_2]);
        let most_indices = slashed.map(|it| it.attesting_indices.len()).max().unwrap_or(0);
        let rows = [
            ("proposer slashings", self.proposer_slashings.len(), 16),
            ("attester slashings", self.attester_slashings.len(), 1),
            ("attesting indices of a slashing", most_indices, 131_072),
            ("attestations", self.attestations.len(), 8),
            ("deposits", self.deposits.len(), 0),
            ("voluntary exits", self.voluntary_exits.len(), 16),
            ("changes of withdrawal credentials", self.bls_to_execution_changes.len(), 16),
            ("payload attestations", self.payload_attestations.len(), 4),
            ("withdrawal requests", requests.withdrawals.len(), 16),
            ("consolidation requests", requests.consolidations.len(), 2),
            ("builder deposits", requests.builder_deposits.len(), 64),
            ("builder exits", requests.builder_exits.len(), 16),
            ("blob commitments", commitments.len(), 4_096),
        ];
        match rows.into_iter().find(|(_, len, limit)| len > limit) {
            Some((list, len, limit)) => Err(TooLong { list, len, limit }),
            None => Ok(()),
        }
    }
}
