//! The way back for a sled file that is stopped. The journal takes it by itself, on a thread, so that no writer waits for it.
//!
//! A commit that failed is taken back, whether it reached the disk or not. So whoever holds a state in memory, as the event log does with its
//! last sequence number, finds the file as it was acknowledged.

use std::fs::File;
use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::{Engine, Shared};
use crate::batch::Changes;
use crate::contain::contained;
use crate::head::Head;
use crate::lock::Witness;
use crate::{StoreError, page_cache, presence, room};

/// Between two looks at the disk.
const PAUSE: Duration = Duration::from_secs(1);
/// Opening reads every row. After each one that fails, or helps only briefly, the pause before the next doubles, up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The same for a file that was found damaged. It is looked at again, since a bad disk can make a sound file seem so.
const PAUSE_AFTER_DAMAGE: Duration = Duration::from_secs(600);
/// What opening needs of the disk: sled writes a summary and may begin new segments of 512 KiB.
pub(super) const ROOM_BYTES: u64 = 2 * 1024 * 1024;

impl Shared {
    pub(super) fn recover(&self) -> Result<(), StoreError> {
        let _writing = self.writing();
        if self.state.failure().is_none() {
            return Ok(());
        }
        let known = self.state.head();
        let reopened = self.probe().and_then(|()| contained(known.file, || self.reopen(known)));
        let (engine, head) = reopened.inspect_err(|error| self.state.stay_stopped(error))?;
        self.lock.write_witness(Witness::of(&head));
        self.set_undo(Changes::new());
        self.state.resume(engine, head);
        if self.mender.is_some() {
            tracing::info!("the {} is writable again", known.file);
        }
        Ok(())
    }

    /// Whether the disk has room and takes a write. It uses no room itself: the signing history may need the last of it.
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
            .and_then(|log| self.device.sync(&log).map(|()| page_cache::forget(&log)))
            .map_err(|source| StoreError::Io { file, action: "syncing", path: log, source })?;
        let engine = Engine::open(&self.path, file, self.device.clone())?;
        crate::lock::sync_folder(&self.path, file)?;
        let found = engine.verify(self.lineage)?;
        found.require_all_of(&known)?;
        let head = engine.write(found, Changes::clone(&self.undo()), &mut Changes::new())?;
        Ok((engine, head))
    }
}

/// The thread that recovers a file whenever it stops.
pub(super) struct Mender {
    wake: SyncSender<Call>,
}

/// What the thread is told.
pub(super) enum Call {
    Stopped,
    Closing,
}

impl Mender {
    /// The handle, and what [`Mender::start`] needs.
    pub(super) fn new() -> (Self, Receiver<Call>) {
        let (wake, calls) = sync_channel(1);
        (Self { wake }, calls)
    }

    pub(super) fn start(shared: &Arc<Shared>, calls: Receiver<Call>) -> io::Result<JoinHandle<()>> {
        let shared = Arc::downgrade(shared);
        thread::Builder::new().name("journal-mender".to_owned()).spawn(move || {
            let (mut pause, mut mended) = (PAUSE, None::<Instant>);
            while matches!(calls.recv(), Ok(Call::Stopped)) {
                let is_relapse = mended.is_some_and(|at| at.elapsed() < LONGEST_PAUSE);
                pause = if is_relapse { longer(pause) } else { PAUSE };
                if !mend(&shared, &calls, pause) {
                    break;
                }
                mended = Some(Instant::now());
            }
        })
    }

    pub(super) fn wake(&self) {
        // A call that waits serves this one too.
        let _ = self.wake.try_send(Call::Stopped);
    }

    pub(super) fn dismiss(&self) {
        // It fails if the thread has ended.
        let _ = self.wake.send(Call::Closing);
    }
}

/// Tries until the file works. False if it is closed meanwhile.
fn mend(shared: &Weak<Shared>, calls: &Receiver<Call>, mut pause: Duration) -> bool {
    let mut is_reported = false;
    while waits(calls, pause) {
        let Some(shared) = shared.upgrade() else { break };
        if shared.probe().is_err() {
            continue;
        }
        match shared.recover() {
            Ok(()) => return true,
            Err(error) if error.may_pass() => pause = longer(pause),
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

fn longer(pause: Duration) -> Duration {
    pause.saturating_mul(2).min(LONGEST_PAUSE)
}

/// Lets `pause` pass. False if the file is closed meanwhile.
fn waits(calls: &Receiver<Call>, pause: Duration) -> bool {
    let began = Instant::now();
    loop {
        match calls.recv_timeout(pause.saturating_sub(began.elapsed())) {
            Ok(Call::Stopped) => {}
            Ok(Call::Closing) => return false,
            Err(ended) => return ended == std::sync::mpsc::RecvTimeoutError::Timeout,
        }
    }
}
