//! One ceremony as an operator sees it: every round is answered at once, from what it brings and what is remembered.
//!
//! Three things are remembered between rounds: the key it was joined with, the own value of the own polynomial, and, for new shares, the old
//! one. Each is good for one step. Whatever comes twice, late or out of order finds them gone.

use std::collections::BTreeMap;

use crypto::bls::{PublicKey, SecretKey};
use crypto::field::Scalar;
use crypto::rsa::OperatorPublicKey;
use crypto::threshold::Coefficients;
use rand::CryptoRng;
use types::{ByteList, OperatorId, PublicKeyBytes};
use zeroize::Zeroizing;

use crate::bundle::{Deal, Deals, Responses, nothing_to_deal};
use crate::cipher;
use crate::committee::Committee;
use crate::envelope::session_id;
use crate::fault::names;
use crate::message::{
    BundleMessage, CeremonyId, Exchange, Kind, ResultData, Round, SignedTransport, Transport, decode, limits,
};
use crate::operator::Operator;
use crate::output;
use crate::polynomial::{Polynomial, point_at, read_points};
use crate::refusal::{FAILED, Refusal};
use crate::terms::Terms;

/// An operator's answer to a round.
#[derive(Debug)]
pub struct Reply {
    /// The message.
    pub body: Vec<u8>,
    /// Why the ceremony fails, for this operator's own log: others learn no more than that it does.
    pub objection: Option<String>,
}

/// What an operator remembers of a ceremony. Secrets in it are wiped as soon as they were used. No `Debug`.
pub(crate) struct Ceremony {
    id: CeremonyId,
    initiator: OperatorPublicKey,
    terms: Terms,
    /// Who will have shares.
    committee: Committee,
    /// Who has shares now, if there are any.
    old: Option<Old>,
    /// Our old share, until it is dealt.
    old_share: Option<SecretKey>,
    stage: Stage,
    /// The initiator has sent the files.
    has_files: bool,
}

/// What is public about the old shares of a validator that gets new ones.
pub(crate) struct Old {
    pub validator: PublicKeyBytes,
    pub committee: Committee,
    pub commitments: Vec<PublicKey>,
}

impl Old {
    /// Whether a dealer's new polynomial shares its old share, and nothing else.
    pub fn is_share_of(&self, dealer: OperatorId, commitments: &[PublicKey]) -> bool {
        commitments.first().copied() == point_at(&self.commitments, dealer)
    }
}

enum Stage {
    /// Our key was sent.
    Joined(SecretKey),
    /// Our deals were sent.
    Dealt(Dealt),
    /// Nothing secret is left.
    Over,
}

struct Dealt {
    key: SecretKey,
    /// The dealers and their keys.
    dealers: BTreeMap<OperatorId, PublicKey>,
    /// What we dealt to ourselves, if we dealt.
    own: Option<(Vec<PublicKey>, Zeroizing<Scalar>)>,
}

impl Ceremony {
    /// One that we sent a key for.
    pub fn joined(
        id: CeremonyId,
        initiator: OperatorPublicKey,
        terms: Terms,
        committee: Committee,
        old: Option<Old>,
        old_share: Option<SecretKey>,
        key: SecretKey,
    ) -> Self {
        Self { id, initiator, terms, committee, old, old_share, stage: Stage::Joined(key), has_files: false }
    }

    /// One that was over at once.
    pub fn over(id: CeremonyId, initiator: OperatorPublicKey, terms: Terms, committee: Committee) -> Self {
        Self {
            id,
            initiator,
            terms,
            committee,
            old: None,
            old_share: None,
            stage: Stage::Over,
            has_files: false,
        }
    }

    /// The key that deals are signed with, for tests that deal badly.
    #[cfg(test)]
    pub fn key(&self) -> Option<&SecretKey> {
        match &self.stage {
            Stage::Joined(key) | Stage::Dealt(Dealt { key, .. }) => Some(key),
            Stage::Over => None,
        }
    }

    /// Goes on with what all operators said.
    ///
    /// # Errors
    /// [`Refusal`]. What is not signed by the initiator, or is of another round, changes nothing: whoever takes part has the initiator's messages and can
    /// repeat them. After any other refusal the ceremony is over.
    pub fn advance(
        &mut self,
        operator: &Operator,
        round: &Round,
        rng: &mut dyn CryptoRng,
    ) -> Result<Reply, Refusal> {
        if round.identifier != self.id || !round.is_signed_by(&self.initiator) {
            return Err(Refusal::Signature);
        }
        let (keys, deals) = self.kinds();
        let expected = match &self.stage {
            Stage::Joined(_) => keys,
            Stage::Dealt(_) => deals,
            Stage::Over => return Err(Refusal::Order),
        };
        if round.messages.iter().any(|signed| signed.message.kind != expected) {
            return Err(Refusal::Order);
        }
        match std::mem::replace(&mut self.stage, Stage::Over) {
            Stage::Joined(key) => {
                self.deal(operator, round, key, rng).map(|body| Reply { body, objection: None })
            }
            Stage::Dealt(dealt) => self.finish(operator, round, &dealt),
            Stage::Over => Err(Refusal::Order),
        }
    }

