//! Resolves host names in the background. A failed lookup leaves the last result in force.
//!
//! **Bound**: the configured names, one lookup at a time for each, and [`MAX_ADDRESSES`] of each IP family.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use tokio::task::JoinSet;

use crate::address::{Family, is_private};

const MAX_ADDRESSES: usize = 4;
/// Retry interval for a name that has no address.
const RETRY: Duration = Duration::from_secs(5);

type Lookup = dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync;

/// Resolves host names.
#[derive(Clone)]
pub struct Resolver {
    lookup: Arc<Lookup>,
    refresh: Duration,
}

impl Resolver {
    /// `lookup` may block. Our own host names are resolved again after `refresh`.
    pub fn new(
        refresh: Duration,
        lookup: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static,
    ) -> Self {
        Self { lookup: Arc::new(lookup), refresh }
    }

    /// The system resolver, as for the client URLs: it knows `/etc/hosts` and search domains, and has its own
    /// timeouts.
    #[must_use]
    pub fn system() -> Self {
        Self::new(Duration::from_secs(60), |name| {
            Ok((name, 0).to_socket_addrs()?.map(|to| to.ip()).collect())
        })
    }

    /// Resolves a name once, as the node does. Blocks.
    ///
    /// # Errors
    /// A message that says why it has no address of that IP family.
    pub fn resolve(&self, name: &str, family: Option<Family>) -> Result<Vec<IpAddr>, String> {
        let mut known = LookupState::default();
        known.note((self.lookup)(name));
        known.problem(name, family).map_or_else(|| Ok(known.addresses(family).collect()), Err)
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resolver").field("refresh", &self.refresh).finish_non_exhaustive()
    }
}

/// One name's lookup state.
#[derive(Default)]
struct LookupState {
    addresses: Vec<IpAddr>,
    /// The last lookup's result; `None` until one ends.
    outcome: Option<io::Result<()>>,
    asked: Option<Instant>,
    is_under_way: bool,
}

impl LookupState {
    fn note(&mut self, answer: io::Result<Vec<IpAddr>>) {
        self.outcome = Some(answer.map(|mut all| {
            all.retain(|ip| !ip.is_unspecified() && !ip.is_multicast());
            // Servers rotate their answers, which must not look like a change.
            all.sort_unstable_by_key(|ip| (is_private(*ip), *ip));
            all.dedup();
            let of =
                |family| all.iter().copied().filter(move |ip| Family::of(*ip) == family).take(MAX_ADDRESSES);
            self.addresses = of(Family::V4).chain(of(Family::V6)).collect();
        }));
    }

    fn addresses(&self, family: Option<Family>) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().copied().filter(move |ip| family.is_none_or(|family| Family::of(*ip) == family))
    }

    fn problem(&self, name: &str, family: Option<Family>) -> Option<String> {
        match (self.outcome.as_ref()?, family) {
            (Err(error), _) => Some(format!("{name} does not resolve: {error}")),
            (Ok(()), _) if self.addresses(family).next().is_some() => None,
            (Ok(()), Some(family)) => Some(format!("{name} has no {family} address")),
            (Ok(()), None) => Some(format!("{name} has no address")),
        }
    }
}

/// A cache of DNS lookups.
pub(crate) struct Names {
    resolver: Resolver,
    known: BTreeMap<String, LookupState>,
    lookups: JoinSet<(String, io::Result<Vec<IpAddr>>)>,
}

impl Names {
    pub(crate) fn new(resolver: Resolver) -> Self {
        Self { resolver, known: BTreeMap::new(), lookups: JoinSet::new() }
    }

    /// Begins a lookup, unless one is under way.
    pub(crate) fn start_lookup(&mut self, name: &str, now: Instant) {
        let known = self.known.entry(name.to_owned()).or_default();
        if !std::mem::replace(&mut known.is_under_way, true) {
            known.asked = Some(now);
            let (name, lookup) = (name.to_owned(), Arc::clone(&self.resolver.lookup));
            self.lookups.spawn_blocking(move || {
                let answer = lookup(&name);
                (name, answer)
            });
        }
    }

    /// Starts a lookup if the last one is too old.
    pub(crate) fn refresh(&mut self, name: &str, family: Family, now: Instant) {
        let refresh = self.resolver.refresh;
        let pause = if self.addresses(name, Some(family)).is_empty() { RETRY.min(refresh) } else { refresh };
        if self.known.get(name).and_then(|known| known.asked).is_none_or(|asked| asked + pause <= now) {
            self.start_lookup(name, now);
        }
    }

    /// Collects finished lookups' results.
    pub(crate) fn collect(&mut self) {
        while let Some(Ok((name, answer))) = self.lookups.try_join_next() {
            let known = self.known.entry(name).or_default();
            known.is_under_way = false;
            known.note(answer);
        }
    }

    /// The cached addresses: IPv4 first, and within a family public ones first.
    pub(crate) fn addresses(&self, name: &str, family: Option<Family>) -> Vec<IpAddr> {
        self.known.get(name).map(|known| known.addresses(family).collect()).unwrap_or_default()
    }

    /// The last lookup's error, if any.
    pub(crate) fn problem(&self, name: &str, family: Option<Family>) -> Option<String> {
        self.known.get(name)?.problem(name, family)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_ordered_and_bounded_and_outlasts_a_failure() {
        let mut known = LookupState::default();
        assert_eq!(known.problem("a", None), None, "not asked yet");
        let public = (1..=200).rev().map(|last| IpAddr::from([203, 0, 113, last]));
        known.note(Ok(public.chain([[10, 0, 0, 1].into(), [0; 4].into()]).collect()));
        assert_eq!(known.problem("a", Some(Family::V6)).unwrap(), "a has no IPv6 address");
        known.note(Err(io::Error::other("no server")));
        assert_eq!(known.addresses, [1, 2, 3, 4].map(|last| IpAddr::from([203, 0, 113, last])));
        assert_eq!(known.problem("a", None).unwrap(), "a does not resolve: no server");
    }

    #[tokio::test]
    async fn a_name_has_one_lookup_at_a_time() {
        let mut names = Names::new(Resolver::new(Duration::ZERO, |_| Ok(Vec::new())));
        for name in ["a", "a", "b", "a"] {
            names.start_lookup(name, Instant::now());
        }
        assert_eq!(names.lookups.len(), 2);
    }

    #[test]
    fn the_systems_resolver_knows_this_machine() {
        let found = Resolver::system().resolve("localhost", None).unwrap();
        assert!(found.iter().all(IpAddr::is_loopback), "{found:?}");
    }
}
