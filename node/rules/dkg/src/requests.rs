//! How an operator validates a request, and how it joins a ceremony.

use std::collections::BTreeSet;

use crypto::bls::{PublicKey, SecretKey};
use crypto::field::Scalar;
use crypto::rsa::OperatorPublicKey;
use crypto::shamir;
use rand::CryptoRng;
use types::rules::ShareLayout;
use types::{Address, ByteList, Encode, OperatorId, PublicKeyBytes};
use zeroize::Zeroizing;

use crate::ceremony::{Ceremony, OldShares};
use crate::committee::{Committee, Member};
use crate::envelope::{ceremony_id, owner_hash};
use crate::message::{
    CeremonyId, Exchange, Hash, Init, KeyText, Kind, ReshareMessage, ResignMessage, SignedByOwner,
    SignedTransport, decode, limits, printable,
};
use crate::operator::Operator;
use crate::output;
use crate::polynomial::through;
use crate::proof::SignedProof;
use crate::protocol::{Protocol, is_compatible};
use crate::refusal::Refusal;
use crate::terms::{Agreement, TermsError};

/// A validated request for a new key.
pub(crate) struct InitRequest {
    id: CeremonyId,
    initiator: OperatorPublicKey,
    committee: Committee,
    agreement: Agreement,
}

/// A resign or reshare request whose owner signature is unchecked; see [`Self::approve`].
pub struct OwnerRequest<T> {
    seed: CeremonyId,
    initiator: OperatorPublicKey,
    initiator_text: KeyText,
    owner: Address,
    layout: ShareLayout,
    hash: Hash,
    signature: Vec<u8>,
    messages: Vec<T>,
}

/// One validator of a request that its owner signed.
pub struct Approved<T> {
    id: CeremonyId,
    initiator: OperatorPublicKey,
    message: T,
}

/// What resign and reshare messages have in common.
trait OwnerMessage: types::Decode + Encode {
    fn agreement(&self) -> Result<Agreement, TermsError>;
    fn validator(&self) -> PublicKeyBytes;
    fn proofs(&self) -> &[SignedProof];
}

impl OwnerMessage for ResignMessage {
    fn agreement(&self) -> Result<Agreement, TermsError> {
        self.resign.agreement()
    }

    fn validator(&self) -> PublicKeyBytes {
        self.resign.validator
    }

    fn proofs(&self) -> &[SignedProof] {
        &self.proofs
    }
}

impl OwnerMessage for ReshareMessage {
    fn agreement(&self) -> Result<Agreement, TermsError> {
        self.reshare.agreement()
    }

    fn validator(&self) -> PublicKeyBytes {
        self.reshare.validator
    }

    fn proofs(&self) -> &[SignedProof] {
        &self.proofs
    }
}

impl Operator {
    /// Checks a request's kind, version and signature.
    fn open(
        &self,
        body: &[u8],
        limit: usize,
        kind: Kind,
    ) -> Result<(SignedTransport, OperatorPublicKey), Refusal> {
        let signed: SignedTransport = decode(body, limit)?;
        if signed.message.kind != kind {
            return Err(Refusal::Kind(signed.message.kind.0));
        }
        let theirs = &signed.message.version;
        let ours = self.signer.speaking(Protocol::of_version(theirs));
        if !is_compatible(theirs, ours.version()) {
            return Err(Refusal::Version { theirs: printable(theirs), ours: printable(ours.version()) });
        }
        let initiator = str::from_utf8(&signed.signer).ok().and_then(|text| text.parse().ok());
        let initiator: OperatorPublicKey = initiator.ok_or(Refusal::Signature)?;
        if !signed.is_signed_by(&initiator) {
            return Err(Refusal::Signature);
        }
        Ok((signed, initiator))
    }

