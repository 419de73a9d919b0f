//! Events of the slashing brake: one when a slashing or a double vote engages it, one when it ends.

use types::{Address, Epoch, OperatorId, PublicKeyBytes};

use crate::event::Stored;
use crate::facts::{BrakeChange, Fact};
use crate::{EventLog, EventsError};

/// The brake that one slashing or double vote has engaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Brake {
    /// The owner that it stops.
    pub owner: Address,
    /// The validator that has caused it.
    pub validator: PublicKeyBytes,
    /// The epoch of its double vote; `None` if it was slashed.
    pub double_vote_epoch: Option<Epoch>,
    /// Its pause is over, or a person has released it.
    pub is_released: bool,
}

impl Brake {
    /// A validator is slashed once, but can vote twice in any epoch.
    fn name(&self, operator: OperatorId) -> String {
        let epoch = self.double_vote_epoch.map(|epoch| format!(":{epoch}")).unwrap_or_default();
        format!("{operator}:{:#x}:{}{epoch}", self.owner, self.validator)
    }
}

impl EventLog {
    /// Reports changes in this operator's slashing brakes.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_brakes(&self, operator: OperatorId, brakes: &[Brake]) -> Result<(), EventsError> {
        let named = brakes.iter().map(|one| (one.name(operator), one));
        self.update_states("brake", named, |transaction, name, one, reported: &mut usize| {
            let change = || BrakeChange {
                operator,
                owner: one.owner.into(),
                validator: one.validator,
                double_vote_epoch: one.double_vote_epoch.map(Epoch::get),
            };
            let released = one.is_released.then(|| Fact::BrakeReleased(change()));
            for fact in [Fact::BrakeEngaged(change())].into_iter().chain(released).skip(*reported) {
                transaction.append(&Stored::new(self.id(format_args!("{}:{name}", fact.kind())), &fact)?)?;
                *reported = reported.saturating_add(1);
            }
            Ok(())
        })
    }
}
