//! `[checkpoint]`: where to fetch one, and whether to serve our own.

use std::num::NonZeroU64;

use api_client::checkpoints::Sources;
use serde::Deserialize;

use super::problem::Fault;

/// `[checkpoint]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckpointSection {
    /// Registry checkpoint files, their URLs, or APIs of nodes that serve them.
    pub sources: Vec<String>,
    /// Accept only the registry checkpoint with this digest.
    pub digest: Option<String>,
    /// Sources that must agree if no digest is set.
    pub agreement: u8,
    /// Sign with shares that only the registry checkpoint vouches for.
    pub trust_shares: bool,
    /// Serve registry checkpoints on the API.
    pub serve: bool,
    /// Rate limit for all downloads together.
    pub serve_mb_per_s: u64,
}

impl CheckpointSection {
    /// The sources, if there are any. They were checked when the configuration was loaded.
    #[must_use]
    pub fn sources(&self) -> Option<Sources> {
        self.checked().ok().flatten()
    }

    /// Total download limit in bytes per second, if serving.
    pub(crate) fn pace(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.serve_mb_per_s.saturating_mul(1_000_000)).filter(|_| self.serve)
    }

    /// # Errors
    /// A key, and what is wrong with it.
    pub(super) fn checked(&self) -> Result<Option<Sources>, (&'static str, Fault)> {
        let digest = self.digest.as_deref().map(|text| text.trim().parse()).transpose();
        let digest = digest.map_err(|_| ("checkpoint.digest", Fault::Digest))?;
        if self.sources.is_empty() {
            return digest
                .map_or(Ok(None), |_| Err(("checkpoint.digest", Fault::Needs("checkpoint.sources"))));
        }
        let parse =
            |(position, text): (usize, &String)| text.parse().map_err(|why| Fault::Source { position, why });
        let all = self.sources.iter().enumerate().map(parse).collect::<Result<_, _>>();
        let sources =
            all.and_then(|all| Sources::new(all, digest, self.agreement.into()).map_err(Fault::Sources));
        sources.map(Some).map_err(|fault| ("checkpoint.sources", fault))
    }
}