    /// Checks that a request has the fields of the version that it announces, and that we serve it.
    fn check_served(
        &self,
        signed: &SignedTransport,
        agreement: &Agreement,
        unix_seconds: u64,
    ) -> Result<(), Refusal> {
        let announced = Protocol::of_version(&signed.message.version);
        if agreement.protocol() != announced {
            return Err(Refusal::Fields(announced));
        }
        self.network.check(agreement, unix_seconds)
    }

    /// Fails unless our id and key are in `members`.
    fn check_member(&self, members: &[Member]) -> Result<(), Refusal> {
        let own = members.iter().find(|member| member.id == self.id || member.text == *self.signer.text());
        let is_whole = |own: &Member| own.id == self.id && own.text == *self.signer.text();
        own.filter(|own| is_whole(own)).map(drop).ok_or(Refusal::NotAMember(self.id))
    }

    /// Reads a request for a new validator key.
    ///
    /// # Errors
    /// [`Refusal`].
    pub(crate) fn read_init(&self, body: &[u8], unix_seconds: u64) -> Result<InitRequest, Refusal> {
        let (signed, initiator) = self.open(body, limits::INIT, Kind::INIT)?;
        let init: Init = decode(&signed.message.data, limits::INIT)?;
        let agreement = init.agreement()?;
        self.check_served(&signed, &agreement, unix_seconds)?;
        let committee = Committee::read(&init.operators)?;
        check_threshold(&committee, init.threshold)?;
        self.check_member(committee.members())?;
        let id = ceremony_id(&signed.signer, &init, signed.message.identifier);
        Ok(InitRequest { id, initiator, committee, agreement })
    }

    /// Joins a ceremony for a new validator key.
    ///
    /// # Errors
    /// [`Refusal::Failed`].
    pub(crate) fn join(
        &self,
        request: InitRequest,
        rng: &mut dyn CryptoRng,
    ) -> Result<(Ceremony, Vec<u8>), Refusal> {
        let InitRequest { id, initiator, committee, agreement } = request;
        let (key, reply) = self.exchange(id, agreement.protocol(), Kind::EXCHANGE, &[], rng)?;
        Ok((Ceremony::joined(id, initiator, agreement, committee, None, None, key), reply))
    }

    /// Makes a ceremony key and its exchange message.
    fn exchange(
        &self,
        id: CeremonyId,
        protocol: Protocol,
        kind: Kind,
        commitments: &[PublicKey],
        rng: &mut dyn CryptoRng,
    ) -> Result<(SecretKey, Vec<u8>), Refusal> {
        let scalar = Zeroizing::new(Scalar::random(rng));
        let key = SecretKey::from_scalar(*scalar).map_err(|_| Refusal::Failed)?;
        let commitments: Vec<u8> = commitments.iter().flat_map(|point| point.to_bytes().0).collect();
        let exchange = Exchange {
            key: ByteList::try_from(key.public_key().to_bytes().0.as_slice()).unwrap_or_default(),
            commitments: ByteList::new(commitments).map_err(|_| Refusal::Failed)?,
        };
        let reply =
            self.signer.speaking(protocol).message(kind, id, &exchange).map_err(|_| Refusal::Failed)?;
        Ok((key, reply))
    }

