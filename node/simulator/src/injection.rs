//! What a test of the simulator breaks on purpose in a history.

use std::cell::Cell;

use crate::edits::DEFECTS;
use crate::invariants::Invariant;

thread_local! {
    /// That of this thread's history.
    pub static INJECTION: Cell<Injection> = const { Cell::new(Injection::NONE) };
}

#[derive(Clone, Copy)]
pub struct Injection {
    /// One bit for each place in [`DEFECTS`].
    defects: u128,
    /// Violations of other invariants are ignored, so that the history goes on until this one breaks.
    only: Option<Invariant>,
}

impl Injection {
    pub const NONE: Self = Self { defects: 0, only: None };

    pub fn of(names: &[&str]) -> Self {
        let place = |name: &&str| DEFECTS.iter().position(|it| it.name == *name).expect("a defect's name");
        Self { defects: names.iter().map(place).fold(0, |bits, place| bits | 1 << place), only: None }
    }

    pub const fn checking_only(self, invariant: Invariant) -> Self {
        Self { only: Some(invariant), ..self }
    }

    pub const fn has(self, place: usize) -> bool {
        self.defects & 1 << place != 0
    }

    pub fn checks(self, invariant: Invariant) -> bool {
        self.only.is_none_or(|only| only == invariant)
    }
}
