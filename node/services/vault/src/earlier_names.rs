//! Deprecated aliases of public items that have been renamed since a release. The alias of an enum variant
//! constructs it, but cannot be used in a pattern.

#![allow(non_snake_case, reason = "some aliases stand in for enum variants")]

use std::sync::Arc;

use store::HistoryDb;
use types::{ChainRules, CommitteeId, Epoch, NetworkRules, PublicKeyBytes, Root, RunnerRole, Slot};

use crate::interchange::Interchange;
use crate::*;

types::renamed_methods! { Vault:
    history => slashing_db(self: &Self) -> &HistoryDb;
    ready => ready_share_count(self: &Self) -> usize;
    stopped => disabled_shares(self: &Self) -> Vec<PublicKeyBytes>;
    last_consensus_of => last_consensus_slot_of(self: &Self, committee: CommitteeId, role: RunnerRole) -> Result<Option<Slot>, HistoryError>;
    last_consensus_within => last_consensus_slot_up_to(self: &Self, max_slot: Slot) -> Result<Option<Slot>, HistoryError>;
    last_consensus => last_consensus_slot(self: &Self) -> Result<Option<Slot>, HistoryError>;
    begin_consensus_within => begin_consensus_bounded(self: &Self, committees: &[(CommitteeId, RunnerRole)], slot: Slot, max_slot: Slot) -> Result<Vec<ConsensusStart>, HistoryError>;
    sign_many => sign_permitted(self: &Self, permits: Vec<Permit>) -> Vec<Result<ShareSignature, SignRefusal>>;
    open_fenced => open_replicated(history: HistoryDb, chain: Arc<ChainRules>, fence: Option<Arc<dyn group::FencedWriter>>) -> Result<Self, HistoryError>;
    arm_encrypted => load_encrypted_shares(self: &Self, shares: Vec<(EncryptedShare, WatermarkFloor)>, arming: LoadReason) -> Result<(), LoadError>;
    with_remote => with_remote_signer(self: Self, remote: Option<Arc<dyn RemoteSigning>>) -> Self;
    failure => database_failure(self: &Self) -> Option<String>;
    record_slot_and_starts => record_send_slot_and_consensus(self: &Self, slot: Slot, max_slots_ahead: u64, committees: &[(CommitteeId, RunnerRole)], max_slot: Slot) -> Result<Vec<ConsensusStart>, HistoryError>;
    record_slot => record_send_slot(self: &Self, slot: Slot, max_slots_ahead: u64) -> Result<(), HistoryError>;
    last_slot => last_send_slot(self: &Self) -> Result<Option<Slot>, HistoryError>;
    inherit_open_floors => inherit_temporary_floors(self: &Self, rows: &[group::ReplicatedRow]) -> Result<(), HistoryError>;
    end_exits => remove_finished_exits(self: &Self, exits: &[PendingExit]) -> Result<(), HistoryError>;
    holds_exit => contains_exit(self: &Self, exit: PendingExit) -> Result<bool, HistoryError>;
    disarm => unload_shares(self: &Self, signers: &[SignerId]) -> Result<(), HistoryError>;
    raise_all => raise_all_watermarks(self: &Self, floor: WatermarkFloor) -> Result<(), HistoryError>;
    are_armed => are_shares_loaded(self: &Self, shares: &[PublicKeyBytes]) -> Result<bool, HistoryError>;
    arm_each => load_shares_with_floors(self: &Self, shares: Vec<(SecretShare, WatermarkFloor)>, arming: LoadReason) -> Result<(), LoadError>;
    arm => load_shares(self: &Self, shares: Vec<SecretShare>, floor: WatermarkFloor, arming: LoadReason) -> Result<(), LoadError>;
    marks => watermarks(self: &Self, shares: &[PublicKeyBytes]) -> Result<Vec<Option<Watermarks>>, HistoryError>;
    sign_objects => sign_non_slashable(self: &Self, requests: &[NonSlashableRequest]) -> Vec<Result<ShareSignature, SignRefusal>>;
    history_mark => history_version(self: &Self) -> HistoryVersion;
    claim => bind_shares(self: &Self, given: &[SignerId]) -> Result<Vec<SignerId>, HistoryError>;
    is_provisional => may_have_run_elsewhere(self: &Self) -> Result<bool, HistoryError>;
    open_floors => count_temporary_floors(self: &Self, certainty: FloorStatus) -> usize;
    settle => finalize_watermark_floors(self: &Self, now: Option<(Epoch, Slot)>, justified: Option<Epoch>) -> Result<(), HistoryError>;
}

types::renamed_methods! { HistoryBackup:
    [const] shares => share_count(self: &Self) -> usize;
    of => from_db(db: &HistoryDb) -> Result<Self, HistoryError>;
    shares_ahead => count_newer_shares(self: &Self, db: &HistoryDb) -> Result<usize, HistoryError>;
}

types::renamed_methods! { Message:
    Vote => Attestation(data: types::beacon::AttestationData) -> Self;
    raise => watermarks_after_signing(self: &Self, watermarks: Watermarks) -> Watermarks;
}

types::renamed_methods! { Interchange:
    of_marks => from_watermarks(chain: Root, shares: impl IntoIterator<Item = (PublicKeyBytes, Watermarks)>) -> Self;
}

types::renamed_methods! { HistoryError:
    [const] operator_must_decide => needs_manual_action(self: &Self) -> bool;
    may_pass => is_transient(self: &Self) -> bool;
}

types::renamed_methods! { WatermarkFloor:
    assigned => for_new_share(network: &NetworkRules, since: Epoch, now: Slot, justified: Option<Epoch>) -> Self;
    now => at_current_slot(epoch: Epoch, slot: Slot, justified: Option<Epoch>) -> Self;
    waiting => placeholder(network: &NetworkRules, since: Option<Epoch>) -> Self;
    [const] known => new_final(source: Epoch, target: Epoch, slot: Slot) -> Self;
}

types::renamed_methods! { Permit:
    [const] root => signing_root(self: &Self) -> Root;
}

types::renamed_methods! { SigningRootCache<'_>:
    of => root_for(self: &mut Self, message: &Message) -> Root;
}

types::renamed_methods! { SignerVault:
    failure => database_failure(self: &Self) -> Option<String>;
    stopped => disabled_share_count(self: &Self) -> usize;
    ready => ready_share_count(self: &Self) -> usize;
    session => open_session(self: &Self, chain: Arc<ChainRules>) -> Result<Session, HistoryError>;
}

types::renamed_methods! { Session:
    chain => chain_rules(self: &Self) -> &ChainRules;
}
