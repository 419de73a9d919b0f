//! A client whose connections can be given up.
//!
//! A host name is looked up only when a connection is opened, and a connection in use never idles out. So
//! after a name was pointed at another machine, a client stays on the old one for as long as that one answers
//! anything. The HTTP libraries cannot close their connections, so the whole client is replaced.

use std::fmt;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use reqwest::{Client, RequestBuilder, Response};

/// The least time between two replacements, so that a burst of failures is not a burst of handshakes.
const REDIAL_EVERY: Duration = Duration::from_secs(1);

/// A client that is used for long, with the means to make another.
pub struct Pool<C = Client> {
    build: Box<dyn Fn() -> Option<C> + Send + Sync>,
    current: Mutex<Current<C>>,
}

struct Current<C> {
    client: C,
    redialled_at: Option<Instant>,
}

impl<C: Clone> Pool<C> {
    /// Makes the first client.
    ///
    /// # Errors
    /// Those of `build`.
    pub fn new<E>(build: impl Fn() -> Result<C, E> + Send + Sync + 'static) -> Result<Self, E> {
        let current = Mutex::new(Current { client: build()?, redialled_at: None });
        Ok(Self { build: Box::new(move || build().ok()), current })
    }

    /// The client for one request.
    pub fn client(&self) -> C {
        self.current.lock().client.clone()
    }

    /// Makes later requests open new connections; pending ones keep theirs. Returns `false` if nothing
    /// changed, as when this was done less than a second ago.
    pub fn redial(&self) -> bool {
        let mut current = self.current.lock();
        if current.redialled_at.is_some_and(|at| at.elapsed() < REDIAL_EVERY) {
            return false;
        }
        let Some(client) = (self.build)() else { return false };
        *current = Current { client, redialled_at: Some(Instant::now()) };
        true
    }
}

impl Pool {
    /// Sends a request that was made with [`Self::client`], and redials unless the status is a success.
    ///
    /// # Errors
    /// No response came.
    pub async fn send(&self, request: RequestBuilder) -> reqwest::Result<Response> {
        let response = request.send().await;
        if !response.as_ref().is_ok_and(|response| response.status().is_success()) {
            self.redial();
        }
        response
    }
}

impl<C> fmt::Debug for Pool<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[test]
    fn a_burst_of_failures_replaces_the_client_once() {
        let made = AtomicU32::new(0);
        let pool = Pool::new(move || Ok::<_, ()>(made.fetch_add(1, Ordering::Relaxed))).unwrap();
        assert_eq!(pool.client(), 0);
        assert_eq!([pool.redial(), pool.redial()], [true, false]);
        assert_eq!(pool.client(), 1);
    }
}
