//! The client of an operator that has several beacon nodes: the product's [`crate::product::belief`], over [`crate::world::beacon_nodes`].

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use beacon::{AttesterDuties, BlockRequest, Budgets, Call, EventKind, NodeId, ProposerDuties, PtcDuties};
use futures::future::select_ok;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use types::beacon::AnyProposedBlock;
use types::beacon::AttestationData;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Epoch, Slot, ValidatorIndex};

use super::beacon::{Answer, BeaconEvent, unavailable};
use super::common::time::unix_micros;
use super::requests::{request, send};
use super::tokio::time::{Instant, timeout};
use crate::executor::{self, now, sleep_until};
use crate::product::belief::Belief;
use crate::product::belief::branches::Branches;
use crate::product::belief::choose::choose;
use crate::product::belief::compare::{Chains, NoAnswer, confirm, review};
use crate::product::belief::history::Block;
use crate::product::belief::question::{Basis, Question, SlotTimes};
use crate::product::routes::Routes;
use crate::scenario::{BeaconNode, SLOT_MS, SLOTS_PER_EPOCH, Symptom};
use crate::world::{self, World, now_ms, now_slot};

/// Whether the current host has them.
pub fn are_listed() -> bool {
    world::with(|world| world.scenario.beacon_nodes_of(world.operator()).next().is_some())
}

pub fn budgets() -> Budgets {
    Budgets::for_slot(Duration::from_millis(SLOT_MS))
}

/// How long a node takes for a header.
const HEADER_MS: u64 = 5;

fn belief_until(call: Call, horizon: Slot) -> Belief {
    // Outside the world's borrow, since the defect `split-inferred` looks at it.
    let reports = world::with(|world| world.reports(call));
    let branches = world::with(|world| world.here().branches.clone());
    Belief::new(reports, &branches, 1, SLOTS_PER_EPOCH, horizon)
}

fn belief(call: Call) -> Belief {
    belief_until(call, world::with(|world| world.scenario.slot(now_slot() + 1)))
}

fn is_late(NodeId(place): NodeId, call: Call) -> bool {
    world::with(|world| world.here().routes[place].lock().is_late(call))
}

fn head_of(NodeId(place): NodeId) -> Block {
    world::with(|world| world.header_at(&world.beacon_nodes()[place], i64::MAX))
}

/// The current host's beacon nodes, for requests that all end by one deadline.
struct Listed {
    deadline: Instant,
    /// The node whose attestation data wait for these requests. The others get little time to answer.
    waiting: Option<NodeId>,
}

impl Listed {
    /// A node's newest block up to a slot; `None` if it lacks the route.
    async fn header(&self, id: NodeId, until: Option<Slot>) -> Result<Option<Block>, NoAnswer> {
        let deadline = self.deadline.min(Instant::now() + budgets().of(Call::Header).total);
        let asking = request(id, Call::Header, deadline, HEADER_MS, |world, node| {
            world.header_at(node, until.map_or(i64::MAX, |slot| world.place_of(slot)))
        });
        let answer = if self.waiting.is_none_or(|waiting| waiting == id) {
            asking.await
        } else if is_late(id, Call::Header) {
            return Err(NoAnswer);
        } else {
            timeout(budgets().common.hedge_delay, asking).await.map_err(|_| NoAnswer)?
        };
        answer.map(Some).or_else(|error| if error.is_not_found() { Ok(None) } else { Err(NoAnswer) })
    }

    /// The data's head counts if the node had it before the request, and still has it afterwards.
    async fn read_head_from_data(&self, id: NodeId) -> Result<(), NoAnswer> {
        let deadline = self.deadline.min(Instant::now() + budgets().data.total);
        let data_ms = world::with(|world| world.beacon_nodes()[id.0].data_ms);
        let head = head_of(id);
        request(id, Call::AttestationData, deadline, data_ms, |_, _| ()).await.map_err(|_| NoAnswer)?;
        if head != head_of(id) {
            return Err(NoAnswer);
        }
        world::with(|world| world.here().heads.entry(id.0).or_default().push(head));
        Ok(())
    }
}

impl Chains for Listed {
    fn belief(&self) -> Belief {
        belief(Call::AttestationData)
    }

    fn with_branches<T>(&self, work: impl FnOnce(&mut Branches) -> T) -> T {
        world::with(|world| work(&mut world.here().branches))
    }

