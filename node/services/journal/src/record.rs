//! One duty of one validator, from its schedule to its outcome.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::failure::{FailureReason, Warning};
use types::{
    BeaconRole, CommitteeId, CommitteeIndex, Epoch, OperatorId, PublicKeyBytes, Root, Round, Slot,
    Thresholds, ValidatorDuty, ValidatorIndex,
};

use crate::block::BlockRecord;
use crate::payload::{PayloadLoss, PayloadState};
use crate::steps::{Heard, Inclusion, Micros, RoundSpan, StartCause, quorum_time};
use crate::waited::Waited;

types::named_enum! {
    /// The kinds of duty that are recorded.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum DutyRole {
        /// An attestation.
        Attester => "attester",
        /// The aggregate of a beacon committee's attestations.
        Aggregator => "aggregator",
        /// A block.
        Proposer => "proposer",
        /// A sync committee message.
        SyncCommittee => "sync_committee",
        /// The contribution of a sync subcommittee.
        SyncCommitteeContribution => "sync_committee_contribution",
        /// A builder registration.
        ValidatorRegistration => "validator_registration",
        /// A voluntary exit.
        VoluntaryExit => "voluntary_exit",
        /// A payload attestation.
        PayloadAttester => "payload_attester",
        /// A proposer's preferences for builders, recorded under the proposal's slot.
        ProposerPreferences => "proposer_preferences",
    }
}

impl DutyRole {
    /// The recorded role for a beacon role, if any.
    #[must_use]
    pub const fn of(role: BeaconRole) -> Option<Self> {
        match role {
            BeaconRole::Attester => Some(Self::Attester),
            BeaconRole::Aggregator => Some(Self::Aggregator),
            BeaconRole::Proposer => Some(Self::Proposer),
            BeaconRole::SyncCommittee => Some(Self::SyncCommittee),
            BeaconRole::SyncCommitteeContribution => Some(Self::SyncCommitteeContribution),
            BeaconRole::ValidatorRegistration => Some(Self::ValidatorRegistration),
            BeaconRole::VoluntaryExit => Some(Self::VoluntaryExit),
            BeaconRole::PayloadAttester => Some(Self::PayloadAttester),
            BeaconRole::ProposerPreferences => Some(Self::ProposerPreferences),
            BeaconRole::Other(_) => None,
        }
    }

    /// The role's byte in journal keys: the beacon role's number.
    #[must_use]
    pub(crate) const fn number(self) -> u8 {
        match self {
            Self::Attester => 0,
            Self::Aggregator => 1,
            Self::Proposer => 2,
            Self::SyncCommittee => 3,
            Self::SyncCommitteeContribution => 4,
            Self::ValidatorRegistration => 5,
            Self::VoluntaryExit => 6,
            Self::PayloadAttester => 7,
            Self::ProposerPreferences => 8,
        }
    }
}

types::named_enum! {
    /// The outcome of a duty.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Outcome {
        /// Not ended yet.
        Running => "running",
        /// A beacon node returned 2xx.
        Submitted => "submitted",
        /// The duty failed; the record says why.
        Failed => "failed",
        /// The validator was not selected to aggregate: nothing was to be done.
        NotSelected => "not_selected",
    }
}

