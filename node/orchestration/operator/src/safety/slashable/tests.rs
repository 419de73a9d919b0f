//! Each guard holds attestations and blocks alike.

use std::collections::BTreeMap;

use registry::{Move, RegistryStatus};
use tokio::sync::watch;
use types::PublicKeyBytes;

use super::*;
use crate::clock::unix_millis;
use crate::committee::tests::chain;
use crate::safety::doppelganger::{Candidate, Sighting};
use crate::safety::freshness::tests::registry_synced_to;

const OWN: ValidatorIndex = ValidatorIndex(7);
const OWNER: Address = RegistrySnapshot::PAYING_OWNER;
const SLASHED: PublicKeyBytes = PublicKeyBytes([1; 48]);

struct World {
    guards: SigningGuards,
    registry: watch::Sender<RegistryStatus>,
    block: Slashable,
    now: Epoch,
}

impl World {
    fn new() -> Self {
        let rules = chain();
        let clock = Arc::new(SlotClock::new(Arc::clone(&rules)));
        let slot = clock.slot();
        let (registry, freshness) = registry_synced_to(&rules, Some(unix_millis() / 1_000));
        let directory = RegistrySnapshot::with_fee_recipient(Address::ZERO);
        let own = directory.own_validators().next().unwrap();
        let signer = SignerId { validator: own.public_key, share: own.share };
        let block =
            Slashable { validator: OWN, signer, duty_slot: slot, slot, source: None, is_unverified: false };
        let now = clock.epoch_of(slot);
        let guards = SigningGuards {
            clock,
            vault: Arc::new(Vault::on_faulty_disk(rules).unwrap().0),
            directory: Arc::new(ArcSwap::from_pointee(directory)),
            handovers: freshness.handover_tracker(),
            freshness,
            doppelganger: DoppelgangerHandle::default(),
        };
        Self { guards, registry, block, now }
    }

    /// What holds its block and its attestation, and what holds its aggregate.
    fn verdicts(&self) -> [Option<WithholdReason>; 2] {
        let attestation = Slashable { source: Some(self.now.saturating_sub(1)), ..self.block };
        let verdict = self.guards.check_slashable(self.block).err();
        assert_eq!(self.guards.check_slashable(attestation).err(), verdict);
        let aggregator = (OWN, BeaconRole::Aggregator);
        [verdict, self.guards.check_watched(aggregator, &self.block.signer, self.block.duty_slot).err()]
    }

    fn tell(&self, epoch: Epoch, is_live: bool) {
        let watched_from = self.guards.vault.watched_from(&self.block.signer.validator, OWNER);
        let mut rule = self.guards.doppelganger.lock();
        rule.update(self.now, &[Candidate { index: OWN, watched_from, ..Candidate::default() }]);
        rule.record_sighting(OWN, Sighting { epoch, is_live, current_until: Some(epoch.next()) });
    }
}

#[test]
fn each_guard_holds_by_itself() {
    use WithholdReason::{Doppelganger, HeadUnverified, HeldAfterMove, RegistryTooOld, SlashingBrake};
    type Cause = fn(&mut World);
    let moved: Cause = |world| {
        let time = unix_millis() / 1_000;
        let handover = Move { removed_block: 0, removed_time: time, registered_time: time };
        let moves = BTreeMap::from([(world.block.signer.validator, handover)]);
        world.registry.send_modify(|status| status.moves = Arc::new(moves));
    };
    let causes: [(Cause, _); 8] = [
        (|_| {}, [None, None]),
        (|world| assert!(world.guards.vault.pause_owner(OWNER, SLASHED, None)), [Some(SlashingBrake), None]),
        (
            |world| assert!(world.guards.vault.pause_owner(OWNER, SLASHED, Some(world.now.next()))),
            [Some(SlashingBrake); 2],
        ),
        (|world| world.block.is_unverified = true, [Some(HeadUnverified), None]),
        (|world| world.registry.send_modify(|status| status.block_time = None), [Some(RegistryTooOld); 2]),
        (|world| world.block.slot = world.block.slot.saturating_add(100), [Some(RegistryTooOld), None]),
        (moved, [Some(HeldAfterMove), None]),
        (
            |world| world.guards.vault.open_watches(&[(world.block.signer.validator, world.now)]).unwrap(),
            [Some(Doppelganger); 2],
        ),
    ];
    for (number, (cause, verdicts)) in causes.into_iter().enumerate() {
        let mut world = World::new();
        cause(&mut world);
        assert_eq!(world.verdicts(), verdicts, "cause {number}");
    }
}

#[test]
fn after_the_pause_a_silent_validator_resumes_and_a_live_one_stays_held() {
    for (is_live, verdict) in [(false, None), (true, Some(WithholdReason::Doppelganger))] {
        let world = World::new();
        world.guards.vault.pause_owner(OWNER, SLASHED, Some(world.now));
        world.tell(world.now.saturating_sub(2), false);
        world.tell(world.now.saturating_sub(1), is_live);
        assert_eq!(world.verdicts(), [verdict; 2]);
    }
}

#[test]
fn our_own_signature_is_no_second_signer() {
    let world = World::new();
    world.guards.vault.pause_owner(OWNER, SLASHED, Some(world.now));
    world.tell(world.now.saturating_sub(2), false);
    world.tell(world.now.saturating_sub(1), false);
    assert_eq!(world.verdicts(), [None; 2]);
    world.tell(world.now, true);
    assert_eq!(world.verdicts(), [None; 2]);
}
