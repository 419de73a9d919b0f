//! What a test of the simulator breaks on purpose in a history.

use std::cell::{Cell, RefCell};

use crate::edits::{DEFECTS, Defect};
use crate::invariants::Invariant;
use crate::scenario::Client;

thread_local! {
    /// That of this thread's history.
    pub static INJECTION: Cell<Injection> = const { Cell::new(Injection::NONE) };
    /// The software of its hosts. The product asks for it while the world is borrowed.
    pub static CLIENTS: RefCell<Vec<Client>> = const { RefCell::new(Vec::new()) };
}

/// Each once, in the order of [`DEFECTS`].
pub fn defects() -> impl Iterator<Item = &'static Defect> {
    DEFECTS.chunk_by(|one, other| one.name == other.name).filter_map(<[_]>::first)
}

#[derive(Clone, Copy)]
pub struct Injection {
    /// One bit for each place in [`DEFECTS`].
    defects: u128,
    /// Violations of other invariants, but for a panic, are ignored, so that the history goes on until this one breaks.
    only: Option<Invariant>,
}

impl Injection {
    pub const NONE: Self = Self { defects: 0, only: None };

    pub fn of(names: &[&str]) -> Self {
        assert!(
            names.iter().all(|name| DEFECTS.iter().any(|it| it.name == *name)),
            "a defect of {names:?} is gone"
        );
        let places = DEFECTS.iter().enumerate().filter(|(_, defect)| names.contains(&defect.name));
        Self { defects: places.fold(0, |bits, (place, _)| bits | 1 << place), only: None }
    }

    pub const fn checking_only(self, invariant: Invariant) -> Self {
        Self { only: Some(invariant), ..self }
    }

    pub const fn has(self, place: usize) -> bool {
        self.defects & 1 << place != 0
    }

    pub fn checks(self, invariant: Invariant) -> bool {
        self.only.is_none_or(|only| [only, Invariant::NoPanic].contains(&invariant))
    }
}
