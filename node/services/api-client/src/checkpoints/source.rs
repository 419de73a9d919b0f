//! Checkpoint sources, and the rules for trusting them.

use std::collections::HashSet;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use common::SafeUrl;
use common::http::is_local;
use types::Root;
use url::Url;

use super::http::Redirects;

/// Maximum number of checkpoint sources.
pub const MAX_SOURCES: usize = 16;
/// Minimum number of sources that must agree.
pub const LEAST_AGREEMENT: usize = 2;

/// A source of checkpoints. It is displayed without the secrets in its URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A file.
    File(PathBuf),
    /// A file on a web server.
    Download(SafeUrl),
    /// The API of a node: an address that ends with its host, its port or a slash.
    Node(SafeUrl),
}

/// A source's identity, for deduplication.
#[derive(PartialEq, Eq, Hash)]
enum SourceIdentity {
    File(PathBuf),
    /// Host and port: one party controls all of a server's paths, with or without TLS.
    Server(String, Option<u16>),
}

impl Source {
    fn identity(&self) -> SourceIdentity {
        match self {
            Self::File(path) => SourceIdentity::File(
                path.canonicalize().or_else(|_| std::path::absolute(path)).unwrap_or_default(),
            ),
            Self::Download(url) | Self::Node(url) => {
                let url = url.expose();
                let host = url.host_str().unwrap_or_default().trim_end_matches('.');
                let is_here = ["localhost", "127.0.0.1", "[::1]", "0.0.0.0"].contains(&host);
                let port = url.port().filter(|port| ![80, 443].contains(port));
                SourceIdentity::Server(if is_here { "localhost" } else { host }.to_owned(), port)
            }
        }
    }

    /// Whether the source is remote and lacks TLS.
    fn is_unprotected(&self) -> bool {
        let (Self::Download(url) | Self::Node(url)) = self else { return false };
        url.expose().scheme() == "http" && !is_local(url.expose())
    }
}

impl FromStr for Source {
    /// Does not echo the input.
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "a source must be a file, or a URL that starts with http:// or https://";
        let text = text.trim();
        if !text.contains("://") {
            // An address without its scheme may hold a password, and paths are printed.
            let first = text.split('/').next().unwrap_or_default();
            return if text.is_empty() || first.contains(':') {
                Err(FORM)
            } else {
                Ok(Self::File(text.into()))
            };
        }
        let url: Url = crate::parse_url(text).map_err(|_| FORM)?;
        Ok(if url.path().ends_with('/') { Self::Node(url.into()) } else { Self::Download(url.into()) })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Download(url) => write!(f, "{url}/..."),
            Self::Node(url) => url.fmt(f),
        }
    }
}

/// Why a checkpoint is trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    /// It has this digest, from any source.
    Digest(Root),
    /// This many sources agree on it.
    Agreement(usize),
}

/// Sources that suffice to trust a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sources {
    pub(super) all: Vec<Source>,
    pub(super) trust: Trust,
}

/// Why these sources can never give a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SourcesError {
    /// There is none, or more than [`MAX_SOURCES`].
    #[error("expected 1 to {MAX_SOURCES} checkpoint sources")]
    Count,
    /// There is no digest, and the sources are too few.
    #[error(
        "too few checkpoint sources: without a digest {needed} distinct sources must agree, found {different}. Add sources, or \
         give the checkpoint's digest. URLs with the same host and port count as one source"
    )]
    TooFew {
        /// How many must agree.
        needed: usize,
        /// Distinct sources.
        different: usize,
    },
}

