//! What consensus will be about, from the own beacon nodes: blocks, aggregates and contributions.
//!
//! * A block is asked for after the configured delay, and after a failure again in the first half of the slot: one that comes later is decided too late.
//!   The best of all beacon nodes is taken, at the times of [`BlockTimes`]. No attempt begins once the committee has decided: a beacon
//!   node that has the block of a slot refuses to build another, and would be taken for broken. An attempt that has begun goes on, so that its
//!   offers are recorded. A node whose block pays a stranger is told the fee recipient again, and asked once more.
//! * Aggregates are asked for at two thirds of the slot: then the votes are there. They are of the data that the committee voted for, and if it
//!   has not decided yet, of what the own beacon node gives. Votes of the committee that are still under way are waited for. A contribution is of
//!   the head of the same data. What cannot be had is left out.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use beacon::{BlockRequest, ProducedBlock};
use duty::Warning;
use duty::runner::{Aggregate, Fetch, Fetched};
use futures::future::join_all;
use tokio::time::{Instant, timeout};
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::{AnyContribution, AttestationData};
use types::{Address, CommitteeIndex, Root, RunnerRole, SignatureBytes, Slot, TreeHash, ValidatorIndex};

use crate::clock::unix_millis;
use crate::committee::attestations::data::ErrorRecorder;
use crate::committee::attestations::decided::{DecidedAttestation, DecidedAttestations};
use crate::committee::blocks::check::BlockSummary;
use crate::committee::blocks::record::note_offers;
use crate::committee::blocks::request_times::BlockTimes;
use crate::committee::blocks::round_times::RoundTimes;
use crate::committee::context::Context;
use crate::committee::duties::deadlines;
use crate::committee::duties::run::warn;
use crate::ledger::scope::Scope;
use crate::state::directory::OwnValidator;

/// How long to wait before a block is asked for again.
const RETRY: Duration = Duration::from_millis(100);

/// The part of a slot for which aggregates wait for the committee's own votes: 3 s of 12 s.
const VOTES_PATIENCE: u64 = 4;
/// The same where contributions wait with them, which must reach the next slot's block: 1 s of 12 s.
const SYNC_PATIENCE: u64 = 12;

/// How the task that asks for a block stays in touch with its duty.
pub(crate) struct Asking<'a> {
    pub is_decided: &'a AtomicBool,
    /// Set while this operator leads the first round, and the leader of the second has not been heard.
    pub is_only_leader: &'a AtomicBool,
    /// Called when a block has come and is asked for again.
    pub on_again: &'a (dyn Fn() + Sync),
}

/// Asks; `None` if no beacon node gave anything in time. A block is for the validator `own`.
pub(crate) async fn fetch(
    context: &Context,
    role: RunnerRole,
    (scope, own): (Scope, Option<&OwnValidator>),
    question: Fetch,
    decided: &DecidedAttestations,
    asking: Asking<'_>,
    note: &ErrorRecorder<'_>,
) -> Option<Fetched> {
    match question {
        Fetch::Block { slot, randao_reveal } => {
            paying_block(context, (scope, own), (slot, randao_reveal), asking, note).await
        }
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
                let _ = timeout(last, decided.ended(slot)).await;
            }
            let asking = aggregates(context, slot, (&committees, &subcommittees), decided.of(slot), note);
            context.time_beacon_request(scope, Box::pin(asking)).await
        }
    }
}

/// A block for `own`. If the first pays a stranger, the beacon nodes are told the fee recipient and asked again, unless that would come too late.
async fn paying_block(
    context: &Context,
    (scope, own): (Scope, Option<&OwnValidator>),
    (slot, randao): (Slot, SignatureBytes),
    Asking { is_decided, is_only_leader, on_again }: Asking<'_>,
    note: &ErrorRecorder<'_>,
) -> Option<Fetched> {
    let (rules, began) = (context.clock.rules(), context.millis_into(slot));
    let ask = || block(context, (scope, own.map(|own| own.fee_recipient)), (slot, randao), is_decided, note);
    let first = ask().await?;
    let stranger = |own| {
        Some((
            own,
            BlockSummary::of_fetched(&first)?
                .unexpected_payee(&context.accepted_fee_recipients(own, slot))?,
        ))
    };
    let Some(((own, paid), validator)) = own.and_then(stranger).zip(scope.validator) else {
        return Some(first);
    };
    context.guards.note_wrong_recipient(own, slot, paid);
    context.ledger.update_records(scope, |record| warn(record, Warning::OtherFeeRecipient));
    context.beacon.tell_again();

    let (fork, now) = (rules.forks_at(slot).beacon, context.millis_into(slot));
    let took = now.saturating_sub(began.max(BlockTimes::of(&rules.network, fork, &context.proposals).delay));
    let times = RoundTimes::of(&rules.network, fork, began);
    // Go nodes leave the first round by their timers, also for a second that has no leader.
    let patience =
        if is_only_leader.load(Ordering::Relaxed) { times.last_proposal_for_go_nodes() } else { u64::MAX };
    let left = times.last_proposal().min(patience).saturating_sub(now);
    if took >= left {
        return Some(first);
    }
    on_again();
    let second = after_reminder(context, slot, (validator, own.fee_recipient), times.hops(2), ask());
    timeout(Duration::from_millis(left), second).await.ok().flatten().or(Some(first))
}