/// One duty of one validator. New fields are optional, so that older records stay readable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DutyRecord {
    /// The duty's slot.
    pub slot: Slot,
    /// The epoch of the slot.
    pub epoch: Epoch,
    /// The kind of duty.
    pub role: DutyRole,
    /// The validator's index.
    pub validator_index: ValidatorIndex,
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// The id of the validator's operator committee.
    pub committee_id: CommitteeId,
    /// The index of the validator's beacon committee.
    pub committee_index: CommitteeIndex,
    /// The duty's outcome.
    pub outcome: Outcome,
    /// Why it failed: the name of the reason.
    pub reason: Option<String>,
    /// The phase in which the duty failed.
    pub room: Option<String>,
    /// The round that decided, or the last one with a proposal.
    pub round: Option<Round>,
    /// The leader of that round.
    pub leader: Option<OperatorId>,
    /// When the duty reached each step.
    pub micros: Micros,
    /// What triggered the duty.
    pub start_cause: Option<StartCause>,
    /// When the first byte of the head event was read, in microseconds since 1970.
    pub head_event_unix_micros: Option<u64>,
    /// Operators whose partial signature was invalid.
    #[serde(default)]
    pub bad_partial_signatures: Vec<OperatorId>,
    /// Operators that signed different data than this node before consensus.
    #[serde(default)]
    pub disagreeing: Vec<OperatorId>,
    /// The beacon nodes' response when they rejected the duty or returned no data, truncated to
    /// [`DutyRecord::MAX_ANSWER`] characters.
    #[serde(default)]
    pub beacon_answer: Option<String>,
    /// The committee's operators, in order; empty in records from older versions.
    #[serde(default)]
    pub operators: Vec<OperatorId>,
    /// This node's operator.
    #[serde(default)]
    pub own_operator: Option<OperatorId>,
    /// When each operator's messages arrived.
    #[serde(default)]
    pub heard: Heard,
    /// How long this node waited for each party that it depends on. Absent in records from older versions,
    /// and on an observer.
    #[serde(default, skip_serializing_if = "Waited::is_empty")]
    pub waits: Waited,
    /// The rounds of consensus that this node went through.
    #[serde(default)]
    pub rounds: BTreeMap<Round, RoundSpan>,
    /// Where the duty was included on chain; null if no inclusion was seen, or if this kind of duty is never
    /// included.
    #[serde(default)]
    pub included: Option<Inclusion>,
    /// The names of the duty's warnings; see REASONS.md.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// For an attestation: the hash tree root of the data that a quorum of the committee has signed. Absent
    /// until this node has recombined that signature, and on an observer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub attestation_data_root: Option<Root>,
    /// For a proposal: the block and its value. Absent until there is a block. An observer knows only
    /// its `payload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<Box<BlockRecord>>,
    /// For proposer preferences: what the committee has signed, in the form of the beacon API. Absent until
    /// then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub signed_preferences: Vec<SignedProposerPreferences>,
    /// The duty was done under a contract that the network has left since. Its operator and committee ids
    /// are that contract's, and other operators have the same numbers now. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired_contract: bool,
}

impl DutyRecord {
    /// Most characters kept of a response.
    pub const MAX_ANSWER: usize = 200;

    /// Why the duty failed, if this version knows the reason. The record keeps the name, since another
    /// version may have written it.
    #[must_use]
    pub fn failure(&self) -> Option<FailureReason> {
        self.reason.as_deref().and_then(FailureReason::from_name)
    }

    /// Whether the duty has this warning.
    #[must_use]
    pub fn has_warning(&self, warning: Warning) -> bool {
        self.warnings.iter().any(|name| name == warning.name())
    }

    /// Whether the duty was submitted, and the blocks that could have included it do not.
    #[must_use]
    pub fn reached_no_block(&self) -> bool {
        self.has_warning(Warning::NotIncluded) || self.has_warning(Warning::NotCanonical)
    }

    /// What the chain did with the payload of the duty's block.
    #[must_use]
    pub fn payload(&self) -> Option<PayloadState> {
        self.block.as_ref()?.payload
    }

    /// Why the chain has the duty's block without its payload, if it does.
    #[must_use]
    pub fn payload_loss(&self) -> Option<PayloadLoss> {
        match self.payload()? {
            PayloadState::Lost(loss) => Some(loss),
            PayloadState::Awaited | PayloadState::Included => None,
        }
    }

    /// Stores the beacon nodes' latest response, truncated.
    pub fn note_answer(&mut self, answer: &str) {
        self.beacon_answer = Some(answer.chars().take(Self::MAX_ANSWER).collect());
    }

    /// The record of a duty that was scheduled and has not begun; `None` for roles that are not recorded.
    #[must_use]
    pub fn open(epoch: Epoch, committee_id: CommitteeId, duty: &ValidatorDuty) -> Option<Self> {
        Some(Self {
            slot: duty.slot,
            epoch,
            role: DutyRole::of(duty.role)?,
            validator_index: duty.validator_index,
            public_key: duty.public_key,
            committee_id,
            committee_index: duty.committee_index,
            outcome: Outcome::Running,
            reason: None,
            room: None,
            round: None,
            leader: None,
            micros: Micros::default(),
            start_cause: None,
            head_event_unix_micros: None,
            bad_partial_signatures: Vec::new(),
            disagreeing: Vec::new(),
            beacon_answer: None,
            operators: Vec::new(),
            own_operator: None,
            heard: Heard::default(),
            waits: Waited::default(),
            rounds: BTreeMap::new(),
            included: None,
            warnings: Vec::new(),
            attestation_data_root: None,
            block: None,
            signed_preferences: Vec::new(),
            retired_contract: false,
        })
    }