    /// Parses a resign request. The caller must then verify the owner's signature.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn read_resign(
        &self,
        body: &[u8],
        unix_seconds: u64,
    ) -> Result<OwnerRequest<ResignMessage>, Refusal> {
        self.read_owner_request(body, limits::RESIGN, Kind::RESIGN, unix_seconds)
    }

    /// Parses a reshare request. The caller must then verify the owner's signature.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn read_reshare(
        &self,
        body: &[u8],
        unix_seconds: u64,
    ) -> Result<OwnerRequest<ReshareMessage>, Refusal> {
        self.read_owner_request(body, limits::RESHARE, Kind::RESHARE, unix_seconds)
    }

    /// Parses a request. All validators and proofs must have one owner: a signature must not unlock another's
    /// keys. And they must have one network, since the signature is checked on one chain.
    fn read_owner_request<T: OwnerMessage>(
        &self,
        body: &[u8],
        limit: usize,
        kind: Kind,
        unix_seconds: u64,
    ) -> Result<OwnerRequest<T>, Refusal> {
        let (signed, initiator) = self.open(body, limit, kind)?;
        let request: SignedByOwner<T> = decode(&signed.message.data, limit)?;
        let first = request.messages.first().ok_or(Refusal::Empty)?.agreement()?;
        self.check_served(&signed, &first, unix_seconds)?;
        let owner = first.terms.owner;
        for message in &request.messages {
            let Agreement { terms, layout } = message.agreement()?;
            if terms.owner != owner {
                return Err(Refusal::Owners(owner));
            }
            if terms.fork != first.terms.fork || layout != first.layout {
                return Err(Refusal::Networks);
            }
            if !message.proofs().iter().all(|proof| proof.is_of(owner, message.validator())) {
                return Err(Refusal::OtherProof);
            }
        }
        Ok(OwnerRequest {
            seed: signed.message.identifier,
            initiator,
            initiator_text: signed.signer,
            owner,
            layout: first.layout,
            hash: owner_hash(&request.messages),
            signature: request.signature.to_vec(),
            messages: request.messages.into_vec(),
        })
    }

    /// Signs anew with an existing share.
    ///
    /// # Errors
    /// [`Refusal`].
    pub(crate) fn sign_anew(&self, request: Approved<ResignMessage>) -> Result<(Ceremony, Vec<u8>), Refusal> {
        let Approved { id, initiator, message: ResignMessage { operators, resign, proofs } } = request;
        let agreement = resign.agreement()?;
        let committee = Committee::read(&operators)?;
        self.check_member(committee.members())?;
        let share = self.own_share(&committee, &proofs)?.ok_or(Refusal::NotAMember(self.id))?;
        let made = output::build(&self.signer, self.id, id, &share, resign.validator, &agreement);
        let made = made.map_err(|_| Refusal::Failed)?;
        let signer = self.signer.speaking(agreement.protocol());
        let reply = signer.message(Kind::OUTPUT, id, &made).map_err(|_| Refusal::Failed)?;
        Ok((Ceremony::over(id, initiator, agreement, committee), reply))
    }

    /// Decrypts our share; `None` if we are not in `committee`.
    fn own_share(&self, committee: &Committee, proofs: &[SignedProof]) -> Result<Option<SecretKey>, Refusal> {
        if proofs.len() != committee.members().len() {
            return Err(Refusal::ProofCount);
        }
        let Some(at) = committee.ids().position(|id| id == self.id) else { return Ok(None) };
        let signed = proofs.get(at).ok_or(Refusal::ProofCount)?;
        let key = self.signer.key();
        if !signed.is_signed_by(key.public_key()) {
            return Err(Refusal::ForeignProof(self.id));
        }
        let share = key.decrypt_share(&signed.proof.encrypted_share, &signed.proof.share_key);
        share.map(|(share, _)| Some(share)).map_err(|_| Refusal::Failed)
    }

    /// Joins a ceremony for new shares.
    ///
    /// # Errors
    /// [`Refusal`].
    pub(crate) fn join_reshare(
        &self,
        request: Approved<ReshareMessage>,
        rng: &mut dyn CryptoRng,
    ) -> Result<(Ceremony, Vec<u8>), Refusal> {
        let Approved { id, initiator, message: ReshareMessage { reshare, proofs } } = request;
        let agreement = reshare.agreement()?;
        let old = Committee::read(&reshare.old_operators)?;
        let committee = Committee::read(&reshare.new_operators)?;
        check_threshold(&old, reshare.old_threshold)?;
        check_threshold(&committee, reshare.new_threshold)?;
        if old.is_same(&committee) {
            return Err(Refusal::SameCommittee);
        }
        self.check_member(&old.union(&committee)?)?;
        let commitments = old_commitments(&old, &proofs, reshare.validator)?;
        let share = self.own_share(&old, &proofs)?;
        let (key, reply) =
            self.exchange(id, agreement.protocol(), Kind::RESHARE_EXCHANGE, &commitments, rng)?;
        let old = OldShares { validator: reshare.validator, committee: old, commitments };
        Ok((Ceremony::joined(id, initiator, agreement, committee, Some(old), share, key), reply))
    }
}

