//! What receipts prove of a checkpoint: that a share was registered for its validator, in which order, and
//! which fee recipient an owner chose.
//!
//! A receipt shows that an event happened, never that another did not. So a share counts as its validator's
//! only if every other registration that is known to have it is known to be later (`node/decisions/0125`).

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::keccak256;
use checkpoint::{Registration, Standing, claimed_events};
use contracts_abi::RegistryEvent;
use keyshares::ShareBlob;
use serde::{Deserialize, Serialize};
use types::receipts::ReceiptProof;
use types::{Address, PublicKeyBytes, Root};

use crate::state::ports::SharePlace;

/// Placeholder key for shares whose first validator is unknown.
pub(crate) const NO_VALIDATOR: PublicKeyBytes = PublicKeyBytes([0xff; 48]);

/// An event's position: block, transaction, and index among the transaction's contract events.
type Place = (u64, u32, usize);

/// The source of a registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    /// Accepted, says the checkpoint.
    Accepted,
    /// Ignored by nodes, says the checkpoint. That may be false, so it also needs a receipt, which gives its
    /// share.
    Ignored,
    /// Removed, says the checkpoint. It could as well have omitted it, so believing this loses nothing.
    Removed,
    /// A receipt, or logs that were read before the checkpoint was taken.
    Other,
    /// The logs after the checkpoint.
    Later,
}

/// A registration that names our operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    kind: Kind,
    pub validator: PublicKeyBytes,
    /// Our share; `None` if ignored, until the receipt shows it.
    pub share: Option<PublicKeyBytes>,
    pub owner: Address,
    /// As claimed by the checkpoint, like `position`: where to look for the receipt.
    pub block: u64,
    position: u32,
    /// Operator and share hash.
    content: Root,
    proven: Option<Place>,
}

impl Entry {
    const fn proven_at(kind: Kind, place: SharePlace, owner: Address, at: Place) -> Self {
        let (validator, share, content) = (place.validator, Some(place.share), Root::ZERO);
        Self { kind, validator, share, owner, block: at.0, position: 0, content, proven: Some(at) }
    }

    const fn lacks_proof(&self) -> bool {
        matches!(self.kind, Kind::Accepted | Kind::Ignored) && self.proven.is_none()
    }

    fn is_of(&self, place: SharePlace) -> bool {
        (self.validator, self.share) == (place.validator, Some(place.share))
    }

    /// Whether this entry is proven, and precedes all entries of other validators.
    fn is_first_of(&self, all: &[&Self]) -> bool {
        let Some(at) = self.proven.filter(|_| matches!(self.kind, Kind::Accepted | Kind::Later)) else {
            return false;
        };
        all.iter().filter(|other| other.validator != self.validator).all(|other| match other.proven {
            Some(theirs) => at < theirs,
            None => other.kind == Kind::Removed && (at.0, self.position) < (other.block, other.position),
        })
    }
}

fn content(operators: &[u64], shares: &[u8]) -> Root {
    let ids: Vec<u8> = operators.iter().flat_map(|id| id.to_be_bytes()).collect();
    keccak256([keccak256(ids).as_slice(), shares].concat())
}

/// The registrations that name our operator, and which of them are proven. **Bound**: the checkpoint's rows,
/// and events, each of which has cost gas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Receipts {
    /// Our id in the checkpoint. Without one, our earlier registrations are unknown, and nothing is proven.
    operator: Option<u64>,
    /// Checkpoint block.
    block: u64,
    earlier: Vec<Entry>,
    later: Vec<Entry>,
    /// Shares that the signing history has for another validator.
    refused: BTreeSet<PublicKeyBytes>,
}

impl Receipts {
    pub(crate) fn new(operator: Option<u64>, block: u64) -> Self {
        Self { operator, block, ..Self::default() }
    }

