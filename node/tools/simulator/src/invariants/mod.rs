//! What must hold for honest operators in every history. The checks assume that traitors have signed whatever would do harm.
//!
//! They have their own rules for quorums, justification and slashing. Leaders, signing roots and the bounds of queues are the product's.

pub mod blocks;
pub mod consensus;
pub mod duplicate_instance;
pub mod exemption;
pub mod hearing;
pub mod instance;
pub mod ledger;
pub mod liveness;
pub mod payloads;
pub mod possible;
pub mod readiness;
pub mod repetition;
pub mod second_signer;
pub mod slashing;
pub mod verified;

use std::cell::RefCell;
use std::fmt;

use crate::executor::{Host, host};
use crate::injection::INJECTION;
use crate::world::now_ms;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Invariant {
    Agreement,
    NoEquivocation,
    Quorum,
    Justification,
    NoSlashing,
    Durability,
    ValidSignature,
    VerifiedHead,
    Bounds,
    Ledger,
    NoFalseBlame,
    Liveness,
    Blocks,
    Payloads,
    Readiness,
    NoPanic,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: Invariant,
    ms: u64,
    host: Host,
    what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} violated at {} ms, after an event of host {}: {}",
            self.invariant,
            self.ms,
            self.host + 1,
            self.what
        )
    }
}

thread_local! {
    /// The first violation of this thread's history, which ends it.
    pub static VIOLATION: RefCell<Option<Violation>> = const { RefCell::new(None) };
}

pub fn violate(invariant: Invariant, what: String) {
    if !INJECTION.get().checks(invariant) {
        return;
    }
    VIOLATION.with_borrow_mut(|first| {
        first.get_or_insert(Violation { invariant, ms: now_ms(), host: host(), what });
    });
}

macro_rules! require {
    ($holds:expr, $invariant:expr, $($what:tt)+) => {
        match $holds {
            true => {}
            false => crate::invariants::violate($invariant, format!($($what)+)),
        }
    };
}
pub(crate) use require;
