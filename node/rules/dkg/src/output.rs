//! An operator's output of a ceremony, and how the initiator checks and combines all outputs.

use crypto::bls::{
    HashedRoot, PublicKey, RootGroup, SecretKey, Signature, SignedBy, sign, verify, verify_many,
};
use crypto::owner_nonce;
use crypto::rsa::{RSA_LEN, RsaError};
use crypto::threshold::{Coefficients, recombine};
use rand::CryptoRng;
use types::rules::ShareLayout;
use types::{ByteList, OperatorId, PublicKeyBytes, Root, SignatureBytes, TreeHash};
use zeroize::Zeroizing;

use crate::committee::Committee;
use crate::envelope::Signer;
use crate::fault::{Failure, Fault};
use crate::message::{CeremonyId, Output};
use crate::proof::{Proof, SignedProof};
use crate::terms::{Agreement, Terms};

/// Builds an operator's output: its partial signatures and its share's proofs.
pub(crate) fn build(
    signer: &Signer,
    operator: OperatorId,
    ceremony: CeremonyId,
    share: &SecretKey,
    validator: PublicKeyBytes,
    agreement: &Agreement,
) -> Result<Output, RsaError> {
    let terms = &agreement.terms;
    let mut digits = Zeroizing::new([0; 64]);
    hex::encode_to_slice(*share.to_be_bytes(), digits.as_mut_slice()).map_err(|_| RsaError::Library)?;
    let encrypted = signer.key().public_key().encrypt(digits.as_slice())?;
    let proof = Proof {
        validator,
        encrypted_share: ByteList::try_from(encrypted.as_slice()).map_err(|_| RsaError::Library)?,
        share_key: share.public_key().to_bytes(),
        owner: terms.owner,
    };
    let signature = signer.key().sign_pss(proof.tree_hash_root().as_slice())?;
    let subject = agreement.proof_subject(validator);
    Ok(Output {
        operator,
        ceremony,
        deposit_signature: sign(share, terms.deposit_signing_root(validator)),
        nonce_signature: owner_nonce::sign(share, &terms.owner, terms.nonce),
        proof: SignedProof { proof, signature },
        share_proof: subject.map(|subject| subject.prove(operator, share, encrypted.as_slice())),
    })
}

/// A ceremony's result: a validator whose key nobody holds.
#[derive(Clone, Debug)]
pub struct Validator {
    /// The ceremony.
    pub ceremony: CeremonyId,
    /// The committee.
    pub committee: Committee,
    /// The agreed terms.
    pub terms: Terms,
    /// The layout of its registration.
    pub layout: ShareLayout,
    /// The validator's key.
    pub key: PublicKeyBytes,
    /// Its signature for the deposit.
    pub deposit_signature: SignatureBytes,
    /// Its signature for the registration by this owner with this nonce.
    pub nonce_signature: SignatureBytes,
    /// The proofs, in the order of the committee; the shares are in them.
    pub proofs: Vec<SignedProof>,
    /// The shares' proofs of possession, in the same order; none if the layout has none.
    pub share_proofs: Vec<SignatureBytes>,
}

/// The values that all outputs must match, derived from the commitments.
pub(crate) struct Expected<'c> {
    pub ceremony: CeremonyId,
    pub committee: &'c Committee,
    pub agreement: &'c Agreement,
    pub validator: PublicKey,
    /// In the order of the committee.
    pub share_keys: Vec<PublicKey>,
}

