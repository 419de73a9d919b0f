//! Limits the requests per minute, for each address and in total.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use common::connections::network_of;

/// A route of the operator's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Route {
    /// `POST /init`
    Init,
    /// `POST /dkg`
    Dkg,
    /// `POST /results`
    Results,
    /// `POST /resign`
    Resign,
    /// `POST /reshare`
    Reshare,
    /// `GET /health_check`
    HealthCheck,
}

impl Route {
    /// Max requests per address and minute.
    const fn max_per_address(self) -> u32 {
        match self {
            Self::Init | Self::Resign | Self::Reshare => 200,
            Self::Dkg | Self::Results | Self::HealthCheck => 500,
        }
    }
}

/// Max total requests per minute.
const MAX_TOTAL: u32 = 5000;
const WINDOW: Duration = Duration::from_secs(60);

/// Counts requests per minute. It tracks no more addresses than it admits requests.
#[derive(Debug, Default)]
pub struct RateLimit {
    since: Duration,
    all: u32,
    by_address: HashMap<(IpAddr, Route), u32>,
}

impl RateLimit {
    /// Counts a request if within limits. `now` is monotonic, from any origin.
    pub fn admit(&mut self, from: IpAddr, route: Route, now: Duration) -> bool {
        if now.saturating_sub(self.since) >= WINDOW {
            *self = Self { since: now, ..Self::default() };
        }
        if self.all >= MAX_TOTAL {
            return false;
        }
        // Refused requests do not add to the total.
        let count = self.by_address.entry((network_of(from), route)).or_default();
        if *count >= route.max_per_address() {
            return false;
        }
        *count = count.saturating_add(1);
        self.all = self.all.saturating_add(1);
        true
    }

    /// Charges an admitted request for `more` validators, each like a request of its own. Returns whether the
    /// limit allows it.
    pub fn admit_more(&mut self, from: IpAddr, route: Route, more: usize) -> bool {
        let count = self.by_address.entry((network_of(from), route)).or_default();
        let wanted = count.saturating_add(u32::try_from(more).unwrap_or(u32::MAX));
        let is_admitted = wanted <= route.max_per_address();
        if is_admitted {
            *count = wanted;
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_does_not_use_up_the_limit_of_another() {
        let mut limits = RateLimit::default();
        let [one, other]: [IpAddr; 2] = ["203.0.113.1".parse().unwrap(), "2001:db8::1".parse().unwrap()];
        let at = Duration::from_secs;
        let count = |limits: &mut RateLimit, from, route, now| {
            (0..1000).take_while(|_| limits.admit(from, route, now)).count()
        };
        assert_eq!(count(&mut limits, one, Route::Init, at(1)), 200);
        assert_eq!(count(&mut limits, one, Route::Dkg, at(1)), 500);
        assert_eq!(count(&mut limits, other, Route::Init, at(1)), 200);
        assert!(!limits.admit("2001:db8::2".parse().unwrap(), Route::Init, at(1)), "the same customer");
        assert!(!limits.admit("::ffff:203.0.113.1".parse().unwrap(), Route::Init, at(59)));
        assert_eq!(count(&mut limits, one, Route::Init, at(61)), 200);
        let everybody = (0..10_000u32)
            .filter(|n| limits.admit(IpAddr::from((n + (10 << 24)).to_be_bytes()), Route::Results, at(62)));
        assert_eq!(everybody.count(), 5000 - 200);
        assert!(limits.admit(one, Route::Reshare, at(130)) && limits.admit_more(one, Route::Reshare, 99));
        assert!(limits.admit(one, Route::Reshare, at(131)) && limits.admit_more(one, Route::Reshare, 99));
        assert!(!limits.admit(one, Route::Reshare, at(132)), "two requests for a hundred validators are 200");
    }
}
