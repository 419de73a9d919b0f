//! Whom a validator's block must pay.
//!
//! Before Gloas, that is the owner's current fee recipient. From Gloas on, a quorum signs the recipient in
//! advance, and every operator checks bids against it. Operators read the contract at their own pace, so all
//! use the recipient as of a *cutoff*: the start of the epoch before the proposal's (SIP-94, sections 4 and
//! 5).

use std::sync::Arc;

use registry::RegistryStatus;
use tokio::sync::watch;
use types::{Address, Epoch};

use crate::clock::SlotClock;
use crate::state::directory::OwnValidator;

/// Looks up the fee recipients of proposals in the registry.
#[derive(Clone)]
pub(crate) struct ProposalRecipients {
    pub clock: Arc<SlotClock>,
    pub registry: watch::Receiver<RegistryStatus>,
}

impl ProposalRecipients {
    /// Returns the fee recipient that preferences name and bids must pay, for a proposal in `epoch`. Returns
    /// `None` before Gloas, and while the registry cannot tell: it has not passed the cutoff, or lacks the
    /// owner's history.
    pub(crate) fn at_cutoff(&self, own: &OwnValidator, epoch: Epoch) -> Option<Address> {
        let rules = self.clock.rules();
        if !rules.beacon.fork_at(epoch).is_gloas() {
            return None;
        }
        let cutoff = rules.network.first_slot(Epoch(epoch.get().saturating_sub(1)));
        self.registry.borrow().fee_recipient_at(own.owner, rules.slot_start_millis(cutoff) / 1_000)
    }

    /// Returns the fee recipient for which beacon nodes should build a block in `epoch`. If the one at the
    /// cutoff is not known, the owner's current one is still better than the beacon node's default.
    pub(crate) fn to_build_for(&self, own: &OwnValidator, epoch: Epoch) -> Address {
        self.at_cutoff(own, epoch).unwrap_or(own.fee_recipient)
    }
}
