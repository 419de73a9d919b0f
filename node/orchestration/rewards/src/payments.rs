//! Looks up what our blocks paid their owners' fee recipients ([decision
//! 0159](../../../decisions/0159-whole-books.md)).
//!
//! **Bound**: five requests per execution client and block; for a bid, two more per block searched, over at
//! most [`SEARCHED_EPOCHS`] epochs.

mod retries;
mod tally;
#[cfg(test)]
pub(crate) mod tests;

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use beacon::{BeaconNodes, Builder, Payment};
use execution::{CallError, Client, Clients, Transfers, Withdrawal};
use journal::Wei;
use serde::{Deserialize, Serialize};
use types::{Address, Root, Slot, ValidatorIndex};
use url::Url;

pub(crate) use self::retries::Outcomes;
use self::tally::Balances;
pub(crate) use self::tally::WEI_PER_GWEI;
use crate::Times;
use crate::entry::Figure;
use crate::pace::Pace;

/// Per request: short enough to try a second execution client within a slot.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The bid of a withheld payload is paid when the next epoch has ended.
const SEARCHED_EPOCHS: u64 = 3;
/// Flags a builder's index in a withdrawal.
const BUILDER_INDEX_FLAG: u64 = 1 << 40;

/// A block of ours whose payment is to be looked up. It is stored with its epoch until that has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub slot: Slot,
    pub validator: ValidatorIndex,
    /// Of the beacon block.
    pub root: Root,
    pub owner: Address,
    pub owed: Owed,
    /// What a builder offered for this payload before Gloas, or promised beyond its bid.
    pub offered: Option<Wei>,
    /// `None` until a beacon node has given the block.
    pub payload: Option<Payload>,
}

/// A block's valid fee recipients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owed {
    /// The owner's fee recipient, then its recent earlier ones.
    pub accounts: Vec<Address>,
    /// Whether the list is complete.
    pub is_certain: bool,
}

impl Owed {
    /// Limit on recipients: an owner can set a new one in every transaction.
    const MAX_ACCOUNTS: usize = 16;

    pub(crate) fn new(all: Vec<Address>, is_certain: bool) -> Self {
        let mut accounts = Vec::new();
        for account in all {
            if accounts.contains(&account) {
                continue;
            }
            if accounts.len() == Self::MAX_ACCOUNTS {
                return Self { accounts, is_certain: false };
            }
            accounts.push(account);
        }
        Self { accounts, is_certain }
    }

    /// Merges two recipient lists.
    pub(crate) fn and(self, other: &Self) -> Self {
        let is_certain = self.is_certain || other.is_certain;
        Self::new([self.accounts, other.accounts.clone()].concat(), is_certain)
    }
}

/// What a beacon block says of its execution block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payload {
    hash: Root,
    /// Parent hash; set from Gloas on, where a payload may be withheld.
    parent: Option<Root>,
    bid: Option<Bid>,
}

/// A bid, which is paid from the builder's stake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Bid {
    builder: u64,
    gwei: u64,
    to: Address,
}

impl Payload {
    pub(crate) const fn may_be_withheld(self) -> bool {
        self.parent.is_some()
    }

    pub(crate) fn of(payment: Payment) -> Option<Self> {
        let (parent, bid) = match payment.builder {
            Builder::Untold => (None, None),
            Builder::Own => (Some(payment.parent_hash?), None),
            Builder::Bidder { index, value, .. } => {
                let bid = Bid { builder: index, gwei: value, to: payment.fee_recipient? };
                (Some(payment.parent_hash?), Some(bid).filter(|bid| bid.gwei > 0))
            }
        };
        Some(Self { hash: payment.block_hash?, parent, bid })
    }
}

/// A block's payment, in wei.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Received {
    pub wei: Figure<u128>,
    /// The fee recipient that got it, or should have.
    pub account: Address,
}

pub(crate) struct Payments<'a> {
    pub beacon: &'a BeaconNodes,
    pub urls: Vec<Url>,
    pub times: Times,
    pub pace: &'a Pace<'a>,
}

impl Payments<'_> {
    /// Tries each execution client until the payment is known. An error is worth a retry; an unknown amount
    /// is not.
    async fn received(&self, claim: &Claim) -> anyhow::Result<Received> {
        let payload = match claim.payload {
            Some(payload) => payload,
            None => self.payload(claim.root).await?,
        };
        query_clients(&Clients::new(&self.urls, TIMEOUT), self.times, claim, payload).await
    }

    async fn payload(&self, root: Root) -> anyhow::Result<Payload> {
        for source in self.beacon.reward_sources()? {
            if let Ok(Some(header)) = source.header(root.to_string()).await
                && let Some(payload) = source.payment(&header).await.ok().and_then(Payload::of)
            {
                return Ok(payload);
            }
        }
        Err(anyhow!("no beacon node gives the block"))
    }
}

async fn query_clients(
    clients: &Clients,
    times: Times,
    claim: &Claim,
    payload: Payload,
) -> anyhow::Result<Received> {
    let (mut best, mut failures) = (None::<(bool, Received)>, Vec::new());
    for place in 0..clients.count() {
        let name = clients.name(place);
        let answer = async {
            let mut reading =
                PaymentLookup { client: clients.connect(place).await?, times, claim, has_balances: true };
            let received = reading.received(payload).await?;
            anyhow::Ok((reading.has_balances, received))
        };
        match answer.await {
            Ok((_, known @ Received { wei: Figure::Known(_), .. })) => return Ok(known),
            // Prefer a result checked against balances, even if it is unknown.
            Ok((has_balances, mut received)) if best.as_ref().is_none_or(|(had, _)| has_balances && !had) => {
                if let Figure::Unknown(why) = &received.wei {
                    received.wei = Figure::Unknown(format!("{name}: {why}"));
                }
                best = Some((has_balances, received));
            }
            Ok(_) => {}
            Err(error) => failures.push(format!("{name}: {error:#}")),
        }
    }
    best.map(|(_, received)| received)
        .with_context(|| format!("no execution client has the payment: {}", failures.join("; ")))
}

