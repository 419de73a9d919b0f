//! A URL that never prints its secret.

use std::fmt;
use std::str::FromStr;

use url::Url;

/// A URL whose `Display` and `Debug` show scheme, host and port alone: user, password, path and query may
/// each hold a key.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SafeUrl(Url);

impl SafeUrl {
    /// The full URL, for connecting. Never log it.
    pub const fn expose(&self) -> &Url {
        &self.0
    }

    /// The full URL plus `path`, for connecting. Both may have a query.
    pub fn expose_with(&self, path: &str) -> String {
        let base = self.0[..url::Position::AfterPath].trim_end_matches('/');
        let joint = if path.contains('?') { '&' } else { '?' };
        let query = self.0.query().map(|query| format!("{joint}{query}")).unwrap_or_default();
        format!("{base}/{}{query}", path.trim_start_matches('/'))
    }
}

impl From<Url> for SafeUrl {
    fn from(url: Url) -> Self {
        Self(url)
    }
}

impl FromStr for SafeUrl {
    /// Never quotes the input.
    type Err = url::ParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

impl fmt::Display for SafeUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // In `user:password@host`, the user parses as the scheme.
        let Some(host) = self.0.host_str() else { return f.write_str("(a URL without a scheme)") };
        // A password that contains a slash parses as host and port.
        if self.0[url::Position::BeforePath..].contains('@') {
            return write!(f, "{}://(host not shown)", self.0.scheme());
        }
        write!(f, "{}://{host}", self.0.scheme())?;
        self.0.port().map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl fmt::Debug for SafeUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_that_may_be_a_secret_is_shown() {
        for (text, shown) in [
            ("https://me:secret@node.example:8545/v3/secret?key=secret#secret", "https://node.example:8545"),
            ("ws://[::1]:8546", "ws://[::1]:8546"),
            ("http://secret:123/45@node.example", "http://(host not shown)"),
            ("secret:secret@node.example", "(a URL without a scheme)"),
        ] {
            let url: SafeUrl = text.parse().unwrap();
            assert_eq!([url.to_string(), format!("{url:?}")], [shown; 2]);
        }
    }
}
