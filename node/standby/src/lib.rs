//! One operator on several machines, of which one signs. `decisions/0095-standby-groups.md` argues why nothing is signed twice.
//!
//! Safety is in `group` (what etcd holds), `term` (fenced writes) and `replica` (the takeover). The rest decides which machine should be active,
//! and may be wrong at the price of duties only.

mod clock_jumps;
mod election;
mod error;
mod etcd;
mod founding;
mod group;
mod machine;
mod member;
mod preferences;
mod replica;
mod term;

pub use election::Election;
pub use error::StandbyError;
pub use etcd::{Etcd, Tls};
pub use founding::{dissolve, found};
pub use group::{Group, GroupState, MachineReport};
pub use health::Fitness;
pub use machine::Machine;
pub use member::{Member, MemberStatus};

#[cfg(test)]
mod tests;
