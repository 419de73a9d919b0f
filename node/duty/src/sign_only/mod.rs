//! What one validator only signs, without consensus, from Gloas on: its vote on the payload of a slot (role 7), and its proposer preferences
//! (role 8), with authorisations to ask builders for bids where there are any.
//!
//! ```text
//!  Begin ─> (a vote: Observe ─> Observed) ─> Sign ─> Broadcast, one bundle for each kind
//!        ─> quorum on the own root ─> Recombine ─> Submit ─> Ended
//! ```
//!
//! * Operators sign what each of them saw. Whoever saw something else forms another root; without a quorum on the own one, the duty ends
//!   without a result. That is expected of votes on payloads, and a difference in the settings for preferences.
//! * Partial signatures are held by what they sign, whether the duty has begun here or not, and whether the own object is that one or not.
//!   Nobody sends twice, so what came early counts later.
//! * Preferences can begin anew: a reorganisation changes the block that they depend on. What was signed before is not signed
//!   again, and no more than four are signed: peers count either as an offence.
//! * Who has signed other preferences is told when their slot is over, since until then everybody may sign anew.
//! * A vote on a payload begins once: one slot, one observation.
//!
//! **Bound**: of each operator as many signatures as gossip lets through for a slot.
//!
//! Sources: `SIPs sips/epbs_support.md`; ssv-spec `ssv/ptc_attester.go`, `ssv/proposer_preferences.go`.

mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use qbft::Committee;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{
    BeaconRole, DomainType, MessageId, OperatorId, PartialSignatureType, RefusalCode, RunnerRole, Slot,
    SsvFork, ValidatorDuty,
};

use crate::collector::SignatureId;
use crate::recombine::CommitteeKeys;
use crate::refusal::Refusal;
use crate::runner::{Domains, ShareObject};
use crate::signature_exchange::SignatureExchange;
use crate::step::Stage;

/// Different preferences that gossip takes of one operator for a proposal.
pub const MAX_PREFERENCES: usize = 4;
/// The same for authorisations to ask builders.
pub const MAX_AUTHORISATIONS: usize = 8;

/// The fixed parameters of the duty.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The SSV fork of the duty's epoch.
    pub fork: SsvFork,
    /// The domain of that fork.
    pub domain: DomainType,
    /// The operators, and which one is this node.
    pub committee: Committee,
    /// Public keys of the validator and of its shares.
    pub keys: Arc<CommitteeKeys>,
    /// What beacon domains are made of at the duty's slot, which for preferences is that of the proposal.
    pub domains: Domains,
}

/// An object that this operator signs.
#[derive(Debug, Clone)]
struct RequestedObject {
    object: ShareObject,
    kind: PartialSignatureType,
    /// What its signatures are held by.
    id: SignatureId,
}

/// The machine of one duty.
#[derive(Debug)]
pub struct SignOnly {
    setup: Setup,
    duty: ValidatorDuty,
    id: MessageId,
    /// What is to be signed at the next start; nothing for a vote, which the beacon node must say.
    objects: Vec<ShareObject>,
    /// The beacon node was asked what it saw of the payload.
    fetching: bool,
    begun: bool,
    /// What is to be signed now, in order.
    asked: Vec<RequestedObject>,
    /// What the own share signed, or is signing.
    signed: BTreeMap<SignatureId, PartialSignatureType>,
    /// What was handed to the beacon nodes.
    submitted: BTreeSet<SignatureId>,
    parts: SignatureExchange,
    /// The vote or the preferences that each operator signed last, to tell who disagrees.
    last_signed: BTreeMap<OperatorId, SignatureId>,
    ended: bool,
    /// The slot is over.
    is_over: bool,
}

