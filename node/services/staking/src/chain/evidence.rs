//! Finds out which committees attest, from a sample of their validators (decision 0179).
//!
//! A cluster attests if at least half of its sampled validators do, so a few that their owner runs elsewhere
//! do not hide a dead committee. A committee attests if any of its clusters does, so a stranger's broken
//! cluster does not hide a working one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::slice;

use types::rules::ShareLayout;
use types::{Epoch, NetworkRules, OperatorId, Slot};

use super::beacon::{Attendance, Beacon};
use super::error::ChainError;
use super::registry::Registry;
use super::roster::{Cluster, Entry};
use crate::{Error, Result, grouped};

/// Validators of one cluster that are asked about before the next cluster has its turn. It is also the first
/// round's sample of a committee.
const IN_A_TURN: usize = 3;
/// Each round asks about so many times more validators of the committees that are still open.
const GROWTH: usize = 4;
/// A committee counts as silent for good once so many of its validators were asked about.
const ENOUGH_FOR_SILENCE: usize = 48;
/// No further round begins once so many validators were asked about.
const MOST_ASKED: usize = 16_384;
/// Epochs that operators may take to begin with a validator: they learn of its activation late, and may first
/// watch for another signer.
const SETTLING_EPOCHS: u64 = 3;

/// What the chains show of some operators' committees. Committees that show nothing are left out.
#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// Committees whose validators attest.
    pub attesting: Vec<Vec<OperatorId>>,
    /// Committees whose validators should attest, and do not.
    pub silent: Vec<Vec<OperatorId>>,
    /// The operators that are removed, or that nodes ignore.
    pub gone: BTreeSet<OperatorId>,
    /// Why some or all committees could not be judged.
    pub failure: Option<Error>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Conduct {
    Attests,
    Silent,
}

/// The sampled validators of one cluster that did, or did not, attest.
#[derive(Default)]
struct Tally {
    count: usize,
    /// Those whose registration is not checked yet.
    unchecked: Vec<Entry>,
}

struct SampledCluster {
    active_since: u64,
    attesting: Tally,
    silent: Tally,
}

/// The state of one committee's sampling.
struct Sampling {
    operators: Vec<OperatorId>,
    clusters: Vec<SampledCluster>,
    /// The validators not asked about yet, each with its cluster's place.
    queue: VecDeque<(usize, Entry)>,
    asked: usize,
    conduct: Option<Conduct>,
}

impl Sampling {
    /// The clusters take turns, the oldest first: newcomers cannot crowd out those that were there.
    fn new(operators: Vec<OperatorId>, mut clusters: Vec<Cluster>) -> Self {
        clusters.sort_by_cached_key(|cluster| cluster.validators.iter().map(|entry| entry.block).min());
        let mut turns = Vec::new();
        for (place, cluster) in clusters.iter().enumerate() {
            let numbered = cluster.validators.iter().enumerate();
            turns.extend(numbered.map(|(number, entry)| (number / IN_A_TURN, place, *entry)));
        }
        turns.sort_by_key(|(turn, ..)| *turn);
        let unsampled = |cluster: &Cluster| SampledCluster {
            active_since: cluster.active_since.unwrap_or_default(),
            attesting: Tally::default(),
            silent: Tally::default(),
        };
        Self {
            operators,
            clusters: clusters.iter().map(unsampled).collect(),
            queue: turns.into_iter().map(|(_, place, entry)| (place, entry)).collect(),
            asked: 0,
            conduct: None,
        }
    }

    fn is_open(&self) -> bool {
        let is_settled = match self.conduct {
            Some(Conduct::Attests) => true,
            Some(Conduct::Silent) => self.asked >= ENOUGH_FOR_SILENCE,
            None => false,
        };
        !is_settled && !self.queue.is_empty()
    }

    fn draw(&mut self, most: usize) -> Vec<(usize, Entry)> {
        let count = most.min(self.queue.len());
        self.asked += count;
        self.queue.drain(..count).collect()
    }

    fn note(&mut self, place: usize, entry: Entry, attendance: Attendance, clock: &Clock<'_>) {
        let cluster = &mut self.clusters[place];
        let tally = match clock.conduct(entry.block.max(cluster.active_since), attendance) {
            Some(Conduct::Attests) => &mut cluster.attesting,
            Some(Conduct::Silent) => &mut cluster.silent,
            None => return,
        };
        tally.count += 1;
        tally.unchecked.push(entry);
    }

    /// The next signed registration that would change the committee's conduct, if it stands.
    fn next_witness(&mut self) -> Option<(Conduct, Entry)> {
        if self.conduct == Some(Conduct::Attests) {
            return None;
        }
        self.witness_of(Conduct::Attests)
            .or_else(|| if self.conduct.is_none() { self.witness_of(Conduct::Silent) } else { None })
    }

    fn witness_of(&mut self, conduct: Conduct) -> Option<(Conduct, Entry)> {
        self.clusters.iter_mut().find_map(|cluster| {
            let tally = match (conduct, cluster.attesting.count >= cluster.silent.count) {
                (Conduct::Attests, true) => &mut cluster.attesting,
                (Conduct::Silent, false) => &mut cluster.silent,
                (Conduct::Attests, false) | (Conduct::Silent, true) => return None,
            };
            std::iter::from_fn(|| tally.unchecked.pop()).find(Entry::is_signed).map(|entry| (conduct, entry))
        })
    }
}

