//! The API's view of the node.

use std::sync::Arc;

use api_client::Balance;
use api_client::Operator;
use api_client::Stake;
use api_client::Status;
use api_client::Validator;
use journal::{DutyRecord, Figures, Heard, Selection};
use rewards::{Books, Rewards, Sums};
use types::{Epoch, PublicKeyBytes, Slot};

use crate::checkpoints::Checkpoints;
use crate::clusters::Cluster;
use crate::counters::Counters;
use crate::events::Events;
use crate::go_node::{Identity, Problems};
use crate::go_validators::RegisteredValidator;
use crate::peers::Peers;
use crate::reasons::Reasons;
use crate::rewards::RewardsQuery;

/// The node's data, read on every request. It comes from memory, or from the journal for older duties.
pub trait NodeView: Send + Sync + 'static {
    /// The node status.
    fn status(&self) -> impl Future<Output = Status> + Send;

    /// The status's `slot` and `slots_per_epoch`. A whole status describes every validator, which is too much
    /// for each page of a long answer.
    fn present(&self) -> impl Future<Output = (u64, u64)> + Send {
        async {
            let status = self.status().await;
            (status.slot, status.slots_per_epoch)
        }
    }

    /// The status's `duties`, for the same reason.
    fn balance(&self) -> impl Future<Output = Balance> + Send {
        async { self.status().await.duties }
    }

    /// The validators of this operator.
    fn validators(&self) -> Vec<Validator>;

    /// The first `count` of [`Self::validators`] whose keys sort after `after`, in any order, and the number
    /// of all. `None` if the view can only describe them all, which is too much for each of many pages.
    fn validators_after(
        &self,
        _after: Option<PublicKeyBytes>,
        _count: usize,
    ) -> Option<(Vec<Validator>, usize)> {
        None
    }

    /// The duties of one slot. May read the disk.
    ///
    /// # Errors
    /// [`ViewError`].
    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError>;

    /// The selected duties of one slot. A view with a journal reads no others.
    ///
    /// # Errors
    /// [`ViewError`].
    fn selected_duties(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(self.duties(slot)?.into_iter().filter(|record| selection.admits(record)).collect())
    }

    /// Lends each duty of one slot to `visitor`, with the times at which its operators were heard. The
    /// record's own `heard` and `rounds` may be empty.
    ///
    /// # Errors
    /// [`ViewError`].
    fn visit_duties(
        &self,
        slot: Slot,
        visitor: &mut dyn FnMut(&DutyRecord, &Heard),
    ) -> Result<(), ViewError> {
        self.duties(slot)?.iter().for_each(|record| visitor(record, &record.heard));
        Ok(())
    }

    /// Explanations of the duty failure reasons.
    fn reasons(&self) -> Reasons {
        Reasons::default()
    }

    /// How duties ended and how long their steps took, since the node started.
    fn figures(&self) -> Figures {
        Figures::default()
    }

    /// The peers.
    fn peers(&self) -> impl Future<Output = Peers> + Send {
        async { Peers::default() }
    }

    /// The node's p2p identity.
    fn identity(&self) -> Identity {
        Identity::default()
    }

    /// Current errors of the node's dependencies.
    fn problems(&self) -> Problems {
        Problems::default()
    }

    /// Every validator on the contract, in the order of their keys.
    fn registered(&self) -> Box<dyn Iterator<Item = RegisteredValidator> + Send> {
        Box::new(std::iter::empty())
    }

    /// The clusters of this node's validators, without their `committee`.
    fn clusters(&self) -> Vec<Cluster> {
        Vec::new()
    }

    /// The health of this node's committees.
    fn committees(&self) -> Arc<health::committee::Committees> {
        Arc::default()
    }

    /// What the owners of this node's validators cost, in any order.
    fn owners(&self) -> Vec<crate::Owner> {
        Vec::new()
    }

    /// Fetches the beacon chain's data on these keys, in order, or says why it failed.
    fn stakes(&self, _: &[PublicKeyBytes]) -> impl Future<Output = Result<Vec<Stake>, String>> + Send {
        async { Err("no beacon node available".to_owned()) }
    }

    /// Every operator on the contract, by id, without `duties` and `took_part`.
    fn operators(&self) -> Vec<Operator> {
        Vec::new()
    }

    /// The checkpoint source; `None` if serving is off.
    ///
    /// # Errors
    /// Why it is not ready.
    fn checkpoints(&self) -> Result<Option<Arc<dyn Checkpoints>>, String> {
        Ok(None)
    }

    /// Rewards store, once the chain is known.
    fn books(&self) -> Option<Books> {
        None
    }

    /// The rewards of one epoch; used if there are no [`Self::books`]. May read the disk.
    fn rewards(&self, epoch: Epoch, _: &RewardsQuery) -> Rewards {
        Rewards::unknown(epoch, 0, "this node does not track rewards".to_owned())
    }

    /// The newest epoch whose rewards were requested since startup.
    fn newest_rewards(&self) -> Option<(Epoch, Sums)> {
        None
    }

    /// The event log.
    fn events(&self) -> Option<&Events> {
        None
    }

    /// The counters of all components since startup.
    fn counters(&self) -> impl Future<Output = Counters> + Send {
        async { Counters::default() }
    }
}

/// A journal read failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the duty journal: {0}")]
pub struct ViewError(#[source] pub Box<dyn std::error::Error + Send + Sync>);
