//! Events of the slashing brake: one when a slashing engages it, one when it ends.

use types::{Address, OperatorId, PublicKeyBytes};

use crate::event::Stored;
use crate::facts::{BrakeChange, Fact};
use crate::{EventLog, EventsError};

/// The brake that one slashing has engaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Brake {
    /// The owner that it stops.
    pub owner: Address,
    /// The validator that was slashed.
    pub validator: PublicKeyBytes,
    /// Its pause is over, or a person has released it.
    pub is_released: bool,
}

impl EventLog {
    /// Reports changes in this operator's slashing brakes.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_brakes(&self, operator: OperatorId, brakes: &[Brake]) -> Result<(), EventsError> {
        let named = brakes.iter().map(|one| (format!("{operator}:{:#x}:{}", one.owner, one.validator), one));
        self.update_states("brake", named, |transaction, name, one, reported: &mut usize| {
            let change = || BrakeChange { operator, owner: one.owner.into(), validator: one.validator };
            let released = one.is_released.then(|| Fact::BrakeReleased(change()));
            for fact in [Fact::BrakeEngaged(change())].into_iter().chain(released).skip(*reported) {
                transaction.append(&Stored::new(self.id(format_args!("{}:{name}", fact.kind())), &fact)?)?;
                *reported = reported.saturating_add(1);
            }
            Ok(())
        })
    }
}