    async fn block_at(&self, node: NodeId, slot: Slot) -> Result<Option<Block>, NoAnswer> {
        Ok(self.header(node, Some(slot)).await?.filter(|block| block.slot == slot))
    }

    async fn read_head(&self, node: NodeId) -> Result<(), NoAnswer> {
        let head = self.header(node, None).await?.ok_or(NoAnswer)?;
        world::with(|world| world.here().heads.entry(node.0).or_default().push(head));
        Ok(())
    }

    async fn read_attested_head(&self, id: NodeId) -> Result<(), NoAnswer> {
        if self.waiting.is_some() {
            if is_late(id, Call::AttestationData) {
                return Err(NoAnswer);
            }
            return timeout(budgets().choice, self.read_head_from_data(id)).await.map_err(|_| NoAnswer)?;
        }
        let slot = world::with(|world| world.scenario.slot(now_slot()));
        if head_of(id).slot < slot {
            let due_ms = now_slot() * SLOT_MS + world::with(|world| world.votes_due_ms(slot));
            sleep_until(now().max(due_ms * 1_000)).await;
        }
        self.read_head_from_data(id).await
    }

    fn hedge_delay(&self) -> Duration {
        budgets().of(Call::Header).hedge_delay
    }
}

async fn compare_and_store() {
    let budget = budgets().of(Call::Header);
    review(&Listed { deadline: Instant::now() + budget.total * 3, waiting: None }).await;
    world::with(|world| world.here().split = world.here().branches.split());
}

/// Begins with the split that is on disk, compares the chains once a slot, and reloads the list when it is time.
pub fn start() {
    let nodes = world::with(|world| world.beacon_nodes());
    let count = nodes.len();
    world::with(|world| world.here().branches = Branches::new(count, world.here().split));
    forget_routes(count);
    executor::spawn(async {
        loop {
            compare_and_store().await;
            sleep_until(now() + SLOT_MS * 1_000).await;
        }
    });
    for ms in nodes.iter().filter_map(|node| node.reloaded_ms).filter(|ms| *ms > now_ms()) {
        executor::spawn(async move {
            sleep_until(ms * 1_000).await;
            world::with(|world| world.here().branches = Branches::new(count, world.here().branches.split()));
            forget_routes(count);
            compare_and_store().await;
        });
    }
}

fn forget_routes(count: usize) {
    let unknown = |_| Arc::new(Mutex::new(Routes::new(budgets().keep_up * 2)));
    world::with(|world| world.here().routes = (0..count).map(unknown).collect());
}

/// A node answers with what it has when it is asked, and takes `delay_ms` for that. The answer counts if `passes`.
async fn ask<T>(
    call: Call,
    question: Question,
    delay_ms: fn(&BeaconNode) -> u64,
    answer: impl Fn(&mut World, &BeaconNode) -> Option<(Basis, T)>,
    passes: impl AsyncFn(Listed, NodeId, &T) -> bool,
) -> Answer<T> {
    let nodes = &world::with(|world| world.beacon_nodes());
    let answer = &answer;
    let passes = &passes;
    let budget = budgets().of(call);
    let deadline = Instant::now() + budget.total;
    let ask = |id: NodeId| async move {
        let answer = request(id, call, deadline, delay_ms(&nodes[id.0]), answer).await;
        let (basis, value) = answer.ok().flatten().ok_or(())?;
        let listed = Listed { deadline, waiting: Some(id) };
        if passes(listed, id, &value).await { Ok((basis, value)) } else { Err(()) }
    };
    let until_head = |NodeId(place), slot| async move {
        while world::with(|world| world.header_at(&nodes[place], i64::MAX)).slot < slot {
            sleep_until(now() + 50_000).await;
        }
    };
    let mut ids = Vec::from_iter((0..nodes.len()).map(NodeId));
    ids.sort_by_key(|id| is_late(*id, call));
    let outcome = choose(&question, ids, budget.hedge_delay, ask, until_head, |_, _| false).await;
    outcome.accepted.into_iter().next().map_or_else(unavailable, |best| Ok(best.value))
}

