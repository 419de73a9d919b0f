//! The operators and validators that a node of the main network only hears of, in any number, and what they
//! say.

use std::collections::{BTreeSet, HashSet};
use std::ops::RangeInclusive;

use anyhow::{Context, Result, ensure};
use crypto::rsa::OperatorPublicKey;
use rand::RngExt;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use rayon::prelude::*;
use types::{
    CommitteeId, NetworkRules, OperatorId, PublicKeyBytes, RunnerRole, Slot, SubnetId, Topic, ValidatorIndex,
};

use super::Committee;
use super::mix::{self, Payload};
use super::quick_key::QuickKey;

/// Their operators; the ids below are left to real nodes.
const OPERATORS: RangeInclusive<u64> = Strangers::LAST_OWN_OPERATOR + 1..=2_000;
/// Committees of each [`Strangers::NETWORK`] validators.
const COMMITTEES: usize = 800;
/// A committee's share of the validators falls with the square of its rank plus this: the largest has 2,700,
/// the smallest 10.
const RANK_OFFSET: u64 = 50;

/// A stranger's message, signed.
#[derive(Debug)]
pub struct Said {
    /// What it is and when it comes.
    pub payload: Payload,
    /// Where.
    pub topic: Topic,
    /// The gossip payload.
    pub data: Vec<u8>,
}

/// Validators with the indices from 0 on, in few large and many small committees, of which one in five has
/// seven operators. They propose no block and have no seat in the sync committee.
pub struct Strangers {
    keys: Vec<QuickKey>,
    committees: Vec<Committee>,
    /// For each validator the place of its committee.
    places: Vec<usize>,
}

impl Strangers {
    /// Validators of one main network. More of them are more such networks, each with committees of its own.
    pub const NETWORK: usize = 130_000;

    /// The highest id that is left to real nodes.
    pub const LAST_OWN_OPERATOR: u64 = 20;

    /// The same each time; fewer validators are the first of more.
    ///
    /// # Errors
    /// When a key is refused, which is a defect of this module.
    pub fn new(validators: usize) -> Result<Self> {
        let mut rng = ChaCha20Rng::seed_from_u64(2);
        let shares = (RANK_OFFSET..).take(COMMITTEES).scan(0, |sum, rank| {
            *sum += u64::from(u32::MAX) / rank.pow(2);
            Some(*sum)
        });
        let shares: Vec<u64> = shares.collect();
        let whole = *shares.last().context("no committees")?;
        let (mut committees, mut places, mut taken) = (Vec::new(), Vec::new(), HashSet::new());
        let mut by_rank = [None; COMMITTEES];
        for number in 0..validators {
            if number % Self::NETWORK == 0 {
                by_rank.fill(None);
            }
            let drawn = rng.random_range(0..whole);
            let rank = shares.partition_point(|sum| *sum <= drawn);
            let place = *by_rank[rank].get_or_insert_with(|| {
                committees.push(committee(&mut rng, if rank % 5 == 4 { 7 } else { 4 }, &mut taken));
                committees.len() - 1
            });
            committees[place].validators.push((ValidatorIndex(u64::try_from(number)?), Self::key_of(number)));
            places.push(place);
        }
        Ok(Self { keys: QuickKey::many(OPERATORS.count())?, committees, places })
    }

    /// The same strangers with real keys: that of each validator is at its index.
    #[must_use]
    pub fn with_keys(mut self, keys: &[PublicKeyBytes]) -> Self {
        for (index, key) in self.committees.iter_mut().flat_map(|committee| &mut committee.validators) {
            let real = usize::try_from(index.get()).ok().and_then(|place| keys.get(place));
            *key = real.copied().unwrap_or(*key);
        }
        self
    }

    /// All operators, with a committee or without.
    pub fn operators(&self) -> impl Iterator<Item = (OperatorId, &OperatorPublicKey)> {
        OPERATORS.map(OperatorId).zip(self.keys.iter().map(QuickKey::public))
    }

    /// All committees; each has a validator.
    #[must_use]
    pub fn committees(&self) -> &[Committee] {
        &self.committees
    }

    /// The committee of the validator with this index.
    #[must_use]
    pub fn committee_of(&self, number: usize) -> Option<&Committee> {
        self.committees.get(*self.places.get(number)?)
    }

    /// The key of the validator with this index: scattered bytes, no point of the curve.
    #[must_use]
    pub fn key_of(number: usize) -> PublicKeyBytes {
        let digest = types::message::full_data_root(&number.to_le_bytes());
        PublicKeyBytes(std::array::from_fn(|at| digest.0[at % 32]))
    }

    /// What the first `networks` main networks say on these topics in a slot, in the order in which it comes.
    /// Takes all cores.
    ///
    /// # Errors
    /// When there are not so many.
    pub fn say(
        &self,
        rules: &NetworkRules,
        topics: &BTreeSet<Topic>,
        (slot, networks): (Slot, usize),
    ) -> Result<Vec<Said>> {
        let there_are = self.places.len().div_ceil(Self::NETWORK).max(1);
        ensure!(
            networks <= there_are,
            "{networks} times the gossip needs {networks} times 130,000 validators"
        );
        let speaking = self.places.get(networks * Self::NETWORK).copied().unwrap_or(self.committees.len());
        let fork = rules.fork_at(slot);
        let of_committee = |(place, committee): (usize, &Committee)| {
            let topic = Topic { fork, subnet: SubnetId::of(fork, &committee.operators) };
            if !topics.contains(&topic) {
                return Ok(Vec::new());
            }
            let payloads = mix::of_committee(rules, &BTreeSet::new(), (place, committee), slot)?.into_iter();
            let payloads = payloads.filter(|payload| payload.message.msg_id.role() != RunnerRole::Proposer);
            payloads.map(|payload| Ok(Said { data: self.sign(&payload)?, topic, payload })).collect()
        };
        let said = self.committees[..speaking].par_iter().enumerate().map(of_committee);
        let mut said: Vec<Said> = said.collect::<Result<Vec<_>>>()?.into_iter().flatten().collect();
        said.sort_by_key(|said| said.payload.at_millis);
        Ok(said)
    }

