//! The initiator's side: it relays the operators' messages between them, and verifies them all.
//!
//! It cannot decrypt the deals, but it sees all commitments. So it knows the validator's key and every
//! share's key in advance, and blames any operator that reports a different one.

use std::collections::BTreeMap;

use crypto::bls::PublicKey;
use crypto::field::Scalar;
use crypto::rsa::RsaError;
use rand::CryptoRng;
use types::{ByteList, Encode, List, OperatorId, PublicKeyBytes};

use crate::bundle::{Deals, Responses};
use crate::ceremony::{OldShares, weights};
use crate::committee::{Committee, CommitteeError, Member};
use crate::envelope::{Signer, ceremony_id, session_id};
use crate::fault::{Failure, Fault};
use crate::message::{
    BundleMessage, CeremonyId, ErrorText, Exchange, Init, Kind, Output, Pong, Registry, Reshare,
    ReshareMessage, Resign, ResignMessage, ResultData, SignedByOwner, SignedTransport, decode, limits,
    printable, split_replies,
};
use crate::output::{Expected, Validator};
use crate::polynomial::{point_at, read_points};
use crate::proof::SignedProof;
use crate::refusal::Refusal;
use crate::requests::old_commitments;
use crate::terms::{Agreement, Terms, TermsError};

/// An operator's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The body of a good answer.
    Body(Vec<u8>),
    /// The body of an error.
    Refused(Vec<u8>),
    /// No response; why.
    Silent(String),
}

/// The answers of a round, by operator.
pub type Answers = BTreeMap<OperatorId, Answer>;

/// Why a request cannot be built.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// An invalid committee.
    #[error(transparent)]
    Committee(#[from] CommitteeError),
    /// Invalid terms.
    #[error(transparent)]
    Terms(#[from] TermsError),
    /// Proofs that operators would refuse.
    #[error("invalid proofs: {0}")]
    Proofs(Refusal),
    /// Proofs of these operators, whose shares are not the values at their ids.
    #[error(
        "the proofs do not fit these operator ids: a share works only under the id that it was made for. If the \
         operators have new ids on a new contract, see CEREMONIES.md#shares-from-before-the-fork"
    )]
    OtherIds,
    /// A round holds at most 13 messages.
    #[error(
        "too many reshare participants: {0} (the new operators and a quorum of the old), at most 13. Reshare in two steps, \
         through a committee that overlaps more with both"
    )]
    TooManyOperators(usize),
    /// More validators than fit into a request.
    #[error("too many validators in one request: {0}, at most 100")]
    TooMany(usize),
    /// The library failed.
    #[error(transparent)]
    Rsa(#[from] RsaError),
}

/// The initiator's state of one ceremony. Its steps are [`Self::exchanges`], [`Self::deals`] and
/// [`Self::outputs`], in this order.
pub struct Asked {
    id: CeremonyId,
    committee: Committee,
    agreement: Agreement,
    old: Option<OldShares>,
    /// Participants: first all, then those who answered.
    participants: Vec<Member>,
    keys: BTreeMap<OperatorId, PublicKey>,
    /// Validator and share keys, once all commitments are in.
    expected: Option<(PublicKey, Vec<PublicKey>)>,
}