impl SignOnly {
    /// The machine of this duty: of a vote on a payload without `objects`, or of preferences with them.
    ///
    /// # Errors
    /// Another role than the two that are only signed (51), or a validator whose keys are not in the setup (25).
    pub fn new(setup: Setup, duty: ValidatorDuty, objects: Vec<ShareObject>) -> Result<Self, Refusal> {
        let (role, per_signer) = match duty.role {
            BeaconRole::PayloadAttester => (RunnerRole::PayloadAttester, 1),
            BeaconRole::ProposerPreferences => {
                (RunnerRole::ProposerPreferences, const { MAX_PREFERENCES + MAX_AUTHORISATIONS })
            }
            BeaconRole::Attester
            | BeaconRole::Aggregator
            | BeaconRole::Proposer
            | BeaconRole::SyncCommittee
            | BeaconRole::SyncCommitteeContribution
            | BeaconRole::ValidatorRegistration
            | BeaconRole::VoluntaryExit
            | BeaconRole::Other(_) => return Err(RefusalCode::WrongBeaconRoleType.into()),
        };
        if setup.keys.get(duty.validator_index).is_none() {
            return Err(RefusalCode::NoValidatorShares.into());
        }

        Ok(Self {
            id: MessageId::validator(setup.domain, role, &duty.public_key),
            parts: SignatureExchange::new(Stage::Pre, &setup.committee, per_signer, &setup.keys),
            setup,
            duty,
            objects,
            fetching: false,
            begun: false,
            asked: Vec::new(),
            signed: BTreeMap::new(),
            submitted: BTreeSet::new(),
            last_signed: BTreeMap::new(),
            ended: false,
            is_over: false,
        })
    }

    /// The duty this machine runs.
    #[must_use]
    pub const fn duty(&self) -> &ValidatorDuty {
        &self.duty
    }

    /// The name that its messages carry.
    #[must_use]
    pub const fn message_id(&self) -> MessageId {
        self.id
    }

    /// Whether the duty has its outcome, and cannot begin anew: preferences can until their slot is over.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        self.ended && (self.objects.is_empty() || self.is_over)
    }

    /// Takes what a newer machine of the same duty is to sign: the chain has changed under these preferences. They are signed when the duty begins
    /// anew; this machine stays, because it knows what was signed before, and what came from others.
    pub fn renew(&mut self, newer: &Self) {
        if !newer.objects.is_empty() {
            self.objects.clone_from(&newer.objects);
        }
    }

    /// The preferences that are signed when the duty begins, if that is the duty.
    #[must_use]
    pub fn preferences(&self) -> Option<&ProposerPreferences> {
        self.objects
            .iter()
            .find_map(|object| if let ShareObject::Preferences(it) = object { Some(it) } else { None })
    }

    /// Gives the preferences another gas limit. They are signed when the duty begins, or begins anew.
    pub fn set_gas_limit(&mut self, gas_limit: u64) {
        for object in &mut self.objects {
            if let ShareObject::Preferences(preferences) = object {
                preferences.target_gas_limit = gas_limit;
            }
        }
    }

    /// The kind of bundle that carries an object of this duty; `None` for an object of another one.
    fn signature_type_of(&self, object: &ShareObject) -> Option<PartialSignatureType> {
        let (kind, role, slot): (_, _, Slot) = match object {
            ShareObject::PayloadAttestation(data) => {
                (PartialSignatureType::PayloadAttestation, BeaconRole::PayloadAttester, data.slot)
            }
            ShareObject::Preferences(preferences) => {
                let kind = PartialSignatureType::ProposerPreferences;
                (kind, BeaconRole::ProposerPreferences, preferences.proposal_slot)
            }
            ShareObject::RequestAuth(auth) => {
                (PartialSignatureType::BuilderRequestAuth, BeaconRole::ProposerPreferences, auth.slot)
            }
            ShareObject::Randao(_)
            | ShareObject::Block(_)
            | ShareObject::SlotSelection(_)
            | ShareObject::SyncSelection(_)
            | ShareObject::Aggregate(_)
            | ShareObject::Contribution(_)
            | ShareObject::Registration(_)
            | ShareObject::Exit(_)
            | ShareObject::Envelope(_) => return None,
        };
        (role == self.duty.role && slot == self.duty.slot).then_some(kind)
    }
}
