//! Before a long history is verified, proves what it can with the contract's views, so that fewer
//! receipts are read.
//!
//! All events are taken from the client's log index and checked against the contract ([`super::confirm`]). If
//! nothing differs, an event can be missing only if a later one undid it, or if the contract stores nothing
//! of it. That matters for registrations, which carry nonces and shares, and for fee recipients
//! ([`receipt_query`]). The resync looks for those in the receipts, and must find the same events as the
//! survey in every block.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

use contracts_abi::{RegistryEvent, view};
use execution::reading::ReadError;
use execution::{BlockRef, CallError, Client, Query};
use serde::{Deserialize, Serialize};
use types::rules::NetworkRules;
use types::{Address, Root};

use super::confirm::{ConfirmError, Contract};
use crate::keeper::book::{ExpectedState, Mismatch};
use crate::keeper::{EventBlock, Range, fetch};

/// In the resync's directory.
const FILE: &str = "plan.json";
/// Limit on tracked blocks with events (32 MB). A longer history is read in full.
const BLOCKS_MOST: usize = 2_000_000;
/// Failed attempts to query the contract, for each client, before the history is read in full.
const ATTEMPTS: usize = 3;

/// Events whose absence views can't show.
pub(super) fn receipt_query(contract: Address) -> Query {
    let kinds = ["ValidatorAdded", "FeeRecipientAddressUpdated"].map(contracts_abi::topic);
    // No topics at all would mean any.
    Query { contract, topics: vec![kinds.into_iter().collect::<Option<_>>().unwrap_or_default()] }
}

/// A resync's plan, kept across restarts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Plan {
    /// If `None`, every block that may have a contract log is read in full.
    pub confirmed: Option<Confirmed>,
    /// Receipts had an event that the index lacked.
    pub has_hole: bool,
}

impl Plan {
    /// Loads the resync plan in `dir`, if there is one. Blocking.
    pub(super) fn load(dir: &Path) -> io::Result<Option<Self>> {
        match std::fs::read(dir.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => Ok(Some(serde_json::from_slice(&bytes?)?)),
        }
    }

    pub(super) fn store(&self, dir: &Path) -> io::Result<()> {
        common::files::replace(&dir.join(FILE), &serde_json::to_vec(self)?)
    }
}

/// A history from the log index that the contract confirms.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Confirmed {
    /// The block at which the contract was asked.
    pub block: u64,
    pub block_hash: Root,
    /// Later blocks are read fully.
    pub narrow_until: u64,
    /// Event counts by block, up to `narrow_until`.
    events: Vec<(u64, usize)>,
}

fn event_count(block: &EventBlock) -> (u64, usize) {
    (block.block.number, block.events.len())
}

impl Confirmed {
    /// Whether these blocks have the events that were confirmed.
    pub(super) fn has_same_events(&self, numbers: &RangeInclusive<u64>, blocks: &[EventBlock]) -> bool {
        let before = self.events.partition_point(|(number, _)| number < numbers.start());
        let listed = self.events.iter().skip(before).take_while(|(number, _)| numbers.contains(number));
        listed.copied().eq(blocks.iter().map(event_count))
    }
}

/// Why the views prove nothing.
enum SurveyError {
    Doubt(String),
    Read(ReadError),
}

impl From<ReadError> for SurveyError {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<CallError> for SurveyError {
    fn from(error: CallError) -> Self {
        Self::Read(error.into())
    }
}

/// Checks the log index against the contract.
pub(super) struct Survey {
    narrow_until: u64,
    cursor: Option<BlockRef>,
    book: ExpectedState,
    /// The newest operator id; ids are sequential.
    operator: u64,
    /// Clusters liquidated and not reactivated, by events. A checkpoint's rows follow these events, not the
    /// tuples.
    liquidated: BTreeSet<(Address, Vec<u64>)>,
    events: Vec<(u64, usize)>,
    attempts: usize,
}

impl Survey {
    /// Blocks after `narrow_until` are read in full, even by the survey.
    pub(super) fn new(narrow_until: u64) -> Self {
        let (book, liquidated, events) = Default::default();
        Self { narrow_until, cursor: None, book, operator: 0, liquidated, events, attempts: 0 }
    }

    /// Runs the survey; `None` if the views prove nothing here. Can be resumed after an error or a
    /// cancellation.
    pub(super) async fn run(
        &mut self,
        client: &Client,
        rules: &NetworkRules,
    ) -> Result<Option<Confirmed>, ReadError> {
        match Box::pin(self.confirm(client, rules)).await {
            Ok(confirmed) => {
                tracing::info!(
                    block = confirmed.block,
                    "the contract confirms the logs of operators, clusters and keys: reading receipts only for registrations and fee recipients"
                );
                Ok(Some(confirmed))
            }
            Err(SurveyError::Doubt(why)) => {
                tracing::info!(%why, "the contract's views do not prove its logs: reading receipts for every event");
                Ok(None)
            }
            Err(SurveyError::Read(error)) => {
                if matches!(error, ReadError::Reorganised) {
                    *self = Self::new(self.narrow_until);
                }
                Err(error)
            }
        }
    }

