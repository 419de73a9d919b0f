//! The stored rewards of each validator in an epoch, part by part.

use std::collections::BTreeMap;

use journal::Wei;
use types::{Address, Root};

use crate::payments::Claim;
use crate::sums::{Amounts, BlockRewards, Part, Parts, Payloads, State, Sums, Tally};

/// A number, and how far it can be trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Figure<T> {
    /// The number matches a balance change.
    Known(T),
    /// Reported and plausible, but there was no balance to compare it with.
    Unchecked(T),
    /// No number. Holds the reason, with the client's name.
    Unknown(String),
    /// The balances contradict the reported number. Holds the reason; stored as `Unknown`.
    Contradicted(String),
}

impl<T: Copy> Figure<T> {
    pub(crate) const fn value(&self) -> Option<T> {
        match self {
            Self::Known(value) | Self::Unchecked(value) => Some(*value),
            Self::Unknown(_) | Self::Contradicted(_) => None,
        }
    }

    pub(crate) const fn state(&self) -> State {
        match self {
            Self::Known(_) => State::Known,
            Self::Unchecked(_) => State::Unchecked,
            Self::Unknown(_) | Self::Contradicted(_) => State::Unknown,
        }
    }

    fn why(&self) -> Option<&str> {
        if let Self::Unknown(why) | Self::Contradicted(why) = self { Some(why) } else { None }
    }
}

/// Ideal rewards and losses. Covers only the parts that have a number, so that the causes add up to the loss.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Estimates {
    pub ideal: i64,
    pub lost_by_cause: BTreeMap<String, i64>,
    pub lost_by_operator: BTreeMap<u64, i64>,
    pub missed_payloads_by_cause: BTreeMap<String, Payloads>,
    pub missed_payloads_by_operator: BTreeMap<u64, Payloads>,
}

/// A validator's epoch record.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub index: u64,
    pub owner: Address,
    pub operators: Vec<u64>,
    /// In gwei, as the next two.
    pub attestations: Figure<i64>,
    pub sync_committee: Figure<i64>,
    pub blocks: Figure<i64>,
    /// What its blocks paid the owner's fee recipient, in wei.
    pub received: Figure<u128>,
    pub estimates: Estimates,
    pub block_rows: Vec<BlockRewards>,
}

impl Entry {
    pub(crate) fn sums(&self) -> Sums {
        let values = [&self.attestations, &self.sync_committee, &self.blocks].map(Figure::value);
        let gwei = values.iter().any(Option::is_some).then(|| {
            let [attestations, sync_committee, blocks] = values.map(Option::unwrap_or_default);
            let estimates = self.estimates.clone();
            Amounts {
                earned: attestations.saturating_add(sync_committee).saturating_add(blocks),
                attestations,
                sync_committee,
                blocks,
                ideal: estimates.ideal,
                lost_by_cause: estimates.lost_by_cause,
                lost_by_operator: estimates.lost_by_operator,
                missed_payloads_by_cause: estimates.missed_payloads_by_cause,
                missed_payloads_by_operator: estimates.missed_payloads_by_operator,
            }
        });
        let states = [
            self.attestations.state(),
            self.sync_committee.state(),
            self.blocks.state(),
            self.received.state(),
        ];
        Sums::of_states(states, gwei, self.received.value().map(Wei))
    }

    /// The reason for each unknown part.
    pub(crate) fn reasons(&self) -> impl Iterator<Item = (Part, &str)> {
        let whys =
            [self.attestations.why(), self.sync_committee.why(), self.blocks.why(), self.received.why()];
        Part::ALL.into_iter().zip(whys).filter_map(|(part, why)| Some((part, why?)))
    }
}

impl Sums {
    /// Sums of one validator in one epoch; `states` is in the order of [`Part::ALL`].
    pub(crate) fn of_states(states: [State; 4], gwei: Option<Amounts>, received_wei: Option<Wei>) -> Self {
        let whole = Tally::of_one(states[0].max(states[1]).max(states[2]));
        Self::of_tallies(whole, Parts::of(states.map(Tally::of_one)), gwei, received_wei)
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct EpochRecord {
    /// Last block the rewards depend on.
    pub closing: Root,
    pub entries: Vec<Entry>,
    /// Blocks whose payment lookup is pending.
    pub claims: Vec<Claim>,
}