    /// The finished files, if the initiator of this ceremony sends them at its end, once. Their content is not looked at.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn read_results(&mut self, signed: &SignedTransport) -> Result<ResultData, Refusal> {
        if !signed.is_signed_by(&self.initiator) {
            return Err(Refusal::Signature);
        }
        if self.has_files || !matches!(self.stage, Stage::Over) {
            return Err(Refusal::Order);
        }
        let results: ResultData = decode(&signed.message.data, limits::RESULTS)?;
        if results.identifier != self.id {
            return Err(Refusal::Unknown);
        }
        self.has_files = true;
        Ok(results)
    }

    /// The messages of a round by their operators. All who will have a share must be there, and enough of those who have one.
    fn messages<'r>(
        &self,
        round: &'r Round,
        kind: Kind,
    ) -> Result<BTreeMap<OperatorId, &'r Transport>, Refusal> {
        let mut found = BTreeMap::new();
        for signed in &round.messages {
            let old = self.old.as_ref().and_then(|old| old.committee.by_key(&signed.signer));
            let member = self.committee.by_key(&signed.signer).or(old).ok_or(Refusal::Round)?;
            if signed.message.kind != kind {
                return Err(Refusal::Order);
            }
            let is_new = found.insert(member.id, &signed.message).is_none();
            if !is_new || signed.message.identifier != self.id || !signed.is_signed_by(&member.key) {
                return Err(Refusal::Round);
            }
        }
        if let Some(missing) = self.committee.ids().find(|id| !found.contains_key(id)) {
            return Err(Refusal::Missing(missing));
        }
        if let Some(old) = &self.old {
            let present = old.committee.ids().filter(|id| found.contains_key(id)).count();
            let needed = old.committee.threshold();
            if present < needed {
                return Err(Refusal::TooFew { found: present, needed });
            }
        }
        Ok(found)
    }

    fn kinds(&self) -> (Kind, Kind) {
        (Kind::of_keys(self.old.is_some()), Kind::of_bundles(self.old.is_some()))
    }

    /// All keys are there: deals, if we have anything to deal.
    fn deal(
        &mut self,
        operator: &Operator,
        round: &Round,
        key: SecretKey,
        rng: &mut dyn CryptoRng,
    ) -> Result<Vec<u8>, Refusal> {
        let (asked, answer) = self.kinds();
        let mut keys = BTreeMap::new();
        for (id, message) in self.messages(round, asked)? {
            let exchange: Exchange = decode(&message.data, limits::ANSWER)?;
            let point = read_points(&exchange.key).filter(|points| points.len() == 1);
            let point = point.and_then(|points| points.first().copied()).ok_or(Refusal::Round)?;
            // A key that is there twice is stolen: its thief cannot read its deals, and the ceremony would fail late.
            if keys.values().any(|other| *other == point) {
                return Err(Refusal::Round);
            }
            keys.insert(id, point);
        }
        // The round may be one of an earlier ceremony of this name, from before a restart.
        if keys.get(&operator.id) != Some(&key.public_key()) {
            return Err(Refusal::Order);
        }
        let share = self.old_share.take();
        let deals = self.old.is_none() || share.is_some();
        let will_have_share = self.committee.get(operator.id).is_some();
        let (bundle, own) = if deals {
            let polynomial = Polynomial::random(self.committee.threshold(), share.as_ref(), rng);
            let commitments = polynomial.commitments().map_err(|_| Refusal::Failed)?;
            let mut deals = Vec::new();
            for receiver in self.committee.ids().filter(|id| *id != operator.id) {
                let to = keys.get(&receiver).ok_or(Refusal::Missing(receiver))?;
                let encrypted = cipher::encrypt(to, &polynomial.at(receiver), rng).ok_or(Refusal::Failed)?;
                deals.push(Deal { receiver, encrypted: encrypted.to_vec() });
            }
            let made = Deals::sign(operator.id, commitments.clone(), deals, session_id(self.id), &key);
            (made.to_json(), Some((commitments, polynomial.at(operator.id))))
        } else {
            (nothing_to_deal(), None)
        };
        if will_have_share {
            let is_dealer =
                |id: &OperatorId| self.old.as_ref().is_none_or(|old| old.committee.get(*id).is_some());
            let dealers = keys.into_iter().filter(|(id, _)| is_dealer(id)).collect();
            self.stage = Stage::Dealt(Dealt { key, dealers, own });
        }
        self.reply(operator, answer, Kind::DEALS, bundle)
    }

    fn reply(
        &self,
        operator: &Operator,
        kind: Kind,
        inner: Kind,
        bundle: Vec<u8>,
    ) -> Result<Vec<u8>, Refusal> {
        let data = ByteList::new(bundle).map_err(|_| Refusal::Failed)?;
        let message = BundleMessage { kind: inner, data };
        operator.signer.message(kind, self.id, &message).map_err(|_| Refusal::Failed)
    }

    /// All deals are there: our share, or complaints.
    fn finish(&self, operator: &Operator, round: &Round, dealt: &Dealt) -> Result<Reply, Refusal> {
        let (_, kind) = self.kinds();
        let messages = self.messages(round, kind)?;
        let mut values = Vec::new();
        let mut complaints = Vec::new();
        for (dealer, key) in &dealt.dealers {
            let own = dealt.own.as_ref().filter(|_| *dealer == operator.id);
            let value = match own {
                Some((commitments, value)) => Some((commitments.clone(), value.clone())),
                None => messages
                    .get(dealer)
                    .and_then(|message| self.accept(operator.id, *dealer, key, &dealt.key, message)),
            };
            match value {
                Some((commitments, value)) => values.push((*dealer, commitments, value)),
                None => complaints.push(*dealer),
            }
        }
        if !complaints.is_empty() {
            let responses = Responses::complain(operator.id, &complaints, session_id(self.id), &dealt.key);
            let body = self.reply(operator, kind, Kind::RESPONSES, responses.to_json())?;
            let objection = format!("invalid deals received from operator {}", names(&complaints));
            return Ok(Reply { body, objection: Some(objection) });
        }
        let made = self.own_result(&values).and_then(|(share, validator)| {
            output::make(&operator.signer, operator.id, self.id, &share, validator, &self.terms).ok()
        });
        let (reply, objection) = match made {
            Some(output) => (operator.signer.message(Kind::OUTPUT, self.id, &output), None),
            None => (
                operator.signer.message_of(Kind::ERROR, self.id, format!("\"{FAILED}\"").into_bytes()),
                Some("the operators' deals do not combine to a valid share of the validator key".to_owned()),
            ),
        };
        Ok(Reply { body: reply.map_err(|_| Refusal::Failed)?, objection })
    }

    /// A deal to us that its dealer is committed to.
    fn accept(
        &self,
        own: OperatorId,
        dealer: OperatorId,
        dealer_key: &PublicKey,
        key: &SecretKey,
        message: &Transport,
    ) -> Option<(Vec<PublicKey>, Zeroizing<Scalar>)> {
        let message: BundleMessage = decode(&message.data, limits::ANSWER).ok()?;
        let deals = Deals::from_json(&message.data).ok().filter(|_| message.kind == Kind::DEALS)?;
        let is_whole = deals.dealer == dealer
            && deals.session == session_id(self.id)
            && deals.commitments.len() == self.committee.threshold()
            && deals.is_signed_by(dealer_key);
        if !is_whole {
            return None;
        }
        if let Some(old) = &self.old
            && !old.is_share_of(dealer, &deals.commitments)
        {
            return None;
        }
        let mut to_us = deals.deals.iter().filter(|deal| deal.receiver == own);
        let (Some(deal), None) = (to_us.next(), to_us.next()) else { return None };
        let value = cipher::decrypt(key, &deal.encrypted)?;
        let point = SecretKey::from_scalar(*value).ok()?.public_key();
        (point_at(&deals.commitments, own) == Some(point)).then_some((deals.commitments, value))
    }

    /// Our share and the validator's key, from what everybody dealt us.
    fn own_result(
        &self,
        values: &[(OperatorId, Vec<PublicKey>, Zeroizing<Scalar>)],
    ) -> Option<(SecretKey, PublicKeyBytes)> {
        let dealers: Vec<_> = values.iter().map(|(dealer, ..)| *dealer).collect();
        let weights = weights(&dealers, self.old.as_ref().map(|old| &old.committee))?;
        let sum = values
            .iter()
            .zip(&weights)
            .fold(Scalar::ZERO, |sum, ((.., value), weight)| sum.plus(value.times(*weight)));
        let share = SecretKey::from_scalar(*Zeroizing::new(sum)).ok()?;
        let constants = values.iter().filter_map(|(_, commitments, _)| commitments.first());
        let validator = PublicKey::combine(constants.zip(weights)).ok()?.to_bytes();
        let is_right = self.old.as_ref().is_none_or(|old| old.validator == validator);
        is_right.then_some((share, validator))
    }
}

/// How much each dealer's polynomial counts for, in their ascending order.
///
/// For a new key the polynomials are added. For new shares they are interpolated, and by the reference's rule (`kyber share/poly.go`,
/// `xyScalar`) only the first quorum of the old committee counts: everybody must take the same, or the shares are of different polynomials.
pub(crate) fn weights(dealers: &[OperatorId], old: Option<&Committee>) -> Option<Vec<Scalar>> {
    let Some(old) = old else { return Some(vec![Scalar::ONE; dealers.len()]) };
    let first = dealers.get(..old.threshold())?;
    let mut weights = Coefficients::at(first, Scalar::ZERO).ok()?.scalars().to_vec();
    weights.resize(dealers.len(), Scalar::ZERO);
    Some(weights)
}
