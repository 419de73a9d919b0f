//! Asks the sources, and downloads from one after the other until one brings what it has named.
//!
//! **Bounds**: an answer has [`ASK_TIMEOUT`]. A download has the size that was named, at most [`MAX_BYTES`], and keeps up one of [`PACES`].

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use checkpoint::{Head, MAX_BYTES, Wanted};
use common::http;
use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use types::NetworkRules;

use super::choice::{FetchError, Found, Told, choose};
use super::http::{
    ASK_TIMEOUT, Failure, MAX_ANSWER, Redirects, get, head_at, lasting, receive, route, silent,
};
use super::{Offer, Offers, Source, Sources};

/// Bytes a second that a download must keep up, in one round over the sources after the other: a slow source is left for a quick one first.
pub(super) const PACES: [u64; 3] = [2 << 20, 512 << 10, 128 << 10];
/// Between two attempts.
const PAUSE: Duration = Duration::from_secs(2);
/// A source that asks for a longer pause before a download is given up.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

impl Sources {
    /// The newest checkpoint of this network after block `newer_than` that is vouched for. Nothing is downloaded.
    ///
    /// # Errors
    /// [`FetchError`]
    pub async fn find(&self, rules: &NetworkRules, newer_than: Option<u64>) -> Result<Found, FetchError> {
        let ask = async |source| {
            let told = Source::told(source, self.redirects()).await.and_then(|told| {
                told.heads
                    .iter()
                    .try_for_each(|head| head.check_network(rules))
                    .map_err(|error| error.to_string())?;
                Ok(told)
            });
            (source, told)
        };
        let answers: Vec<_> = self.all.iter().map(ask).collect();
        let mut found = choose(&join_all(answers).await, self.trust, newer_than)?;
        found.warnings.extend(self.unprotected());
        Ok(found)
    }

    /// The same, stored at `to` without proofs and verified against its digest.
    ///
    /// # Errors
    /// [`FetchError`]; what is at `to` is then of no use.
    pub async fn fetch(
        &self,
        rules: &NetworkRules,
        newer_than: Option<u64>,
        to: &Path,
    ) -> Result<Found, FetchError> {
        let mut found = self.find(rules, newer_than).await?;
        let (mut left, mut failures) = (found.sources.clone(), Vec::new());
        let mut pause = Duration::ZERO;
        for pace in PACES {
            if !left.is_empty() {
                sleep(std::mem::replace(&mut pause, PAUSE)).await;
            }
            for (source, head) in std::mem::take(&mut left) {
                let why = match source.store(head, pace, self.redirects(), to).await {
                    Ok(()) => {
                        found
                            .warnings
                            .extend(failures.iter().map(|why| format!("checkpoint source failed: {why}")));
                        return Ok(Found { head, ..found });
                    }
                    Err(Failure::Store(error)) => return Err(FetchError::Store(error)),
                    Err(Failure::Postponed(why, asked)) if asked <= LONGEST_PAUSE => {
                        pause = pause.max(asked);
                        left.push((source.clone(), head));
                        why
                    }
                    Err(Failure::Lasting(why) | Failure::Postponed(why, _)) => why,
                    Err(Failure::Passing(why)) => {
                        left.push((source.clone(), head));
                        why
                    }
                };
                let failure = format!("{source}: {why}");
                if !failures.contains(&failure) {
                    failures.push(failure);
                }
            }
        }
        Err(FetchError::Download { said: failures.join("; ") })
    }
}

impl Source {
    /// The checkpoints that it has, newest first. A file here is verified, and its proofs are counted; of the others it is their word.
    ///
    /// # Errors
    /// Why it has none, in words.
    pub async fn offers(&self) -> Result<Vec<Offer>, String> {
        // Nothing is believed on this answer.
        let told = self.told(Redirects::Followed).await?;
        let Self::File(path) = self else {
            let proofs =
                |head: &Head| told.proofs.iter().find(|(block, _)| *block == head.block).map(|of| of.1);
            return Ok(told
                .heads
                .iter()
                .map(|head| Offer { proofs: proofs(head), ..Offer::from(*head) })
                .collect());
        };
        let path = path.clone();
        let read = blocking(move || Wanted::of_file(open(&path)?).map_err(lasting));
        let (head, lacking) = read.await.map_err(Failure::words)?;
        Ok(vec![Offer { proofs: Some(lacking.coverage().into()), ..Offer::from(head) }])
    }

    /// As [`Self::offers`], without what is known of proofs.
    ///
    /// # Errors
    /// Why it has none, in words.
    pub async fn heads(&self) -> Result<Vec<Head>, String> {
        Ok(self.offers().await?.iter().filter_map(Offer::head).collect())
    }

