//! Duties as the beacon node assigns them.

use crate::belief::question::{Basis, Question};
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, Result};
use crate::http::json::{Data, encode, read_json};
use crate::http::quoted::Quoted;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::nodes::BeaconNodes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use types::{
    BeaconFork, BeaconRole, CommitteeIndex, Epoch, List, PublicKeyBytes, Root, Slot, ValidatorDuty,
    ValidatorIndex,
};

/// One validator's attestation in an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AttesterDuty {
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub validator_index: ValidatorIndex,
    /// The slot to attest in.
    pub slot: Slot,
    /// The beacon committee it sits in.
    pub committee_index: CommitteeIndex,
    /// Members of that committee.
    pub committee_length: u64,
    /// Beacon committees of the slot.
    pub committees_at_slot: u64,
    /// Position in the committee.
    pub validator_committee_index: u64,
}

/// One validator's seats in a sync committee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncDuty {
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub validator_index: ValidatorIndex,
    /// Committee positions, ascending as received; at least one.
    pub seats: Vec<u64>,
}

/// An epoch's attester duties for some validators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttesterDuties {
    /// The block these duties depend on. They are stale once a head event names another.
    pub dependent_root: Root,
    /// Computed on a head that no execution client has verified.
    pub execution_optimistic: bool,
    /// One per active validator.
    pub duties: Vec<AttesterDuty>,
}

/// Sync committee duties for some validators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncDuties {
    /// Computed on a head that no execution client has verified.
    pub execution_optimistic: bool,
    /// One per validator in the sync committee.
    pub duties: Vec<SyncDuty>,
}

/// One validator's proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProposerDuty {
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub validator_index: ValidatorIndex,
    /// The slot to propose in.
    pub slot: Slot,
}

/// All of the chain's proposers in an epoch, one per slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposerDuties {
    /// The block these duties depend on. With the v1 endpoint it is the last block before the epoch, a head
    /// event's [`current_duty_dependent_root`](crate::Head::current_duty_dependent_root); with v2 the last
    /// before the previous epoch,
    /// [`previous_duty_dependent_root`](crate::Head::previous_duty_dependent_root). If a head event matches
    /// neither, the duties are stale.
    pub dependent_root: Root,
    /// Computed on a head that no execution client has verified.
    pub execution_optimistic: bool,
    /// Duties in response order.
    pub duties: Vec<ProposerDuty>,
}

impl From<&ProposerDuty> for ValidatorDuty {
    fn from(duty: &ProposerDuty) -> Self {
        Self::without_committee(BeaconRole::Proposer, duty.public_key, duty.validator_index, duty.slot)
    }
}

impl From<&AttesterDuty> for ValidatorDuty {
    fn from(duty: &AttesterDuty) -> Self {
        Self {
            role: BeaconRole::Attester,
            public_key: duty.public_key,
            slot: duty.slot,
            validator_index: duty.validator_index,
            committee_index: duty.committee_index,
            committee_length: duty.committee_length,
            committees_at_slot: duty.committees_at_slot,
            validator_committee_index: duty.validator_committee_index,
            validator_sync_committee_indices: List::default(),
        }
    }
}

/// The SSV protocol's limit on seats per duty.
const SEATS: usize = 13;

impl SyncDuty {
    /// Builds the duty for one slot. One signature covers all of a validator's seats. If it has more than
    /// [`SEATS`], an evenly spread subset is listed, so that as many subcommittees as possible get a
    /// contribution.
    #[must_use]
    pub fn at(&self, slot: Slot) -> ValidatorDuty {
        let count = self.seats.len();
        let named = count.min(SEATS);
        let spread =
            (0..named).filter_map(|place| self.seats.get(place.saturating_mul(count) / named).copied());
        let seats = List::new(spread.collect()).unwrap_or_default();
        let duty = ValidatorDuty::without_committee(
            BeaconRole::SyncCommittee,
            self.public_key,
            self.validator_index,
            slot,
        );
        ValidatorDuty { validator_sync_committee_indices: seats, ..duty }
    }
}

