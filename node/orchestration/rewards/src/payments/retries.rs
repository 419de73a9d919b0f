//! Schedules payment lookups and their retries.
//!
//! **Bound**: a round ends after one slot, so that a hanging execution client delays nothing else. A payment
//! is given up after [`CLAIM_EPOCHS`] epochs.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};
use types::{Epoch, Root};

use crate::Books;
use crate::payments::{Claim, Payments, Received};
use crate::roster::History;
use crate::schedule::blocking;

/// A day.
const CLAIM_EPOCHS: u64 = 256;
/// A lookup is retried every epoch for this many epochs, then at this interval.
const EAGER_EPOCHS: u64 = 16;
/// Minimum timeout of a round, for very short slots.
const MIN_ROUND_MILLIS: u64 = 3_000;

/// Each payment or lookup error, by beacon block root.
pub(crate) type Outcomes = BTreeMap<Root, Result<Received, String>>;

impl Payments<'_> {
    /// Looks up claims not yet resolved. Returns false on timeout.
    pub(crate) async fn look_up(&self, claims: &[Claim], outcomes: &mut Outcomes) -> bool {
        let is_open = |claim: &&Claim| !outcomes.get(&claim.root).is_some_and(Result::is_ok);
        let open: Vec<_> = claims.iter().filter(is_open).collect();
        if open.is_empty() {
            return true;
        }
        self.pace.wait_for_window().await;
        let deadline = Instant::now() + Duration::from_millis(self.times.slot_millis.max(MIN_ROUND_MILLIS));
        for claim in open {
            let Ok(outcome) = timeout_at(deadline, Box::pin(self.received(claim))).await else {
                outcomes.insert(claim.root, Err("no execution client responded in time".to_owned()));
                return false;
            };
            outcomes.insert(claim.root, outcome.map_err(|error| format!("{error:#}")));
        }
        true
    }

    /// Retries the missing payments of `epochs` that are due at `now`. At startup, all are due.
    pub(crate) async fn catch_up(
        &self,
        books: &Books,
        epochs: Vec<Epoch>,
        history: Option<&History>,
        now: Epoch,
        is_start: bool,
    ) -> anyhow::Result<()> {
        let (mut asked, mut failure) = (0, None);
        for epoch in epochs.into_iter().rev() {
            let age = now.get().saturating_sub(epoch.get());
            let is_last = age >= CLAIM_EPOCHS;
            let is_due = is_start || is_last || age <= EAGER_EPOCHS || age.is_multiple_of(EAGER_EPOCHS);
            if !is_due {
                continue;
            }
            let mut claims = match blocking(books, move |books| books.claims(epoch)).await {
                Ok(claims) => claims,
                Err(error) => {
                    failure = Some(error);
                    continue;
                }
            };
            for claim in claims.iter_mut().filter(|claim| !claim.owed.is_certain) {
                if let Some(history) = history.filter(|_| !books.days.is_retired(epoch.get())) {
                    claim.owed = history.owed(self.times, claim.owner, claim.slot).and(&claim.owed);
                }
            }
            let mut outcomes = Outcomes::new();
            // Limit the lookups: the next epoch's states expire soon.
            if asked < self.times.slots_per_epoch.div_ceil(2) {
                asked = if self.look_up(&claims, &mut outcomes).await { asked + 1 } else { u64::MAX };
            }
            if is_last || outcomes.values().any(Result::is_ok) {
                let books = books.clone();
                let amend = move || {
                    books.amend(epoch, |account| {
                        outcomes.iter().for_each(|(root, outcome)| account.record_payment(*root, outcome));
                        account.claims.retain(|_| !is_last);
                    })
                };
                failure = spawn_blocking(amend).await?.err().or(failure);
            }
        }
        failure.map_or(Ok(()), Err)
    }
}
