//! On which terms a second reading may use the execution clients (`node/decisions/0158`).

use std::future::pending;
use std::num::NonZeroU32;
use std::sync::Arc;

use execution::{Clients, IsBusy, Pacer};
use tokio::sync::watch;

use super::Follower;
use super::status::AuditState;

/// Requests a second where the operator has named no pace: the main network in about half a day.
const USUAL: u32 = 200;

/// What the terms follow from, besides the clients.
#[derive(Clone)]
pub(super) struct Pace {
    /// Requests a second; 0 is off. Naming any asks for hosted clients too.
    setting: watch::Receiver<Option<u32>>,
    is_busy: IsBusy,
    /// Duties wait for the reading.
    is_awaited: watch::Sender<bool>,
}

/// The terms of the moment.
pub(super) struct Terms {
    pub state: AuditState,
    pub per_second: Option<NonZeroU32>,
    /// Duties wait.
    pub is_awaited: bool,
    /// Those that may be read from.
    pub clients: Clients,
    /// Those that a sample may be asked of: also hosted ones, or nobody could tell what asking for them costs.
    pub sampled: Clients,
}

impl Terms {
    /// Whether a hosted client is left out.
    pub(super) fn spares_hosted(&self) -> bool {
        self.sampled.has_hosted() && !self.clients.has_hosted()
    }
}

impl Follower {
    /// Paces the readings that no duty waits for, and holds them while `is_busy`. The setting is in requests a second, and 0 is off. Without
    /// one they have a usual pace, and ask no [hosted](execution::is_hosted) client.
    #[must_use]
    pub fn with_audit_pace(mut self, setting: watch::Receiver<Option<u32>>, is_busy: IsBusy) -> Self {
        self.pace = Pace { setting, is_busy, ..self.pace };
        self
    }
}

impl Pace {
    /// One that never changes.
    pub(super) fn fixed(setting: Option<u32>) -> Self {
        let (setting, is_awaited) = (watch::channel(setting).1, watch::Sender::new(false));
        Self { setting, is_busy: Arc::new(|| false), is_awaited }
    }

    pub(super) fn note_awaited(&self, is_awaited: bool) {
        self.is_awaited.send_if_modified(|was| std::mem::replace(was, is_awaited) != is_awaited);
    }

    /// Ends when [`Self::terms`] may be others than they are now.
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

    /// `has_hole`: the registry in use was read from an index that is now known to lack events.
    pub(super) fn terms(&self, clients: &Clients, has_hole: bool) -> Terms {
        let (setting, is_awaited) = (*self.setting.borrow(), *self.is_awaited.borrow());
        if is_awaited {
            let (clients, sampled) = (clients.clone(), clients.clone());
            return Terms { state: AuditState::Unpaced, per_second: None, is_awaited, clients, sampled };
        }
        let per_second = NonZeroU32::new(setting.unwrap_or(USUAL)).filter(|_| !has_hole);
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
        Terms { state, per_second, is_awaited, clients: allowed, sampled }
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