/// One payment lookup on one client.
struct PaymentLookup<'a> {
    client: Client,
    times: Times,
    claim: &'a Claim,
    has_balances: bool,
}

impl PaymentLookup<'_> {
    async fn received(&mut self, Payload { hash, parent, bid }: Payload) -> anyhow::Result<Received> {
        let Owed { accounts, is_certain } = &self.claim.owed;
        let mut account = *accounts.first().context("no fee recipient")?;
        let (mut wei, mut next) = (Figure::Known(0), None);
        if let Some(parent) = parent {
            let parent =
                self.client.header_of(parent).await?.context("the block's parent is not there yet")?;
            let child = self.client.header(parent.number().saturating_add(1)).await?;
            // Only a block of a later slot shows that ours was withheld.
            let child = child.filter(|child| {
                child.parent_hash == parent.hash
                    && (child.hash == hash || child.timestamp() > self.times.of_slot(self.claim.slot.get()))
            });
            next = Some(child.context("the block is not in its chain yet")?);
        }
        let is_revealed = next.as_ref().is_none_or(|child| child.hash == hash);
        let owed_bid = bid.filter(|bid| accounts.contains(&bid.to));
        if is_revealed {
            let block = self.transfers(hash).await?;
            account =
                owed_bid.map(|bid| bid.to).or_else(|| tally::payee(&block, accounts)).unwrap_or(account);
            let balances = self.balances(&block, hash, account).await?;
            wei = tally::paid(&block, account, balances, self.claim.offered.map(|wei| wei.0));
        }
        if let Some((bid, child)) = owed_bid.zip(next) {
            account = bid.to;
            let withdrawn = self.withdrawn(bid, child.number(), is_revealed).await?;
            wei = sum([wei, withdrawn], u128::saturating_add);
        }
        ensure!(*is_certain || wei.value() != Some(0), "the owner's fee recipient of that time is not known");
        Ok(Received { wei, account })
    }

    /// Finds the withdrawal that pays a bid, from block number `child`, the first not older than the bid.
    async fn withdrawn(&mut self, bid: Bid, child: u64, is_revealed: bool) -> anyhow::Result<Figure<u128>> {
        let (slot, slots_per_epoch) = (self.claim.slot, self.times.slots_per_epoch);
        let late = Slot((slot.get() / slots_per_epoch).saturating_add(2).saturating_mul(slots_per_epoch));
        // An earlier withdrawal of that amount is for another bid.
        let earliest = self.times.of_slot(if is_revealed { slot.next() } else { late }.get());
        let is_it = |one: &Withdrawal| {
            (one.validator_index(), one.address, one.gwei())
                == (bid.builder | BUILDER_INDEX_FLAG, bid.to, bid.gwei)
        };
        for number in child..=child.saturating_add(SEARCHED_EPOCHS.saturating_mul(slots_per_epoch)) {
            let header = self.client.header(number).await?.context("the bid is not paid yet")?;
            if header.timestamp() < earliest {
                continue;
            }
            if self.client.withdrawals(header.hash).await?.context("a block is missing")?.iter().any(is_it) {
                let block = self.transfers(header.hash).await?;
                let balances = self.balances(&block, header.hash, bid.to).await?;
                return Ok(tally::withdrawn(&block, bid.to, balances, bid.gwei));
            }
        }
        // Nothing is due for a withheld payload whose block got too few attestations.
        Ok(if is_revealed {
            Figure::Unknown("no withdrawal pays the bid".into())
        } else {
            Figure::Unchecked(0)
        })
    }

    async fn transfers(&self, hash: Root) -> anyhow::Result<Transfers> {
        self.client.transfers(hash).await?.context("it lacks the block: behind, or pruned")
    }

    /// `None` if the client no longer has the state.
    async fn balances(
        &mut self,
        block: &Transfers,
        hash: Root,
        account: Address,
    ) -> anyhow::Result<Option<Balances>> {
        let client = &self.client;
        let ask = async {
            let before = client.balance_after(account, block.parent).await?;
            let after = client.balance_after(account, hash).await?;
            Ok::<_, CallError>(Balances { before, after, is_contract: client.has_code(account).await? })
        };
        match ask.await {
            Ok(balances) => Ok(Some(balances)),
            Err(error @ (CallError::Refused { .. } | CallError::Status(_) | CallError::Unreadable(_)))
                if !error.is_passing() =>
            {
                self.has_balances = false;
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Sums with the lowest certainty.
pub(crate) fn sum<T: Default>(parts: impl IntoIterator<Item = Figure<T>>, add: fn(T, T) -> T) -> Figure<T> {
    parts.into_iter().fold(Figure::Known(T::default()), |all, one| match (all, one) {
        (unknown @ (Figure::Unknown(_) | Figure::Contradicted(_)), _)
        | (_, unknown @ (Figure::Unknown(_) | Figure::Contradicted(_))) => unknown,
        (Figure::Known(all), Figure::Known(one)) => Figure::Known(add(all, one)),
        (Figure::Known(all) | Figure::Unchecked(all), Figure::Known(one) | Figure::Unchecked(one)) => {
            Figure::Unchecked(add(all, one))
        }
    })
}
