//! What consensus will be about, from the own beacon nodes: blocks, aggregates and contributions.
//!
//! * A block is asked for after the configured delay, and again in the first half of the slot: one that comes later is decided too late. Which of a local and a
//!   builder's block it is, is the beacon node's choice by the configured boost. When no block is there after [`patience`], a local one is
//!   asked for beside it, and the first that comes is proposed: no relay costs more than that.
//! * Aggregates are asked for at two thirds of the slot: then the votes are there. They are of the data that the committee voted for, and if it
//!   has not decided yet, of what the own beacon node gives. Votes of the committee that are still under way are waited for. A contribution is of
//!   the head of the same data. What cannot be had is left out.

use std::time::Duration;

use beacon::{BeaconError, ProducedBlock};
use duty::runner::{Aggregate, Fetch, Fetched};
use futures::future::{Either, join_all, select};
use tokio::sync::oneshot;
use tokio::time::timeout;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::{AnyContribution, AttestationData};
use types::{CommitteeIndex, Root, RunnerRole, SignatureBytes, Slot, TreeHash};

use crate::clock::unix_millis;
use crate::committee::cast_votes::{CastVote, CastVotes};
use crate::committee::context::Context;
use crate::committee::deadlines;
use crate::committee::proposals::LOCAL;
use crate::committee::views::Note;

/// How long to wait before a block is asked for again.
const RETRY: Duration = Duration::from_millis(100);

/// The part of a slot for which aggregates wait for the committee's own votes: 3 s of 12 s.
const VOTES_PATIENCE: u64 = 4;
/// The same where contributions wait with them, which must reach the next slot's block: 1 s of 12 s.
const SYNC_PATIENCE: u64 = 12;

/// Asks; `None` if no beacon node gave anything in time.
pub(crate) async fn fetch(
    context: &Context,
    role: RunnerRole,
    question: Fetch,
    cast_votes: &CastVotes,
    note: &Note<'_>,
) -> Option<Fetched> {
    match question {
        Fetch::Block { slot, randao_reveal } => block(context, slot, randao_reveal, note).await,
        Fetch::Aggregates { slot, committees, subcommittees } => {
            let clock = &context.clock;
            let due = deadlines::due_millis(clock.rules(), role, slot);
            let due = clock.start_of(slot).saturating_add(due);
            clock.sleep_until(due).await;
            if !committees.is_empty() {
                let part = if subcommittees.is_empty() { VOTES_PATIENCE } else { SYNC_PATIENCE };
                let patience = clock.rules().network.slot_millis() / part;
                let last = Duration::from_millis(due.saturating_add(patience).saturating_sub(unix_millis()));
                // Without them the others' votes are aggregated.
                let _ = timeout(last, cast_votes.ended(slot)).await;
            }
            aggregates(context, slot, (&committees, &subcommittees), cast_votes.of(slot), note).await
        }
    }
}

async fn block(context: &Context, slot: Slot, randao: SignatureBytes, note: &Note<'_>) -> Option<Fetched> {
    let clock = &context.clock;
    // Beyond that the slot's votes would be for the block before.
    let delay = context.proposals.delay_millis.min(clock.rules().network.slot_millis() / 6);
    clock.sleep_until(clock.start_of(slot).saturating_add(delay)).await;
    let last = clock.start_of(slot).saturating_add(clock.rules().network.slot_millis() / 2);
    while unix_millis() < last {
        match ask_for_block(context, slot, randao).await {
            Ok(ProducedBlock { proposal, payload, node }) => {
                tracing::debug!(%slot, %node, blinded = proposal.is_blinded(), "a block to propose");
                let block = Box::new(proposal);
                return Some(match payload {
                    Some(payload) => Fetched::SelfBuilt(block, payload),
                    None => Fetched::Block(block),
                });
            }
            Err(error) => {
                note(&error.to_string());
                tracing::warn!(%slot, %error, "no block yet");
            }
        }
        tokio::time::sleep(RETRY).await;
    }
    None
}

