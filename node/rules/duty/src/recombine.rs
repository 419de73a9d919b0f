//! Recombines quorums of partial signatures into validator signatures, for many validators at once.
//!
//! Each signature is recombined from its partial signatures, and all results are checked in one batch
//! verification. Only if that fails are the partial signatures verified, to identify the operators who sent
//! invalid ones.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use crypto::bls::{BlsError, HashedRoot, PublicKey, Signature, verify};
use crypto::threshold::{CoefficientCache, Partial, Reconstructed, Reconstruction, reconstruct_many};
use rand::CryptoRng;
use types::{OperatorId, PublicKeyBytes, Root, SignatureBytes, ValidatorIndex};

use crate::collector::SignatureId;

/// One validator's BLS public key and the public keys of its key shares, parsed for signature verification.
#[derive(Debug, Clone)]
pub struct ValidatorKeys {
    /// The validator's key.
    pub validator: PublicKey,
    /// The public key of each operator's share.
    pub shares: BTreeMap<OperatorId, PublicKey>,
}

impl ValidatorKeys {
    /// Parses and validates the public keys of a validator and of its shares.
    ///
    /// # Errors
    /// [`BlsError`] if one of them is not a valid BLS public key.
    pub fn parse(
        validator: &PublicKeyBytes,
        shares: impl IntoIterator<Item = (OperatorId, PublicKeyBytes)>,
    ) -> Result<Self, BlsError> {
        let parse =
            |(operator, key): (OperatorId, PublicKeyBytes)| Ok((operator, PublicKey::from_bytes(&key)?));
        Ok(Self {
            validator: PublicKey::from_bytes(validator)?,
            shares: shares.into_iter().map(parse).collect::<Result<_, _>>()?,
        })
    }
}

/// The parsed BLS public keys of a committee's validators and of their key shares, by validator index.
#[derive(Debug, Clone, Default)]
pub struct CommitteeKeys(HashMap<ValidatorIndex, Arc<ValidatorKeys>>);

impl CommitteeKeys {
    /// Returns the public keys of a validator and of its shares.
    #[must_use]
    pub fn get(&self, validator: ValidatorIndex) -> Option<&ValidatorKeys> {
        self.0.get(&validator).map(Arc::as_ref)
    }

    /// Returns the number of validators whose keys are stored.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns `true` if no validator's keys are stored.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `true` if `signature` is this operator's valid partial signature over `root` for this
    /// validator.
    #[must_use]
    pub fn is_valid_partial(
        &self,
        validator: ValidatorIndex,
        signer: OperatorId,
        root: Root,
        signature: &SignatureBytes,
    ) -> bool {
        let key = self.get(validator).and_then(|keys| keys.shares.get(&signer));
        match (key, Signature::from_bytes(signature)) {
            (Some(key), Ok(signature)) => verify(key, root, &signature),
            (None, _) | (_, Err(_)) => false,
        }
    }
}

impl FromIterator<(ValidatorIndex, Arc<ValidatorKeys>)> for CommitteeKeys {
    /// Collects the public keys of a committee's validators, by validator index.
    fn from_iter<T: IntoIterator<Item = (ValidatorIndex, Arc<ValidatorKeys>)>>(keys: T) -> Self {
        Self(keys.into_iter().collect())
    }
}

/// A request to recombine one validator signature from partial signatures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecombineTask {
    /// The validator and signing root of the signature.
    pub id: SignatureId,
    /// The partial signatures to recombine, each with the operator who sent it. There is at least a quorum of
    /// them.
    pub parts: Vec<(OperatorId, SignatureBytes)>,
}

/// The result of recombining partial signatures: the validator's signature, or the operators who sent invalid
/// ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecombineResult {
    /// The validator and signing root of the signature.
    pub id: SignatureId,
    /// The verified signature or, on failure, the operators whose partial signatures are invalid. The list is
    /// empty if the failure is no operator's fault, for example when our stored share keys do not match the
    /// validator's key.
    pub result: Result<SignatureBytes, Vec<OperatorId>>,
}

/// Recombines and verifies validator signatures. This takes 0.1 to 0.4 ms per task plus one multi-pairing, so
/// it runs on the crypto thread pool.
///
/// `rng` randomises the batch verification, so other operators must not be able to predict it. A task for a
/// validator whose keys are unknown fails without blaming any operator.
pub fn recombine(
    tasks: &[RecombineTask],
    keys: &CommitteeKeys,
    cache: &mut CoefficientCache,
    rng: &mut dyn CryptoRng,
) -> Vec<RecombineResult> {
    let tasks: Vec<_> = tasks.iter().map(|task| (keys, task)).collect();
    recombine_with_keys(&tasks, cache, rng)
}

/// Recombines and verifies validator signatures like [`recombine`], but each task comes with the keys of its
/// committee, so that several committees can share one batch.
pub fn recombine_with_keys(
    tasks: &[(&CommitteeKeys, &RecombineTask)],
    cache: &mut CoefficientCache,
    rng: &mut dyn CryptoRng,
) -> Vec<RecombineResult> {
    let mut hashed: HashMap<Root, HashedRoot> = HashMap::new();
    for (_, task) in tasks {
        hashed.entry(task.id.root).or_insert_with(|| HashedRoot::shared(task.id.root));
    }
    let mut batch = Vec::new();
    let mut order = Vec::new();
    let mut results: Vec<Result<SignatureBytes, Vec<OperatorId>>> = vec![Err(Vec::new()); tasks.len()];
    for (place, (keys, task)) in tasks.iter().enumerate() {
        if let Some(item) = pair_with_share_keys(task, keys, &hashed) {
            batch.push(item);
            order.push(place);
        }
    }
    // `reconstruct_many` fails only if an operator id is zero or occurs twice in a task. Neither can happen,
    // since we store one partial signature per committee member. If it did, every task would be reported as
    // failed without blaming any operator.
    let outcomes = reconstruct_many(&batch, cache, rng).unwrap_or_default();
    for (place, outcome) in order.into_iter().zip(outcomes) {
        if let Some(result) = results.get_mut(place) {
            *result = match outcome {
                Reconstructed::Signature(signature) => Ok(signature),
                Reconstructed::Failed { liars } => Err(liars),
            };
        }
    }
    tasks.iter().zip(results).map(|((_, task), result)| RecombineResult { id: task.id, result }).collect()
}

/// Pairs a task's partial signatures with their share keys. Returns `None` if the validator is unknown.
fn pair_with_share_keys<'a>(
    task: &RecombineTask,
    keys: &'a CommitteeKeys,
    hashed: &'a HashMap<Root, HashedRoot>,
) -> Option<Reconstruction<'a>> {
    let known = keys.get(task.id.validator)?;
    let partials = task.parts.iter().filter_map(|(operator, signature)| {
        let share_key = known.shares.get(operator)?;
        Some(Partial { operator: *operator, share_key, signature: *signature })
    });
    let root = hashed.get(&task.id.root)?;
    Some(Reconstruction { validator: &known.validator, root, partials: partials.collect() })
}
