//! Notices an operator whom Gloas costs its relays: from that fork on, a beacon node asks only those that
//! `proposals.builders` lists.

use beacon::RelayState;
use health::Reason;
use parking_lot::Mutex;
use types::rules::BeaconSpec;
use types::{BeaconFork, Epoch};

use crate::config::ProposalsSection;

/// How long before the fork the cause appears: a committee needs time to agree on the list.
const NOTICE_SECONDS: u64 = 7 * 86_400;

/// Whether these settings want builders' blocks, and list no builder.
#[must_use]
pub fn lacks_builders(proposals: &ProposalsSection) -> bool {
    proposals.builder && proposals.builder_boost_factor > 0 && proposals.all_builders().next().is_none()
}

/// The start of Gloas, if that is at most a week after `now`. Both are in Unix seconds.
#[must_use]
pub fn near_gloas(chain: &BeaconSpec, now: u64) -> Option<u64> {
    let epoch = chain.forks.epoch_of(BeaconFork::Gloas).filter(|epoch| *epoch != Epoch::FAR_FUTURE)?;
    let epoch_seconds = chain.seconds_per_slot.saturating_mul(chain.preset.slots_per_epoch());
    let start = chain.genesis.genesis_time.saturating_add(epoch.get().saturating_mul(epoch_seconds));
    (start <= now.saturating_add(NOTICE_SECONDS)).then_some(start)
}

/// The running node's watch for the cause.
pub struct UnlistedRelays {
    lacks_builders: bool,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// It outlasts the relay's state, which is unknown from Gloas on, and between builders' blocks with some
    /// clients.
    has_relay: bool,
    is_logged: bool,
}

impl UnlistedRelays {
    pub(crate) fn new(lacks_builders: bool) -> Self {
        Self { lacks_builders, seen: Mutex::default() }
    }

    /// The relays that Gloas would take away.
    pub(crate) fn at_stake(&self, relays: impl Iterator<Item = RelayState>) -> Vec<RelayState> {
        relays.filter(|_| self.lacks_builders).collect()
    }

    /// The cause, given the state of each beacon node's relay. Logs it when it appears.
    pub(crate) fn reason(&self, relays: &[RelayState], chain: &BeaconSpec, now: u64) -> Option<Reason> {
        let mut seen = self.seen.lock();
        seen.has_relay |= relays.contains(&RelayState::Working);
        seen.has_relay &= relays.iter().any(|relay| *relay != RelayState::None);
        let is_so = self.lacks_builders && seen.has_relay && near_gloas(chain, now).is_some();
        let was_logged = std::mem::replace(&mut seen.is_logged, is_so);
        let reason = is_so.then_some(Reason::BuildersMissing)?;
        if !was_logged {
            tracing::warn!(cause = %reason.code(), "{reason}; list your relays there, see MEV.md");
        }
        Some(reason)
    }
}

#[cfg(test)]
mod tests {
    use test_support::rules::{chain_rules, mainnet};

    use super::*;

    const GENESIS: u64 = 1_606_824_023;
    const GLOAS: u64 = GENESIS + 10_000 * 384;

    #[test]
    fn a_relay_that_has_worked_is_missed_from_a_week_before_gloas_until_it_is_removed() {
        use RelayState::{Unknown, Working};
        let chain = chain_rules(mainnet(), GENESIS, types::Root::ZERO, &[1, 2, 3, 4, 5, 6, 10_000], &[]);
        let watch = UnlistedRelays::new(true);
        let is_missed = |relays: &[RelayState], now| watch.reason(relays, &chain.beacon, now).is_some();
        assert!(!is_missed(&[Unknown], GLOAS));
        assert!(!is_missed(&[RelayState::None, Working], GLOAS - NOTICE_SECONDS - 1));
        assert!(is_missed(&[RelayState::None, Working], GLOAS - NOTICE_SECONDS));
        assert!(is_missed(&[Unknown, Unknown], GLOAS + NOTICE_SECONDS));
        assert!(!is_missed(&[RelayState::None], GLOAS - 1));
        assert_eq!(UnlistedRelays::new(false).reason(&[Working], &chain.beacon, GLOAS), None);
        let without = chain_rules(mainnet(), GENESIS, types::Root::ZERO, &[1, 2, 3, 4, 5, 6], &[]);
        assert_eq!(watch.reason(&[Working], &without.beacon, GLOAS), None);
    }
}
