//! Keeps a move from crossing the fork Glamsterdam, which would leave validators removed and their new shares
//! useless.

use std::time::Duration;

use keyshares::Item;
use types::PublicKeyBytes;

use super::rehearsal::removal_batches;
use super::wait::HANDOVER_EPOCHS;
use super::{Holders, Move, Mover, holders};
use crate::chain::ChainError;
use crate::chain::history::History;
use crate::chain::layout::{self, SIGNING_TIME};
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
        let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
        let held = holders(&keys, history);
        let registering = if self.account == self.owner {
            registry.time_to_land(&self.signing, register::count_calls(registry, items).await?)
        } else {
            SIGNING_TIME
        };
        let within = registering
            .saturating_add(self.time_to_remove(&held, history))
            .saturating_add(self.time_to_wait(&keys, history));
        let taken = registry.must_take(register::layout_of(items), within).await;
        let is_removed = held.is_empty() && keys.iter().any(|key| history.claim(key).released.is_some());
        if is_removed && matches!(taken, Err(ChainError::Layout(_))) {
            registry.out.warn(format_args!("unless they run outside SSV, {STRANDED}"));
        }
        Ok(taken?)
    }

    /// Tells those who sign a removal until when it leaves time for the registration.
    pub(super) async fn tell_removal_deadline(&self, items: &[Item]) -> Result<()> {
        let expiry = self.registry.expiry(register::layout_of(items)).await.map_err(ChainError::from)?;
        if let Some(fork) = expiry {
            let last = fork.saturating_sub(SIGNING_TIME.saturating_add(self.longest_wait()).as_secs());
            self.registry.out.warn(format_args!(
                "reject the removal if it is not executed by {}: later, the validators would be offline until the fork \
                 Glamsterdam",
                layout::date(last)
            ));
        }
        Ok(())
    }

    /// How long the removals may take, if this run begins them.
    fn time_to_remove(&self, held: &Holders, history: &History) -> Duration {
        let Some(keys) = held.get(&self.account) else { return Duration::ZERO };
        let own = self.registry.time_to_land(&self.signing, removal_batches(keys, history));
        if held.len() > 1 { own.max(SIGNING_TIME) } else { own }
    }

    /// How long the wait for silence may take. After a recent removal it was counted already, and a refusal
    /// would only keep the validators offline.
    fn time_to_wait(&self, keys: &[PublicKeyBytes], history: &History) -> Duration {
        let rules = &self.registry.rules;
        let since = history.last_block.saturating_sub(HANDOVER_EPOCHS * rules.slots_per_epoch());
        let mut claims = keys.iter().map(|key| history.claim(key));
        if claims.all(|claim| claim.holder.is_none() && claim.released >= Some(since)) {
            return Duration::ZERO;
        }
        self.longest_wait()
    }

    fn longest_wait(&self) -> Duration {
        // A lower limit only means that the command is run again.
        let usual = Move::new(Funding::Nothing).max_epochs;
        layout::epochs(&self.registry.rules, self.how.max_epochs.max(usual).into())
    }
}