impl Sources {
    /// With a `digest`, any source may supply that checkpoint. Without one, `agreement` sources, and at least
    /// [`LEAST_AGREEMENT`], must offer the same.
    ///
    /// # Errors
    /// [`SourcesError`]
    pub fn new(mut all: Vec<Source>, digest: Option<Root>, agreement: usize) -> Result<Self, SourcesError> {
        if all.is_empty() || all.len() > MAX_SOURCES {
            return Err(SourcesError::Count);
        }
        if let Some(digest) = digest {
            return Ok(Self { all, trust: Trust::Digest(digest) });
        }
        let mut seen = HashSet::new();
        all.retain(|source| seen.insert(source.identity()));
        let (needed, different) = (agreement.max(LEAST_AGREEMENT), all.len());
        if different < needed {
            return Err(SourcesError::TooFew { needed, different });
        }
        Ok(Self { all, trust: Trust::Agreement(needed) })
    }

    /// The API of the operator's own node, trusted like its execution client.
    #[must_use]
    pub fn own_node(url: Url) -> Self {
        Self { all: vec![Source::Node(url.into())], trust: Trust::Agreement(1) }
    }

    /// All sources.
    #[must_use]
    pub fn all(&self) -> &[Source] {
        &self.all
    }

    /// Redirects are followed only with a digest. Without one, two sources that redirect to one server would
    /// count as two.
    pub(super) const fn redirects(&self) -> Redirects {
        if matches!(self.trust, Trust::Digest(_)) { Redirects::Followed } else { Redirects::Refused }
    }

    /// Warns of sources that count toward agreement but lack TLS, and so could be impersonated.
    pub(super) fn tls_warnings(&self) -> impl Iterator<Item = String> {
        let is_by_word = matches!(self.trust, Trust::Agreement(LEAST_AGREEMENT..));
        self.all.iter().filter(move |source| is_by_word && source.is_unprotected()).map(|source| {
            format!("checkpoint source without TLS: anyone on the network path can impersonate {source}; use https, or give the digest")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(texts: &[&str], agreement: usize) -> Result<Sources, SourcesError> {
        Sources::new(texts.iter().map(|text| text.parse().unwrap()).collect(), None, agreement)
    }

    #[test]
    fn two_spellings_of_one_source_are_one() {
        for pair in [
            ["https://a.example", "http://me:secret@A.example.:80/other/file?x=1"],
            ["https://a.example/one", "http://a.example:443/two"],
            ["http://localhost:16000", "http://[::1]:16000/"],
            ["http://127.0.0.1:16000", "http://127.1:16000"],
            ["Cargo.toml", "src/../Cargo.toml"],
            ["absent", "./absent"],
        ] {
            assert_eq!(sources(&pair, 2), Err(SourcesError::TooFew { needed: 2, different: 1 }), "{pair:?}");
        }
        assert!(sources(&["http://a.example:1", "http://a.example:2", "file"], 3).is_ok());
    }

    #[test]
    fn one_source_is_believed_only_with_a_digest() {
        assert_eq!(sources(&["file"], 1), Err(SourcesError::TooFew { needed: 2, different: 1 }));
        assert!(Sources::new(vec!["file".parse().unwrap()], Some(Root::ZERO), 2).is_ok());
        assert_eq!(Sources::new(Vec::new(), Some(Root::ZERO), 2), Err(SourcesError::Count));
    }

    #[test]
    fn a_word_that_comes_from_afar_without_tls_is_warned_of() {
        let named =
            sources(&["http://a.example", "https://b.example", "http://127.0.0.1:1", "file"], 2).unwrap();
        let warnings: Vec<_> = named.tls_warnings().collect();
        assert!(matches!(&warnings[..], [only] if only.contains("http://a.example")), "{warnings:?}");
        assert_eq!(Sources::new(named.all, Some(Root::ZERO), 2).unwrap().tls_warnings().count(), 0);
    }

    #[test]
    fn no_secret_of_an_address_is_shown() {
        let shown = |text: &str| text.parse::<Source>().map(|source| format!("{source} {source:?}"));
        for text in ["https://me:secret@a.example/secret?secret", "https://a.example/secret/"] {
            assert!(!shown(text).unwrap().contains("secret"));
        }
        for text in ["me:secret@a.example/x", "ftp://secret@a.example", "a.example:16000", ""] {
            assert!(!shown(text).unwrap_err().contains("secret"));
        }
    }
}
