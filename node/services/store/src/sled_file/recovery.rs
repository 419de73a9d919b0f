//! Recovers a sled file after an I/O failure. The journal does so by itself, on a thread, so that no writer
//! waits.
//!
//! A failed commit is undone, whether it reached the disk or not. So state held in memory, such as the event
//! log's last sequence number, still matches the file as last acknowledged.

use std::fs::File;
use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::{Engine, Shared};
use crate::batch::Changes;
use crate::contain::catch_panic;
use crate::head::Head;
use crate::lock::Witness;
use crate::{StoreError, page_cache, presence, room};

/// Pause between disk probes.
const PAUSE: Duration = Duration::from_secs(1);
/// Upper limit of the retry pause, which doubles after each failed or short-lived recovery: reopening reads
/// every row.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Retry pause for a file found damaged. It is retried because a bad disk can make a sound file seem damaged.
const PAUSE_AFTER_DAMAGE: Duration = Duration::from_secs(600);
/// Free bytes needed to open: sled writes a snapshot and may start new 512 KiB segments.
pub(super) const ROOM_BYTES: u64 = 2 * 1024 * 1024;

impl Shared {
    pub(super) fn recover(&self) -> Result<(), StoreError> {
        let _writing = self.write_lock();
        if self.state.failure().is_none() {
            return Ok(());
        }
        let known = self.state.head();
        let reopened = self.probe().and_then(|()| catch_panic(known.file, || self.reopen(known)));
        let (engine, head) = reopened.inspect_err(|error| self.state.stay_stopped(error))?;
        self.lock.write_witness(Witness::of(&head));
        self.set_undo(Changes::new());
        self.state.resume(engine, head);
        if self.recovery_thread.is_some() {
            tracing::info!("the {} is writable again", known.file);
        }
        Ok(())
    }

    /// Checks that the disk has room and is writable. Uses no space, which slashing protection may need.
    fn probe(&self) -> Result<(), StoreError> {
        let head = self.state.head();
        let probe = || {
            room::require(self.lock.file(), ROOM_BYTES)?;
            self.lock.try_write_witness(Witness::of(&head))?;
            self.device.sync(self.lock.file())
        };
        probe().map_err(|source| StoreError::Io {
            file: head.file,
            action: "writing",
            path: self.path.clone(),
            source,
        })
    }

    fn reopen(&self, known: Head) -> Result<(Engine, Head), StoreError> {
        let (file, log) = (known.file, self.path.join("db"));
        if !presence::is_file(&log, file)? {
            return Err(StoreError::Missing { file, path: self.path.clone() });
        }
        self.state.close()?;
        File::open(&log)
            .and_then(|log| self.device.sync(&log).map(|()| page_cache::drop_cached(&log)))
            .map_err(|source| StoreError::Io { file, action: "syncing", path: log, source })?;
        let engine = Engine::open(&self.path, file, self.device.clone())?;
        crate::lock::sync_dir(&self.path, file)?;
        let found = engine.verify(self.lineage)?;
        found.require_not_older(&known)?;
        let head = engine.write(found, Changes::clone(&self.undo()), &mut Changes::new())?;
        Ok((engine, head))
    }
}

/// The thread that recovers a file whenever it stops.
pub(super) struct RecoveryThread {
    wake: SyncSender<RecoverySignal>,
}

/// A message to the thread.
pub(super) enum RecoverySignal {
    Stopped,
    Closing,
}

impl RecoveryThread {
    /// The handle, and [`Self::start`]'s receiver.
    pub(super) fn new() -> (Self, Receiver<RecoverySignal>) {
        let (wake, calls) = sync_channel(1);
        (Self { wake }, calls)
    }

    pub(super) fn start(shared: &Arc<Shared>, calls: Receiver<RecoverySignal>) -> io::Result<JoinHandle<()>> {
        let shared = Arc::downgrade(shared);
        thread::Builder::new().name("journal-mender".to_owned()).spawn(move || {
            let (mut pause, mut mended) = (PAUSE, None::<Instant>);
            while matches!(calls.recv(), Ok(RecoverySignal::Stopped)) {
                let is_relapse = mended.is_some_and(|at| at.elapsed() < LONGEST_PAUSE);
                pause = if is_relapse { doubled_pause(pause) } else { PAUSE };
                if !retry_recovery(&shared, &calls, pause) {
                    break;
                }
                mended = Some(Instant::now());
            }
        })
    }

    pub(super) fn wake(&self) {
        // If full, a wake-up is already queued.
        let _ = self.wake.try_send(RecoverySignal::Stopped);
    }

    pub(super) fn dismiss(&self) {
        // It fails if the thread has ended.
        let _ = self.wake.send(RecoverySignal::Closing);
    }
}

/// Retries until the file works; `false` if it closes first.
fn retry_recovery(shared: &Weak<Shared>, calls: &Receiver<RecoverySignal>, mut pause: Duration) -> bool {
    let mut is_reported = false;
    while sleep_unless_closed(calls, pause) {
        let Some(shared) = shared.upgrade() else { break };
        if shared.probe().is_err() {
            continue;
        }
        match shared.recover() {
            Ok(()) => return true,
            Err(error) if error.may_pass() => pause = doubled_pause(pause),
            Err(error) => {
                if !std::mem::replace(&mut is_reported, true) {
                    tracing::error!(%error, "the {} cannot recover automatically; duties continue", shared.lineage.file);
                }
                pause = PAUSE_AFTER_DAMAGE;
            }
        }
    }
    false
}

fn doubled_pause(pause: Duration) -> Duration {
    pause.saturating_mul(2).min(LONGEST_PAUSE)
}

/// Waits for `pause`; `false` if the file closes first.
fn sleep_unless_closed(calls: &Receiver<RecoverySignal>, pause: Duration) -> bool {
    let began = Instant::now();
    loop {
        match calls.recv_timeout(pause.saturating_sub(began.elapsed())) {
            Ok(RecoverySignal::Stopped) => {}
            Ok(RecoverySignal::Closing) => return false,
            Err(ended) => return ended == std::sync::mpsc::RecvTimeoutError::Timeout,
        }
    }
}
