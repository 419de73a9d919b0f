//! The address of a beacon node, as people copy it from a provider's page or a browser.

use std::collections::HashSet;
use url::Url;

/// How many nodes these addresses lead to: one that is written twice would agree with itself.
#[must_use]
pub fn different_nodes(urls: &[String]) -> usize {
    urls.iter()
        .filter_map(|url| url.parse().ok())
        .map(|url| Address::place(&url))
        .collect::<HashSet<_>>()
        .len()
}

/// Where the paths of the Beacon API are asked for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Address {
    base: String,
    /// An access key that the provider wants with every call, with its `?`.
    query: String,
}

impl Address {
    /// A path of the API at the end (`/eth/v1`, or the call of a provider's example) is dropped, since calls bring it along.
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

    /// What is the same for two spellings of one address.
    pub fn place(url: &Url) -> Self {
        let mut url = url.clone();
        // None of these can fail with an http address, which has a host.
        let _ = (url.set_username(""), url.set_password(None));
        if matches!(url.host_str(), Some("localhost" | "[::1]")) {
            let _ = url.set_host(Some("127.0.0.1"));
        }
        Self::of(&url)
    }

    /// The whole address of a path, which may have a query of its own.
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
