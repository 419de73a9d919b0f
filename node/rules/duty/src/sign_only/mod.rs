//! Single-validator duties without consensus, from Gloas on: payload attestations (runner role 7), and
//! proposer preferences (runner role 8) together with the proposer's authorisations to request bids from
//! builders.
//!
//! ```text
//!  Begin ─> (payload attestation: FetchPayloadAttestationData) ─> Sign ─> Broadcast, one bundle per type
//!        ─> quorum on our signing root ─> Recombine ─> Submit ─> Ended
//! ```
//!
//! * Each operator signs its own data, and different data has a different signing root. Without a quorum on
//!   our root the duty fails. That is expected at times for payload attestations; for proposer preferences it
//!   means that the operators' settings differ.
//! * Partial signatures are stored by signing root, even before the duty begins here and for roots other than
//!   ours. Operators send them only once, so early ones must count later.
//! * Proposer preferences can be signed again after a reorg changes the block that they depend on. The same
//!   preferences are never signed twice, nor more than four different ones: peers ignore both.
//! * Operators who signed other preferences are reported only after the slot, since they may sign again until
//!   then.
//! * A payload attestation is signed at most once per slot.
//!
//! **Bound**: per operator, as many partial signatures as gossip validation allows for one slot.
//!
//! Sources: `SIPs sips/epbs_support.md`; ssv-spec `ssv/ptc_attester.go`, `ssv/proposer_preferences.go`.

mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use qbft::Committee;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{
    BeaconRole, DomainType, Domains, MessageId, OperatorId, PartialSignatureType, RefusalCode, RunnerRole,
    Signable, Slot, SsvFork, ValidatorDuty,
};

use crate::collector::{PartialsCollector, SignatureId};
use crate::recombine::CommitteeKeys;
use crate::refusal::{Refusal, Result};
use crate::signature_exchange::SignatureExchange;
use crate::step::Stage;

/// Maximum number of different proposer preferences messages that gossip validation accepts from one operator
/// for one block proposal.
pub const MAX_PREFERENCES: usize = 4;
/// Maximum number of builder request authorisations (signed messages with which a proposer requests bids from
/// builders) that gossip validation accepts per operator and block proposal.
pub const MAX_AUTHORISATIONS: usize = 8;

/// Returns the data that authorises requests to the builder at `url`, unless the builder specifies other
/// data: its host in lower case (builder-specs). Returns `None` for a URL that is not ASCII, since clients
/// disagree on its lower case.
#[must_use]
pub fn default_auth_data(url: &str) -> Option<Vec<u8>> {
    let parsed = url::Url::parse(url).ok().filter(|_| url.is_ascii())?;
    Some(parsed.host_str()?.as_bytes().to_vec())
}

/// The fixed parameters of a payload attestation or proposer preferences duty.
#[derive(Debug, Clone)]
pub struct SignOnlySetup {
    /// The SSV fork of the duty's epoch.
    pub fork: SsvFork,
    /// The domain type of the duty's SSV fork, which is part of every SSV message id.
    pub domain: DomainType,
    /// The committee's operators, and this node's own operator id.
    pub committee: Committee,
    /// Public keys of the validator and of its shares.
    pub keys: Arc<CommitteeKeys>,
    /// The fork versions and genesis validators root for signing at the duty's slot. For proposer
    /// preferences, that is the slot of the block proposal.
    pub domains: Domains,
}

/// A message that the validator must sign in this duty (for example, a payload attestation), with its partial
/// signature type and signing root.
#[derive(Debug, Clone)]
struct MessageToSign {
    object: Signable,
    kind: PartialSignatureType,
    /// The validator and signing root under which this message's partial signatures are stored.
    id: SignatureId,
}

