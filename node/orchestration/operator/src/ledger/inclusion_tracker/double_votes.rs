//! Looks in the blocks for double votes: an attestation of our validator, for an epoch in which its committee
//! signed other data (`decisions/0174-the-brake-needs-no-slashing.md`). Which validators an aggregate holds
//! is one beacon node's word, so what is found here is a suspicion until the daemon has proven it.
//!
//! The block may come before the committee's signature, so aggregates are kept, and compared again after each
//! head and in each slot.
//!
//! **Bound**: the aggregates and seats of two epochs, at most [`KEPT_AGGREGATES`]; [`MAX_REQUESTS`] for
//! beacon committees in a search; [`MAX_WALK_BACK_BLOCKS`] blocks after a start.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use journal::{DutyLog, DutyRole, Inclusion};
use tokio::task::spawn_blocking;
use types::beacon::AttestationData;
use types::{CommitteeIndex, Epoch, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex};

use super::{BlockSource, InclusionTracker, MAX_WALK_BACK_BLOCKS, SETTLE_SLOTS, read_records};
use crate::ledger::LedgerEntry;
use crate::ledger::committee_votes::{CommitteeVote, DoubleVote};
use crate::ledger::inclusion::{Block, BlockAttestation, Committees, committee_members};

/// Twice what the blocks of two epochs can hold. Each takes 16 kB at most, and a quarter of that on mainnet.
pub(super) const KEPT_AGGREGATES: usize = 1024;
/// Requests for beacon committees in one search, so that the next block does not wait long.
pub(super) const MAX_REQUESTS: usize = 4;

/// An aggregate attestation of a recent block, on any branch.
struct KeptAggregate {
    block_slot: Slot,
    data: AttestationData,
    data_root: Root,
    signature: SignatureBytes,
    committees: Vec<CommitteeIndex>,
    /// Eight aggregation bits to a byte.
    bits: Vec<u8>,
    bit_count: usize,
    /// Our validators in it that are not reported yet; `None` until the seats of its slot are known.
    own_signers: Option<Vec<ValidatorIndex>>,
}

impl KeptAggregate {
    fn new(block_slot: Slot, attestation: &BlockAttestation) -> Self {
        let pack = |bits: &[bool]| bits.iter().rev().fold(0, |byte, bit| (byte << 1) | u8::from(*bit));
        Self {
            block_slot,
            data: attestation.data,
            data_root: attestation.data.tree_hash_root(),
            signature: attestation.signature,
            committees: attestation.committees.clone(),
            bits: attestation.bits.chunks(8).map(pack).collect(),
            bit_count: attestation.bits.len(),
            own_signers: None,
        }
    }

    fn is_set(&self, bit: usize) -> bool {
        self.bits.get(bit / 8).is_some_and(|byte| (byte >> (bit % 8)) & 1 == 1)
    }

    /// Returns our validators in it; `None` if its bits do not fit the sizes of the beacon committees.
    fn find_own_signers(&self, seats: &Seats) -> Option<Vec<ValidatorIndex>> {
        let mut found = Vec::new();
        let mut offset = 0_usize;
        for index in &self.committees {
            let committee = seats.get(usize::try_from(index.get()).ok()?)?;
            let signing = committee.own.iter().filter(|(position, _)| self.is_set(offset + **position));
            found.extend(signing.map(|(_, validator)| *validator));
            offset += committee.size;
        }
        (offset == self.bit_count).then_some(found)
    }

    fn signers(&self, committees: &Committees) -> Vec<ValidatorIndex> {
        let members = self.committees.iter().filter_map(|index| committee_members(committees, *index));
        let signing = members.flatten().enumerate().filter(|(bit, _)| self.is_set(*bit));
        signing.map(|(_, validator)| *validator).collect()
    }

    /// Returns the votes of its unreported signers that it contradicts.
    fn contradicted(&self, votes: &Votes) -> Vec<CommitteeVote> {
        let signers = self.own_signers.iter().flatten();
        let signed = signers.filter_map(|index| votes.by_signer.get(&(self.data.target.epoch, *index)));
        signed.filter(|vote| vote.data_root != self.data_root).copied().collect()
    }
}

/// All that is kept of a beacon committee: its size, and our validators by position.
struct CommitteeSeats {
    size: usize,
    own: BTreeMap<usize, ValidatorIndex>,
}

