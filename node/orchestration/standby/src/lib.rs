//! One operator on several machines, of which one signs. `decisions/0095-standby-groups.md` argues why
//! nothing is signed twice.
//!
//! Safety rests on `group` (data in etcd), `term` (fenced writes) and `replica` (takeover). The rest picks
//! the active machine; a mistake there can only cost duties.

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