    /// Adds a row of the checkpoint, if it names our operator. One that `is_known` from the logs needs no
    /// receipt.
    pub(crate) fn list(&mut self, row: &Registration, is_known: impl Fn(&SharePlace) -> bool) {
        let Some(own) = self.operator.filter(|own| row.operators.contains(own)) else { return };
        let (kind, shares) = match row.standing {
            Standing::Active | Standing::Liquidated => (Kind::Accepted, row.shares.as_slice()),
            Standing::Removed => (Kind::Removed, [].as_slice()),
            Standing::Ignored => (Kind::Ignored, [].as_slice()),
        };
        let share = row.members().find(|(id, _)| *id == own && kind != Kind::Ignored).map(|(_, share)| share);
        let Registration { key: validator, owner, block, position, .. } = *row;
        let content = content(&row.operators, shares);
        self.earlier.push(match share.map(|share| SharePlace { validator, share }).filter(is_known) {
            Some(place) => Entry::proven_at(Kind::Other, place, owner, Place::default()),
            None => Entry { kind, validator, share, owner, block, position, content, proven: None },
        });
    }

    /// Adds a registration from the logs after the checkpoint; call in chain order. As in the signing
    /// history, a reorg does not undo it.
    pub(crate) fn add_later(&mut self, place: SharePlace, owner: Address) {
        if self.operator.is_some() && !self.later.iter().any(|entry| entry.is_of(place)) {
            self.later.push(Entry::proven_at(Kind::Later, place, owner, (u64::MAX, 0, self.later.len())));
        }
    }

    /// Records that this share is another validator's.
    pub(crate) fn refuse(&mut self, share: PublicKeyBytes) {
        self.refused.insert(share);
    }

    /// Adopts the proofs of a search that began with a copy of `self`.
    pub(crate) fn take_over(&mut self, found: Self) {
        self.earlier = found.earlier;
    }

    /// The checkpoint's registrations that lack their receipt.
    pub(crate) fn unproven(&self) -> impl Iterator<Item = &Entry> {
        self.earlier.iter().filter(|entry| entry.lacks_proof())
    }

    /// Maps each share to its first validator, or [`NO_VALIDATOR`] if no receipt can decide that. Omits
    /// shares that still await a receipt.
    pub(crate) fn firsts(&self) -> BTreeMap<PublicKeyBytes, PublicKeyBytes> {
        let mut by_share = BTreeMap::<_, Vec<&Entry>>::new();
        for (share, entry) in self.earlier.iter().chain(&self.later).filter_map(|it| Some((it.share?, it))) {
            by_share.entry(share).or_default().push(entry);
        }
        let judge = |(share, all): (PublicKeyBytes, Vec<&Entry>)| {
            let first = all.iter().find(|entry| entry.is_first_of(&all)).map(|entry| entry.validator);
            let is_contested = all.iter().any(|one| all.iter().any(|other| one.validator != other.validator));
            let is_hopeless = is_contested && !all.iter().any(|entry| entry.lacks_proof());
            let first = first.or_else(|| is_hopeless.then_some(NO_VALIDATOR));
            Some((share, if self.refused.contains(&share) { NO_VALIDATOR } else { first? }))
        };
        by_share.into_iter().filter_map(judge).collect()
    }
}

/// New information that an event gives a search.
enum News {
    /// The receipt of the entry at this index, and our share in it.
    Listed(usize, Option<PublicKeyBytes>),
    /// A share of ours not listed in the checkpoint.
    Unlisted(SharePlace, Address),
    /// An owner, and its recipient.
    Recipient(Address, Address),
}

/// A search for missing receipt proofs.
#[derive(Clone, Debug)]
pub(crate) struct Search {
    pub receipts: Receipts,
    contract: Address,
    /// The newest block that the registry has.
    last: u64,
    /// Owners with the fee recipient that only the checkpoint names.
    recipients: BTreeMap<Address, Address>,
    /// Each owner's newest proven fee recipient.
    chosen: BTreeMap<Address, (Place, Address)>,
}

impl Search {
    pub(crate) const fn new(
        receipts: Receipts,
        contract: Address,
        last: u64,
        recipients: BTreeMap<Address, Address>,
    ) -> Self {
        Self { receipts, contract, last, recipients, chosen: BTreeMap::new() }
    }