/// Tells the beacon nodes whom this block pays, and then asks for it. A spare that hangs is waited for `patience` milliseconds.
async fn after_reminder(
    context: &Context,
    slot: Slot,
    recipient: (ValidatorIndex, Address),
    patience: u64,
    ask: impl Future<Output = Option<Fetched>>,
) -> Option<Fetched> {
    let mut preferences = context.preferences.from(slot);
    preferences.retain(|one| one.message.proposal_slot == slot);
    let _ = timeout(Duration::from_millis(patience), context.remind(&[recipient], &preferences)).await;
    ask.await
}

/// The best block of the own beacon nodes; `None` if none came in time, or the committee decided first.
pub(crate) async fn block(
    context: &Context,
    (scope, fee_recipient): (Scope, Option<Address>),
    (slot, randao): (Slot, SignatureBytes),
    is_decided: &AtomicBool,
    note: &ErrorRecorder<'_>,
) -> Option<Fetched> {
    let (clock, settings) = (&context.clock, &context.proposals);
    let (start, rules) = (clock.start_of(slot), clock.rules());
    let times = BlockTimes::of(&rules.network, rules.forks_at(slot).beacon, settings);
    clock.sleep_until(start.saturating_add(times.delay)).await;
    // The others may have decided unheard.
    let is_wanted = || !is_decided.load(Ordering::Relaxed) && !context.guards.heads.has_block_of(slot);
    while is_wanted() && unix_millis() < start.saturating_add(rules.network.slot_millis() / 2) {
        let asked = unix_millis().saturating_sub(start);
        let request = BlockRequest {
            graffiti: settings.graffiti,
            boost: settings.boost(),
            builders: context.builders_for(scope),
            fee_recipient,
            wait: Duration::from_millis(times.wait(asked)),
            last_resort: Duration::from_millis(times.last_resort(asked)),
            ..BlockRequest::new(slot, randao)
        };
        match context.time_beacon_request(scope, Box::pin(context.beacon.produce_block(&request))).await {
            Ok(ProducedBlock { proposal, payload, node, offers }) => {
                tracing::debug!(%slot, %node, blinded = proposal.is_blinded(), "a block to propose");
                context.ledger.update_records(scope, |record| note_offers(record, &offers));
                let block = Box::new(proposal);
                return Some(match payload {
                    Some(payload) => Fetched::SelfBuilt(block, payload),
                    None => Fetched::Block(block),
                });
            }
            Err(error) if is_wanted() => {
                note(&error.to_string());
                tracing::warn!(%slot, %error, "no block yet");
            }
            Err(error) => {
                tracing::debug!(%slot, %error, "block request failed after the decision");
                break;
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
    scope: Scope,
    note: &ErrorRecorder<'_>,
) -> Option<Option<PayloadAttestationData>> {
    let (clock, slot) = (&context.clock, scope.slot);
    let due = clock.rules().network.payload_votes_due_millis();
    clock.sleep_until(clock.start_of(slot).saturating_add(due)).await;
    while unix_millis() < clock.start_of(slot.next()) {
        let ask = context.beacon.payload_attestation_data(slot);
        match context.time_beacon_request(scope, Box::pin(context.payload_data_requests.get(slot, ask))).await
        {
            Ok(seen) => return Some(seen),
            Err(error) => {
                note(&error.to_string());
                tracing::warn!(%slot, %error, "no payload attestation data yet");
            }
        }
        tokio::time::sleep(RETRY).await;
    }
    None
}

pub(crate) async fn aggregates(
    context: &Context,
    slot: Slot,
    (committees, subcommittees): (&[CommitteeIndex], &[u64]),
    cast: Option<DecidedAttestation>,
    note: &ErrorRecorder<'_>,
) -> Option<Fetched> {
    let decided = match cast {
        Some(DecidedAttestation { attestation: Some(data), head, .. }) => Some((data, head)),
        Some(DecidedAttestation { attestation: None, head, .. }) if committees.is_empty() => {
            Some((AttestationData::default(), head))
        }
        Some(_) | None => None,
    };
    let (wanted, since) = ((committees, subcommittees), cast.and_then(|cast| cast.ended));
    if let Some((data, head)) = decided
        && let Some(found) = aggregates_of(context, slot, wanted, (&data, head), since, note).await
    {
        return Some(found);
    }
    // The committee may have decided on a head that nobody else knows: then the others' votes are aggregated.
    let data = context.attestation_data.get(slot, None, note).await?;
    aggregates_of(context, slot, wanted, (&data, data.beacon_block_root), None, note).await
}

/// The aggregates of one vote, as far as the beacon node has them. What other committees asked for before `since` is asked for again.
async fn aggregates_of(
    context: &Context,
    slot: Slot,
    (committees, subcommittees): (&[CommitteeIndex], &[u64]),
    (data, head): (&AttestationData, Root),
    since: Option<Instant>,
    note: &ErrorRecorder<'_>,
) -> Option<Fetched> {
    let aggregates =
        join_all(committees.iter().map(|committee| aggregate(context, data, *committee, since, note)));
    let contributions = join_all(
        subcommittees
            .iter()
            .map(|subcommittee| contribution(context, (slot, head), *subcommittee, since, note)),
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
    since: Option<Instant>,
    note: &ErrorRecorder<'_>,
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
    match context.aggregate_requests.get_since((root, committee), since, ask).await {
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
    since: Option<Instant>,
    note: &ErrorRecorder<'_>,
) -> Option<AnyContribution> {
    let question = (slot, head, subcommittee);
    let ask = context.beacon.contribution(slot, subcommittee, head);
    match context.contribution_requests.get_since(question, since, ask).await {
        Ok(contribution) => Some(contribution),
        Err(error) => {
            note(&error.to_string());
            tracing::warn!(%slot, subcommittee, %error, "no contribution");
            None
        }
    }
}
