//! One message just inside and one just outside of every rule.

mod address;
mod consensus;
mod envelope;
mod fork;
mod gloas;
mod inventory;
mod lag;
mod page;
mod parity;
mod partial;
mod repetition;
mod robust;
mod state;
mod versions;
mod world;
