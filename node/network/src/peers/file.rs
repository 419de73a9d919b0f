//! The file of kept peers: one a line, as the time of the last contact and the signed record.
//!
//! It only saves a node from waiting for its bootnodes, so whatever is wrong with it costs a warning and no more. The disk is used off the network
//! task, for one write at a time.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use common::Backoff;
use discv5::Enr;
use tokio::task::{JoinSet, spawn_blocking};
use tracing::warn;

use super::kept::{Kept, KeptPeers, MAX_KEPT};

/// No more is read: a line has some 400 bytes at most.
const MAX_BYTES: u64 = 128 * 1024;
/// The pause after a write doubles: the first peers are saved at once, and the coming and going of later ones seldom.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5 * 60));
/// How long a stopping node waits for the disk.
const LAST_WRITE: Duration = Duration::from_secs(2);

/// The file, and how far it is behind.
pub(crate) struct PeersFile {
    path: PathBuf,
    /// Gives the version that it has written.
    write: JoinSet<io::Result<u64>>,
    written: u64,
    is_failing: bool,
    not_before: Instant,
    pauses: Backoff,
}

impl PeersFile {
    /// The file, and the peers in it whose records are `ours`.
    pub(crate) async fn open(path: PathBuf, ours: impl Fn(&Enr) -> bool) -> (Self, Vec<Kept>) {
        let from = path.clone();
        let lines = match spawn_blocking(move || read(&from)).await.unwrap_or_else(|error| Err(error.into()))
        {
            Ok(lines) => lines,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => {
                warn!(file = %path.display(), %error, "cannot read the known peers file; starting from the bootnodes");
                Vec::new()
            }
        };
        let all = lines.len();
        let kept: Vec<Kept> = lines.into_iter().flatten().filter(|kept| ours(&kept.record)).collect();
        if kept.len() < all {
            let lines = all.saturating_sub(kept.len());
            warn!(file = %path.display(), lines, "skipped known peers that are damaged or belong to another network; the file will be rewritten");
        }
        let (write, not_before) = (JoinSet::new(), Instant::now());
        (Self { path, write, written: 0, is_failing: false, not_before, pauses: PAUSES }, kept)
    }

    /// Begins a write if one is due. Never waits.
    pub(crate) fn save_if_due(&mut self, kept: &KeptPeers, now: Instant) {
        if let Some(Ok(outcome)) = self.write.try_join_next() {
            self.note(outcome);
        }
        if self.write.is_empty() && self.not_before <= now && self.begin(kept) {
            self.not_before = now + self.pauses.failed();
        }
    }

    /// Writes what is not written yet.
    pub(crate) async fn close(mut self, kept: &KeptPeers) {
        let last = async {
            self.finish().await;
            self.begin(kept);
            self.finish().await;
        };
        if tokio::time::timeout(LAST_WRITE, last).await.is_err() {
            warn!(file = %self.path.display(), "known peers were not saved in time: the disk is slow");
        }
    }

    /// False if there is nothing new.
    fn begin(&mut self, kept: &KeptPeers) -> bool {
        let version = kept.version();
        if version == self.written {
            return false;
        }
        let (path, all) = (self.path.clone(), kept.all());
        self.write.spawn_blocking(move || write(&path, &all).map(|()| version));
        true
    }

    async fn finish(&mut self) {
        if let Some(Ok(outcome)) = self.write.join_next().await {
            self.note(outcome);
        }
    }

    fn note(&mut self, outcome: io::Result<u64>) {
        let was_failing = std::mem::replace(&mut self.is_failing, outcome.is_err());
        match outcome {
            Ok(version) => self.written = version,
            Err(_) if was_failing => {}
            Err(error) => {
                warn!(file = %self.path.display(), %error, "cannot save known peers; check disk space and permissions");
            }
        }
    }
}

/// The lines; `None` for a damaged one.
fn read(path: &Path) -> io::Result<Vec<Option<Kept>>> {
    // To open a pipe would take for ever.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_BYTES).read_to_end(&mut bytes)?;
    let parse = |line: &str| {
        let (seen, record) = line.split_once(' ')?;
        Some(Kept { seen: seen.parse().ok()?, record: record.parse().ok()? })
    };
    Ok(String::from_utf8_lossy(&bytes).lines().take(MAX_KEPT).map(parse).collect())
}

/// The earlier file stays until all of the new one is on disk.
fn write(path: &Path, all: &[Kept]) -> io::Result<()> {
    let text: String =
        all.iter().map(|kept| format!("{} {}\n", kept.seen, kept.record.to_base64())).collect();
    common::files::replace(path, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use enr::CombinedKey;

    use super::*;
    use crate::peers::kept::tests::node;

    fn one_peer() -> KeptPeers {
        let (mut kept, (peer, record)) =
            (KeptPeers::new(Vec::new()), node(&CombinedKey::generate_secp256k1(), 1));
        kept.heard_of(peer, &record);
        kept.connected([peer], 7);
        kept
    }

    #[tokio::test]
    async fn a_failed_write_leaves_the_earlier_file_and_is_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let (path, obstacle) = (folder.path().join("peers"), folder.path().join("peers.new"));
        let (earlier, later) = (one_peer(), one_peer());
        write(&path, &earlier.all()).unwrap();
        fs::create_dir(&obstacle).unwrap();
        let (mut file, _) = PeersFile::open(path.clone(), |_| true).await;
        let now = Instant::now();
        file.save_if_due(&later, now);
        file.finish().await;
        fs::remove_dir(&obstacle).unwrap();
        file.save_if_due(&later, now);
        file.finish().await;
        assert_eq!(PeersFile::open(path.clone(), |_| true).await.1, earlier.all());

        file.save_if_due(&later, now + PAUSES.pause());
        file.finish().await;
        assert_eq!(PeersFile::open(path, |_| true).await.1, later.all());
    }

    #[tokio::test]
    async fn damage_costs_only_the_lines_that_have_it() {
        let folder = tempfile::tempdir().unwrap();
        let (path, sound) = (folder.path().join("peers"), one_peer().all());
        let text = sound[0].record.to_base64();
        let lines = format!("\n7\nsoon {text}\n7 {}\n7 {text}\n", &text[..text.len() - 9]);
        fs::write(&path, [&[0xff, 0][..], lines.as_bytes()].concat()).unwrap();
        assert_eq!(PeersFile::open(path, |_| true).await.1, sound);
        assert_eq!(PeersFile::open(folder.path().to_owned(), |_| true).await.1, []);
    }
}
