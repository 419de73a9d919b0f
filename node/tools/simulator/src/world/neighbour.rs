//! Another owner's validators: in the registry, on the beacon chain and on the network.

use std::sync::Arc;

use network::Topic;
use types::{Address, Epoch, OperatorId, Slot, SubnetId};

use super::World;
use crate::doubles::crypto::bls::SecretKey;
use crate::doubles::registry::{
    Member, OperatorRow, ShareFault, ShareKey, SharePlace, ShareToArm, ValidatorRow, ValidatorSet,
};
use crate::keys::Key;
use crate::scenario::{Committee, NEIGHBOURS, Neighbour, SLOTS_PER_EPOCH, Scenario};

pub const OWNER: Address = Address::repeat_byte(0x0b);

fn is_unusable(neighbour: Neighbour, operator: u64) -> bool {
    neighbour == Neighbour::UnusableShares && operator <= 2
}

/// An operator's shares that may sign. They date from before the history.
pub fn shares(scenario: &Scenario, operator: u64) -> Vec<ShareToArm> {
    let Some(neighbour) = scenario.neighbour else { return Vec::new() };
    let committee = neighbour.committee(scenario.size);
    let share = |validator| {
        let key = Key::of_share(validator, committee, operator);
        let place = SharePlace { validator: Key::of_validator(validator).bytes(), share: key.bytes() };
        ShareToArm { place, secret: ShareKey::Plain(SecretKey(key)), since: Some(0) }
    };
    let signs = committee.operators().contains(&operator)
        && neighbour != Neighbour::Liquidated
        && !is_unusable(neighbour, operator);
    NEIGHBOURS.filter(|_| signs).map(share).collect()
}

/// Adds the neighbour's operators and validators to an operator's registry.
pub fn register(scenario: &Scenario, operator: u64, set: &mut ValidatorSet) {
    let Some(neighbour) = scenario.neighbour else { return };
    let of = neighbour.committee(scenario.size);
    for id in of.operators().map(OperatorId) {
        let public_text = id.get().to_string().into_bytes();
        set.operators.insert(id, Arc::new(OperatorRow { id, owner: Address::ZERO, public_text }));
    }
    for validator in NEIGHBOURS {
        let member = |number| Member {
            operator: OperatorId(number),
            share: Key::of_share(validator, of, number).bytes(),
        };
        let (key, committee) = (Key::of_validator(validator).bytes(), of.operators().map(member).collect());
        let liquidated = neighbour == Neighbour::Liquidated;
        set.validators.insert(key, Arc::new(ValidatorRow { key, owner: OWNER, committee, liquidated }));
        set.faults.extend(is_unusable(neighbour, operator).then_some((key, ShareFault::OtherValidator)));
    }
}

/// The neighbour's attestations in an epoch.
pub fn votes(scenario: &Scenario, epoch: Epoch) -> impl Iterator<Item = (u64, Slot)> {
    let slot = move |validator| Slot(epoch.0 * SLOTS_PER_EPOCH + (epoch.0 + 2 * validator) % SLOTS_PER_EPOCH);
    NEIGHBOURS.filter(|_| scenario.neighbour.is_some()).map(move |validator| (validator, slot(validator)))
}

impl World {
    /// Whether the beacon chain knows a validator.
    pub fn is_deposited(&self, validator: u64) -> bool {
        !NEIGHBOURS.contains(&validator) || self.scenario.neighbour != Some(Neighbour::NotDeposited)
    }

    /// Whether only a dead committee uses this topic, and no peer is on it.
    pub fn is_deserted(&self, topic: Topic) -> bool {
        let members = Vec::from_iter(Committee::first(self.scenario.size).operators().map(OperatorId));
        matches!(
            self.scenario.neighbour,
            Some(Neighbour::DeadCommittee { has_peers: false } | Neighbour::Liquidated)
        ) && topic.subnet != SubnetId::of(topic.fork, &members)
    }
}
