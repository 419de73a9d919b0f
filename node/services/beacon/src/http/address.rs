//! Normalises beacon node URLs, as copied from a provider's page or a browser.

use std::collections::HashSet;
use url::Url;

/// Counts the distinct beacon nodes in `urls`: a node listed twice would agree with itself.
#[must_use]
pub fn different_nodes(urls: &[String]) -> usize {
    urls.iter()
        .filter_map(|url| url.parse().ok())
        .map(|url| Address::place(&url))
        .collect::<HashSet<_>>()
        .len()
}

/// The base URL of a node's Beacon API.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Address {
    base: String,
    /// The query with its `?`: a provider's access key, sent on every call.
    query: String,
}

impl Address {
    /// Parses a URL, dropping a trailing API path (`/eth/v1`, or a provider's example endpoint), as each call
    /// adds its own.
    pub fn of(url: &Url) -> Self {
        let query = url.query().filter(|query| !query.is_empty());
        let mut bare = url.clone();
        bare.set_query(None);
        bare.set_fragment(None);
        let path = url.path().trim_end_matches('/');
        let ends = ["/eth/v1", "/eth/v2", "/eth"].iter().find_map(|end| path.strip_suffix(end));
        let example = ["/eth/v1/node/", "/eth/v1/beacon/"].iter().find_map(|call| path.rsplit_once(call));
        bare.set_path(ends.or(example.map(|(base, _)| base)).unwrap_or(path));
        Self {
            base: bare.as_str().trim_end_matches('/').to_owned(),
            query: query.map(|query| format!("?{query}")).unwrap_or_default(),
        }
    }

    /// A canonical form, for detecting duplicate URLs.
    pub fn place(url: &Url) -> Self {
        let mut url = url.clone();
        // None of these can fail with an http address, which has a host.
        let _ = (url.set_username(""), url.set_password(None));
        if matches!(url.host_str(), Some("localhost" | "[::1]")) {
            let _ = url.set_host(Some("127.0.0.1"));
        }
        Self::of(&url)
    }

    /// The full URL of `path`, which may have a query of its own.
    pub fn at(&self, path: &str) -> String {
        let query = if path.contains('?') { self.query.replacen('?', "&", 1) } else { self.query.clone() };
        format!("{}{path}{query}", self.base)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_as_they_are_copied() {
        let at = |url: &str, path| Address::of(&url.parse().unwrap()).at(path);
        for same in [
            "http://a:5052",
            "http://a:5052/",
            "http://a:5052/eth/v1",
            "http://a:5052/eth/v1/",
            "http://a:5052/eth",
            "http://a:5052/eth/v1/node/syncing",
            "http://a:5052/eth/v1/beacon/genesis",
        ] {
            assert_eq!(at(same, "/eth/v1/node/version"), "http://a:5052/eth/v1/node/version", "{same}");
        }
        assert_eq!(at("https://a/token/", "/eth/v1/node/version"), "https://a/token/eth/v1/node/version");
        assert_eq!(at("http://eth", "/x"), "http://eth/x");
        let keyed = "https://a/path/?apikey=x";
        assert_eq!(at(keyed, "/eth/v1/node/version"), "https://a/path/eth/v1/node/version?apikey=x");
        assert_eq!(
            at(keyed, "/eth/v1/events?topics=head"),
            "https://a/path/eth/v1/events?topics=head&apikey=x"
        );
        assert_eq!(
            at("http://user:word@a:1", "/x"),
            "http://user:word@a:1/x",
            "a login is sent with every call"
        );
    }
}
