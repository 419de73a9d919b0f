//! Everything a share can be asked to sign, as one type: what travels to a remote signer.

use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{BeaconDomainType, ChainRules, Root, Slot, TreeHash, signing};

use crate::history::Watermarks;
use crate::object::Object;
use crate::permit::Signer;
use crate::rules;

/// A message of the beacon chain. There is no variant for bytes or for a signing root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// An attestation.
    Attestation(AttestationData),
    /// A block.
    Block(BeaconBlockHeader),
    /// A sync committee message: the slot and its head block.
    Sync(Slot, Root),
    /// Anything else, with the slot of its duty.
    Object(Slot, Object),
}

/// A message and the share that is to sign it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Who signs.
    pub signer: Signer,
    /// What.
    pub message: Message,
}

impl Message {
    /// The slot of its duty.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        match self {
            Self::Attestation(data) => data.slot,
            Self::Block(header) => header.slot,
            Self::Sync(slot, _) | Self::Object(slot, _) => *slot,
        }
    }

    /// The root that is signed on this chain.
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

    /// The watermarks of a share after it has signed this.
    #[must_use]
    pub fn raise(&self, watermarks: Watermarks) -> Watermarks {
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

    /// Whether a share with these watermarks may sign it as something new.
    pub(crate) fn is_above(&self, watermarks: &Watermarks) -> bool {
        match self {
            Self::Attestation(data) => {
                rules::attestation(watermarks, data.source.epoch, data.target.epoch, false).is_ok()
            }
            Self::Block(header) => rules::block(watermarks, header.slot, false).is_ok(),
            Self::Sync(..) | Self::Object(..) => true,
        }
    }
}

/// Computes the signing roots of a batch. A committee's messages are mostly equal, so the last one is remembered.
pub struct SigningRoots<'a> {
    chain: &'a ChainRules,
    last: Option<(Message, Root)>,
}

impl<'a> SigningRoots<'a> {
    /// On this chain.
    #[must_use]
    pub const fn new(chain: &'a ChainRules) -> Self {
        Self { chain, last: None }
    }

    /// As [`Message::signing_root`].
    pub fn of(&mut self, message: &Message) -> Root {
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