    /// The owners, with recipient, whose newest proven choice matches the checkpoint.
    pub(crate) fn proven_recipients(&self) -> impl Iterator<Item = (Address, Address)> {
        let chosen = self.chosen.iter().map(|(owner, (_, recipient))| (*owner, *recipient));
        chosen.filter(|(owner, recipient)| self.recipients.get(owner) == Some(recipient))
    }

    /// Unproven owners.
    pub(crate) fn unproven_owners(&self) -> impl Iterator<Item = Address> {
        let is_open = |(owner, recipient): &(&Address, &Address)| {
            self.chosen.get(*owner).is_none_or(|(_, chosen)| chosen != *recipient)
        };
        self.recipients.iter().filter(is_open).map(|(owner, _)| *owner)
    }

    /// The block to request proofs for. The checkpoint's block also covers registrations removed since.
    pub(crate) fn block(&self) -> u64 {
        if self.receipts.unproven().next().is_some() { self.receipts.block } else { self.last }
    }

    /// Whether nothing is missing.
    pub(crate) fn is_done(&self) -> bool {
        self.receipts.unproven().next().is_none() && self.unproven_owners().next().is_none()
    }

    /// Whether a proof, if valid, would add anything new.
    pub(crate) fn wants(&self, proof: &ReceiptProof) -> bool {
        self.events(proof).any(|(at, event)| self.news(at, &event).is_some())
    }

    /// Applies a proof if it verifies against its block's receipts root in our chain; returns `false` if not.
    pub(crate) fn take(&mut self, proof: &ReceiptProof, receipts_root: Root) -> bool {
        if proof.verify(receipts_root).is_err() {
            return false;
        }
        for (at, event) in self.events(proof) {
            match self.news(at, &event) {
                Some(News::Listed(number, share)) => {
                    if let Some(entry) = self.receipts.earlier.get_mut(number) {
                        (entry.share, entry.proven) = (share, Some(at));
                    }
                }
                Some(News::Unlisted(place, owner)) => {
                    self.receipts.earlier.push(Entry::proven_at(Kind::Other, place, owner, at));
                }
                Some(News::Recipient(owner, recipient)) => _ = self.chosen.insert(owner, (at, recipient)),
                None => {}
            }
        }
        true
    }

    fn events(&self, proof: &ReceiptProof) -> impl Iterator<Item = (Place, RegistryEvent)> + use<> {
        let (block, index) = (proof.block, proof.index);
        let events = claimed_events(proof, self.contract).into_iter().enumerate();
        events.map(move |(number, event)| ((block, index, number), event))
    }

    fn news(&self, at: Place, event: &RegistryEvent) -> Option<News> {
        if let RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } = event {
            let is_newest = self.chosen.get(owner).is_none_or(|(known, _)| *known < at);
            let is_news = at.0 <= self.last && self.recipients.contains_key(owner) && is_newest;
            return is_news.then_some(News::Recipient(*owner, *recipient));
        }
        let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event else {
            return None;
        };
        let Receipts { operator, block, earlier, .. } = &self.receipts;
        let ours = operator_ids.iter().position(|id| Some(*id) == *operator).filter(|_| at.0 <= *block)?;
        let validator = PublicKeyBytes::try_from(public_key.as_slice()).ok()?;
        let share = ShareBlob::split(shares, operator_ids.len()).and_then(|blob| blob.keys().nth(ours));
        let is_listed = |entry: &Entry| {
            let shares = if entry.kind == Kind::Ignored { [].as_slice() } else { shares.as_slice() };
            entry.lacks_proof()
                && (entry.validator, entry.owner) == (validator, *owner)
                && entry.content == content(operator_ids, shares)
        };
        if let Some(number) = earlier.iter().position(is_listed) {
            return Some(News::Listed(number, share));
        }
        let place = SharePlace { validator, share: share? };
        let is_known = |entry: &Entry| entry.is_of(place) && entry.proven.is_some_and(|known| known <= at);
        (!earlier.iter().any(is_known)).then_some(News::Unlisted(place, *owner))
    }
}
