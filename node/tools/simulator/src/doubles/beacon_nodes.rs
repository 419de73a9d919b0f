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
use crate::product::belief::branches::Branches;
use crate::product::belief::choose::choose;
use crate::product::belief::compare::{Chains, NoAnswer, confirm, review};
use crate::product::belief::history::Block;
use crate::product::belief::question::{Basis, Question, SlotTimes};
use crate::scenario::{BeaconNode, SLOT_MS, SLOTS_PER_EPOCH};
use crate::world::{self, World, now_ms, now_slot};

/// Whether the current host has them.
pub fn are_listed() -> bool {
    world::with(|world| !world.scenario.beacon_nodes.is_empty() && !world.beacon_nodes().is_empty())
}

pub fn budgets() -> Budgets {
    Budgets::for_slot(Duration::from_millis(SLOT_MS))
}

/// How long a node takes for a header.
const HEADER_MS: u64 = 5;

fn belief_until(horizon: Slot) -> Belief {
    let (reports, branches) = world::with(|world| (world.reports(), world.here().branches.clone()));
    Belief::new(reports, &branches, 1, SLOTS_PER_EPOCH, horizon)
}

fn belief() -> Belief {
    belief_until(world::with(|world| world.scenario.slot(now_slot() + 1)))
}

/// The current host's beacon nodes.
struct Listed;

impl Listed {
    /// A node's newest block up to a slot.
    async fn header(NodeId(place): NodeId, until: Option<Slot>) -> Result<Block, NoAnswer> {
        sleep_until(now() + HEADER_MS * 1_000).await;
        world::with(|world| {
            let node = &world.beacon_nodes()[place];
            let header = world.header_at(node, until.map_or(i64::MAX, |slot| world.place_of(slot)));
            if node.down_ms.contains(&now_ms()) { Err(NoAnswer) } else { Ok(header) }
        })
    }
}

impl Chains for Listed {
    fn belief(&self) -> Belief {
        belief()
    }

    fn with_branches<T>(&self, work: impl FnOnce(&mut Branches) -> T) -> T {
        world::with(|world| work(&mut world.here().branches))
    }

    async fn block_at(&self, node: NodeId, slot: Slot) -> Result<Option<Block>, NoAnswer> {
        Ok(Some(Self::header(node, Some(slot)).await?).filter(|block| block.slot == slot))
    }

    async fn read_head(&self, node: NodeId) -> Result<(), NoAnswer> {
        let head = Self::header(node, None).await?;
        world::with(|world| world.here().heads.entry(node.0).or_default().push(head));
        Ok(())
    }
}

async fn compare_and_store() {
    review(&Listed, budgets().data.hedge_delay).await;
    world::with(|world| world.here().split = world.here().branches.split());
}

/// Begins with the split that is on disk, compares the chains once a slot, and reloads the list when it is time.
pub fn start() {
    let nodes = world::with(|world| world.beacon_nodes());
    let count = nodes.len();
    world::with(|world| world.here().branches = Branches::new(count, world.here().split));
    executor::spawn(async {
        loop {
            compare_and_store().await;
            sleep_until(now() + SLOT_MS * 1_000).await;
        }
    });
    for ms in nodes.iter().filter_map(|node| node.reloaded_ms).filter(|ms| *ms > now_ms()) {
        executor::spawn(async move {
            sleep_until(ms * 1_000).await;
            Listed.with_branches(|branches| *branches = Branches::new(count, branches.split()));
            compare_and_store().await;
        });
    }
}

