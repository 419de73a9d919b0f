//! Every deadline and wait that follows the slot, by name and fork. No other file divides a slot.
//!
//! | In a slot of 12 s | Before Gloas | From Gloas on |
//! |---|--:|--:|
//! | the block is requested, at the latest | 2 s | 1 s |
//! | the wait for a better block ends | 2.5 s | 1.5 s |
//! | a silent beacon node is asked for a local block | 3 s | 2 s |
//! | **attestations and sync committee messages are due** | 4 s | 3 s |
//! | **the payload is due** | | 6 s |
//! | **aggregates and contributions are due** | 8 s | 6 s |
//! | **payload attestations are due** | | 9 s |
//! | background work begins | 10 s | 10 s |
//!
//! The waits fit into Gloas's three seconds, as `timetable/tests.rs` computes from the entries:
//!
//! | | At worst | Of which |
//! |---|--:|---|
//! | a block | 2.4 s | the best block 1.5, four hops 0.4, propagation 0.5 |
//! | a local block after a silent builder, signed | 2.9 s | asked at 2, built 0.5, four hops 0.4 |
//! | an attestation, from its block's arrival | 1.35 s | the best data 0.5, four hops 0.4, batches 0.45 |
//!
//! The second row is a last resort: it leaves only 0.1 s for propagation. And a beacon node gets a whole
//! round to answer, so with the longest delay that block is signed at 3.4 s, too late.
//!
//! The entries are in [`duties`], [`requests`] and [`background`], and the rounds of consensus in [`rounds`].
//! Each is in milliseconds of a 12 s slot, and scales with the slot. One that ends in `_at`, `_due`, `_from`
//! or `_until` counts from the start of the slot; the others are lengths.
//!
//! # What is assumed of other clients
//!
//! | Client | Assumption | Entry |
//! |---|---|---|
//! | Go node 2.5.0 to 3.0.0-unstable.1 | a block's round lasts 1.5 s in every fork | `peer_block_round` |
//! | | its first round begins when it has its own block | |
//! | Anchor 1.4.0 to 1.5.0-rc.1 | the same | `peer_block_round` |
//! | both | other rounds last 2 s, and count from when the duty is due | [`RoundTimeouts`] |
//! | beacon nodes | the deadlines of the specification, which `doctor` checks | [`Timetable::due_of_key`] |
//!
//! Earlier versions of both have rounds of 2 s for blocks too, as have later ones with their legacy setting.

/// Declares entries of the [`Timetable`], each as a method. A row is `name = milliseconds of a 12 s slot;`,
/// or a list of those. After a comma may follow:
/// * `gloas N`: the value from Gloas on. The method then takes the fork.
/// * `min N`, `max N`: limits in real milliseconds, for chains with other slots.
/// * `fixed`: the same on every chain.
macro_rules! entries {
    ($($(#[$doc:meta])+ $name:ident = $millis:tt $(, $rule:ident $($limit:literal)?)*;)+) => {
        impl super::Timetable {
            $(entries!(@row [$(#[$doc])+ #[must_use]] $name $millis $($rule $($limit)?)*);)+
        }
    };
    (@row [$($head:tt)+] $name:ident [$($millis:literal),+]) => {
        $($head)+
        pub fn $name(self) -> [std::time::Duration; [$($millis),+].len()] {
            [$(self.scaled($millis)),+]
        }
    };
    (@row [$($head:tt)+] $name:ident $millis:literal fixed) => {
        $($head)+
        pub fn $name(self) -> std::time::Duration {
            std::time::Duration::from_millis($millis)
        }
    };
    (@row [$($head:tt)+] $name:ident $millis:literal gloas $gloas:literal) => {
        $($head)+
        pub fn $name(self, fork: crate::beacon::BeaconFork) -> std::time::Duration {
            self.scaled(if fork.is_gloas() { $gloas } else { $millis })
        }
    };
    (@row [$($head:tt)+] $name:ident $millis:literal $(min $min:literal)? $(max $max:literal)?) => {
        $($head)+
        pub fn $name(self) -> std::time::Duration {
            self.scaled($millis)
                $(.max(std::time::Duration::from_millis($min)))?
                $(.min(std::time::Duration::from_millis($max)))?
        }
    };
}

mod background;
mod duties;
mod requests;
mod rounds;
#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::beacon::BeaconFork;

pub use rounds::RoundTimeouts;

/// The deadlines and waits of a chain. Get it from [`super::NetworkRules::times`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timetable {
    slot_millis: u64,
}

impl Timetable {
    /// The public networks' timetable, in whose slot the entries are written.
    pub const PUBLIC: Self = Self { slot_millis: 12_000 };

    /// The timetable of a chain whose slots have this length.
    #[must_use]
    pub fn new(slot: Duration) -> Self {
        Self { slot_millis: whole_millis(slot) }
    }

    /// The length of a slot.
    #[must_use]
    pub const fn slot(self) -> Duration {
        Duration::from_millis(self.slot_millis)
    }

    /// Capstan's deadline for this key of a beacon node's configuration; `None` if Capstan has no such duty.
    #[must_use]
    pub fn due_of_key(self, key: &str) -> Option<Duration> {
        let (name, fork) =
            key.strip_suffix("_GLOAS").map_or((key, BeaconFork::Fulu), |name| (name, BeaconFork::Gloas));
        match name {
            "ATTESTATION_DUE_BPS" | "SYNC_MESSAGE_DUE_BPS" => Some(self.votes_due(fork)),
            "AGGREGATE_DUE_BPS" | "CONTRIBUTION_DUE_BPS" => Some(self.aggregates_due(fork)),
            "PAYLOAD_DUE_BPS" => Some(self.payload_due()),
            "PAYLOAD_ATTESTATION_DUE_BPS" => Some(self.payload_votes_due()),
            _ => None,
        }
    }

    /// The time that a value of such a key stands for: ten thousandths of a slot.
    #[must_use]
    pub const fn of_basis_points(self, points: u64) -> Duration {
        Duration::from_millis(self.slot_millis.saturating_mul(points) / 10_000)
    }

    const fn scaled(self, millis: u64) -> Duration {
        Duration::from_millis(self.slot_millis.saturating_mul(millis) / Self::PUBLIC.slot_millis)
    }
}

impl super::NetworkRules {
    /// The network's deadlines and waits.
    #[must_use]
    pub const fn times(&self) -> Timetable {
        Timetable { slot_millis: self.slot_millis() }
    }
}

/// A time in whole milliseconds, for sums with Unix milliseconds.
#[must_use]
pub fn whole_millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