/// The runner of a duty that only signs, without QBFT consensus: one validator's payload attestation or
/// proposer preferences.
#[derive(Debug)]
pub struct SignOnlyRunner {
    setup: SignOnlySetup,
    duty: ValidatorDuty,
    id: MessageId,
    /// The proposer preferences and builder request authorisations to sign when the duty next begins. Empty
    /// for a payload attestation, whose data comes from the beacon node.
    objects: Vec<Signable>,
    /// Whether payload attestation data has been requested from the beacon node.
    fetching: bool,
    begun: bool,
    /// The messages for which the duty currently needs the validator's signature. They are replaced when a
    /// proposer preferences duty restarts, for example after a reorg.
    asked: Vec<MessageToSign>,
    /// The partial signatures that we have requested from our key share, including those not yet created.
    signed: BTreeMap<SignatureId, PartialSignatureType>,
    /// The signatures that were submitted to the beacon nodes.
    submitted: BTreeSet<SignatureId>,
    parts: SignatureExchange,
    /// The validator and signing root of the latest payload attestation or proposer preferences that each
    /// operator signed. Used to detect operators who signed different data than we did.
    last_signed: BTreeMap<OperatorId, SignatureId>,
    ended: bool,
    /// Whether the duty has expired.
    is_over: bool,
}

impl SignOnlyRunner {
    /// Creates the runner of a payload attestation (`objects` is empty) or of proposer preferences.
    ///
    /// # Errors
    /// [`RefusalCode::WrongBeaconRoleType`] for any other role, [`Refusal::NotOneShare`] unless `setup` has
    /// the keys of exactly one validator, and [`RefusalCode::NoValidatorShares`] if that is another one.
    pub fn new(setup: SignOnlySetup, duty: ValidatorDuty, objects: Vec<Signable>) -> Result<Self> {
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
        if setup.keys.len() != 1 {
            return Err(Refusal::NotOneShare { held: setup.keys.len() });
        }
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

    /// Returns the validator duty that this runner performs.
    #[must_use]
    pub const fn duty(&self) -> &ValidatorDuty {
        &self.duty
    }

    /// Returns the SSV message id of this duty.
    #[must_use]
    pub const fn message_id(&self) -> MessageId {
        self.id
    }

    /// Returns the partial signatures received so far.
    #[must_use]
    pub const fn signatures(&self) -> &PartialsCollector {
        self.parts.collector()
    }

    /// Returns `true` if the duty has ended and cannot restart. A proposer preferences duty can restart after
    /// a reorg, so for that duty this is `true` only once it has expired.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        self.ended && (self.objects.is_empty() || self.is_over)
    }

    /// Updates this runner's proposer preferences after a reorg, by copying them from `newer`, a new runner
    /// for the same duty. They are signed when the duty restarts. The caller keeps this runner and discards
    /// `newer`, because only this runner knows which partial signatures we have created and received so far.
    pub fn update_preferences(&mut self, newer: &Self) {
        if !newer.objects.is_empty() {
            self.objects.clone_from(&newer.objects);
        }
    }

    /// Returns the proposer preferences to sign when the duty next begins, or `None` for a payload
    /// attestation.
    #[must_use]
    pub fn preferences(&self) -> Option<&ProposerPreferences> {
        self.objects
            .iter()
            .find_map(|object| if let Signable::Preferences(it) = object { Some(it) } else { None })
    }

    /// Returns the partial signature type for a message to sign (`object`), or `None` if that message belongs
    /// to another role or slot than this duty's.
    fn signature_type_for(&self, object: &Signable) -> Option<PartialSignatureType> {
        let (kind, role, slot): (_, _, Slot) = match object {
            Signable::PayloadAttestation(data) => {
                (PartialSignatureType::PayloadAttestation, BeaconRole::PayloadAttester, data.slot)
            }
            Signable::Preferences(preferences) => {
                let kind = PartialSignatureType::ProposerPreferences;
                (kind, BeaconRole::ProposerPreferences, preferences.proposal_slot)
            }
            Signable::RequestAuth(auth) => {
                (PartialSignatureType::BuilderRequestAuth, BeaconRole::ProposerPreferences, auth.slot)
            }
            Signable::Attestation(_)
            | Signable::SyncMessage(_)
            | Signable::Randao(_)
            | Signable::Block(_)
            | Signable::SlotSelection(_)
            | Signable::SyncSelection(_)
            | Signable::Aggregate(_)
            | Signable::Contribution(_)
            | Signable::Registration(_)
            | Signable::Exit(_)
            | Signable::Envelope(_) => return None,
        };
        (role == self.duty.role && slot == self.duty.slot).then_some(kind)
    }
}
