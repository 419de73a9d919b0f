//! Which execution clients a resync may use, and at what rate (`node/decisions/0158`).

use std::future::pending;
use std::num::NonZeroU32;
use std::sync::Arc;

use execution::{Clients, IsBusy, Pacer};
use tokio::sync::watch;

use super::Follower;
use super::status::AuditState;

/// Default rate limit, in requests per second: enough to resync mainnet in about half a day.
const DEFAULT_REQUESTS_PER_S: u32 = 200;

/// Inputs that decide a resync's rate limit.
#[derive(Clone)]
pub(super) struct Pace {
    /// Requests per second; 0 is off. If set, allows hosted clients.
    setting: watch::Receiver<Option<u32>>,
    is_busy: IsBusy,
    /// Duties wait for the resync.
    is_awaited: watch::Sender<bool>,
}

/// Current resync limits.
pub(super) struct ResyncLimits {
    pub state: AuditState,
    pub per_second: Option<NonZeroU32>,
    /// Duties wait.
    pub is_awaited: bool,
    /// Clients the resync may use.
    pub clients: Clients,
    /// Clients that may be sampled. Includes hosted ones, so that the cost of using them can be estimated.
    pub sampled: Clients,
}

impl ResyncLimits {
    /// Whether a hosted client is left out.
    pub(super) fn excludes_hosted(&self) -> bool {
        self.sampled.has_hosted() && !self.clients.has_hosted()
    }
}

impl Follower {
    /// Rate-limits resyncs that no duty waits for, and pauses them while `is_busy`. `setting` is in requests
    /// per second; 0 is off. If unset, a default applies, and no [hosted](execution::is_hosted) client is
    /// used.
    #[must_use]
    pub fn with_audit_pace(mut self, setting: watch::Receiver<Option<u32>>, is_busy: IsBusy) -> Self {
        self.pace = Pace { setting, is_busy, ..self.pace };
        self
    }
}

impl Pace {
    /// A constant setting.
    pub(super) fn fixed(setting: Option<u32>) -> Self {
        let (setting, is_awaited) = (watch::channel(setting).1, watch::Sender::new(false));
        Self { setting, is_busy: Arc::new(|| false), is_awaited }
    }

    pub(super) fn note_awaited(&self, is_awaited: bool) {
        self.is_awaited.send_if_modified(|was| std::mem::replace(was, is_awaited) != is_awaited);
    }

    /// Completes when [`Self::terms`] may have changed.
    pub(super) fn changed(&self, clients: &Clients) -> impl Future<Output = ()> + use<> {
        let (mut setting, mut is_awaited) = (self.setting.clone(), self.is_awaited.subscribe());
        setting.mark_unchanged();
        let mut urls = clients.changes.clone();
        async move {
            tokio::select! {
                Ok(()) = setting.changed() => {}
                Ok(()) = is_awaited.changed() => {}
                Some(()) = async { urls.as_mut()?.changed().await.ok() } => {}
                else => pending::<()>().await,
            }
        }
    }

    /// `has_hole`: the live registry was read from a log index now known to lack events.
    pub(super) fn terms(&self, clients: &Clients, has_hole: bool) -> ResyncLimits {
        let (setting, is_awaited) = (*self.setting.borrow(), *self.is_awaited.borrow());
        if is_awaited {
            let (clients, sampled) = (clients.clone(), clients.clone());
            return ResyncLimits {
                state: AuditState::Unpaced,
                per_second: None,
                is_awaited,
                clients,
                sampled,
            };
        }
        let per_second = NonZeroU32::new(setting.unwrap_or(DEFAULT_REQUESTS_PER_S)).filter(|_| !has_hole);
        let guest = |may_be_hosted| {
            clients.for_guest(Pacer::new(per_second, Arc::clone(&self.is_busy)), may_be_hosted)
        };
        let (allowed, sampled) = (guest(setting.is_some_and(|pace| pace > 0)), guest(true));
        let state = match (allowed.count(), setting, has_hole) {
            (0, Some(0), _) | (_, Some(0), false) => AuditState::Off,
            (0, _, _) => AuditState::Unasked,
            (_, _, true) => AuditState::Unpaced,
            (_, _, false) => AuditState::Running,
        };
        ResyncLimits { state, per_second, is_awaited, clients: allowed, sampled }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::AuditState::{Off, Running, Unasked, Unpaced};
    use super::*;

    /// The state without a setting, when off, and with a pace. Nothing is asked of the address.
    fn states(url: &str, has_hole: bool, is_awaited: bool) -> [AuditState; 3] {
        let clients = Clients::new(&[url.parse().unwrap()], Duration::ZERO);
        [None, Some(0), Some(5)].map(|setting| {
            let pace = Pace::fixed(setting);
            pace.note_awaited(is_awaited);
            pace.terms(&clients, has_hole).state
        })
    }

    #[test]
    fn a_hole_lifts_the_pace_and_only_waiting_duties_lift_the_need_to_ask() {
        let (own, hosted) = ("http://127.0.0.1:1", "https://provider.invalid");
        assert_eq!(states(own, false, false), [Running, Off, Running]);
        assert_eq!(states(hosted, false, false), [Unasked, Off, Running]);
        assert_eq!(states(own, true, false), [Unpaced; 3]);
        assert_eq!(states(hosted, true, false), [Unasked, Off, Unpaced]);
        assert_eq!(states(hosted, false, true), [Unpaced; 3]);
    }
}
