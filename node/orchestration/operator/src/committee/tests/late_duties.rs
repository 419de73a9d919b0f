//! Duties that the beacon nodes name only after their slot has begun.

use beacon::{PtcDuties, PtcDuty};

use super::redirected::{read, scheduler};
use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_payload_attestation_that_arrives_within_its_slot_is_started_once() {
    let mut world = World::in_gloas().await;
    let mut schedule = scheduler(&world);
    read(&world, 1);
    schedule.prepare_slot_duties(world.slot).await;

    let duties = vec![PtcDuty { public_key: public(50), validator_index: VALIDATOR, slot: world.slot }];
    let duties = PtcDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties };
    schedule.duty_cache.put_ptc_duties(world.context.clock.epoch_of(world.slot), Default::default(), duties);
    schedule.start_late_duties(world.slot).await;
    schedule.start_late_duties(world.slot).await;

    let mut begun = Vec::new();
    while let Ok(event) = world.inbox.try_recv() {
        if let CommitteeEvent::Begin(duties, _) = event {
            begun.extend(duties.iter().map(|duty| duty.role()));
        }
    }
    assert_eq!(begun, [RunnerRole::PayloadAttester]);
}
