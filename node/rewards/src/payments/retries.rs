//! When payments are looked up, and again if they are missing.
//!
//! **Bound**: a round ends after a slot, so that an execution client that hangs delays no other part. A payment is given up after [`CLAIM_EPOCHS`].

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
/// A payment is looked for in each of so many epochs, and then once in so many.
const EAGER_EPOCHS: u64 = 16;
/// On a chain with very short slots, what a round may take.
const LEAST_MILLIS: u64 = 3_000;

/// What was found, or why not, by the root of the beacon block.
pub(crate) type Outcomes = BTreeMap<Root, Result<Received, String>>;

impl Payments<'_> {
    /// Looks up those that `outcomes` lacks. False if the time ran out.
    pub(crate) async fn look_up(&self, claims: &[Claim], outcomes: &mut Outcomes) -> bool {
        let is_open = |claim: &&Claim| !outcomes.get(&claim.root).is_some_and(Result::is_ok);
        let open: Vec<_> = claims.iter().filter(is_open).collect();
        if open.is_empty() {
            return true;
        }
        self.pace.turn().await;
        let deadline = Instant::now() + Duration::from_millis(self.times.slot_millis.max(LEAST_MILLIS));
        for claim in open {
            let Ok(outcome) = timeout_at(deadline, Box::pin(self.received(claim))).await else {
                outcomes.insert(claim.root, Err("no execution client answered in time".to_owned()));
                return false;
            };
            outcomes.insert(claim.root, outcome.map_err(|error| format!("{error:#}")));
        }
        true
    }

    /// Enters what can be found by `now` of the payments that these epochs lack. After a start, all are due.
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
                if let Some(history) = history {
                    claim.owed = history.owed(self.times, claim.owner, claim.slot).and(&claim.owed);
                }
            }
            let mut outcomes = Outcomes::new();
            // Each takes a turn, and the next epoch's states do not wait.
            if asked < self.times.slots_per_epoch.div_ceil(2) {
                asked = if self.look_up(&claims, &mut outcomes).await { asked + 1 } else { u64::MAX };
            }
            if is_last || outcomes.values().any(Result::is_ok) {
                let books = books.clone();
                let amend = move || {
                    books.amend(epoch, |account| {
                        outcomes.iter().for_each(|(root, outcome)| account.settle(*root, outcome));
                        account.claims.retain(|_| !is_last);
                    })
                };
                failure = spawn_blocking(amend).await?.err().or(failure);
            }
        }
        failure.map_or(Ok(()), Err)
    }
}