impl Asked {
    /// Starts key generation. Returns the request to send to the committee.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn init(
        signer: &Signer,
        committee: Committee,
        agreement: Agreement,
        seed: CeremonyId,
    ) -> Result<(Self, Vec<u8>), RequestError> {
        let Agreement { terms, layout } = agreement;
        terms.check()?;
        let init = Init {
            operators: committee.to_operators(),
            threshold: threshold(&committee),
            withdrawal_credentials: terms.credential_bytes(),
            fork: terms.fork,
            owner: terms.owner,
            nonce: terms.nonce,
            amount: terms.amount,
            registry: Registry::of(layout),
        };
        let body = signer.message(Kind::INIT, seed, &init)?;
        let id = ceremony_id(signer.text(), &init, seed);
        let participants = committee.members().to_vec();
        Ok((Self::new(id, committee, agreement, None, participants), body))
    }

    fn new(
        id: CeremonyId,
        committee: Committee,
        agreement: Agreement,
        old: Option<OldShares>,
        participants: Vec<Member>,
    ) -> Self {
        Self { id, committee, agreement, old, participants, keys: BTreeMap::new(), expected: None }
    }

    /// The ceremony's id.
    pub fn id(&self) -> CeremonyId {
        self.id
    }

    /// The recipients of the next message, except that the deals go only to [`Self::committee`].
    pub fn participants(&self) -> impl Iterator<Item = OperatorId> + '_ {
        self.participants.iter().map(|member| member.id)
    }

    /// The new share holders.
    pub fn committee(&self) -> &Committee {
        &self.committee
    }

    /// The agreed terms.
    pub fn terms(&self) -> &Terms {
        &self.agreement.terms
    }

    /// Verifies the responses. Departing operators may be missing, as long as a quorum of the old ones
    /// remains.
    fn open(
        &mut self,
        mut answers: Answers,
        kinds: &[Kind],
    ) -> Result<BTreeMap<OperatorId, SignedTransport>, Failure> {
        let mut failure = Failure::default();
        let mut opened = BTreeMap::new();
        let mut tolerable = Failure::default();
        for member in &self.participants {
            let answer = answers.remove(&member.id);
            let answer = answer.unwrap_or_else(|| Answer::Silent("not contacted".to_owned()));
            match open(answer, member, self.id, kinds) {
                Ok(message) => drop(opened.insert(member.id, message)),
                Err(fault) if self.committee.get(member.id).is_some() => failure.blame(member.id, fault),
                Err(fault) => tolerable.blame(member.id, fault),
            }
        }
        if let Some(old) = &self.old {
            let present = old.committee.ids().filter(|id| opened.contains_key(id)).count();
            if present < old.committee.threshold() {
                failure.faults.append(&mut tolerable.faults);
            }
        }
        failure.or(())?;
        self.participants.retain(|member| opened.contains_key(&member.id));
        Ok(opened)
    }

    /// Verifies all ceremony keys. Returns the message to send to all participants.
    ///
    /// # Errors
    /// [`Failure`], with blame.
    pub fn exchanges(&mut self, signer: &Signer, answers: Answers) -> Result<Vec<u8>, Failure> {
        let kind = Kind::of_keys(self.old.is_some());
        let mut messages = self.open(answers, &[kind])?;
        self.leave_out_surplus(&mut messages);
        let mut failure = Failure::default();
        for (id, signed) in &messages {
            let exchange = decode::<Exchange>(&signed.message.data, limits::ANSWER).ok();
            let point = exchange.as_ref().and_then(|exchange| read_points(&exchange.key));
            let Some([point]) = point.as_deref() else {
                failure.blame(*id, Fault::ExchangeKey);
                continue;
            };
            if self.keys.values().any(|other| other == point) {
                failure.blame(*id, Fault::ExchangeKey);
            }
            self.keys.insert(*id, *point);
            if let (Some(old), Some(exchange)) = (&self.old, &exchange)
                && read_points(&exchange.commitments).as_ref() != Some(&old.commitments)
            {
                failure.blame(*id, Fault::OldShares);
            }
        }
        failure.or(())?;
        self.relay(signer, messages)
    }

    /// Drops surplus departing operators, since a round holds at most 13 messages.
    fn leave_out_surplus(&mut self, messages: &mut BTreeMap<OperatorId, SignedTransport>) {
        let leaving: Vec<_> =
            messages.keys().copied().filter(|id| self.committee.get(*id).is_none()).collect();
        let surplus = messages.len().saturating_sub(limits::OPERATORS);
        for id in leaving.iter().rev().take(surplus) {
            messages.remove(id);
        }
        self.participants.retain(|member| messages.contains_key(&member.id));
    }

    fn relay(
        &self,
        signer: &Signer,
        messages: BTreeMap<OperatorId, SignedTransport>,
    ) -> Result<Vec<u8>, Failure> {
        let messages: Vec<_> = messages.into_values().collect();
        signer.round(self.id, messages).map_err(|error| Failure::without_blame(error.to_string()))
    }

    /// Verifies all deals. Returns the message to send to the committee.
    ///
    /// # Errors
    /// [`Failure`], with blame.
    pub fn deals(&mut self, signer: &Signer, answers: Answers) -> Result<Vec<u8>, Failure> {
        let kind = Kind::of_bundles(self.old.is_some());
        let before = self.participants.len();
        let messages = self.open(answers, &[kind])?;
        if self.participants.len() != before {
            // The others expect deals from everyone who sent a key.
            let gone = self.keys.keys().filter(|id| !messages.contains_key(id));
            let mut failure = Failure::default();
            gone.for_each(|id| {
                failure.blame(*id, Fault::Silent("dropped out during the ceremony".to_owned()));
            });
            return Err(failure);
        }
        let mut failure = Failure::default();
        let mut dealt = Vec::new();
        for (id, signed) in &messages {
            let is_dealer = self.old.as_ref().is_none_or(|old| old.committee.get(*id).is_some());
            if !is_dealer {
                continue;
            }
            match self.read_deals(*id, signed) {
                Ok(commitments) => dealt.push((*id, commitments)),
                Err(fault) => failure.blame(*id, fault),
            }
        }
        failure.or(())?;
        self.expected = self.expected_keys(&dealt);
        if self.expected.is_none() {
            return Err(Failure::without_blame(
                "the operators' commitments do not combine to a valid validator key",
            ));
        }
        self.relay(signer, messages)
    }

    fn read_deals(&self, id: OperatorId, signed: &SignedTransport) -> Result<Vec<PublicKey>, Fault> {
        let malformed = |error: &dyn std::fmt::Display| Fault::Malformed(error.to_string());
        let message: BundleMessage =
            decode(&signed.message.data, limits::ANSWER).map_err(|error| malformed(&error))?;
        if message.kind != Kind::DEALS {
            return Err(Fault::Kind(message.kind.0));
        }
        let deals = Deals::from_json(&message.data).map_err(|error| malformed(&error))?;
        if deals.dealer != id || deals.session != session_id(self.id) {
            return Err(Fault::OtherCeremony);
        }
        if !self.keys.get(&id).is_some_and(|key| deals.is_signed_by(key)) {
            return Err(Fault::Signature);
        }
        if deals.commitments.len() != self.committee.threshold() {
            return Err(Fault::Deals("the number of commitments does not match the threshold"));
        }
        let receivers = self.committee.ids().filter(|receiver| *receiver != id);
        if !deals.deals.iter().map(|deal| deal.receiver).eq(receivers) {
            return Err(Fault::Deals("expected one deal for each other operator"));
        }
        if let Some(old) = &self.old
            && !old.is_share_of(id, &deals.commitments)
        {
            return Err(Fault::Deals("the deals do not match the operator's existing share"));
        }
        Ok(deals.commitments)
    }

    /// Derives the validator and share keys.
    fn expected_keys(&self, dealt: &[(OperatorId, Vec<PublicKey>)]) -> Option<(PublicKey, Vec<PublicKey>)> {
        let dealers: Vec<_> = dealt.iter().map(|(id, _)| *id).collect();
        let weights = weights(&dealers, self.old.as_ref().map(|old| &old.committee))?;
        let commitment = |power: usize| {
            let points = dealt.iter().filter_map(|(_, commitments)| commitments.get(power));
            let parts = points.zip(&weights).filter(|(_, weight)| **weight != Scalar::ZERO);
            PublicKey::combine(parts.map(|(point, weight)| (point, *weight))).ok()
        };
        let whole: Vec<_> = (0..self.committee.threshold()).map(commitment).collect::<Option<_>>()?;
        let shares = self.committee.ids().map(|id| point_at(&whole, id)).collect::<Option<_>>()?;
        let validator = *whole.first()?;
        let is_right = self.old.as_ref().is_none_or(|old| old.validator == validator.to_bytes());
        is_right.then_some((validator, shares))
    }

    /// Checks and combines the outputs of all operators.
    ///
    /// # Errors
    /// [`Failure`], with blame.
    pub fn outputs(mut self, answers: Answers, rng: &mut dyn CryptoRng) -> Result<Validator, Failure> {
        self.participants = self.committee.members().to_vec();
        let old = self.old.take();
        let complaint = Kind::of_bundles(old.is_some());
        let messages = self.open(answers, &[Kind::OUTPUT, complaint])?;
        let mut failure = Failure::default();
        let mut outputs = Vec::new();
        for (id, signed) in &messages {
            if signed.message.kind == complaint {
                self.blame_complaint(*id, signed, &mut failure);
                continue;
            }
            match decode::<Output>(&signed.message.data, limits::ANSWER) {
                Ok(output) => outputs.push(output),
                Err(error) => failure.blame(*id, Fault::Malformed(error.to_string())),
            }
        }
        failure.or(())?;
        let (validator, share_keys) = self
            .expected
            .ok_or_else(|| Failure::without_blame("the operators have not sent their deals yet"))?;
        let Self { id: ceremony, committee, agreement, .. } = self;
        Expected { ceremony, committee: &committee, agreement: &agreement, validator, share_keys }
            .check(outputs, rng)
    }

    /// Blames both the complainer and the dealer: only they can know who is at fault.
    fn blame_complaint(&self, id: OperatorId, signed: &SignedTransport, failure: &mut Failure) {
        let message = decode::<BundleMessage>(&signed.message.data, limits::ANSWER).ok();
        let message = message.filter(|message| message.kind == Kind::RESPONSES);
        let responses = message.and_then(|message| Responses::from_json(&message.data).ok());
        let Some(responses) = responses.filter(|responses| responses.receiver == id) else {
            failure.blame(id, Fault::Malformed("expected a result or a complaint".to_owned()));
            return;
        };
        let about: Vec<_> = responses.complaints().filter(|dealer| self.keys.contains_key(dealer)).collect();
        for dealer in &about {
            let by_others = failure.faults.iter_mut().filter(|(operator, _)| operator == dealer);
            let mut known = false;
            for (_, fault) in by_others {
                if let Fault::BadDeal(by) = fault {
                    by.push(id);
                    known = true;
                }
            }
            if !known {
                failure.blame(*dealer, Fault::BadDeal(vec![id]));
            }
        }
        failure.blame(id, Fault::Complaint(about));
    }
}