/// What the own beacon node saw of the payload of a slot, asked for when votes on it are due, and once for all who vote: `None` inside when it
/// saw no block, outside when no node answered before the slot was over.
pub(crate) async fn observe(
    context: &Context,
    slot: Slot,
    note: &Note<'_>,
) -> Option<Option<PayloadAttestationData>> {
    let clock = &context.clock;
    let due = clock.rules().network.payload_votes_due_millis();
    clock.sleep_until(clock.start_of(slot).saturating_add(due)).await;
    while unix_millis() < clock.start_of(slot.next()) {
        let ask = context.beacon.payload_attestation_data(slot);
        match context.observations.get(slot, ask).await {
            Ok(seen) => return Some(seen),
            Err(error) => {
                note(&error.to_string());
                tracing::warn!(%slot, %error, "no answer about the payload yet");
            }
        }
        tokio::time::sleep(RETRY).await;
    }
    None
}

/// How long a builder's block is waited for before a local one is asked for: half of what lies between the start of a slot and its votes.
fn patience(slot_millis: u64) -> Duration {
    Duration::from_millis(slot_millis / 6)
}

async fn ask_for_block(
    context: &Context,
    slot: Slot,
    randao: SignatureBytes,
) -> Result<ProducedBlock, BeaconError> {
    let settings = &context.proposals;
    let ask = |boost| context.beacon.produce_block(slot, randao, settings.graffiti, boost, None);
    let boost = settings.boost();
    if boost == LOCAL {
        return ask(LOCAL).await;
    }
    let patience = patience(context.clock.rules().network.slot_millis());
    in_time(ask(boost), patience, || {
        tracing::debug!(%slot, "no block in time: a local one is asked for");
        ask(LOCAL)
    })
    .await
}

/// The first good answer: of `best`, or of `other`, which is asked once, when `best` has failed or `patience` is over.
async fn in_time<T, E, F: Future<Output = Result<T, E>>>(
    best: impl Future<Output = Result<T, E>>,
    patience: Duration,
    other: impl FnOnce() -> F,
) -> Result<T, E> {
    let (fail, failed) = oneshot::channel::<()>();
    let best = std::pin::pin!(best);
    let late = std::pin::pin!(async {
        let _ = timeout(patience, failed).await;
        other().await
    });
    match select(best, late).await {
        Either::Left((Ok(answer), _)) | Either::Right((Ok(answer), _)) => Ok(answer),
        Either::Left((Err(_), late)) => {
            drop(fail);
            late.await
        }
        Either::Right((Err(_), best)) => best.await,
    }
}

pub(crate) async fn aggregates(
    context: &Context,
    slot: Slot,
    (committees, subcommittees): (&[CommitteeIndex], &[u64]),
    cast: Option<CastVote>,
    note: &Note<'_>,
) -> Option<Fetched> {
    let decided = match cast {
        Some(CastVote { attestation: Some(data), head }) => Some((data, head)),
        Some(CastVote { attestation: None, head }) if committees.is_empty() => {
            Some((AttestationData::default(), head))
        }
        Some(_) | None => None,
    };
    let wanted = (committees, subcommittees);
    if let Some((data, head)) = decided
        && let Some(found) = aggregates_of(context, slot, wanted, (&data, head), note).await
    {
        return Some(found);
    }
    // The committee may have decided on a head that nobody else knows: then the others' votes are aggregated.
    let data = context.views.data(slot, None, note).await?;
    aggregates_of(context, slot, wanted, (&data, data.beacon_block_root), note).await
}

/// The aggregates of one vote, as far as the beacon node has them.
async fn aggregates_of(
    context: &Context,
    slot: Slot,
    (committees, subcommittees): (&[CommitteeIndex], &[u64]),
    (data, head): (&AttestationData, Root),
    note: &Note<'_>,
) -> Option<Fetched> {
    let aggregates = join_all(committees.iter().map(|committee| aggregate(context, data, *committee, note)));
    let contributions = join_all(
        subcommittees.iter().map(|subcommittee| contribution(context, (slot, head), *subcommittee, note)),
    );
    let (aggregates, contributions) = tokio::join!(aggregates, contributions);
    let aggregates: Vec<_> = aggregates.into_iter().flatten().collect();
    let contributions: Vec<_> = contributions.into_iter().flatten().collect();
    let nothing = aggregates.is_empty() && contributions.is_empty();
    (!nothing).then_some(Fetched::Aggregates { aggregates, contributions })
}