/// Relates blocks to epochs. A slot has at most one block, so a block is at least as old as it seems.
struct Clock<'a> {
    rules: &'a NetworkRules,
    slot: Slot,
    block: u64,
}

impl Clock<'_> {
    fn is_before(&self, block: u64, epoch: Epoch) -> bool {
        let slots = self.slot.get().saturating_sub(self.rules.first_slot(epoch).get());
        block.saturating_add(slots) < self.block
    }

    /// What a validator says about operators who have had it since `block`.
    fn conduct(&self, block: u64, attendance: Attendance) -> Option<Conduct> {
        match attendance {
            // An earlier attestation is its former signer's.
            Attendance::Attested(epoch) => self.is_before(block, epoch).then_some(Conduct::Attests),
            Attendance::Missed { epoch, activation } => {
                let settled = Epoch(epoch.get().checked_sub(SETTLING_EPOCHS)?);
                let known = block.saturating_add(self.rules.follow_distance);
                (activation <= settled && self.is_before(known, settled)).then_some(Conduct::Silent)
            }
        }
    }
}

impl Registry {
    /// Samples the committees of these operators, which are ascending. What was found before a client failed
    /// is kept.
    pub(crate) async fn evidence(&self, ids: &[OperatorId]) -> Evidence {
        let mut evidence = Evidence::default();
        let mut committees = Vec::new();
        if let Err(error) = Box::pin(self.sample(ids, &mut committees, &mut evidence)).await {
            evidence.failure = Some(error);
        }
        for committee in committees {
            match committee.conduct {
                Some(Conduct::Attests) => evidence.attesting.push(committee.operators),
                Some(Conduct::Silent) => evidence.silent.push(committee.operators),
                None => {}
            }
        }
        evidence
    }

    async fn sample(
        &self,
        ids: &[OperatorId],
        committees: &mut Vec<Sampling>,
        evidence: &mut Evidence,
    ) -> Result<()> {
        let beacon = self.usable_beacon()?;
        let mut roster = self.roster().await?;
        evidence.gone = ids.iter().copied().filter(|id| roster.operators.is_gone(*id)).collect();
        let by_committee = grouped(roster.take_clusters_of(ids), |cluster| cluster.operators.clone());
        committees.extend(by_committee.into_iter().map(|(ids, clusters)| Sampling::new(ids, clusters)));
        let mut each = IN_A_TURN;
        loop {
            let asked: usize = committees.iter().map(|committee| committee.asked).sum();
            let mut open: Vec<_> = committees.iter_mut().filter(|committee| committee.is_open()).collect();
            if open.is_empty() || asked >= MOST_ASKED {
                return Ok(());
            }
            let share = ((MOST_ASKED - asked) / open.len()).max(IN_A_TURN);
            let doubt = self.ask_round(beacon, &mut open, each.min(share), roster.last_block).await?;
            evidence.failure = evidence.failure.take().or(doubt);
            self.confirm_witnesses(&mut open).await?;
            each = each.saturating_mul(GROWTH);
        }
    }

    /// Asks the beacon node about `each` more validators of each committee. Returns why it could not tell of
    /// some.
    async fn ask_round(
        &self,
        beacon: &Beacon,
        committees: &mut [&mut Sampling],
        each: usize,
        last_block: u64,
    ) -> Result<Option<Error>> {
        let drawn: Vec<_> = committees.iter_mut().map(|committee| committee.draw(each)).collect();
        let keys: Vec<_> = drawn.iter().flatten().map(|(_, entry)| entry.key).collect();
        let (found, doubt) = beacon.attendance(&keys, &self.rules).await?;
        let clock = Clock { rules: &self.rules, slot: beacon.slot(), block: last_block };
        for (committee, drawn) in committees.iter_mut().zip(drawn) {
            for (place, entry) in drawn {
                if let Some(attendance) = found.get(&entry.key) {
                    committee.note(place, entry, *attendance, &clock);
                }
            }
        }
        Ok(doubt.map(Error::Beacon))
    }

    /// Sets each committee's conduct by a registration that nodes run: it has the layout of its block, and
    /// the contract still has it, although the client may have lost the log of a removal.
    async fn confirm_witnesses(&self, committees: &mut [&mut Sampling]) -> Result<(), ChainError> {
        loop {
            let placed = committees.iter_mut().enumerate();
            let witnesses: BTreeMap<_, _> =
                placed.filter_map(|(place, committee)| Some((place, committee.next_witness()?))).collect();
            if witnesses.is_empty() {
                return Ok(());
            }
            let entries: Vec<_> = witnesses.values().map(|(_, entry)| entry).collect();
            let logged = entries.iter().filter(|entry| entry.has_proofs.is_some());
            let blocks = logged.map(|entry| entry.block).collect();
            let layouts = Box::pin(self.layouts_of(blocks)).await?;
            let views: Vec<_> =
                entries.iter().map(|one| self.has_validators(one.owner, slice::from_ref(&one.key))).collect();
            let known = self.ask_all("confirming the operators' validators", views).await?;
            for ((place, (conduct, entry)), known) in witnesses.iter().zip(known) {
                let needs_proofs = layouts.of(entry.block) != ShareLayout::Plain;
                if known == [true] && entry.has_proofs.is_none_or(|has_proofs| has_proofs == needs_proofs) {
                    committees[*place].conduct = Some(*conduct);
                }
            }
        }
    }
}