/// Verifies that a response is from this operator, for this ceremony, and of one of `kinds`.
fn open(answer: Answer, from: &Member, id: CeremonyId, kinds: &[Kind]) -> Result<SignedTransport, Fault> {
    let body = match answer {
        Answer::Body(body) => body,
        Answer::Refused(body) => return Err(Fault::Refused(error_text(&body))),
        Answer::Silent(why) => return Err(Fault::Silent(why)),
    };
    let signed = decode::<SignedTransport>(&body, limits::ANSWER);
    let signed = signed.map_err(|error| Fault::Malformed(error.to_string()))?;
    if signed.signer != from.text {
        return Err(Fault::Signer);
    }
    if !signed.is_signed_by(&from.key) {
        return Err(Fault::Signature);
    }
    if signed.message.identifier != id {
        return Err(Fault::OtherCeremony);
    }
    if signed.message.kind == Kind::ERROR {
        return Err(Fault::Failed);
    }
    if !kinds.contains(&signed.message.kind) {
        return Err(Fault::Kind(signed.message.kind.0));
    }
    Ok(signed)
}

/// The text of an error: the protocol's, or the plain text of a proxy. Control characters are left out.
#[must_use]
pub fn error_text(body: &[u8]) -> String {
    let error = decode::<ErrorText>(body, limits::ERROR).map(|error| error.error.to_vec());
    let text = error.unwrap_or_else(|_| body.get(..512).unwrap_or(body).to_vec());
    printable(&text)
}