impl BeaconNodes {
    /// Fetches an epoch's attester duties (at most one ahead). `indices` must not be empty.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn attester_duties(&self, epoch: Epoch, indices: &[ValidatorIndex]) -> Result<AttesterDuties> {
        let call = Call::AttesterDuties;
        let request = indices_request(call, "attester", epoch, indices)?;
        Ok(self
            .epoch_duties(call, &request, epoch, DependentRoots::MustMatch, |duty: &AttesterDutyJson| {
                duty.slot
            })
            .await?
            .into())
    }

    /// Sync committee duties in the period of `epoch` for these validators.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn sync_duties(&self, epoch: Epoch, indices: &[ValidatorIndex]) -> Result<SyncDuties> {
        let request = indices_request(Call::SyncDuties, "sync", epoch, indices)?;
        let answer: SyncDutiesJson = self.read(Call::SyncDuties, request, read_json).await?;
        Ok(answer.into())
    }

    /// All members of the sync committee in the period of `epoch`, seat by seat.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn sync_committee(&self, epoch: Epoch) -> Result<Vec<ValidatorIndex>> {
        let request = Request::get(format!("/eth/v1/beacon/states/head/sync_committees?epoch={}", epoch.0));
        // 512 seats, each listed twice.
        let request = request.up_to(64 * 1024);
        let answer: Data<SyncCommitteeJson> = self.read(Call::SyncCommittee, request, read_json).await?;
        Ok(answer.data.validators.into_iter().map(|index| ValidatorIndex(index.0)).collect())
    }

    /// Fetches all proposers of an epoch (at most one ahead). Uses the v1 endpoint, like ssv 2.5, and
    /// falls back to v2 if a beacon node no longer has v1 and no other has responded.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn proposer_duties(&self, epoch: Epoch) -> Result<ProposerDuties> {
        let first = self.proposers("v1", epoch).await;
        match first {
            Err(error) if error.failures().any(CallError::is_unknown_call) => {
                self.proposers("v2", epoch).await
            }
            answer => answer,
        }
    }

    /// Like [`Self::proposer_duties`], but v2 only: proposer preferences need its dependent root.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn proposers_to_prefer(&self, epoch: Epoch) -> Result<ProposerDuties> {
        self.proposers("v2", epoch).await
    }

    async fn proposers(&self, form: &str, epoch: Epoch) -> Result<ProposerDuties> {
        let call = Call::ProposerDuties;
        let request = Request::get(format!("/eth/{form}/validator/duties/proposer/{}", epoch.0));
        let roots = if form == "v1" { DependentRoots::MayDiffer } else { DependentRoots::MustMatch };
        Ok(self.epoch_duties(call, &request, epoch, roots, |duty: &SlotDutyJson| duty.slot).await?.into())
    }

    /// Requests duties that follow from the shuffling, which differs between branches.
    pub(crate) async fn epoch_duties<T: DeserializeOwned + Eq + Hash>(
        &self,
        call: Call,
        request: &Request,
        epoch: Epoch,
        roots: DependentRoots,
        slot_of: fn(&T) -> Quoted,
    ) -> Result<DutiesJson<T>> {
        let slots_per_epoch = self.preset(call)?.slots_per_epoch();
        let read = |reply: &Reply| read_duties(reply, epoch, slots_per_epoch, slot_of);
        // Clients list duties in different orders.
        let is_same = |one: &DutiesJson<T>, other: &DutiesJson<T>| {
            (roots == DependentRoots::MayDiffer || one.dependent_root == other.dependent_root)
                && one.data.iter().collect::<HashSet<_>>() == other.data.iter().collect()
        };
        let basis = |node: &Node, duties: &DutiesJson<T>| {
            let root = (roots == DependentRoots::MustMatch).then_some(duties.dependent_root);
            Basis::new(root, node.health().head_slot)
        };
        let request = &request.optional_if(epoch > self.epoch_of(call, self.slot_now(call)?)?);
        let ask = |node: Arc<Node>, deadline| async move {
            self.supervision().ask(&node, call, request, deadline, read).await
        };
        // Before Fulu, proposers are not fixed until their epoch begins.
        let is_fixed_late =
            call == Call::ProposerDuties && self.spec(call)?.forks.at(epoch) < BeaconFork::Fulu;
        let fixed_in = if is_fixed_late { epoch } else { epoch.saturating_sub(1) };
        let question = |belief| Question::duties(belief, fixed_in, self.budget(call).hedge_delay);
        let chosen = self.panel(call, None, question)?.choose(ask, basis, is_same).await?;
        chosen.best.into_iter().map(|(_, duties)| duties).next().ok_or_else(|| self.no_usable_node(call))
    }
}

/// Whether two nodes must name the same dependent root to agree on duties.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DependentRoots {
    MustMatch,
    /// Clients report different roots for the same proposers on the v1 endpoint.
    MayDiffer,
}

/// Parses an epoch's duties. Rejects a response for another epoch, whose duties would never be found by slot.
fn read_duties<T: DeserializeOwned>(
    reply: &Reply,
    epoch: Epoch,
    slots_per_epoch: u64,
    slot_of: impl Fn(&T) -> Quoted,
) -> Result<DutiesJson<T>, CallError> {
    let answer: DutiesJson<T> = read_json(reply)?;
    let is_outside = |slot: &Quoted| slot.0.checked_div(slots_per_epoch) != Some(epoch.0);
    if let Some(Quoted(slot)) = answer.data.iter().map(slot_of).find(is_outside) {
        return Err(CallError::Malformed(format!("got a duty in slot {slot}, requested epoch {epoch}")));
    }
    Ok(answer)
}

