//! Tracks open connections, and evicts one when a limit is reached: the longest-idle connection of the
//! address that has the most idle ones. So a flood from another address evicts only its own connections.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::task::{AbortHandle, JoinSet};

use super::Limits;

/// The key for per-address limits: the IPv4 address, or IPv6's /64.
#[must_use]
pub fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            IpAddr::from([a, b, c, d, 0, 0, 0, 0])
        }
        v4 @ IpAddr::V4(_) => v4,
    }
}

/// A connection's idle or busy state.
#[derive(Debug, Clone)]
pub struct Place {
    /// `None` while handling a request.
    waits_since: Arc<Mutex<Option<Instant>>>,
}

/// Guard that protects a busy connection from eviction.
#[derive(Debug)]
pub struct Answering(Place);

impl Place {
    /// Marks the connection as being answered.
    #[must_use]
    pub fn answering(self) -> Answering {
        *self.waits_since.lock() = None;
        Answering(self)
    }

    pub(super) fn is_answering(&self) -> bool {
        self.waits_since.lock().is_none()
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        *self.0.waits_since.lock() = Some(Instant::now());
    }
}

struct OpenConnection {
    network: IpAddr,
    place: Place,
    task: AbortHandle,
}

/// The open connections of one port. Drop closes them all.
pub(super) struct Places {
    limits: Limits,
    taken: Vec<OpenConnection>,
    tasks: JoinSet<()>,
}

impl Places {
    pub(super) fn new(limits: Limits) -> Self {
        Self { limits, taken: Vec::new(), tasks: JoinSet::new() }
    }

    /// Spawns a new connection's session, if there is room or one can be evicted.
    pub(super) fn admit<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        from: IpAddr,
        session: impl FnOnce(Place) -> F,
    ) {
        while self.tasks.try_join_next().is_some() {}
        self.taken.retain(|taken| !taken.task.is_finished());
        let network = network_of(from);
        let own = self.taken.iter().filter(|taken| taken.network == network).count();
        let is_own_full = own >= self.limits.per_address;
        if is_own_full || self.taken.len() >= self.limits.total {
            let Some(position) = self.choose_eviction(is_own_full.then_some(network)) else { return };
            self.taken.remove(position).task.abort();
        }
        let place = Place { waits_since: Arc::new(Mutex::new(Some(Instant::now()))) };
        let task = self.tasks.spawn(session(place.clone()));
        self.taken.push(OpenConnection { network, place, task });
    }

    fn choose_eviction(&self, only_of: Option<IpAddr>) -> Option<usize> {
        let (mut waiting, mut by_network) = (Vec::new(), HashMap::<IpAddr, usize>::new());
        for (position, OpenConnection { network, place, .. }) in self.taken.iter().enumerate() {
            if only_of.is_none_or(|only| only == *network)
                && let Some(since) = *place.waits_since.lock()
            {
                waiting.push((position, network, since));
                *by_network.entry(*network).or_default() += 1;
            }
        }
        let first =
            waiting.into_iter().min_by_key(|(_, network, since)| (Reverse(by_network.get(*network)), *since));
        first.map(|(position, ..)| position)
    }

    /// Waits until all connections have ended.
    pub(super) async fn wait_until_empty(&mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn places(per_address: usize, total: usize) -> Places {
        let never = Duration::MAX;
        Places::new(Limits { per_address, total, idle: never, lifetime: never, closing: never })
    }

    fn connect(places: &mut Places, host: u8) -> Option<Place> {
        let mut given = None;
        places.admit([203, 0, 113, host].into(), |place| {
            given = Some(place);
            std::future::pending()
        });
        given
    }

    fn has(places: &Places, place: &Place) -> bool {
        places.taken.iter().any(|taken| Arc::ptr_eq(&taken.place.waits_since, &place.waits_since))
    }

    #[tokio::test]
    async fn a_flood_pushes_out_only_itself() {
        for (per_address, left) in [(2, 3), (9, 4)] {
            let mut places = places(per_address, 4);
            let quiet = connect(&mut places, 1).unwrap();
            let flood: Vec<_> = (0..20).map(|_| connect(&mut places, 2).unwrap()).collect();
            assert_eq!(places.taken.len(), left);
            assert!(has(&places, &quiet) && has(&places, &flood[18]) && !has(&places, &flood[0]));
        }
    }

    #[tokio::test]
    async fn who_is_being_answered_does_not_give_way() {
        let mut places = places(1, 1);
        let answering = connect(&mut places, 1).unwrap().answering();
        assert!(connect(&mut places, 1).is_none() && connect(&mut places, 2).is_none());
        drop(answering);
        assert!(connect(&mut places, 2).is_some());
    }
}
