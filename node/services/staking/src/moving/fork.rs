//! Keeps a move from crossing the fork Glamsterdam, or one that this version does not know. Either would
//! leave validators removed and their new shares useless.

use std::time::Duration;

use health::Outdated;
use keyshares::Item;
use types::PublicKeyBytes;

use super::rehearsal::removal_batches;
use super::wait::HANDOVER_EPOCHS;
use super::{Holders, Move, Mover, holders};
use crate::chain::ChainError;
use crate::chain::history::History;
use crate::chain::layout::{self, SIGNING_TIME, URGENT_SIGNING_TIME};
use crate::{Funding, Result, register};

/// For validators that have lost their signer when their shares are refused.
pub(super) const STRANDED: &str = "the validators are offline until the move is complete: as soon as nodes take \
     new shares, make them, and run this command with their file";

impl Mover<'_> {
    /// Fails unless nodes take these shares whenever the move may come to register them.
    pub(super) async fn must_end_before_fork(&self, items: &[Item], history: &History) -> Result<()> {
        if items.is_empty() {
            return Ok(());
        }
        let registry = self.registry;
        let layout = register::layout_of(items);
        let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
        let held = holders(&keys, history);
        let calls = register::count_calls(registry, items).await?;
        let within = self
            .time_to_register(calls, SIGNING_TIME)
            .saturating_add(self.time_to_remove(&held, history))
            .saturating_add(self.longest_wait());
        let mut taken = registry.must_take(layout, within).await;
        // The margin keeps a move from beginning too late. Once the validators are offline, it would only
        // keep them so.
        if matches!(taken, Err(ChainError::Layout(_)))
            && held.is_empty()
            && self.are_stranded(&keys, history).await?
        {
            taken = registry.must_take(layout, self.time_to_register(calls, URGENT_SIGNING_TIME)).await;
            if matches!(taken, Err(ChainError::Layout(_))) {
                registry.out.warn(STRANDED);
            }
        }
        Ok(taken?)
    }

    /// Tells those who sign a removal until when it leaves time for the registration, and returns that time.
    pub(super) async fn tell_removal_deadline(&self, items: &[Item]) -> Result<Option<u64>> {
        let Some(fork) = self.registry.expiry(register::layout_of(items)).await? else { return Ok(None) };
        let last = fork.saturating_sub(SIGNING_TIME.saturating_add(self.longest_wait()).as_secs());
        self.registry.out.warn(format_args!(
            "reject the removal if it is not executed by {}: later, the validators may be offline until the fork \
             Glamsterdam",
            layout::date(last)
        ));
        Ok(Some(last))
    }

    /// Fails if this version is out of date, unless the validators are offline already: a false sign would
    /// keep them so.
    pub(super) async fn must_be_up_to_date(&self, items: &[Item], history: &History) -> Result<()> {
        if items.is_empty() {
            return Ok(());
        }
        let Err(error) = self.registry.must_be_up_to_date().await else { return Ok(()) };
        let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
        if !holders(&keys, history).is_empty() || !self.are_stranded(&keys, history).await? {
            return Err(error.into());
        }
        let why = if let ChainError::OutOfDate(signs) = &error {
            Outdated::sentence(signs)
        } else {
            error.to_string()
        };
        self.registry.out.warn(format_args!(
            "{why}. The move goes on, since its validators are offline: check afterwards that they attest"
        ));
        Ok(())
    }

    /// Whether these validators, which nobody holds, were all removed and have had no signer since.
    pub(super) async fn are_stranded(&self, keys: &[PublicKeyBytes], history: &History) -> Result<bool> {
        let Some(first_removal) = keys.iter().map(|key| history.claim(key).released).min().flatten() else {
            return Ok(false);
        };
        let registry = self.registry;
        let since = history.last_block.saturating_sub(HANDOVER_EPOCHS * registry.rules.slots_per_epoch());
        Ok(first_removal >= since || registry.recently_live(self.beacon, keys).await?.is_empty())
    }

    /// How long so many registration calls may take. `unsent` is the time for calls that others sign.
    fn time_to_register(&self, calls: usize, unsent: Duration) -> Duration {
        if self.account == self.owner {
            self.registry.time_to_land(&self.signing, calls, unsent)
        } else {
            unsent
        }
    }

    /// How long the removals may take, if this run begins them.
    fn time_to_remove(&self, held: &Holders, history: &History) -> Duration {
        let Some(keys) = held.get(&self.account) else { return Duration::ZERO };
        let own = self.registry.time_to_land(&self.signing, removal_batches(keys, history), SIGNING_TIME);
        if held.len() > 1 { own.max(SIGNING_TIME) } else { own }
    }

    /// How long the wait for silence may take.
    fn longest_wait(&self) -> Duration {
        // A lower limit only means that the command is run again.
        let usual = Move::new(Funding::Nothing).max_epochs;
        layout::epochs(&self.registry.rules, self.how.max_epochs.max(usual).into())
    }
}