/// The commitments of the polynomial whose values are the shares in these proofs.
pub(crate) fn old_commitments(
    committee: &Committee,
    proofs: &[SignedProof],
    validator: PublicKeyBytes,
) -> Result<Vec<PublicKey>, Refusal> {
    if proofs.len() != committee.members().len() {
        return Err(Refusal::ProofCount);
    }
    for (member, proof) in committee.members().iter().zip(proofs) {
        if !proof.is_signed_by(&member.key) {
            return Err(Refusal::ForeignProof(member.id));
        }
    }
    let point = |(id, proof): (OperatorId, &SignedProof)| {
        Some((id, PublicKey::from_bytes(&proof.proof.share_key).ok()?))
    };
    let points: Option<Vec<_>> = committee.ids().zip(proofs).map(point).collect();
    let points = points.ok_or(Refusal::ProofsDisagree)?;
    let validator = PublicKey::from_bytes(&validator).map_err(|_| Refusal::ProofsDisagree)?;
    let threshold = committee.threshold();
    if shamir::shares_match_validator(&validator, &points, threshold) != Ok(true) {
        return Err(Refusal::ProofsDisagree);
    }
    points.get(..threshold).and_then(through).ok_or(Refusal::ProofsDisagree)
}

fn check_threshold(committee: &Committee, threshold: u64) -> Result<(), Refusal> {
    let fits = usize::try_from(threshold).is_ok_and(|threshold| threshold == committee.threshold());
    if fits { Ok(()) } else { Err(Refusal::Threshold(threshold)) }
}

impl InitRequest {
    /// The ceremony it begins.
    pub(crate) fn id(&self) -> CeremonyId {
        self.id
    }
}

impl<T: Encode> OwnerRequest<T> {
    /// How many validators it is about.
    pub fn validators(&self) -> usize {
        self.messages.len()
    }

    /// The required signer.
    pub fn owner(&self) -> Address {
        self.owner
    }

    /// The chain on which the owner's signature must hold. A request of version 3 names none.
    pub fn chain_id(&self) -> Option<u64> {
        let ShareLayout::Proven(deployment) = self.layout else { return None };
        Some(deployment.chain_id)
    }

    /// The hash that the owner must have signed.
    pub fn hash(&self) -> Hash {
        self.hash
    }

    /// The owner's signature: ECDSA, or in its contract's format.
    pub fn signature(&self) -> &[u8] {
        &self.signature
    }

    /// Splits the request into one ceremony per validator. Call this only after verifying the owner's
    /// signature.
    pub fn approve(self) -> Vec<Approved<T>> {
        let Self { seed, initiator, initiator_text, messages, .. } = self;
        let approve = |message: T| Approved {
            id: ceremony_id(&initiator_text, &message, seed),
            initiator: initiator.clone(),
            message,
        };
        messages.into_iter().map(approve).collect()
    }
}

impl OwnerRequest<ReshareMessage> {
    /// The operators that would get shares, each once, with the text of its key.
    pub fn new_operators(&self) -> Vec<(OperatorId, Vec<u8>)> {
        let all = self.messages.iter().flat_map(|message| message.reshare.new_operators.iter());
        let distinct: BTreeSet<_> = all.map(|operator| (operator.id, operator.key.to_vec())).collect();
        distinct.into_iter().collect()
    }
}

impl<T> Approved<T> {
    /// The ceremony it begins.
    pub fn id(&self) -> CeremonyId {
        self.id
    }
}
