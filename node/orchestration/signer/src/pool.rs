//! A node's connections to its signer.
//!
//! **Bound**: [`CONNECTIONS`]; a further request waits for one, and fails after the timeout.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::connection::Connection;
use crate::error::{Result, SignerError};

const CONNECTIONS: usize = 16;

#[derive(Default)]
pub(crate) struct Pool {
    state: Mutex<State>,
    freed: Condvar,
}

#[derive(Default)]
struct State {
    /// Used round-robin, so that regular checks keep them all open.
    idle: VecDeque<Connection>,
    in_use: usize,
}

/// A connection taken from the pool. Dropping it closes it; [`Borrowed::give_back`] keeps it open.
pub(crate) struct Borrowed<'a> {
    pub connection: Connection,
    reservation: Reservation<'a>,
}

struct Reservation<'a>(&'a Pool);

impl Pool {
    /// Takes or opens a connection.
    pub(crate) fn take(
        &self,
        timeout: Duration,
        open: impl FnOnce() -> Result<Connection>,
    ) -> Result<Borrowed<'_>> {
        let mut state = self.state.lock();
        self.freed.wait_while_for(&mut state, |state| state.in_use >= CONNECTIONS, timeout);
        if state.in_use >= CONNECTIONS {
            return Err(SignerError::Busy);
        }
        state.in_use += 1;
        let idle = state.idle.pop_front();
        drop(state);
        let reservation = Reservation(self);
        Ok(Borrowed { connection: idle.map_or_else(open, Ok)?, reservation })
    }

    /// Closes idle connections: after one fails, all are likely dead.
    pub(crate) fn close_idle(&self) {
        self.state.lock().idle.clear();
    }
}

impl Borrowed<'_> {
    pub(crate) fn give_back(self) {
        self.reservation.0.state.lock().idle.push_back(self.connection);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.0.state.lock().in_use -= 1;
        self.0.freed.notify_one();
    }
}
