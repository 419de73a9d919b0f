//! A mutex that ignores poisoning.
//!
//! Our mutexes guard plain data that stays valid if a thread panics while it holds the lock. A panic in one
//! task must not spread to every other task that uses the same data.

use std::fmt;
use std::sync::{MutexGuard, PoisonError};

/// Like [`std::sync::Mutex`], but locking cannot fail.
#[derive(Default)]
pub struct Mutex<T>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Self {
        Self(std::sync::Mutex::new(value))
    }

    /// Blocks until the lock is acquired, also if its previous holder panicked.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> From<T> for Mutex<T> {
    fn from(value: T) -> Self {
        Self::new(value)
    }
}

impl<T: fmt::Debug> fmt::Debug for Mutex<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::Mutex;

    #[test]
    fn the_value_outlives_a_panic_of_the_holder() {
        let mutex = Mutex::new(1);
        let panicked = std::panic::catch_unwind(|| {
            let mut value = mutex.lock();
            *value = 2;
            panic!("while the lock is held");
        });
        assert!(panicked.is_err());
        assert_eq!(*mutex.lock(), 2);
    }
}
