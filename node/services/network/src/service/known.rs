//! Known nodes besides the bootnodes: saved in earlier runs, discovered, or handed over by another of our
//! network instances.

use std::collections::HashSet;
use std::time::Instant;

use super::Service;
use crate::handle::MAX_KNOWN;
use crate::peers::candidates::Sighting;

impl Service {
    /// The ENRs of saved peers, then those in discovery's table.
    pub(super) fn known(&self) -> Vec<String> {
        let kept = self.kept.all().into_iter().map(|kept| kept.record);
        let mut listed = HashSet::new();
        let once = kept.chain(self.discovery.known()).filter(|enr| listed.insert(enr.node_id()));
        once.take(MAX_KNOWN).map(|enr| enr.to_base64()).collect()
    }

    /// Adds a node to discovery and the dial pool. Neither contacts it before we have topics.
    pub(super) fn meet(&mut self, enr: &discv5::Enr) {
        let newest = self.discovery.add(enr);
        self.node_found(&newest, Sighting::Reported);
    }

    /// Re-adds the saved peers, at startup and while we have no peer: discovery and the dial pool forget
    /// unresponsive nodes.
    pub(crate) fn meet_kept(&mut self) {
        for kept in self.kept.all() {
            self.meet(&kept.record);
        }
    }

    /// Remembers the connected peers.
    pub(super) fn keep_peers(&mut self) {
        let now = common::time::unix_seconds();
        self.kept.connected(self.peers.settled().map(|(peer, _)| *peer), now);
    }

    pub(super) fn save_peers(&mut self, now: Instant) {
        if let Some(file) = &mut self.file {
            file.save_if_due(&self.kept, now);
        }
    }
}
