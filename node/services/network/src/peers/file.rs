//! Saves peer state across restarts. One file has a line per peer: the time of the last contact and its ENR.
//! A second file beside it has the gossip backoffs, which change often and matter for a minute.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use common::Backoff;
use common::time::unix_time;
use discv5::Enr;
use tracing::warn;

use super::kept::{Kept, KeptPeers, MAX_KEPT};
use super::saved::{self, Content, SavedFile};
use crate::gossip::router::SharedRouter;

/// Read limit; a line has at most about 400 bytes.
const MAX_BYTES: u64 = 128 * 1024;
/// Read limit for backoffs, at ~100 bytes a line.
const MAX_BACKOFF_BYTES: u64 = 512 * 1024;
/// The delay between writes doubles: the first peers are saved at once, and later changes only rarely.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5 * 60));
/// Write delays for backoffs: a crash-looping node keeps nearly all of them, and a long-running one most.
const BACKOFF_PAUSES: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

impl Content for KeptPeers {
    fn version(&self) -> u64 {
        Self::version(self)
    }

    fn text(&self) -> String {
        self.all().iter().map(|kept| format!("{} {}\n", kept.seen, kept.record.to_base64())).collect()
    }
}

impl Content for SharedRouter {
    fn version(&self) -> u64 {
        self.lock().backoffs_version()
    }

    fn text(&self) -> String {
        self.lock().saved_backoffs(Instant::now(), unix_time())
    }
}

/// Peer files.
pub(crate) struct PeersFile {
    peers: SavedFile,
    backoffs: SavedFile,
    router: SharedRouter,
}

impl PeersFile {
    /// Loads the saved peers whose ENRs pass `ours`, and restores the router's backoffs.
    pub(crate) async fn open(
        path: PathBuf,
        router: SharedRouter,
        ours: impl Fn(&Enr) -> bool,
    ) -> (Self, Vec<Kept>) {
        let text = saved::read(&path, MAX_BYTES).await.unwrap_or_else(|error| {
            warn!(file = %path.display(), %error, "cannot read the known peers file; starting from the bootnodes");
            String::new()
        });
        let lines = || text.lines().take(MAX_KEPT);
        let kept: Vec<Kept> = lines().filter_map(parse).filter(|kept| ours(&kept.record)).collect();
        let lines = lines().count().saturating_sub(kept.len());
        if lines > 0 {
            warn!(file = %path.display(), lines, "skipped known peers that are damaged or belong to another network; the file will be rewritten");
        }
        let beside = path.with_extension("backoffs");
        match saved::read(&beside, MAX_BACKOFF_BYTES).await {
            Ok(text) => router.lock().restore_backoffs(&text, Instant::now(), unix_time()),
            Err(error) => {
                warn!(file = %beside.display(), %error, "cannot read the gossip backoffs; starting without them");
            }
        }
        let (peers, backoffs) = (SavedFile::new(path, PAUSES), SavedFile::new(beside, BACKOFF_PAUSES));
        (Self { peers, backoffs, router }, kept)
    }

    /// Begins the writes that are due. Never waits.
    pub(crate) fn save_if_due(&mut self, kept: &KeptPeers, now: Instant) {
        self.peers.save_if_due(kept, now);
        self.backoffs.save_if_due(&self.router, now);
    }

    /// Writes any unsaved changes.
    pub(crate) async fn close(self, kept: &KeptPeers) {
        futures::future::join(self.peers.close(kept), self.backoffs.close(&self.router)).await;
    }
}

/// Parses one saved peer.
fn parse(line: &str) -> Option<Kept> {
    let (seen, record) = line.split_once(' ')?;
    Some(Kept { seen: seen.parse().ok()?, record: record.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use enr::CombinedKey;
    use libp2p::PeerId;
    use types::NetworkRules;

    use super::*;
    use crate::gossip::router::Router;
    use crate::gossip::wire::Control;
    use crate::peers::kept::tests::node;
    use crate::rules::WireRules;

    async fn open(path: PathBuf) -> (PeersFile, Vec<Kept>) {
        let rules = WireRules::new(&NetworkRules::builtin("mainnet").unwrap());
        let router = Router::new(PeerId::random(), &rules, tokio::sync::mpsc::channel(1).0, Arc::default());
        PeersFile::open(path, SharedRouter::new(router), |_| true).await
    }

    #[tokio::test]
    async fn backoffs_are_saved_while_the_node_runs_and_when_it_stops() {
        let dir = tempfile::tempdir().unwrap();
        let (path, peer, kept) = (dir.path().join("peers.txt"), PeerId::random(), one_peer());
        for (name, is_killed) in [("ssv.v2.1", true), ("ssv.v2.2", false)] {
            let ((mut file, _), now) = (open(path.clone()).await, Instant::now());
            file.router.lock().add_peer(peer, false, None, now);
            file.router.lock().receive(&peer, &Control::prune(name, 60).frame(), now).unwrap();
            if is_killed {
                file.save_if_due(&kept, now);
                file.peers.finish().await;
                file.backoffs.finish().await;
            } else {
                file.close(&kept).await;
            }
        }
        let (file, peers) = open(path.clone()).await;
        let text = file.router.text();
        assert!(["ssv.v2.1", "ssv.v2.2"].iter().all(|name| text.contains(&format!(" {peer} {name}\n"))));
        assert_eq!((peers, fs::read_to_string(path).unwrap()), (kept.all(), kept.text()));
    }

    fn one_peer() -> KeptPeers {
        let (mut kept, (peer, record)) =
            (KeptPeers::new(Vec::new()), node(&CombinedKey::generate_secp256k1(), 1));
        kept.note_record(peer, &record);
        kept.connected([peer], 7);
        kept
    }

    #[tokio::test]
    async fn a_failed_write_leaves_the_earlier_file_and_is_tried_again() {
        let dir = tempfile::tempdir().unwrap();
        let (path, obstacle) = (dir.path().join("peers"), dir.path().join("peers.new"));
        let (earlier, later) = (one_peer(), one_peer());
        fs::write(&path, earlier.text()).unwrap();
        fs::create_dir(&obstacle).unwrap();
        let (mut file, _) = open(path.clone()).await;
        let now = Instant::now();
        file.save_if_due(&later, now);
        file.peers.finish().await;
        fs::remove_dir(&obstacle).unwrap();
        file.save_if_due(&later, now);
        file.peers.finish().await;
        assert_eq!(open(path.clone()).await.1, earlier.all());

        file.save_if_due(&later, now + PAUSES.pause());
        file.peers.finish().await;
        assert_eq!(open(path).await.1, later.all());
    }

    #[tokio::test]
    async fn damage_costs_only_the_lines_that_have_it() {
        let dir = tempfile::tempdir().unwrap();
        let (path, sound) = (dir.path().join("peers"), one_peer().all());
        let text = sound[0].record.to_base64();
        let lines = format!("\n7\nsoon {text}\n7 {}\n7 {text}\n", &text[..text.len() - 9]);
        fs::write(&path, [&[0xff, 0][..], lines.as_bytes()].concat()).unwrap();
        assert_eq!(open(path).await.1, sound);
        assert_eq!(open(dir.path().to_owned()).await.1, []);
    }
}