    async fn told(&self, redirects: Redirects) -> Result<Told, String> {
        let twice = async {
            match self.ask(redirects).await {
                Err(Failure::Passing(_)) => sleep(PAUSE).await,
                Err(Failure::Postponed(_, asked)) if asked <= ASK_TIMEOUT / 2 => {
                    sleep(asked.max(PAUSE)).await;
                }
                answer => return answer,
            }
            self.ask(redirects).await
        };
        let mut told =
            timeout(ASK_TIMEOUT, twice).await.unwrap_or_else(|_| Err(silent())).map_err(Failure::words)?;
        told.heads.sort_by_key(|head| std::cmp::Reverse(head.block));
        told.heads.dedup_by_key(|head| head.block);
        if told.heads.iter().any(|head| head.length > MAX_BYTES) {
            return Err("checkpoint exceeds the maximum size".to_owned());
        }
        if told.heads.is_empty() { Err("no checkpoint available yet".to_owned()) } else { Ok(told) }
    }

    async fn ask(&self, redirects: Redirects) -> Result<Told, Failure> {
        let head = match self {
            Self::File(path) => {
                let path = path.clone();
                blocking(move || Head::read(open(&path)?).map_err(lasting)).await?
            }
            Self::Download(url) => head_at(url.expose(), redirects).await?.0,
            Self::Node(url) => {
                let answer = get(&route(url, "checkpoints"), redirects, 0).await?;
                let body = http::body(answer, MAX_ANSWER).await.map_err(lasting)?;
                let strange = || lasting("not a Capstan API response");
                let offers: Offers = serde_json::from_slice(&body).map_err(|_| strange())?;
                let heads = offers.checkpoints.iter().map(Offer::head).collect::<Option<_>>();
                let proofs =
                    offers.checkpoints.iter().filter_map(|one| Some((one.block, one.proofs?))).collect();
                return Ok(Told { node: Some(offers.node), heads: heads.ok_or_else(strange)?, proofs });
            }
        };
        Ok(Told { node: None, heads: vec![head], proofs: Vec::new() })
    }

    async fn store(&self, head: Head, pace: u64, redirects: Redirects, to: &Path) -> Result<(), Failure> {
        // One byte more shows whether anything follows the rows.
        let most = head.length.saturating_add(1);
        match self {
            Self::File(path) => copy(path, 0..most, to).await?,
            Self::Download(url) => receive(get(url.expose(), redirects, 0).await?, 0..most, pace, to).await?,
            Self::Node(url) => {
                let mut url = route(url, "checkpoint");
                url.query_pairs_mut().append_pair("block", &head.block.to_string());
                receive(get(&url, redirects, 0).await?, 0..most, pace, to).await?;
            }
        }
        let (to, is_download) = (to.to_owned(), !matches!(self, Self::File(_)));
        let verify = move || {
            cut_off_proofs(&to)?;
            if is_download && to.metadata().map_err(Failure::Store)?.len() > head.length {
                return Err(lasting("download exceeds the advertised size"));
            }
            checkpoint::verify(open(&to)?).map_err(lasting)
        };
        if blocking(verify).await? == head {
            Ok(())
        } else {
            Err(lasting("the downloaded checkpoint differs from the advertised one"))
        }
    }
}

/// A pipe is not opened: that could wait for ever.
pub(super) fn open(path: &Path) -> Result<File, Failure> {
    if !path.metadata().map_err(lasting)?.is_file() {
        return Err(lasting("not a regular file"));
    }
    File::open(path).map_err(lasting)
}

/// Stores these bytes of a file, as far as it has them.
pub(super) async fn copy(from: &Path, bytes: Range<u64>, to: &Path) -> Result<(), Failure> {
    let (from, to) = (from.to_owned(), to.to_owned());
    blocking(move || {
        let mut from = open(&from)?;
        from.seek(SeekFrom::Start(bytes.start)).map_err(lasting)?;
        let mut from = from.take(bytes.end.saturating_sub(bytes.start));
        File::create(to).and_then(|mut to| io::copy(&mut from, &mut to)).map(drop).map_err(Failure::Store)
    })
    .await
}

/// Leaves the bytes that all nodes write for this checkpoint, which also earlier versions read.
fn cut_off_proofs(path: &Path) -> Result<(), Failure> {
    let (head, has_proofs) = Head::read_with_version(open(path)?).map_err(lasting)?;
    let cut = || -> io::Result<()> {
        let mut file = File::options().write(true).open(path)?;
        file.set_len(head.length.min(file.metadata()?.len()))?;
        file.write_all(&head.to_bytes())
    };
    if has_proofs { cut().map_err(Failure::Store) } else { Ok(()) }
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    spawn_blocking(work).await.map_err(lasting)?
}
