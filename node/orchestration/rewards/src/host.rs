//! What this crate needs from the running node.

use beacon::{BeaconNodes, Validator};
use journal::{DutyRecord, DutyRole};
use registry::{SharedMap, ValidatorRow, ValidatorSet};
use types::rules::NetworkRules;
use types::{PublicKeyBytes, Slot, ValidatorIndex};
use url::Url;

use crate::{History, Times};

/// A running node or observer.
pub trait Host: Send + Sync + 'static {
    /// Its beacon nodes.
    fn beacon(&self) -> &BeaconNodes;

    /// Its network.
    fn network(&self) -> &NetworkRules;

    /// The chain's timing settings.
    fn times(&self) -> Times;

    /// Milliseconds since genesis.
    fn now(&self) -> u64;

    /// The current slot.
    fn slot(&self) -> Slot;

    /// Whether requests could delay duties; an observer has none.
    fn has_duties(&self) -> bool;

    /// Whether it follows its validators yet.
    fn is_ready(&self) -> bool;

    /// Whether one of its validators proposes in a slot, if it knows.
    fn proposes(&self, slot: Slot) -> Option<bool>;

    /// Returns a slot's readable duty records. Blocking.
    fn duties(&self, slot: Slot) -> Vec<DutyRecord>;

    /// The duties of a slot whose shares could not sign yet.
    fn waiting_duties(&self, slot: Slot) -> Vec<(ValidatorIndex, DutyRole)>;

    /// The proposer of a slot, ours or not, if it is known.
    fn proposer(&self, slot: Slot) -> Option<ValidatorIndex>;

    /// Returns registry data.
    ///
    /// # Errors
    /// The registry has not been read since startup.
    fn history(&self) -> anyhow::Result<History>;

    /// Whether the node tracks a validator with this owner and committee.
    fn is_selected(&self, set: &ValidatorSet, row: &ValidatorRow) -> bool;

    /// Beacon chain status of the validators that have duties here, and perhaps of others.
    fn statuses(&self) -> SharedMap<PublicKeyBytes, Validator>;

    /// Its execution clients, in order of preference.
    fn execution_urls(&self) -> Vec<Url>;
}
