//! The client of an operator that has several beacon nodes: the product's [`crate::product::belief`], over [`crate::world::beacon_nodes`].

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use beacon::{AttesterDuties, BlockRequest, Budget, Budgets, EventKind, NodeId, ProposerDuties};
use tokio::sync::mpsc;
use types::beacon::AnyProposedBlock;
use types::beacon::AttestationData;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Epoch, Slot, ValidatorIndex};

use super::beacon::{Answer, BeaconEvent, unavailable};
use super::common::time::unix_micros;
use crate::executor::{self, now, sleep_until};
use crate::product::belief::Belief;
use crate::product::belief::choose::choose;
use crate::product::belief::question::{Basis, Question};
use crate::scenario::{BeaconNode, SLOT_MS};
use crate::world::{self, World, now_ms, now_slot};

/// Whether the current host has them.
pub fn are_listed() -> bool {
    world::with(|world| !world.scenario.beacon_nodes.is_empty() && !world.beacon_nodes().is_empty())
}

fn budgets() -> Budgets {
    Budgets::for_slot(Duration::from_millis(SLOT_MS))
}

fn belief() -> Belief {
    world::with(|world| world.belief(world.scenario.slot(now_slot() + 1)))
}

/// A node answers with what it has when it is asked, and takes `delay_ms` for that.
async fn ask<T>(
    question: Question,
    budget: Budget,
    delay_ms: fn(&BeaconNode) -> u64,
    answer: impl Fn(&mut World, &BeaconNode) -> Option<(Basis, T)>,
) -> Answer<T> {
    let (nodes, answer) = (&world::with(|world| world.beacon_nodes()), &answer);
    let ask = |NodeId(place)| async move {
        let node = &nodes[place];
        let is_up = || !node.down_ms.contains(&now_ms());
        let answer = is_up().then(|| world::with(|world| answer(world, node))).flatten();
        sleep_until(now() + 1_000 * (1 + answer.as_ref().map_or(0, |_| delay_ms(node)))).await;
        answer.filter(|_| is_up()).ok_or(())
    };
    let outcome =
        choose(&question, (0..nodes.len()).map(NodeId).collect(), budget.patience, ask, |_, _| false).await;
    outcome.accepted.into_iter().next().map_or_else(unavailable, |best| Ok(best.value))
}

pub async fn attestation_data(slot: Slot) -> Answer<AttestationData> {
    let half = world::with(|world| world.rules.slot_start_millis(slot)) + SLOT_MS / 2;
    let question = Question::attestation(belief(), slot, budgets().choice, unix_micros() / 1_000 >= half);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (data, head) = world.data_at(node, slot);
        Some((Basis { root: Some(data.beacon_block_root), slot: Some(world.basis_slot(node, head)) }, data))
    };
    ask(question, budgets().data, |node| node.data_ms, answer).await
}

pub async fn produce_block(request: &BlockRequest) -> Answer<(AnyProposedBlock, Option<OwnPayload>)> {
    let belief = world::with(|world| world.belief(request.slot.saturating_sub(1)));
    let answer = |world: &mut World, node: &BeaconNode| {
        let parent = world.head_at(node, world.place_of(request.slot) - 1);
        let root = Some(world.block_at(node, parent));
        let basis = Basis { root, slot: Some(world.basis_slot(node, parent)) };
        Some((basis, world.build(request.slot, request.randao, root)?))
    };
    let question = Question::block(belief, request.slot, request.oldest_parent, request.wait);
    ask(question, budgets().block, |node| node.block_ms, answer).await
}

async fn duties<T>(
    epoch: Epoch,
    answer: impl Fn(&World, &BeaconNode) -> (Option<types::Root>, T),
) -> Answer<T> {
    let question = Question::duties(belief(), epoch.saturating_sub(1), budgets().duties.patience);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (root, duties) = answer(world, node);
        Some((Basis { root, slot: Some(world.scenario.any_slot(world.head_at(node, i64::MAX))) }, duties))
    };
    ask(question, budgets().duties, |node| node.duties_ms, answer).await
}

pub async fn attester_duties(epoch: Epoch, of: &[ValidatorIndex]) -> Answer<AttesterDuties> {
    let answer = |world: &World, node: &BeaconNode| {
        let duties = world.attesters_at(node, epoch, of);
        (Some(duties.dependent_root), duties)
    };
    duties(epoch, answer).await
}

/// Clients name different dependent roots for proposers, so those are not compared.
pub async fn proposer_duties(epoch: Epoch) -> Answer<ProposerDuties> {
    duties(epoch, |world, node| (None, world.proposers_at(node, epoch))).await
}

/// Each head once, from whichever node on the chosen branch tells it first.
pub fn subscribe() -> mpsc::Receiver<BeaconEvent> {
    let ((events, receiver), seen) = (mpsc::channel(64), Rc::new(RefCell::new(BTreeSet::new())));
    for (place, node) in world::with(|world| world.beacon_nodes()).into_iter().enumerate() {
        let (events, seen) = (events.clone(), Rc::clone(&seen));
        executor::spawn(async move {
            for slot in world::with(|world| world.head_at(&node, i64::MAX)).max(-8) + 1.. {
                let Ok(arrival) = u64::try_from(world::with(|world| world.arrival_ms(&node, slot))) else {
                    continue;
                };
                sleep_until(arrival * 1_000).await;
                let Some(head) = world::with(|world| world.event_at(&node, slot)) else { continue };
                world::with(|world| world.here().heads.entry(place).or_default().push(head));
                if !belief().is_other_branch(NodeId(place)) && seen.borrow_mut().insert(head.block) {
                    let (node, kind) = (NodeId(place), EventKind::Head(head));
                    let _ =
                        events.try_send(BeaconEvent { node, first_byte_unix_micros: unix_micros(), kind });
                }
            }
        });
    }
    receiver
}
