//! Each share's first validator, as seen by a resync of the whole history.
//!
//! The signing history has the same data, but perhaps from a false checkpoint. So the audit keeps its own
//! record, and corrects the history with it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store::{Batch, RegistryDb, RegistryTable};
use types::PublicKeyBytes;

use crate::error::RegistryError;
use crate::state::ports::SharePlace;

/// Key in the binding table; JSON. Present only if the resync has kept it from its first block on.
const FIRSTS: &[u8] = b"first_validators";
const LAYOUT: RegistryError = RegistryError::Layout { table: "binding" };

/// Validators by share. **Bound**: the registrations with us, each of which has cost gas.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct FirstValidators(BTreeMap<PublicKeyBytes, PublicKeyBytes>);

impl FirstValidators {
    /// Loads the map; `None` if the sync began without it.
    pub(crate) fn load(db: &RegistryDb, has_begun: bool) -> Result<Option<Self>, RegistryError> {
        match db.get(RegistryTable::Binding, FIRSTS)? {
            Some(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(|_| LAYOUT),
            None => Ok((!has_begun).then(Self::default)),
        }
    }

    pub(crate) fn put(&self, batch: &mut Batch<RegistryTable>) -> Result<(), RegistryError> {
        batch.put(RegistryTable::Binding, FIRSTS, serde_json::to_vec(self).map_err(|_| LAYOUT)?);
        Ok(())
    }

    /// As [`crate::Armer::claim`].
    pub(crate) fn claim(&mut self, given: &[SharePlace]) -> Vec<SharePlace> {
        let is_foreign =
            |place: &&SharePlace| *self.0.entry(place.share).or_insert(place.validator) != place.validator;
        given.iter().filter(is_foreign).copied().collect()
    }

    pub(crate) fn places(&self) -> Vec<SharePlace> {
        self.0.iter().map(|(share, validator)| SharePlace { validator: *validator, share: *share }).collect()
    }
}