/// The beacon committees of a slot, by committee index.
type Seats = Vec<CommitteeSeats>;

fn seats_of(committees: &Committees, attesters: &HashSet<ValidatorIndex>) -> Seats {
    let seats = |members: &Vec<ValidatorIndex>| CommitteeSeats {
        size: members.len(),
        own: members.iter().copied().enumerate().filter(|(_, index)| attesters.contains(index)).collect(),
    };
    committees.iter().map(seats).collect()
}

/// What our committees have signed lately.
#[derive(Default)]
struct Votes {
    by_signer: HashMap<(Epoch, ValidatorIndex), CommitteeVote>,
    /// The data that was signed in each slot.
    by_slot: HashMap<Slot, HashSet<Root>>,
    /// Epochs with a vote whose validator the chain may have seated in another slot.
    unsettled: HashSet<Epoch>,
    /// Our validators with a recent attestation duty, signed or not.
    attesters: HashSet<ValidatorIndex>,
}

impl Votes {
    fn add(&mut self, vote: CommitteeVote, may_sit_elsewhere: bool) {
        self.by_signer.insert((vote.epoch, vote.index), vote);
        self.by_slot.entry(vote.slot).or_default().insert(vote.data_root);
        self.unsettled.extend(may_sit_elsewhere.then_some(vote.epoch));
        self.attesters.insert(vote.index);
    }

    /// Whether it is worth a request to learn who is in the aggregate.
    fn may_be_contradicted_by(&self, aggregate: &KeptAggregate) -> bool {
        let mut signed = self.by_slot.get(&aggregate.data.slot).into_iter().flatten();
        self.unsettled.contains(&aggregate.data.target.epoch)
            || signed.any(|root| *root != aggregate.data_root)
    }
}

/// The state of the search.
#[derive(Default)]
pub(super) struct DoubleVoteSearch {
    /// The newest first.
    aggregates: VecDeque<KeptAggregate>,
    seats: HashMap<Slot, Seats>,
    /// The votes from before the node's start.
    restored: Vec<CommitteeVote>,
}

impl DoubleVoteSearch {
    pub(super) fn add_block(&mut self, block: &Block) {
        for attestation in &block.attestations {
            self.aggregates.push_front(KeptAggregate::new(block.slot, attestation));
        }
        self.aggregates.truncate(KEPT_AGGREGATES);
    }

    pub(super) fn forget_seats(&mut self) {
        self.seats.clear();
        self.aggregates.iter_mut().for_each(|aggregate| aggregate.own_signers = None);
    }

    fn forget_before(&mut self, first: Slot) {
        self.aggregates.retain(|aggregate| aggregate.data.slot >= first);
        self.restored.retain(|vote| vote.slot >= first);
        let slots: HashSet<_> = self.aggregates.iter().map(|aggregate| aggregate.data.slot).collect();
        self.seats.retain(|slot, _| slots.contains(slot));
    }
}

impl<B: BlockSource> InclusionTracker<B> {
    /// Returns the first slot of the epoch that is so many before that of `slot`.
    fn epoch_start(&self, slot: Slot, epochs_back: u64) -> Slot {
        self.clock.rules().network.first_slot(self.clock.epoch_of(slot).saturating_sub(epochs_back))
    }

    /// Takes from the journal the votes that a block can still contradict.
    pub(super) async fn restore_votes(&mut self, log: DutyLog, now: Slot) {
        let slots: Vec<_> = (self.epoch_start(now, 1).get()..=now.get()).map(Slot).collect();
        match spawn_blocking(move || read_records(&log, DutyRole::Attester, &slots)).await {
            Ok(Ok(records)) => self.search.restored = records.iter().filter_map(CommitteeVote::of).collect(),
            Ok(Err(error)) => {
                tracing::warn!(%error, "attestations from before the start are not checked for double votes: check the disk");
            }
            // The runtime is stopping, or the panic is logged.
            Err(_) => {}
        }
    }

