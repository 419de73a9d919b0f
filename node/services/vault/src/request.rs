//! What the vault, or a remote signer, is asked to sign.

use types::{ChainRules, Root, Signable, Slot};

use crate::history::Watermarks;
use crate::permit::SignerId;
use crate::rules;

/// A message and the key share that is to sign it. A signing root cannot be passed instead of the message:
///
/// ```compile_fail
/// # fn forge(vault: &vault::Vault, signer: vault::SignerId, slot: types::Slot, object: types::Root) {
/// vault.sign(slot, &[vault::Request { signer, slot, object }]);
/// # }
/// ```
///
/// The intended use compiles:
///
/// ```
/// # fn sign(vault: &vault::Vault, signer: vault::SignerId, slot: types::Slot, object: types::Signable) {
/// vault.sign(slot, &[vault::Request { signer, slot, object }]);
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The validator and its share.
    pub signer: SignerId,
    /// The slot of the duty. It selects the fork version, unless the message names its own slot.
    pub slot: Slot,
    /// The message to sign.
    pub object: Signable,
}

impl Request {
    /// Computes the message's signing root on this chain.
    #[must_use]
    pub fn signing_root(&self, chain: &ChainRules) -> Root {
        self.object.signing_root(self.slot, chain)
    }

    /// Returns the watermarks that the share has after it signs the message.
    #[must_use]
    pub fn watermarks_after_signing(&self, mut watermarks: Watermarks) -> Watermarks {
        if let Signable::Attestation(data) = &self.object {
            watermarks.source = watermarks.source.max(data.source.epoch);
            watermarks.target = watermarks.target.max(data.target.epoch);
        } else if let Signable::Block(header) = &self.object {
            watermarks.slot = watermarks.slot.max(header.slot);
        }
        watermarks
    }

    /// Returns `true` if the message is above the slashing protection watermarks, so that it may be signed
    /// for the first time.
    pub(crate) fn is_above_watermarks(&self, watermarks: &Watermarks) -> bool {
        if let Signable::Attestation(data) = &self.object {
            rules::check_attestation(watermarks, data.source.epoch, data.target.epoch, false).is_ok()
        } else if let Signable::Block(header) = &self.object {
            rules::check_block(watermarks, header.slot, false).is_ok()
        } else {
            true
        }
    }
}

/// Computes the signing roots of a batch of messages. It caches the last root, because consecutive validators
/// usually sign the same message.
pub struct SigningRootCache<'a> {
    chain: &'a ChainRules,
    last: Option<(Slot, Signable, Root)>,
}

impl<'a> SigningRootCache<'a> {
    /// Creates a signing root calculator for `chain`, with an empty cache.
    #[must_use]
    pub const fn new(chain: &'a ChainRules) -> Self {
        Self { chain, last: None }
    }

    /// Returns the signing root of `object` in a duty of `slot`.
    pub fn root_for(&mut self, slot: Slot, object: &Signable) -> Root {
        if let Some((last_slot, last_object, root)) = &self.last
            && *last_slot == slot
            && last_object == object
        {
            return *root;
        }
        let root = object.signing_root(slot, self.chain);
        self.last = Some((slot, object.clone(), root));
        root
    }
}
