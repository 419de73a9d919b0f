//! An operator's state machine for one ceremony. Each round is answered at once, from its messages and this
//! state.
//!
//! Three secrets are kept between rounds: the ceremony key, our own sub-share and, in a reshare, our old
//! share. Each is used for one step and then dropped, so a repeated, late or out-of-order message cannot use
//! it.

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
use crate::fault::join_ids;
use crate::message::{
    BundleMessage, CeremonyId, Exchange, Kind, ResultData, Round, SignedTransport, Transport, decode, limits,
};
use crate::operator::Operator;
use crate::output;
use crate::polynomial::{Polynomial, point_at, read_points};
use crate::refusal::{FAILED, Refusal};
use crate::terms::Agreement;

/// An operator's answer to a round.
#[derive(Debug)]
pub struct Reply {
    /// The message.
    pub body: Vec<u8>,
    /// Why the ceremony failed, for this operator's log only: others learn just that it failed.
    pub objection: Option<String>,
}

/// An operator's state of one ceremony. Its secrets are wiped as soon as they are used. No `Debug`.
pub(crate) struct Ceremony {
    id: CeremonyId,
    initiator: OperatorPublicKey,
    agreement: Agreement,
    /// New share holders.
    committee: Committee,
    /// The old shares, in a reshare.
    old: Option<OldShares>,
    /// Our old share, until it is dealt.
    old_share: Option<SecretKey>,
    stage: Stage,
    /// The result files were received.
    has_files: bool,
}

/// In a reshare, the public data about the validator's old shares.
pub(crate) struct OldShares {
    pub validator: PublicKeyBytes,
    pub committee: Committee,
    pub commitments: Vec<PublicKey>,
}

impl OldShares {
    /// Whether the constant term of a dealer's new polynomial is its old share.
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
    /// Our commitments and sub-share, if any.
    own: Option<(Vec<PublicKey>, Zeroizing<Scalar>)>,
}

impl Ceremony {
    /// Starts after sending a key.
    pub fn joined(
        id: CeremonyId,
        initiator: OperatorPublicKey,
        agreement: Agreement,
        committee: Committee,
        old: Option<OldShares>,
        old_share: Option<SecretKey>,
        key: SecretKey,
    ) -> Self {
        Self {
            id,
            initiator,
            agreement,
            committee,
            old,
            old_share,
            stage: Stage::Joined(key),
            has_files: false,
        }
    }

    /// Starts finished: a resign.
    pub fn over(
        id: CeremonyId,
        initiator: OperatorPublicKey,
        agreement: Agreement,
        committee: Committee,
    ) -> Self {
        Self {
            id,
            initiator,
            agreement,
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

    /// Processes one round of messages.
    ///
    /// # Errors
    /// [`Refusal`]. A message not signed by the initiator, or of another round, changes nothing: any
    /// participant can replay the initiator's messages. Any other refusal ends the ceremony.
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

    /// Accepts the result files once, from the initiator, after the ceremony has ended. Their content is not
    /// checked.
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

    /// Verifies a round's messages and maps them by operator. Requires all new share holders, and a quorum of
    /// the old ones.
    fn verify_messages<'r>(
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

    /// Handles the key round; returns our deals, if any.
    fn deal(
        &mut self,
        operator: &Operator,
        round: &Round,
        key: SecretKey,
        rng: &mut dyn CryptoRng,
    ) -> Result<Vec<u8>, Refusal> {
        let (asked, answer) = self.kinds();
        let mut keys = BTreeMap::new();
        for (id, message) in self.verify_messages(round, asked)? {
            let exchange: Exchange = decode(&message.data, limits::ANSWER)?;
            let point = read_points(&exchange.key).filter(|points| points.len() == 1);
            let point = point.and_then(|points| points.first().copied()).ok_or(Refusal::Round)?;
            // A duplicate key was copied: the copier cannot decrypt its deals, and the ceremony would fail
            // late.
            if keys.values().any(|other| *other == point) {
                return Err(Refusal::Round);
            }
            keys.insert(id, point);
        }
        // The round may be from a ceremony with the same id, from before a restart.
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
        let signer = operator.signer.speaking(self.agreement.protocol());
        signer.message(kind, self.id, &message).map_err(|_| Refusal::Failed)
    }

    /// Returns our output, or complaints about deals.
    fn finish(&self, operator: &Operator, round: &Round, dealt: &Dealt) -> Result<Reply, Refusal> {
        let (_, kind) = self.kinds();
        let messages = self.verify_messages(round, kind)?;
        let mut values = Vec::new();
        let mut complaints = Vec::new();
        for (dealer, key) in &dealt.dealers {
            let own = dealt.own.as_ref().filter(|_| *dealer == operator.id);
            let value = match own {
                Some((commitments, value)) => Some((commitments.clone(), value.clone())),
                None => messages
                    .get(dealer)
                    .and_then(|message| self.verify_deal(operator.id, *dealer, key, &dealt.key, message)),
            };
            match value {
                Some((commitments, value)) => values.push((*dealer, commitments, value)),
                None => complaints.push(*dealer),
            }
        }
        if !complaints.is_empty() {
            let responses = Responses::complain(operator.id, &complaints, session_id(self.id), &dealt.key);
            let body = self.reply(operator, kind, Kind::RESPONSES, responses.to_json())?;
            let objection = format!("invalid deals received from operator {}", join_ids(&complaints));
            return Ok(Reply { body, objection: Some(objection) });
        }
        let made = self.combine_deals(&values).and_then(|(share, validator)| {
            output::build(&operator.signer, operator.id, self.id, &share, validator, &self.agreement).ok()
        });
        let signer = operator.signer.speaking(self.agreement.protocol());
        let (reply, objection) = match made {
            Some(output) => (signer.message(Kind::OUTPUT, self.id, &output), None),
            None => (
                signer.message_of(Kind::ERROR, self.id, format!("\"{FAILED}\"").into_bytes()),
                Some("the operators' deals do not combine to a valid share of the validator key".to_owned()),
            ),
        };
        Ok(Reply { body: reply.map_err(|_| Refusal::Failed)?, objection })
    }

    /// Decrypts and verifies a dealer's deal to us.
    fn verify_deal(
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

    /// Combines all sub-shares into our share and the validator's key.
    fn combine_deals(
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

/// The weight of each dealer's polynomial, in ascending order of dealers.
///
/// For a new key the polynomials are added. In a reshare they are interpolated, and as in `ssv-dkg` 3.1
/// (`kyber share/poly.go`, `xyScalar`) only the first quorum of the old committee counts: all must use the
/// same quorum, or their shares lie on different polynomials.
pub(crate) fn weights(dealers: &[OperatorId], old: Option<&Committee>) -> Option<Vec<Scalar>> {
    let Some(old) = old else { return Some(vec![Scalar::ONE; dealers.len()]) };
    let first = dealers.get(..old.threshold())?;
    let mut weights = Coefficients::at(first, Scalar::ZERO).ok()?.scalars().to_vec();
    weights.resize(dealers.len(), Scalar::ZERO);
    Some(weights)
}
