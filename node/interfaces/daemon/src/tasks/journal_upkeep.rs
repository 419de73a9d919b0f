//! Tidies the journal once a slot, when its duties are done. A failure never ends the node: the next round
//! tries again.

use std::time::Duration;

use common::time::unix_millis;
use journal::DutyLog;
use operator::SlotClock;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// This many cleanup steps at once mean that the journal is from an older version.
const MANY_STEPS: u64 = 16;
/// Each step is followed by a pause this many times as long, to leave CPU and disk to duties.
const PAUSE_FACTOR: u32 = 3;

pub(crate) async fn run(log: DutyLog, clock: SlotClock, stop: CancellationToken) -> anyhow::Result<()> {
    let mut has_failed = false;
    let work = async {
        loop {
            let slot_millis = clock.rules().network.slot_millis();
            let at = clock.at(clock.slot().next(), clock.times().idle_from());
            let wait = at.saturating_sub(unix_millis()).min(slot_millis.saturating_mul(2));
            sleep(Duration::from_millis(wait)).await;
            let done = tidy(&log, &clock).await;
            // A failed journal logs its own error.
            if let (Err(error), false, None) = (&done, has_failed, log.failure()) {
                tracing::error!(%error, "journal cleanup failed: the journal will grow and slow down startup; duties continue");
            }
            has_failed = done.is_err();
        }
    };
    stop.run_until_cancelled(work).await;
    Ok(())
}

async fn tidy(log: &DutyLog, clock: &SlotClock) -> anyhow::Result<()> {
    let mut steps = 0_u64;
    loop {
        let (log, now, began) = (log.clone(), clock.slot(), Instant::now());
        if !spawn_blocking(move || log.tidy(now)).await?? {
            break;
        }
        steps = steps.saturating_add(1);
        if steps == MANY_STEPS {
            tracing::info!("archiving older journal records; duties continue");
        }
        sleep(began.elapsed().saturating_mul(PAUSE_FACTOR)).await;
    }
    if steps >= MANY_STEPS {
        tracing::info!(files = steps, "older journal records archived");
    }
    Ok(())
}