/// Reads an operator's answer to a ping.
///
/// # Errors
/// [`Fault`].
pub fn read_pong(answer: Answer, from: &Member) -> Result<(Pong, String), Fault> {
    let signed = open(answer, from, CeremonyId::default(), &[Kind::PONG])?;
    let pong: Pong =
        decode(&signed.message.data, limits::ANSWER).map_err(|error| Fault::Malformed(error.to_string()))?;
    if pong.id != from.id {
        return Err(Fault::OtherOperator(pong.id));
    }
    Ok((pong, printable(&signed.message.version)))
}

/// Signs the result files for the operators.
///
/// # Errors
/// [`RsaError::Library`], also for files beyond their limits, which none of ours are.
pub fn results(
    signer: &Signer,
    made: &Validator,
    deposit: &[u8],
    keyshares: &[u8],
    proofs: &[u8],
) -> Result<Vec<u8>, RsaError> {
    let too_long = |_| RsaError::Library;
    let results = ResultData {
        operators: made.committee.to_operators(),
        identifier: made.ceremony,
        deposit_data: ByteList::try_from(deposit).map_err(too_long)?,
        keyshares: ByteList::try_from(keyshares).map_err(too_long)?,
        proofs: ByteList::try_from(proofs).map_err(too_long)?,
    };
    signer.message(Kind::RESULT, made.ceremony, &results)
}

