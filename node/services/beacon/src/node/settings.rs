//! Beacon node connection settings, validated at startup.

use crate::http::Http;
use crate::http::address::Address;
use crate::http::call::Budgets;
use crate::http::error::{NodeName, SettingsError};
use crate::http::event::NodeId;
use crate::node::Node;
use std::collections::HashSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

/// Maximum number of beacon nodes. Each has an event stream and gets every submission.
pub const MAX_NODES: usize = 16;
/// How to reach the beacon nodes.
#[derive(Debug, Clone)]
pub struct Settings {
    /// 1 to [`MAX_NODES`] http or https URLs. Reads use the best node; ties go to the first.
    pub urls: Vec<String>,
    /// Call time limits.
    pub budgets: Budgets,
    /// Number of beacon nodes that must agree on the checkpoints before attestation data is used; 1 to the
    /// number of URLs.
    pub agreement: usize,
    /// Connections kept open at each node beside those in use, so that no submission waits for a handshake.
    pub spare_connections: usize,
    /// Whether to check periodically that each beacon node's relay responds. Needed only for builders'
    /// blocks.
    pub watches_relays: bool,
    /// Where a chain split is recorded while it lasts, so that it survives a restart.
    pub split_file: Option<PathBuf>,
}

impl Settings {
    /// Default settings for a network with this slot length.
    #[must_use]
    pub fn new(urls: Vec<String>, slot: Duration) -> Self {
        Self {
            urls,
            budgets: Budgets::for_slot(slot),
            agreement: 1,
            spare_connections: 3,
            watches_relays: false,
            split_file: None,
        }
    }
}

pub(crate) fn build_nodes(settings: &Settings) -> Result<Vec<Arc<Node>>, SettingsError> {
    if settings.urls.is_empty() {
        return Err(SettingsError::NoUrls);
    }
    if settings.urls.len() > MAX_NODES {
        return Err(SettingsError::TooManyUrls { given: settings.urls.len(), limit: MAX_NODES });
    }
    let read = |(position, text): (usize, &String)| {
        let bad = |why| SettingsError::BadUrl { position, why };
        let url = Url::parse(text).map_err(|_| bad("invalid URL"))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(bad("unsupported scheme"));
        }
        if url.fragment().is_some() {
            return Err(bad("it has a fragment"));
        }
        Ok(url)
    };
    let mut urls: Vec<Url> = settings.urls.iter().enumerate().map(read).collect::<Result<_, _>>()?;
    // A node that is named twice would agree with itself.
    let mut seen = HashSet::new();
    urls.retain(|url| seen.insert(Address::place(url)));
    if !(1..=urls.len()).contains(&settings.agreement) {
        return Err(SettingsError::Agreement { needed: settings.agreement, nodes: urls.len() });
    }
    let build = |(position, url): (usize, &Url)| {
        let http = Http::new(url, settings.budgets.connect, settings.budgets.idle)?;
        let place = BuildHasherDefault::<DefaultHasher>::new().hash_one(Address::place(url));
        Ok(Arc::new(Node::new(NodeId(position), NodeName::of(url), place, http, settings.budgets.clone())))
    };
    urls.iter().enumerate().map(build).collect()
}
