//! State of an open file, shared by readers, the writer and recovery. Never waits for the disk.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use crate::StoreError;
use crate::contain::catch_panic;
use crate::head::Head;

/// How often, and at what interval, a recovery checks whether the old engine's readers have finished: two
/// seconds in all.
const READER_ATTEMPTS: u32 = 200;
const READER_PAUSE: Duration = Duration::from_millis(10);

/// The engine `E`, the last acknowledged commit, and why the file is stopped.
pub(crate) struct State<E>(Mutex<Inner<E>>);

struct Inner<E> {
    /// `None` from `close` until recovery succeeds.
    engine: Option<Arc<E>>,
    head: Head,
    failure: Option<String>,
}

impl<E> State<E> {
    pub(crate) fn new(engine: E, head: Head) -> Self {
        Self(Mutex::new(Inner { engine: Some(Arc::new(engine)), head, failure: None }))
    }

    pub(crate) fn head(&self) -> Head {
        self.lock().head
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.lock().failure.clone()
    }

    pub(crate) fn for_reading(&self) -> Result<Arc<E>, StoreError> {
        let inner = self.lock();
        inner.engine.clone().ok_or(StoreError::Stopped { file: inner.head.file })
    }

    pub(crate) fn for_writing(&self) -> Result<(Arc<E>, Head), StoreError> {
        let inner = self.lock();
        let engine = inner.engine.clone().filter(|_| inner.failure.is_none());
        Ok((engine.ok_or(StoreError::Stopped { file: inner.head.file })?, inner.head))
    }

    pub(crate) fn acknowledge(&self, head: Head) {
        self.lock().head = head;
    }

    /// Stops the file; returns `false` if already stopped. The first cause is kept: later ones follow from
    /// it.
    pub(crate) fn stop(&self, cause: &impl ToString) -> bool {
        let mut inner = self.lock();
        let has_worked = inner.failure.is_none();
        inner.failure.get_or_insert_with(|| cause.to_string());
        has_worked
    }

    /// Notes why a recovery failed.
    pub(crate) fn stay_stopped(&self, cause: &StoreError) {
        if !matches!(cause, StoreError::Stopped { .. }) {
            self.lock().failure = Some(cause.to_string());
        }
    }

    /// Closes the engine once its readers have finished; it stays open if they take long.
    pub(crate) fn close(&self) -> Result<(), StoreError> {
        let file = self.head().file;
        let Some(mut engine) = self.lock().engine.take() else { return Ok(()) };
        for _ in 0..READER_ATTEMPTS {
            match Arc::try_unwrap(engine) {
                Ok(unused) => {
                    // An engine that failed may panic while it closes. What it leaves is verified next.
                    let _ = catch_panic(file, || {
                        drop(unused);
                        Ok(())
                    });
                    return Ok(());
                }
                Err(used) => engine = used,
            }
            thread::sleep(READER_PAUSE);
        }
        self.lock().engine = Some(engine);
        Err(StoreError::Stopped { file })
    }

    /// Resumes with an engine that was verified and has committed `head`.
    pub(crate) fn resume(&self, engine: E, head: Head) {
        *self.lock() = Inner { engine: Some(Arc::new(engine)), head, failure: None };
    }

    fn lock(&self) -> MutexGuard<'_, Inner<E>> {
        self.0.lock()
    }
}