/// A node answers with what it has when it is asked, and takes `delay_ms` for that. The answer counts if `passes`.
async fn ask<T>(
    question: Question,
    budget: Budget,
    delay_ms: fn(&BeaconNode) -> u64,
    answer: impl Fn(&mut World, &BeaconNode) -> Option<(Basis, T)>,
    passes: impl AsyncFn(NodeId, &T) -> bool,
) -> Answer<T> {
    let nodes = &world::with(|world| world.beacon_nodes());
    let answer = &answer;
    let passes = &passes;
    let ask = |id: NodeId| async move {
        let node = &nodes[id.0];
        let is_up = || !node.down_ms.contains(&now_ms());
        let answer = is_up().then(|| world::with(|world| answer(world, node))).flatten();
        sleep_until(now() + 1_000 * (1 + answer.as_ref().map_or(0, |_| delay_ms(node)))).await;
        let (basis, value) = answer.filter(|_| is_up()).ok_or(())?;
        if passes(id, &value).await { Ok((basis, value)) } else { Err(()) }
    };
    let until_head = |NodeId(place), slot| async move {
        while world::with(|world| world.header_at(&nodes[place], i64::MAX)).slot < slot {
            sleep_until(now() + 50_000).await;
        }
    };
    let ids = (0..nodes.len()).map(NodeId).collect();
    let outcome = choose(&question, ids, budget.hedge_delay, ask, until_head, |_, _| false).await;
    outcome.accepted.into_iter().next().map_or_else(unavailable, |best| Ok(best.value))
}

pub async fn attestation_data(slot: Slot) -> Answer<AttestationData> {
    let rules = world::with(|world| std::sync::Arc::clone(&world.rules));
    let times = SlotTimes {
        length: Duration::from_millis(SLOT_MS),
        elapsed: Duration::from_millis((unix_micros() / 1_000).saturating_sub(rules.slot_start_millis(slot))),
        aggregates_due: rules.network.times().aggregates_due(rules.forks_at(slot).beacon),
    };
    let question = Question::attestation(belief(), slot, budgets().choice, times);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (data, head) = world.data_at(node, slot);
        Some((Basis::new(Some(data.beacon_block_root), Some(world.basis_slot(node, head))), data))
    };
    let is_confirmed = async |node, data: &AttestationData| confirm(&Listed, node, data).await;
    ask(question, budgets().data, |node| node.data_ms, answer, is_confirmed).await
}

pub async fn produce_block(request: &BlockRequest) -> Answer<(AnyProposedBlock, Option<OwnPayload>)> {
    let belief = belief_until(request.slot.saturating_sub(1));
    let answer = |world: &mut World, node: &BeaconNode| {
        let parent = world.head_at(node, world.place_of(request.slot) - 1);
        let built = world.build(request.slot, request.randao, Some(node))?;
        let payee = world.blocks.built[&built.0.block_root()].payee;
        let basis = Basis {
            root: Some(world.block_at(node, parent)),
            slot: Some(world.basis_slot(node, parent)),
            pays_another: request.fee_recipient.is_some_and(|owner| owner != payee),
        };
        Some((basis, built))
    };
    let last_resort = request.last_resort + budgets().choice;
    let question = Question::block(belief, request.slot, request.oldest_parent, request.wait, last_resort);
    ask(question, budgets().block, |node| node.block_ms, answer, async |_, _| true).await
}

async fn duties<T>(
    epoch: Epoch,
    answer: impl Fn(&World, &BeaconNode) -> (Option<types::Root>, T),
) -> Answer<T> {
    let question = Question::duties(belief(), epoch.saturating_sub(1), budgets().duties.hedge_delay);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (root, duties) = answer(world, node);
        Some((Basis::new(root, Some(world.header_at(node, i64::MAX).slot)), duties))
    };
    ask(question, budgets().duties, |node| node.duties_ms, answer, async |_, _| true).await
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
            for slot in world::with(|world| world.head_at(&node, i64::MAX)).max(-8) + 1..=i64::MAX {
                let Ok(arrival) = u64::try_from(world::with(|world| world.arrival_ms(&node, slot))) else {
                    continue;
                };
                sleep_until(arrival * 1_000).await;
                let Some(head) = world::with(|world| world.event_at(&node, slot)) else { continue };
                world::with(|world| world.here().heads.entry(place).or_default().push_event(head));
                executor::spawn(compare_and_store());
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