async fn aggregate(
    context: &Context,
    data: &AttestationData,
    committee: CommitteeIndex,
    note: &Note<'_>,
) -> Option<(CommitteeIndex, Aggregate)> {
    let rules = context.clock.rules();
    let fork = rules.beacon.fork_at(rules.network.epoch_of(data.slot));
    let index = match (fork.is_gloas(), fork.has_electra_attestations()) {
        (true, _) => data.index,
        (false, true) => CommitteeIndex(0),
        (false, false) => committee,
    };
    let root = AttestationData { index, ..*data }.tree_hash_root();
    let ask = context.beacon.aggregate(data.slot, fork, root, committee);
    match context.given_aggregates.get((root, committee), ask).await {
        Ok(beacon::Aggregate::Phase0(aggregate)) => Some((committee, Aggregate::Phase0(aggregate))),
        Ok(beacon::Aggregate::Electra(aggregate)) => Some((committee, Aggregate::Electra(aggregate))),
        Err(error) => {
            note(&error.to_string());
            tracing::warn!(slot = %data.slot, %committee, %error, "no aggregate");
            None
        }
    }
}

async fn contribution(
    context: &Context,
    (slot, head): (Slot, Root),
    subcommittee: u64,
    note: &Note<'_>,
) -> Option<AnyContribution> {
    let question = (slot, head, subcommittee);
    let ask = context.beacon.contribution(slot, subcommittee, head);
    match context.given_contributions.get(question, ask).await {
        Ok(contribution) => Some(contribution),
        Err(error) => {
            note(&error.to_string());
            tracing::warn!(%slot, subcommittee, %error, "no contribution");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::future::{pending, ready};

    type Answer = Result<&'static str, &'static str>;

    async fn first(best: impl Future<Output = Answer>, other: Answer) -> Answer {
        in_time(best, Duration::ZERO, || ready(other)).await
    }

    #[tokio::test]
    async fn no_relay_is_waited_for_beyond_patience_and_none_is_needed() {
        assert_eq!(first(ready(Ok("builder's")), Ok("local")).await, Ok("builder's"));
        assert_eq!(first(pending(), Ok("local")).await, Ok("local"), "a relay that is silent");
        assert_eq!(first(ready(Err("garbage")), Ok("local")).await, Ok("local"));
        assert_eq!(first(ready(Err("garbage")), Err("no")).await, Err("no"));
        let (tell, told) = tokio::sync::oneshot::channel();
        let slow = async { told.await.unwrap_or(Err("gone")) };
        let (answer, ()) = tokio::join!(first(slow, Err("no local one")), async {
            tokio::task::yield_now().await;
            tell.send(Ok("builder's")).unwrap();
        });
        assert_eq!(answer, Ok("builder's"), "late, but all there is");
    }

    #[tokio::test]
    async fn a_local_block_that_is_asked_for_already_is_not_asked_for_again() {
        let (fail, failed) = tokio::sync::oneshot::channel::<()>();
        let (give, given) = tokio::sync::oneshot::channel();
        let (fail, given, asked) = (Cell::new(Some(fail)), Cell::new(Some(given)), Cell::new(0));
        // The builder's answer fails when the local block is under way, and that one comes then.
        let best = async {
            assert!(failed.await.is_err() && give.send(Ok("local")).is_ok());
            Err("garbage")
        };
        let other = || {
            asked.set(asked.get() + 1);
            drop(fail.take());
            let given = given.take();
            async move { given.ok_or("asked again")?.await.unwrap_or(Err("gone")) }
        };
        let answer = in_time(best, Duration::ZERO, other).await;
        assert_eq!((answer, asked.get()), (Ok("local"), 1));
    }
}