/// A call to which every node has the same answer. It ends when the client has that answer, or gives up.
pub async fn exchange(call: Call) -> Answer<()> {
    let budget = budgets().of(call);
    let deadline = Instant::now() + budget.total;
    let ids = (0..world::with(|world| world.beacon_nodes().len())).map(NodeId);
    let is_submission = call.is_itemwise()
        || call.is_for_every_node()
        || matches!(call, Call::SubmitExit | Call::RegisterValidators);
    if is_submission {
        let sent = ids.map(|id| send(id, call, deadline));
        return select_ok(sent).await.map_or_else(|_| unavailable(), |_| Ok(()));
    }
    let is_survey = matches!(call, Call::Aggregate | Call::Contribution | Call::Liveness | Call::Finality);
    let belief = belief(call);
    let question =
        if is_survey { Question::survey(belief, budget.hedge_delay) } else { Question::read(belief) };
    let answer = |world: &mut World, node: &BeaconNode| {
        Some((Basis::new(None, Some(world.header_at(node, i64::MAX).slot)), ()))
    };
    ask(call, question, |_| 0, answer, async |_, _, ()| true).await
}

pub async fn attestation_data(slot: Slot) -> Answer<AttestationData> {
    let rules = world::with(|world| Arc::clone(&world.rules));
    let times = SlotTimes {
        length: Duration::from_millis(SLOT_MS),
        elapsed: Duration::from_millis((unix_micros() / 1_000).saturating_sub(rules.slot_start_millis(slot))),
        votes_due: rules.network.times().votes_due(rules.forks_at(slot).beacon),
        aggregates_due: rules.network.times().aggregates_due(rules.forks_at(slot).beacon),
    };
    let question = Question::attestation(belief(Call::AttestationData), slot, budgets().choice, times);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (data, head) = world.data_at(node, slot);
        Some((Basis::new(Some(data.beacon_block_root), Some(world.basis_slot(node, head))), data))
    };
    let is_confirmed =
        async |listed: Listed, node, data: &AttestationData| confirm(&listed, node, data).await;
    ask(Call::AttestationData, question, |node| node.data_ms, answer, is_confirmed).await
}

pub async fn produce_block(request: &BlockRequest) -> Answer<(AnyProposedBlock, Option<OwnPayload>)> {
    let belief = belief_until(Call::ProduceBlock, request.slot.saturating_sub(1));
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
    ask(Call::ProduceBlock, question, |node| node.block_ms, answer, async |_, _, _| true).await
}

async fn duties<T>(
    call: Call,
    epoch: Epoch,
    answer: impl Fn(&World, &BeaconNode) -> (Option<types::Root>, T),
) -> Answer<T> {
    let question = Question::duties(belief(call), epoch.saturating_sub(1), budgets().of(call).hedge_delay);
    let answer = |world: &mut World, node: &BeaconNode| {
        let (root, duties) = answer(world, node);
        Some((Basis::new(root, Some(world.header_at(node, i64::MAX).slot)), duties))
    };
    ask(call, question, |node| node.duties_ms, answer, async |_, _, _| true).await
}

pub async fn attester_duties(epoch: Epoch, of: &[ValidatorIndex]) -> Answer<AttesterDuties> {
    let answer = |world: &World, node: &BeaconNode| {
        let duties = world.attesters_at(node, epoch, of);
        (Some(duties.dependent_root), duties)
    };
    duties(Call::AttesterDuties, epoch, answer).await
}

pub async fn ptc_duties(epoch: Epoch) -> Answer<PtcDuties> {
    duties(Call::PtcDuties, epoch, |world, _| (None, world.payload_duties(epoch))).await
}

/// Clients name different dependent roots for proposers, so those are not compared.
pub async fn proposer_duties(epoch: Epoch) -> Answer<ProposerDuties> {
    duties(Call::ProposerDuties, epoch, |world, node| (None, world.proposers_at(node, epoch))).await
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
                match world::with(|world| world.meet_illness(&node, Call::Events)) {
                    Some(Symptom::Slow { ms }) => sleep_until((arrival + ms) * 1_000).await,
                    Some(Symptom::Fails | Symptom::NotFound | Symptom::Hangs) => continue,
                    None => {}
                }
                world::with(|world| world.here().heads.entry(place).or_default().push_event(head));
                executor::spawn(compare_and_store());
                if !belief(Call::AttestationData).is_left_out(NodeId(place))
                    && seen.borrow_mut().insert(head.block)
                {
                    let (node, kind) = (NodeId(place), EventKind::Head(head));
                    let _ =
                        events.try_send(BeaconEvent { node, first_byte_unix_micros: unix_micros(), kind });
                }
            }
        });
    }
    receiver
}