    /// The committee's quorum size; `None` if the record does not list its operators.
    #[must_use]
    pub fn quorum(&self) -> Option<usize> {
        let size = self.operators.len();
        (size > 0).then(|| Thresholds::of_size(size).quorum_len())
    }

    /// Whether this node heard no other operator, so that either they are down or it is cut off.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        !self.operators.iter().any(|one| Some(*one) != self.own_operator && self.heard.any_of(*one))
    }

    /// When a quorum had prepared in [`Heard::round`].
    #[must_use]
    pub fn prepared_at(&self) -> Option<u64> {
        quorum_time(&self.heard.prepares, self.quorum()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A record as the first version wrote it.
    const OLD: &str = r#"{"slot":40,"epoch":5,"role":"attester","validator_index":7,
        "public_key":"0x010101010101010101010101010101010101010101010101010101010101010101010101010101010101010101010101",
        "committee_id":"0x0202020202020202020202020202020202020202020202020202020202020202","committee_index":1,
        "outcome":"failed","reason":"not_decided","room":"consensus","round":1,"leader":2,
        "micros":{"start":1000,"data":2000,"proposal":3000,"decided":null,"post_quorum":null,"submit_start":null,"submitted":null},
        "start_cause":"head_event","head_event_unix_micros":1700000000000000}"#;

    #[test]
    fn records_of_the_first_version_are_readable() {
        let record: DutyRecord = serde_json::from_str(OLD).unwrap();
        assert_eq!((record.slot, record.outcome), (Slot(40), Outcome::Failed));
        assert_eq!(record.reason.as_deref(), Some("not_decided"));
        assert_eq!((record.micros.proposal, record.micros.scheduled), (Some(3000), None));
        assert_eq!((&record.heard, record.waits), (&Heard::default(), Waited::default()));
        assert!(record.operators.is_empty() && record.included.is_none() && record.warnings.is_empty());
    }

    #[test]
    fn what_is_written_is_read_and_keeps_the_names_of_the_interface() {
        let mut record: DutyRecord = serde_json::from_str(OLD).unwrap();
        record.operators = vec![OperatorId(1), OperatorId(2)];
        record.heard.prepares.insert(OperatorId(2), 3_500);
        record.rounds.insert(Round(1), RoundSpan::new(1_000, 6_000));
        record.included = Some(Inclusion {
            slot: Slot(41),
            block_root: Root::repeat_byte(3),
            head: Some(true),
            target: None,
            source: Some(true),
        });
        record.warnings = vec!["included_late".to_owned()];
        let text = serde_json::to_string(&record).unwrap();
        assert_eq!(serde_json::from_str::<DutyRecord>(&text).unwrap(), record);
        let shown: serde_json::Value = serde_json::from_str(&text).unwrap();
        let old: serde_json::Value = serde_json::from_str(OLD).unwrap();
        for (name, value) in old.as_object().unwrap().iter().filter(|(name, _)| *name != "micros") {
            assert_eq!(&shown[name], value, "{name}");
        }
        assert_eq!(shown["micros"]["start"], 1000);
        assert_eq!(shown["heard"]["prepares"]["2"], 3500);
        assert_eq!(shown["rounds"]["1"]["end"], 6000);
        assert_eq!(shown["included"]["slot"], 41);
    }

    #[test]
    fn what_a_beacon_node_says_is_cut() {
        let mut record: DutyRecord = serde_json::from_str(OLD).unwrap();
        assert_eq!(record.beacon_answer, None);
        record.note_answer(&"ä".repeat(500));
        assert_eq!(record.beacon_answer.unwrap().chars().count(), DutyRecord::MAX_ANSWER);
    }

    #[test]
    fn names_are_those_of_the_json() {
        for role in DutyRole::ALL {
            assert_eq!(serde_json::to_value(role).unwrap(), role.name());
        }
        for outcome in Outcome::ALL {
            assert_eq!(serde_json::to_value(outcome).unwrap(), outcome.name());
        }
    }

    #[test]
    fn prepares_of_a_quorum_have_a_time() {
        let mut record: DutyRecord = serde_json::from_str(OLD).unwrap();
        record.heard.prepares = [(OperatorId(1), 9), (OperatorId(2), 7)].into();
        assert_eq!((record.quorum(), record.prepared_at()), (None, None), "the committee is not known");
        record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        assert_eq!((record.quorum(), record.prepared_at()), (Some(3), None));
        record.heard.prepares.insert(OperatorId(4), 8);
        assert_eq!(record.prepared_at(), Some(9));
    }
}