fn threshold(committee: &Committee) -> u64 {
    u64::try_from(committee.threshold()).unwrap_or(u64::MAX)
}

/// Builds a resign request, for new signatures. The proofs must be of the same owner.
///
/// # Errors
/// [`RequestError`], for everything that the operators would refuse.
pub fn resign_message(
    committee: &Committee,
    proofs: Vec<SignedProof>,
    agreement: Agreement,
) -> Result<ResignMessage, RequestError> {
    let Agreement { terms, layout } = agreement;
    terms.check()?;
    let validator = validator_of(committee, &proofs, &terms)?;
    let resign = Resign {
        validator,
        fork: terms.fork,
        withdrawal_credentials: terms.credential_bytes(),
        owner: terms.owner,
        nonce: terms.nonce,
        amount: terms.amount,
        registry: Registry::of(layout),
    };
    let proofs = proofs.try_into().map_err(|_| RequestError::Proofs(Refusal::ProofCount))?;
    Ok(ResignMessage { operators: committee.to_operators(), resign, proofs })
}

/// Builds a reshare request: new shares.
///
/// # Errors
/// As [`resign_message`].
pub fn reshare_message(
    old: &Committee,
    new: &Committee,
    proofs: Vec<SignedProof>,
    agreement: Agreement,
) -> Result<ReshareMessage, RequestError> {
    let Agreement { terms, layout } = agreement;
    terms.check()?;
    if old.is_same(new) {
        return Err(RequestError::Proofs(Refusal::SameCommittee));
    }
    old.union(new)?;
    let staying = old.ids().filter(|id| new.get(*id).is_some()).count();
    let needed = new.members().len().saturating_add(old.threshold().saturating_sub(staying));
    if needed > limits::OPERATORS {
        return Err(RequestError::TooManyOperators(needed));
    }
    let validator = validator_of(old, &proofs, &terms)?;
    let reshare = Reshare {
        validator,
        old_operators: old.to_operators(),
        new_operators: new.to_operators(),
        old_threshold: threshold(old),
        new_threshold: threshold(new),
        fork: terms.fork,
        withdrawal_credentials: terms.credential_bytes(),
        owner: terms.owner,
        nonce: terms.nonce,
        amount: terms.amount,
        registry: Registry::of(layout),
    };
    let proofs = proofs.try_into().map_err(|_| RequestError::Proofs(Refusal::ProofCount))?;
    Ok(ReshareMessage { reshare, proofs })
}

/// Checks a committee's proofs as its operators will, and returns their validator.
fn validator_of(
    committee: &Committee,
    proofs: &[SignedProof],
    terms: &Terms,
) -> Result<PublicKeyBytes, RequestError> {
    let first = proofs.first().ok_or(RequestError::Proofs(Refusal::ProofCount))?;
    let validator = first.proof.validator;
    let is_of = |proof: &SignedProof| proof.is_of(terms.owner, validator);
    if !proofs.iter().all(is_of) {
        return Err(RequestError::Proofs(Refusal::OtherProof));
    }
    let Err(refusal) = old_commitments(committee, proofs, validator) else { return Ok(validator) };
    let has_proof = |member: &Member| proofs.iter().any(|proof| proof.is_signed_by(&member.key));
    let is_of_these_keys = refusal != Refusal::ProofCount && committee.members().iter().all(has_proof);
    Err(if is_of_these_keys { RequestError::OtherIds } else { RequestError::Proofs(refusal) })
}

/// Signs a resign or reshare request that carries the owner's signature. It goes to all operators in the
/// messages.
fn signed_by_owner<T: Encode + types::Decode>(
    signer: &Signer,
    kind: Kind,
    messages: Vec<T>,
    signature: &[u8],
    seed: CeremonyId,
) -> Result<Vec<u8>, RequestError> {
    let count = messages.len();
    let messages = List::new(messages).map_err(|_| RequestError::TooMany(count))?;
    let signature = ByteList::try_from(signature).map_err(|_| RsaError::Library)?;
    Ok(signer.message(kind, seed, &SignedByOwner { messages, signature })?)
}

