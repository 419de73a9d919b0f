//! Maps each committee to the mailbox of its task. A task starts with the committee's first duty or message,
//! and ends when the committee leaves the registry.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use types::{CommitteeId, Slot};

use crate::committee::{CommitteeEvent, Context, Mailbox, spawn};
use crate::state::directory::RegistrySnapshot;

/// Maps each committee that has a running task to that task's mailbox. Bounded by this operator's committees
/// in the registry.
#[derive(Default)]
pub(crate) struct Mailboxes(Mutex<HashMap<CommitteeId, Mailbox>>);

impl Mailboxes {
    /// Returns the mailbox of a committee's task. Spawns the task first if it is not running yet, or has
    /// panicked.
    pub(crate) fn get_or_spawn(&self, id: CommitteeId, context: &Arc<Context>) -> Mailbox {
        let mut routes = self.0.lock();
        if let Some(mailbox) = routes.get(&id).filter(|mailbox| !mailbox.is_closed()) {
            return mailbox.clone();
        }
        let mailbox = spawn(id, Arc::clone(context));
        routes.insert(id, mailbox.clone());
        mailbox
    }

    /// Returns a committee's mailbox without starting a task.
    pub(crate) fn existing_mailbox(&self, id: CommitteeId) -> Option<Mailbox> {
        self.0.lock().get(&id).cloned()
    }

    /// Registers a test's mailbox for a committee, without starting a task.
    #[cfg(test)]
    pub(crate) fn insert_mailbox(&self, id: CommitteeId, mailbox: Mailbox) {
        self.0.lock().insert(id, mailbox);
    }

    /// Notifies every committee's task that a new slot has begun.
    pub(crate) async fn send_slot_tick(&self, slot: Slot) {
        let mailboxes: Vec<_> = self.0.lock().values().cloned().collect();
        for mailbox in mailboxes {
            mailbox.send(CommitteeEvent::Tick { slot }).await;
        }
    }

    /// Ends the tasks and duties of the committees that are no longer in `directory`, the node's current view
    /// of the SSV registry.
    pub(crate) async fn stop_removed_committees(&self, directory: &RegistrySnapshot) {
        let gone: Vec<_> = self.0.lock().extract_if(|id, _| !directory.committees.contains_key(id)).collect();
        for (_, mailbox) in gone {
            mailbox.send(CommitteeEvent::Leave).await;
        }
    }
}
