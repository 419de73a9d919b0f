//! How a test tells the stubs of the beacon node, the signer and the network to behave.

use serde::Deserialize;

/// The three stubs.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Stubs {
    pub(super) beacon_node: BeaconStub,
    pub(super) signer: SignerStub,
    pub(super) network: NetworkStub,
}

/// `BeaconNodeBehaviour`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the form of the vectors")]
pub(super) struct BeaconStub {
    pub(super) attestation_data_index: Option<u64>,
    /// The subcommittee of each position, where that is not the position itself.
    pub(super) sync_committee_subnets: Vec<u64>,
    /// Our machines never ask for the fork of an aggregate: they take the slot's.
    #[serde(rename = "NamesElectra")]
    _names_electra: bool,
    pub(super) produces_external_bid: bool,
    pub(super) produces_other_self_build_block: bool,
    pub(super) fail_block_submit: bool,
    pub(super) wrong_payload_attestation_slot: bool,
    pub(super) payload_not_present: bool,
    pub(super) blob_data_not_available: bool,
    pub(super) fail_proposer_duties_dependent_root: bool,
}

/// `SignerBehaviour`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(super) struct SignerStub {
    pub(super) fail_envelope_signing: bool,
}

/// `NetworkBehaviour`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(super) struct NetworkStub {
    /// The types of bundles that cannot be sent.
    pub(super) fail_partial_sig_broadcast: Vec<u64>,
}