    fn sign(&self, payload: &Payload) -> Result<Vec<u8>> {
        let digest = payload.message.signed_digest();
        let signature = |signer: &OperatorId| {
            let key = self.keys.get(usize::try_from(signer.get() - OPERATORS.start())?);
            Ok(key.context("no such operator")?.sign_digest(&digest))
        };
        payload.signed(&payload.signers.iter().map(signature).collect::<Result<Vec<_>>>()?)
    }
}

/// A committee that is not among those `taken`.
fn committee(rng: &mut ChaCha20Rng, size: usize, taken: &mut HashSet<CommitteeId>) -> Committee {
    loop {
        let operators: BTreeSet<_> = (0..size).map(|_| OperatorId(rng.random_range(OPERATORS))).collect();
        let operators: Vec<_> = operators.into_iter().collect();
        let id = CommitteeId::of(&operators);
        if operators.len() == size && taken.insert(id) {
            return Committee { id, operators, validators: Vec::new() };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use types::rules::ForkSchedule;
    use types::{Decode, DomainType, Epoch, SignedSsvMessage, SsvFork};
    use validation::{Context, Inbound, PeerKey, SeenState};

    use super::super::{FIRST_SLOT, Kind, Loaded, MainNetwork, rules_of};
    use super::*;

    #[test]
    fn each_main_network_has_committees_of_its_own() {
        let strangers = Strangers::new(Strangers::NETWORK + 1).unwrap();
        let (committees, last) = (strangers.committees(), Strangers::NETWORK);
        assert_eq!((committees.len(), strangers.operators().count()), (801, 1_980));
        assert_eq!(committees[..800].iter().filter(|committee| committee.operators.len() == 7).count(), 160);
        let alone = [(ValidatorIndex(130_000), Strangers::key_of(last))];
        assert_eq!(strangers.committee_of(last).unwrap().validators, alone);
        for (key, (_, public)) in strangers.keys.iter().zip(strangers.operators()) {
            assert!(public.verify_digest(&[3; 32], &key.sign_digest(&[3; 32])));
        }
    }

    #[test]
    fn validation_accepts_all_that_they_say_before_and_after_boole() {
        let mut strangers = Strangers::new(3_000).unwrap();
        let mut rules = NetworkRules::builtin("mainnet").unwrap();
        let boole = Epoch(rules.epoch_of(FIRST_SLOT).get() + 1);
        rules.forks = ForkSchedule::new(DomainType([0; 4]), Some((DomainType([1; 4]), boole))).unwrap();
        let slots = [FIRST_SLOT, rules.first_slot(boole)];
        let subnets = (0..SubnetId::COUNT).filter_map(SubnetId::new);
        let topics = subnets.flat_map(|subnet| SsvFork::ALL.map(|fork| Topic { fork, subnet })).collect();
        let said = slots.map(|slot| (slot, strangers.say(&rules, &topics, (slot, 1)).unwrap()));
        assert!(strangers.say(&rules, &topics, (FIRST_SLOT, 2)).is_err());

        let keys = strangers.operators().map(|(id, key)| (id, key.clone())).collect();
        let (rules, committees) =
            (rules_of(Arc::new(rules)).unwrap(), std::mem::take(&mut strangers.committees));
        let network = MainNetwork { rules, committees, sync_committee: BTreeSet::new() };
        let (loaded, rules) = (Loaded::new(&network, keys), &network.rules);
        let context = Context { rules, registry: &loaded, duties: &loaded };
        let (mut seen, forwarder) = (SeenState::new(rules.network.slots_per_epoch()), PeerKey::new(b"peer"));
        for ((slot, said), role) in said.iter().zip([RunnerRole::Aggregator, RunnerRole::AggregatorCommittee])
        {
            for Said { payload, topic, data } in said {
                let received_at_millis = rules.slot_start_millis(*slot) + payload.at_millis;
                let inbound = Inbound { data, topic: *topic, forwarder: &forwarder, received_at_millis };
                seen.commit(&context.judge(&inbound, &seen).unwrap().update, *slot).unwrap();
                let signed = SignedSsvMessage::from_ssz_bytes(data).unwrap();
                for (signer, signature) in signed.operator_ids.iter().zip(signed.signatures.iter()) {
                    let digest = signed.ssv_message.signed_digest();
                    assert!(loaded.key(*signer).unwrap().verify_digest(&digest, signature));
                }
            }
            for kind in [Kind::SelectionProofs, Kind::Decided] {
                assert!(
                    said.iter().any(|of| (of.payload.message.msg_id.role(), of.payload.kind) == (role, kind))
                );
            }
        }
    }
}
