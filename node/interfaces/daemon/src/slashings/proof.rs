//! Whether validators have signed the two messages of a slashing, or the aggregate of a double vote.
//!
//! An aggregate signature proves nothing if its sender chooses the keys: with `x - ours` as a co-signer's
//! key, whoever knows `x` signs for both. So our validators' keys come from the registry, whatever index is
//! claimed, and all others from beacon nodes that agree.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use beacon::{BeaconNodes, SignedMessage, Slashable, Slashing};
use crypto::bls::{self, PublicKey, Signature};
use crypto::field::Scalar;
use tokio::task::spawn_blocking;
use types::{ChainRules, Epoch, PublicKeyBytes, Signable, ValidatorIndex};

type Keys = BTreeMap<ValidatorIndex, PublicKeyBytes>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Proven,
    /// A signature is wrong.
    Forged,
    /// The beacon nodes do not know a signer: it does not exist, or they lag.
    UnknownSigner,
    /// The beacon nodes do not answer, or do not agree, about the co-signers' keys.
    Open,
}

/// `ours` looks up our own validators' keys.
pub(super) async fn judge(
    messages: &[SignedMessage],
    ours: impl Fn(ValidatorIndex) -> Option<PublicKeyBytes>,
    beacon: &BeaconNodes,
    chain: Arc<ChainRules>,
) -> Verdict {
    let (mut keys, mut others) = (Keys::new(), BTreeSet::new());
    for index in messages.iter().flat_map(|one| &one.signers) {
        if let Some(key) = ours(*index) {
            keys.insert(*index, key);
        } else {
            others.insert(*index);
        }
    }
    if !others.is_empty() {
        let Some(agreed) = beacon.agreed_keys(&others).await else { return Verdict::Open };
        if agreed.len() < others.len() {
            return Verdict::UnknownSigner;
        }
        keys.extend(agreed);
    }
    let messages = messages.to_vec();
    let check = move || messages.iter().all(|one| is_signed(one, &keys, &chain).unwrap_or(false));
    match spawn_blocking(check).await {
        Ok(true) => Verdict::Proven,
        Ok(false) => Verdict::Forged,
        Err(_) => Verdict::Open,
    }
}

/// `None` if a key is missing, or a key or the signature is invalid.
fn is_signed(signed: &SignedMessage, keys: &Keys, chain: &ChainRules) -> Option<bool> {
    let signature = Signature::from_bytes(&signed.signature).ok()?;
    let signers = signed.signers.iter().map(|index| PublicKey::from_bytes(keys.get(index)?).ok());
    let signers: Vec<_> = signers.collect::<Option<_>>()?;
    let sum = PublicKey::combine(signers.iter().map(|key| (key, Scalar::ONE))).ok()?;
    let root = match signed.message {
        Slashable::Attestation(data) => Signable::Attestation(data).signing_root(data.slot, chain),
        Slashable::Block(header) => Signable::Block(header).signing_root(header.slot, chain),
    };
    Some(bls::verify(&sum, root, &signature))
}

/// The epoch of the later message. It is signed, so whoever repeats an old slashing cannot make it look new.
pub(super) fn epoch_of(slashing: &Slashing, chain: &ChainRules) -> Epoch {
    let [first, second] = slashing.messages().each_ref().map(|one| match one.message {
        Slashable::Attestation(data) => data.target.epoch,
        Slashable::Block(header) => chain.network.epoch_of(header.slot),
    });
    first.max(second)
}