/// The initiator's state for sent resign requests, used to verify the responses.
pub struct Resigned {
    ceremonies: Vec<Asked>,
}

impl Resigned {
    /// Starts a resign. All messages must have the same committee. Returns the request to send to it.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn ask(
        signer: &Signer,
        messages: Vec<ResignMessage>,
        signature: &[u8],
        seed: CeremonyId,
    ) -> Result<(Self, Vec<u8>), RequestError> {
        let mut ceremonies = Vec::with_capacity(messages.len());
        for message in &messages {
            let ResignMessage { operators, resign, proofs } = message;
            let committee = Committee::read(operators)?;
            let agreement = resign.agreement()?;
            let participants = committee.members().to_vec();
            let id = ceremony_id(signer.text(), message, seed);
            let mut asked = Asked::new(id, committee, agreement, None, participants);
            let key = |key: &PublicKeyBytes| {
                PublicKey::from_bytes(key).map_err(|_| RequestError::Proofs(Refusal::ProofsDisagree))
            };
            let shares = proofs.iter().map(|proof| key(&proof.proof.share_key)).collect::<Result<_, _>>()?;
            asked.expected = Some((key(&resign.validator)?, shares));
            ceremonies.push(asked);
        }
        let body = signed_by_owner(signer, Kind::RESIGN, messages, signature, seed)?;
        Ok((Self { ceremonies }, body))
    }

    /// Verifies and combines the partial signatures.
    ///
    /// # Errors
    /// [`Failure`], with blame.
    pub fn outputs(self, answers: Answers, rng: &mut dyn CryptoRng) -> Result<Vec<Validator>, Failure> {
        let answers = split_answers(answers, self.ceremonies.len());
        self.ceremonies.into_iter().zip(answers).map(|(asked, answers)| asked.outputs(answers, rng)).collect()
    }
}

/// Starts a reshare. Returns a ceremony per message, and the request for all participants.
///
/// # Errors
/// [`RequestError`].
pub fn reshare(
    signer: &Signer,
    messages: Vec<ReshareMessage>,
    signature: &[u8],
    seed: CeremonyId,
) -> Result<(Vec<Asked>, Vec<u8>), RequestError> {
    let mut ceremonies = Vec::with_capacity(messages.len());
    for message in &messages {
        let ReshareMessage { reshare, proofs } = message;
        let (old, new) = (Committee::read(&reshare.old_operators)?, Committee::read(&reshare.new_operators)?);
        let agreement = reshare.agreement()?;
        let validator = reshare.validator;
        let commitments = old_commitments(&old, proofs, validator).map_err(RequestError::Proofs)?;
        let participants = old.union(&new)?;
        let id = ceremony_id(signer.text(), message, seed);
        let old = OldShares { committee: old, validator, commitments };
        ceremonies.push(Asked::new(id, new, agreement, Some(old), participants));
    }
    let body = signed_by_owner(signer, Kind::RESHARE, messages, signature, seed)?;
    Ok((ceremonies, body))
}

/// Splits answers about many validators into one set of answers for each validator.
#[must_use]
pub fn split_answers(answers: Answers, validators: usize) -> Vec<Answers> {
    let mut parts: Vec<Answers> = (0..validators).map(|_| Answers::new()).collect();
    for (operator, answer) in answers {
        let bodies = match &answer {
            Answer::Body(joined) => split_replies(joined).filter(|replies| replies.len() == validators),
            Answer::Refused(_) | Answer::Silent(_) => None,
        };
        for (at, part) in parts.iter_mut().enumerate() {
            let own = match (&answer, bodies.as_ref().and_then(|bodies| bodies.get(at))) {
                (Answer::Body(_), Some(body)) => Answer::Body(body.to_vec()),
                // Not splittable: verification reports the error later.
                (Answer::Body(whole), None) => Answer::Body(whole.clone()),
                (other @ (Answer::Refused(_) | Answer::Silent(_)), _) => other.clone(),
            };
            part.insert(operator, own);
        }
    }
    parts
}