impl Expected<'_> {
    /// Checks all outputs, which are in the order of the committee, and puts the signatures together.
    pub fn check(&self, outputs: Vec<Output>, rng: &mut dyn CryptoRng) -> Result<Validator, Failure> {
        let mut failure = Failure::default();
        let members = self.committee.members();
        if outputs.len() != members.len() {
            return Err(Failure::without_blame("operator outputs are missing"));
        }
        let key = self.validator.to_bytes();
        let Agreement { terms, layout } = *self.agreement;
        for ((output, member), share_key) in outputs.iter().zip(members).zip(&self.share_keys) {
            let proof = &output.proof.proof;
            let fault = if output.operator != member.id {
                Some(Fault::OtherOperator(output.operator))
            } else if output.ceremony != self.ceremony {
                Some(Fault::OtherCeremony)
            } else if proof.validator != key {
                Some(Fault::ValidatorKey(proof.validator))
            } else if proof.share_key != share_key.to_bytes() {
                Some(Fault::ShareKey(proof.share_key))
            } else if proof.owner != terms.owner {
                Some(Fault::Owner(proof.owner))
            } else if proof.encrypted_share.len() != RSA_LEN {
                Some(Fault::EncryptedShare)
            } else if !output.proof.is_signed_by(&member.key) {
                Some(Fault::ProofSignature)
            } else {
                self.check_share_proof(output, share_key).err()
            };
            fault.into_iter().for_each(|fault| failure.blame(member.id, fault));
        }
        failure.or(())?;
        let deposit = terms.deposit_signing_root(key);
        let nonce = owner_nonce::message(&terms.owner, terms.nonce);
        let [deposit_signature, nonce_signature] = self.recombine([deposit, nonce], &outputs, rng)?;
        Ok(Validator {
            ceremony: self.ceremony,
            committee: self.committee.clone(),
            terms,
            layout,
            key,
            deposit_signature,
            nonce_signature,
            share_proofs: outputs.iter().filter_map(|output| output.share_proof).collect(),
            proofs: outputs.into_iter().map(|output| output.proof).collect(),
        })
    }

    /// Checks that an output has a valid proof of possession if the layout needs one, and else none.
    fn check_share_proof(&self, output: &Output, share_key: &PublicKey) -> Result<(), Fault> {
        let proof = &output.proof.proof;
        match (self.agreement.proof_subject(proof.validator), output.share_proof) {
            (None, None) => Ok(()),
            (None, Some(_)) => Err(Fault::Malformed("a result of version 4".to_owned())),
            (Some(_), None) => Err(Fault::ShareProof),
            (Some(subject), Some(signature)) => {
                let message = subject.message(output.operator, &proof.share_key, &proof.encrypted_share);
                let signature = Signature::from_bytes(&signature).map_err(|_| Fault::ShareProof)?;
                if verify(share_key, message, &signature) { Ok(()) } else { Err(Fault::ShareProof) }
            }
        }
    }

    /// Batch-verifies and combines the partial signatures; blames any invalid one's signer.
    fn recombine(
        &self,
        roots: [Root; 2],
        outputs: &[Output],
        rng: &mut dyn CryptoRng,
    ) -> Result<[SignatureBytes; 2], Failure> {
        let mut failure = Failure::default();
        let mut parts: [Vec<Signature>; 2] = [Vec::new(), Vec::new()];
        for output in outputs {
            let made = [output.deposit_signature, output.nonce_signature];
            for (parts, made) in parts.iter_mut().zip(made) {
                match Signature::from_bytes(&made) {
                    Ok(signature) => parts.push(signature),
                    Err(_) => failure.blame(output.operator, Fault::PartialSignature),
                }
            }
        }
        failure.or(())?;
        let hashed = roots.map(HashedRoot::new);
        let groups: Vec<_> = hashed
            .iter()
            .zip(&parts)
            .map(|(root, parts)| {
                let items = self.share_keys.iter().zip(parts);
                let items = items.map(|(public_key, signature)| SignedBy { public_key, signature });
                RootGroup { root, items: items.collect() }
            })
            .collect();
        let mut failure = Failure::default();
        for flags in verify_many(&groups, rng) {
            let wrong = flags.iter().zip(outputs).filter(|(is_good, _)| !**is_good);
            wrong.for_each(|(_, output)| failure.blame(output.operator, Fault::PartialSignature));
        }
        failure.or(())?;
        let quorum = self.committee.threshold();
        let ids: Vec<_> = self.committee.ids().take(quorum).collect();
        let nobody =
            || Failure::without_blame("the partial signatures do not combine to a valid validator signature");
        let coefficients = Coefficients::at_zero(&ids).map_err(|_| nobody())?;
        let mut whole = roots.iter().zip(&parts).map(|(root, parts)| {
            let signature = recombine(&coefficients, parts.get(..quorum)?)?;
            verify(&self.validator, *root, &signature).then(|| signature.to_bytes())
        });
        match (whole.next().flatten(), whole.next().flatten()) {
            (Some(deposit), Some(nonce)) => Ok([deposit, nonce]),
            _ => Err(nobody()),
        }
    }
}
