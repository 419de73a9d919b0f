//! What the books ask of the node that keeps them.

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

    /// When its chain's epochs are.
    fn times(&self) -> Times;

    /// Milliseconds since genesis.
    fn now(&self) -> u64;

    /// The current slot.
    fn slot(&self) -> Slot;

    /// Whether it has duties that a question could delay; an observer has none.
    fn has_duties(&self) -> bool;

    /// Whether it follows its validators yet.
    fn is_ready(&self) -> bool;

    /// Whether one of its validators proposes in a slot, if it knows.
    fn proposes(&self, slot: Slot) -> Option<bool>;

    /// The records of a slot, as far as they can be read. Blocks.
    fn duties(&self, slot: Slot) -> Vec<DutyRecord>;

    /// The duties of a slot whose shares could not sign yet.
    fn waiting_duties(&self, slot: Slot) -> Vec<(ValidatorIndex, DutyRole)>;

    /// Who proposes in a slot, whoever's validator it is, if it knows.
    fn proposer(&self, slot: Slot) -> Option<ValidatorIndex>;

    /// What its registry knows.
    ///
    /// # Errors
    /// The registry has not been read since the start.
    fn history(&self) -> anyhow::Result<History>;

    /// Whether it looks after a validator with this owner and these operators.
    fn is_selected(&self, set: &ValidatorSet, row: &ValidatorRow) -> bool;

    /// What the beacon chain knows of the validators that have duties here, and perhaps of others.
    fn statuses(&self) -> SharedMap<PublicKeyBytes, Validator>;

    /// Its execution clients, in order of preference.
    fn execution_urls(&self) -> Vec<Url>;
}