    async fn confirm(&mut self, client: &Client, rules: &NetworkRules) -> Result<Confirmed, SurveyError> {
        let at = |block| Contract { client, address: rules.contract, block };
        let mut head = client.head().await?;
        if self.cursor.is_none() {
            let answer = at(head.number()).view(view::version_call(), view::read_version).await;
            answer.map_err(|error| self.call_failed(client, error))?;
        }
        let last = loop {
            let target = head.number().saturating_sub(rules.follow_distance);
            if let Some(cursor) = self.cursor.filter(|cursor| cursor.number >= target) {
                break cursor;
            }
            let first = self.cursor.map_or(rules.deploy_block, |cursor| cursor.number.saturating_add(1));
            let indexed = Some(self.narrow_until);
            let range =
                fetch::range(client, rules, self.cursor, first..=target.max(first), indexed, &head).await?;
            self.follow(&range).map_err(SurveyError::Doubt)?;
            if range.end.number < target {
                head = client.head().await?;
            }
        };
        let answer = self.ask(at(last.number)).await;
        // Detect a reorg: calls went by number.
        if client.existing_header(last.number).await?.hash != last.hash {
            return Err(ReadError::Reorganised.into());
        }
        match answer {
            Ok(()) => {
                let (narrow_until, events) = (self.narrow_until, std::mem::take(&mut self.events));
                Ok(Confirmed { block: last.number, block_hash: last.hash, narrow_until, events })
            }
            Err(ConfirmError::Mismatch(why)) => Err(SurveyError::Doubt(why.0)),
            Err(ConfirmError::Call(error)) => Err(self.call_failed(client, error)),
        }
    }

    /// The clients take turns, and one that cannot be asked does not speak for the others.
    fn call_failed(&mut self, client: &Client, error: CallError) -> SurveyError {
        self.attempts = self.attempts.saturating_add(1);
        let each = if matches!(error, CallError::Refused { .. }) { 1 } else { ATTEMPTS };
        if self.attempts >= client.spare_count().saturating_add(1).saturating_mul(each) {
            return SurveyError::Doubt(format!("the contract cannot be asked: {error}"));
        }
        error.into()
    }

    /// Fails on any mismatch, even one that is tolerated in a checkpoint.
    async fn ask(&self, contract: Contract<'_>) -> Result<(), ConfirmError> {
        let untrue = |why: String| Err(ConfirmError::Mismatch(Mismatch(why)));
        let mut clusters = self.book.clusters.iter().filter(|(_, account)| !account.keys.is_empty());
        if let Some(((owner, _), _)) =
            clusters.find(|(id, account)| account.tuple.active == self.liquidated.contains(*id))
        {
            return untrue(format!("a cluster of {owner} was liquidated or reactivated without an event"));
        }
        let next = self.operator.saturating_add(1);
        if !contract.view(view::operator_call(next), view::read_operator).await?.owner.is_zero() {
            return untrue(format!("operator {next} has no event"));
        }
        let odd = contract.confirm(&self.book).await?;
        if odd.is_empty() { Ok(()) } else { untrue(odd.named.join("; ")) }
    }

    fn follow(&mut self, range: &Range) -> Result<(), String> {
        for block in &range.blocks {
            let number = block.block.number;
            for at in &block.events {
                let event = at
                    .event
                    .as_ref()
                    .ok_or_else(|| format!("an event of block {number} cannot be decoded"))?;
                if self.book.follow(event).is_err() || !self.can_follow(event) {
                    return Err(format!("an event of block {number} does not follow from those before it"));
                }
            }
            self.events.extend((number <= self.narrow_until).then(|| event_count(block)));
        }
        self.cursor = Some(range.end);
        if self.events.len() > BLOCKS_MOST { Err("too many blocks have events".to_owned()) } else { Ok(()) }
    }

    /// Tracks operator ids and liquidations; returns whether the contract could emit `event` next.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the book follows the others")]
    fn can_follow(&mut self, event: &RegistryEvent) -> bool {
        match event {
            RegistryEvent::OperatorAdded { operator_id, .. } => {
                std::mem::replace(&mut self.operator, *operator_id).checked_add(1) == Some(*operator_id)
            }
            RegistryEvent::ClusterLiquidated { owner, operator_ids, .. } => {
                self.liquidated.insert((*owner, operator_ids.clone()))
            }
            RegistryEvent::ClusterReactivated { owner, operator_ids, .. } => {
                self.liquidated.remove(&(*owner, operator_ids.clone()))
            }
            RegistryEvent::ValidatorAdded { owner, operator_ids, .. } => {
                !self.liquidated.contains(&(*owner, operator_ids.clone()))
            }
            _ => true,
        }
    }
}
