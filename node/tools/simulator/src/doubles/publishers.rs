//! The connections over which the product's [`crate::product::publication`] reaches the nodes of [`crate::world::publishers`].

use std::sync::Arc;

use beacon::{Call, CallError, NodeId, NodeName};
use types::Root;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::proposal::SignedEnvelopeContents;

use super::beacon::travel;
use super::beacon_nodes::{self as several, budgets};
use super::requests::send;
use super::tokio::time::{Instant, timeout_at};
use crate::executor::sleep_until;
use crate::product::publication::{NotTaken, Publisher, Verdict};
use crate::scenario::{Fault, OutageKind, SLOT_MS};
use crate::world::publishers::Reply;
use crate::world::{self, World, now_slot};

/// To one node of the current host, for one block.
pub struct Connection {
    place: usize,
    block: Arc<AnySignedProposal>,
    root: Root,
}

/// One to each of its nodes.
pub fn connect(block: &AnySignedProposal) -> Vec<Connection> {
    let count = world::with(|world| world.scenario.publishers_of(world.operator()).len());
    let root = block.block_root();
    let block = Arc::new(block.clone());
    (0..count).map(|place| Connection { place, block: Arc::clone(&block), root }).collect()
}

impl Connection {
    /// Waits while the node hangs, and fails if it is down.
    async fn reach(&self) -> Result<(), CallError> {
        let down = || Err(CallError::Connect("the node is down".into()));
        while let Some(outage) = world::with(|world| world.outage(self.place)) {
            match outage.kind {
                OutageKind::Hung => sleep_until((now_slot() * SLOT_MS + outage.ms.end) * 1_000).await,
                OutageKind::Down => return down(),
            }
        }
        if world::with(|world| world.is_beacon_down()) { down() } else { Ok(()) }
    }

    /// One request, within the client's time. `handle` returns the node's answer, and the millisecond from which that is ready.
    async fn request<T>(
        &self,
        call: Call,
        handle: impl FnOnce(&mut World) -> (T, u64),
    ) -> Result<T, CallError> {
        let deadline = Instant::now() + budgets().of(call).total;
        let exchange = async {
            travel().await;
            if several::are_listed() {
                send(NodeId(self.place), call, deadline).await?;
            }
            self.reach().await?;
            let (answer, ready_ms) = world::with(handle);
            while let Some(ms) = world::with(|world| world.next_look(self.place, ready_ms)) {
                sleep_until(ms * 1_000).await;
                self.reach().await?;
            }
            Ok(answer)
        };
        timeout_at(deadline, exchange).await.unwrap_or(Err(CallError::Timeout))
    }

    /// A stalled node has nothing of this slot.
    async fn look_up(&self, call: Call, has: impl FnOnce(&World) -> bool) -> Option<bool> {
        let answer =
            self.request(call, |world| (has(world) && !world.suffers(Fault::BeaconStalled), 0)).await;
        answer.map_or_else(|error| error.is_not_found().then_some(false), Some)
    }
}

/// As the client of beacon nodes reads an answer.
fn read(reply: Result<Reply, CallError>) -> Result<(), NotTaken> {
    let (verdict, status) = match reply {
        Ok(Reply::Taken) => return Ok(()),
        Ok(Reply::Accepted) => (Verdict::PassedOn, 202),
        Ok(Reply::Refused) => (Verdict::Refused, 400),
        Ok(Reply::AlreadySeen) => (Verdict::Known, 400),
        Err(error @ CallError::Status { .. }) => return Err(NotTaken { verdict: Verdict::Refused, error }),
        Err(error) => return Err(NotTaken { verdict: Verdict::Unanswered, error }),
    };
    let error = CallError::Status { status, message: format!("{verdict:?}"), failures: Vec::new() };
    Err(NotTaken { verdict, error })
}

impl Publisher for Connection {
    type Payload = SignedEnvelopeContents;

    fn name(&self) -> NodeName {
        NodeName::of(&format!("http://node-{}.invalid", self.place).parse().expect("an address"))
    }

    async fn send_block(&self) -> Result<(), NotTaken> {
        read(self.request(Call::PublishBlock, |world| world.hand_block(self.place, &self.block)).await)
    }

    async fn send_payload(&self, payload: &SignedEnvelopeContents) -> Result<(), NotTaken> {
        let envelope = &payload.signed_execution_payload_envelope;
        read(self.request(Call::PublishPayload, |world| (world.hand_payload(self.place, envelope), 0)).await)
    }

    async fn has_block(&self) -> Option<bool> {
        self.look_up(Call::Header, |world| world.has_imported(self.place, self.root)).await
    }

    async fn has_payload(&self) -> bool {
        let has_both =
            |world: &World| world.has_imported(self.place, self.root) && world.has_envelope(self.root);
        self.look_up(Call::Payload, has_both).await == Some(true)
    }
}