    /// Reads the blocks that came while the node was off, as far as they can contradict a restored vote.
    pub(super) async fn read_blocks_before(&mut self, first_head: &Block) {
        let Some(oldest_vote) = self.search.restored.iter().map(|vote| vote.slot).min() else { return };
        let mut wanted = first_head.parent;
        for _ in 0..MAX_WALK_BACK_BLOCKS {
            let block = self.blocks.fetch_block(wanted).await;
            let Some(block) = block.filter(|block| block.slot > oldest_vote) else { return };
            self.search.add_block(&block);
            wanted = block.parent;
        }
    }

    /// Compares the kept aggregates with our committees' votes, and hands contradictions to the ledger.
    pub(super) async fn search_double_votes(&mut self) {
        let Some(tip) = self.window.tip_slot() else { return };
        // The blocks that were read with this head may be of the epoch before.
        let votes = self.votes_since(self.epoch_start(tip, 2), tip);
        let mut requests_left = MAX_REQUESTS;
        let mut aggregates = std::mem::take(&mut self.search.aggregates);
        for aggregate in &mut aggregates {
            self.locate_own_signers(aggregate, &votes, &mut requests_left).await;
            self.report_contradictions(aggregate, &votes, &mut requests_left).await;
        }
        self.search.aggregates = aggregates;
        self.search.forget_before(self.epoch_start(tip, 1));
    }

    fn votes_since(&self, first: Slot, tip: Slot) -> Votes {
        let mut votes = Votes::default();
        // No inclusion check confirms the seats of these.
        for vote in self.search.restored.iter().chain(&self.ledger.followed_votes(first)) {
            votes.add(*vote, true);
        }
        self.ledger.visit_attestations(first, |entry| {
            votes.attesters.insert(entry.record.validator_index);
            if let Some(vote) = CommitteeVote::of(&entry.record) {
                let is_due = vote.slot.saturating_add(SETTLE_SLOTS) <= tip;
                votes.add(vote, is_due && !self.is_seat_confirmed(entry));
            }
        });
        votes
    }

    /// Whether the branch of the head has shown the validator in the slot of its duty, and so in no other of
    /// that epoch. With one beacon committee in a slot, the inclusion check never looks at who sits there.
    fn is_seat_confirmed(&self, entry: &LedgerEntry) -> bool {
        let is_canonical =
            |included: Inclusion| self.window.block_at(included.slot) == Some(included.block_root);
        entry.record.included.is_some_and(is_canonical) && entry.duty.committees_at_slot > 1
    }

    async fn locate_own_signers(
        &mut self,
        aggregate: &mut KeptAggregate,
        votes: &Votes,
        requests_left: &mut usize,
    ) {
        let slot = aggregate.data.slot;
        if aggregate.own_signers.is_some() {
            return;
        }
        if !self.search.seats.contains_key(&slot) {
            if votes.may_be_contradicted_by(aggregate) {
                self.request_committees(slot, requests_left).await;
            }
            let Some(committees) = self.cached_committees(slot) else { return };
            let seats = seats_of(committees, &votes.attesters);
            self.search.seats.insert(slot, seats);
        }
        let seats = self.search.seats.get(&slot);
        aggregate.own_signers = seats.map(|seats| aggregate.find_own_signers(seats).unwrap_or_default());
    }

    async fn report_contradictions(
        &mut self,
        aggregate: &mut KeptAggregate,
        votes: &Votes,
        requests_left: &mut usize,
    ) {
        let contradicted = aggregate.contradicted(votes);
        if contradicted.is_empty() {
            return;
        }
        self.request_committees(aggregate.data.slot, requests_left).await;
        let Some(committees) = self.cached_committees(aggregate.data.slot) else { return };
        if let Some(unreported) = &mut aggregate.own_signers {
            unreported.retain(|index| contradicted.iter().all(|vote| vote.index != *index));
        }
        self.ledger.add_double_vote(DoubleVote {
            block_slot: aggregate.block_slot,
            data: aggregate.data,
            signers: aggregate.signers(committees),
            signature: aggregate.signature,
            contradicted,
        });
    }

    /// Caches the beacon committees of `slot`, if the search may still ask. It asks no more after a failure.
    async fn request_committees(&mut self, slot: Slot, requests_left: &mut usize) {
        if *requests_left > 0 && self.cached_committees(slot).is_none() {
            self.fetch_committees(slot).await;
            *requests_left = if self.cached_committees(slot).is_some() { *requests_left - 1 } else { 0 };
        }
    }
}
