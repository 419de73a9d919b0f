//! Keeps [`crate::Tip`] up to date. A separate task reads the blocks, so that the cursor never waits for
//! them.
//!
//! The signing code must find a departed validator either in the tip or disarmed. So the tip drops a block
//! only after that block is applied, is published before the set that it was made for, and is withdrawn
//! before a rollback.

use std::sync::Arc;
use std::time::Instant;

use execution::reading::ReadError;
use execution::{CallError, Client, Header};
use tokio::task::JoinSet;

use super::Follower;
use crate::follower::unconfirmed::Unconfirmed;
use crate::keeper::Keeper;
use crate::state::set::ValidatorSet;

/// Consecutive failures before a warning. A few are normal: a head is announced before its receipts are
/// available.
const FAILURES_BEFORE_WARNING: u32 = 3;

/// The tip after a read, and whether it reached the head.
type Read = (Unconfirmed, Result<(), ReadError>);

/// Reads blocks above the cursor.
#[derive(Default)]
pub(super) struct TipReader {
    /// Blocks after the last published cursor.
    blocks: Option<Unconfirmed>,
    /// The head when that cursor was set.
    head: Option<Header>,
    /// At most one; aborts on drop.
    reading: JoinSet<Read>,
    failing: Option<ReadFailures>,
}

/// Consecutive failed reads from one client.
struct ReadFailures {
    client: Arc<str>,
    since: Instant,
    count: u32,
    last: ReadError,
}

impl TipReader {
    /// Whether the head is not reached yet.
    pub(super) fn is_behind(&self) -> bool {
        self.blocks.as_ref().zip(self.head.as_ref()).is_some_and(|(blocks, head)| blocks.is_behind_head(head))
    }

    /// Aborts any running read; keeps the blocks.
    pub(super) fn leave_client(&mut self) {
        (self.head, self.reading) = (None, JoinSet::new());
    }

    /// Waits for the running read; `None` at once if there is none.
    pub(super) async fn finished(&mut self) -> Option<Read> {
        self.reading.join_next().await?.ok()
    }
}

impl Follower {
    /// Moves the tip once the cursor has reached its target. `next` is the set about to be published, if it
    /// has changed.
    pub(super) fn move_tip(&mut self, head: &Header, next: Option<&ValidatorSet>) {
        let Some(cursor) = self.cursor() else { return };
        self.tip.blocks.get_or_insert_with(|| Unconfirmed::after(cursor)).move_to(cursor);
        self.tip.head = Some(head.clone());
        let present = Arc::clone(&self.senders.set.borrow());
        self.publish_tip(next.unwrap_or(&present));
    }

    /// Clears the tip, as before a reorg.
    pub(super) fn withdraw_tip(&mut self) {
        self.tip = TipReader::default();
        self.senders.status.send_modify(|status| (status.tip, status.tip_block) = (None, None));
    }

    /// Starts reading missing blocks, unless a read is running.
    pub(super) fn read_tip(&mut self, client: &Arc<Client>) {
        if !self.tip.is_behind() {
            self.tip.failing = None;
        } else if let (Some(blocks), Some(head)) = (&self.tip.blocks, &self.tip.head)
            && self.tip.reading.is_empty()
        {
            let (mut blocks, head) = (blocks.clone(), head.clone());
            let (client, contract) = (Arc::clone(client), self.setup.rules.contract);
            self.tip.reading.spawn(async move {
                let outcome = blocks.read(&client, contract, &head).await;
                (blocks, outcome)
            });
        }
    }

    /// Publishes the result of a read.
    pub(super) fn take_tip(&mut self, client: &Client, (mut read, outcome): Read) {
        let Some(blocks) = &mut self.tip.blocks else { return };
        read.move_to(blocks.cursor());
        *blocks = read;
        let set = Arc::clone(&self.senders.set.borrow());
        self.publish_tip(&set);
        let before = self.tip.failing.take().filter(|failing| failing.client == client.name);
        let Err(error) = outcome else { return };
        let (since, count) = before.map_or((Instant::now(), 0), |failing| (failing.since, failing.count));
        let count = count.saturating_add(1);
        if count == FAILURES_BEFORE_WARNING {
            tracing::warn!(client = %client.name, %error, "cannot read the newest execution blocks: attestations and proposals may stop if the chain produces few blocks");
        }
        self.tip.failing = Some(ReadFailures { client: Arc::clone(&client.name), since, count, last: error });
    }

    /// Why tip reads have failed on this client, if another should be tried. Given only once.
    pub(super) fn lasting_tip_failure(&mut self, client: &Client) -> Option<String> {
        let failing = self.tip.failing.as_ref().filter(|failing| failing.client == client.name)?;
        // Blocks may be served a moment after they are announced, but that explains no missing response.
        let is_silent = matches!(failing.last, ReadError::Call(CallError::Lost(_) | CallError::Timeout));
        let is_lasting = is_silent || failing.since.elapsed() > self.timing.late_after;
        let failing = self.tip.failing.take_if(|_| is_lasting && client.spare_count() > 0)?;
        Some(format!("cannot read its newest blocks: {}", failing.last))
    }

    fn publish_tip(&self, set: &ValidatorSet) {
        let (tip, number) = self.tip.blocks.as_ref().and_then(|blocks| blocks.tip(set)).unzip();
        let tip = tip.map(|mut tip| {
            tip.leaving
                .extend(self.keeper.iter().flat_map(Keeper::not_disarmed).map(|place| place.validator));
            Arc::new(tip)
        });
        self.senders.status.send_if_modified(|status| {
            let is_other = status.tip != tip || status.tip_block != number;
            (status.tip, status.tip_block) = (tip, number);
            is_other
        });
    }
}
