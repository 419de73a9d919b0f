//! Applies events without a database or a chain, for the fuzz targets (feature `strangers`). The node does
//! not use it.

use std::sync::Arc;

use contracts_abi::RegistryEvent;
use keyshares::Registration;
use types::rules::ShareLayout;
use types::{Address, Root};

use crate::state::apply::{EventContext, Malformed, apply};
use crate::state::digest::RowsDigest;
use crate::state::nobody::Nobody;
use crate::state::rows::ValidatorRow;
use crate::state::{Change, State};

/// A registry in memory. No share of its operator decrypts.
pub struct Replay {
    state: State,
    own_text: Option<Vec<u8>>,
    /// The changes of each event.
    applied: Vec<Vec<Change>>,
}

impl Replay {
    /// The empty registry of the operator with this key text, or of an observer.
    #[must_use]
    pub fn new(own_text: Option<Vec<u8>>) -> Self {
        Self { state: State::default(), own_text, applied: Vec::new() }
    }

    /// Applies an event; `verify` stands for the cryptographic checks of a registration.
    pub fn apply(
        &mut self,
        event: &RegistryEvent,
        layout: ShareLayout,
        verify: &dyn Fn(&Registration<'_>) -> Result<(), Malformed>,
    ) {
        let judge = EventContext { own_text: self.own_text.as_deref(), decryptor: &Nobody, layout, verify };
        let changes = apply(&self.state, event, &judge).changes;
        changes.iter().for_each(|change| self.state.apply_change(change));
        self.applied.push(changes);
    }

    /// Undoes the last event.
    pub fn take_back(&mut self) {
        self.applied.pop().into_iter().flatten().rev().for_each(|change| self.state.revert(change));
    }

    /// The digest of the state.
    #[must_use]
    pub fn digest(&self) -> Root {
        RowsDigest::of(&self.state).at(0)
    }

    /// The registered validators.
    pub fn validators(&self) -> impl Iterator<Item = &Arc<ValidatorRow>> {
        self.state.validators.values()
    }

    /// The nonce of an owner's next registration.
    #[must_use]
    pub fn next_nonce(&self, owner: &Address) -> u16 {
        self.state.next_nonce(owner)
    }
}
