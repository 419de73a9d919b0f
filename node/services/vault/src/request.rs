//! One type for all messages that a key share can sign, as they are sent to a remote signer.

use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{BeaconDomainType, ChainRules, Root, Slot, TreeHash, signing};

use crate::history::Watermarks;
use crate::object::NonSlashable;
use crate::permit::SignerId;
use crate::rules;

/// A beacon chain message to sign. There is deliberately no variant for raw bytes or a signing root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// An attestation.
    Attestation(AttestationData),
    /// A block.
    Block(BeaconBlockHeader),
    /// A sync committee message: the slot and its head block.
    Sync(Slot, Root),
    /// A non-slashable message other than a sync committee message, with the slot of its duty.
    Object(Slot, NonSlashable),
}

/// A signing request: a beacon chain message and the key share that is to sign it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The validator and its share.
    pub signer: SignerId,
    /// The message to sign.
    pub message: Message,
}

impl Message {
    /// Returns the slot of the message's duty.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        match self {
            Self::Attestation(data) => data.slot,
            Self::Block(header) => header.slot,
            Self::Sync(slot, _) | Self::Object(slot, _) => *slot,
        }
    }

    /// Computes the message's signing root on this chain.
    #[must_use]
    pub fn signing_root(&self, chain: &ChainRules) -> Root {
        let epoch = chain.network.epoch_of(self.slot());
        let (root, kind, epoch) = match self {
            Self::Attestation(data) => (data.tree_hash_root(), BeaconDomainType::Attester, data.target.epoch),
            Self::Block(header) => (header.tree_hash_root(), BeaconDomainType::Proposer, epoch),
            Self::Sync(_, block) => (*block, BeaconDomainType::SyncCommittee, epoch),
            Self::Object(slot, object) => return object.signing_root(*slot, chain),
        };
        signing::signing_root(root, chain.beacon.domain(kind, epoch))
    }

    /// Returns the watermarks that a share has after it signs this message.
    #[must_use]
    pub fn watermarks_after_signing(&self, watermarks: Watermarks) -> Watermarks {
        match self {
            Self::Attestation(data) => Watermarks {
                source: watermarks.source.max(data.source.epoch),
                target: watermarks.target.max(data.target.epoch),
                ..watermarks
            },
            Self::Block(header) => Watermarks { slot: watermarks.slot.max(header.slot), ..watermarks },
            Self::Sync(..) | Self::Object(..) => watermarks,
        }
    }

    /// Returns `true` if this message is above the slashing protection watermarks, so that it may be signed
    /// for the first time.
    pub(crate) fn is_above_watermarks(&self, watermarks: &Watermarks) -> bool {
        match self {
            Self::Attestation(data) => {
                rules::check_attestation(watermarks, data.source.epoch, data.target.epoch, false).is_ok()
            }
            Self::Block(header) => rules::check_block(watermarks, header.slot, false).is_ok(),
            Self::Sync(..) | Self::Object(..) => true,
        }
    }
}

/// Computes the signing roots of a batch of messages. It caches the last root, because consecutive validators
/// usually sign the same message.
pub struct SigningRootCache<'a> {
    chain: &'a ChainRules,
    last: Option<(Message, Root)>,
}

impl<'a> SigningRootCache<'a> {
    /// Creates a signing root calculator for `chain`, with an empty cache.
    #[must_use]
    pub const fn new(chain: &'a ChainRules) -> Self {
        Self { chain, last: None }
    }

    /// Returns the signing root of `message`. The root comes from the cache if the message equals the
    /// previous one.
    pub fn root_for(&mut self, message: &Message) -> Root {
        if let Some((last, root)) = &self.last
            && last == message
        {
            return *root;
        }
        let root = message.signing_root(self.chain);
        self.last = Some((message.clone(), root));
        root
    }
}