pub(crate) fn indices_request(
    call: Call,
    kind: &str,
    epoch: Epoch,
    indices: &[ValidatorIndex],
) -> Result<Request> {
    if indices.is_empty() {
        return Err(BeaconError::Unsendable { call, why: "no validators to ask for" });
    }
    let indices: Vec<Quoted> = indices.iter().map(|index| Quoted(index.0)).collect();
    Ok(Request::post(format!("/eth/v1/validator/duties/{kind}/{}", epoch.0), encode(call, &indices)?))
}

/// A duties response body.
#[derive(Deserialize)]
pub(crate) struct DutiesJson<T> {
    pub dependent_root: Root,
    #[serde(default)]
    pub execution_optimistic: bool,
    pub data: Vec<T>,
}

/// A duty with only a validator and a slot, and no committee.
#[derive(Deserialize, PartialEq, Eq, Hash)]
pub(crate) struct SlotDutyJson {
    pub pubkey: PublicKeyBytes,
    pub validator_index: Quoted,
    pub slot: Quoted,
}

#[derive(Deserialize, PartialEq, Eq, Hash)]
struct AttesterDutyJson {
    pubkey: PublicKeyBytes,
    validator_index: Quoted,
    slot: Quoted,
    committee_index: Quoted,
    committee_length: Quoted,
    committees_at_slot: Quoted,
    validator_committee_index: Quoted,
}

impl From<DutiesJson<AttesterDutyJson>> for AttesterDuties {
    fn from(json: DutiesJson<AttesterDutyJson>) -> Self {
        let duties = json.data.into_iter().map(|duty| AttesterDuty {
            public_key: duty.pubkey,
            validator_index: ValidatorIndex(duty.validator_index.0),
            slot: Slot(duty.slot.0),
            committee_index: CommitteeIndex(duty.committee_index.0),
            committee_length: duty.committee_length.0,
            committees_at_slot: duty.committees_at_slot.0,
            validator_committee_index: duty.validator_committee_index.0,
        });
        Self {
            dependent_root: json.dependent_root,
            execution_optimistic: json.execution_optimistic,
            duties: duties.collect(),
        }
    }
}

#[derive(Deserialize)]
struct SyncCommitteeJson {
    validators: Vec<Quoted>,
}

#[derive(Deserialize)]
struct SyncDutiesJson {
    #[serde(default)]
    execution_optimistic: bool,
    data: Vec<SyncDutyJson>,
}

#[derive(Deserialize)]
struct SyncDutyJson {
    pubkey: PublicKeyBytes,
    validator_index: Quoted,
    validator_sync_committee_indices: Vec<Quoted>,
}

impl From<SyncDutiesJson> for SyncDuties {
    fn from(json: SyncDutiesJson) -> Self {
        let duties = json.data.into_iter().map(|duty| SyncDuty {
            public_key: duty.pubkey,
            validator_index: ValidatorIndex(duty.validator_index.0),
            seats: duty.validator_sync_committee_indices.into_iter().map(|seat| seat.0).collect(),
        });
        Self { execution_optimistic: json.execution_optimistic, duties: duties.collect() }
    }
}

impl From<DutiesJson<SlotDutyJson>> for ProposerDuties {
    fn from(json: DutiesJson<SlotDutyJson>) -> Self {
        let duties = json.data.into_iter().map(|duty| ProposerDuty {
            public_key: duty.pubkey,
            validator_index: ValidatorIndex(duty.validator_index.0),
            slot: Slot(duty.slot.0),
        });
        Self {
            dependent_root: json.dependent_root,
            execution_optimistic: json.execution_optimistic,
            duties: duties.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_validator_with_more_seats_than_a_duty_names_has_its_duty() {
        let duty = |seats: Vec<u64>| {
            let duty =
                SyncDuty { public_key: PublicKeyBytes([1; 48]), validator_index: ValidatorIndex(7), seats };
            duty.at(Slot(3)).validator_sync_committee_indices.to_vec()
        };
        assert_eq!(duty(vec![3, 200]), [3, 200]);
        assert_eq!(duty((0..13).collect()), (0..13).collect::<Vec<_>>());
        // 32 seats, eight in each of the four subcommittees.
        let many = duty((0..32).map(|seat| seat * 16).collect());
        let subcommittees: std::collections::BTreeSet<u64> = many.iter().map(|seat| seat / 128).collect();
        assert_eq!((many.len(), subcommittees.len()), (SEATS, 4));
        assert!(duty(Vec::new()).is_empty());
    }
}
